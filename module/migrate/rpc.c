// SPDX-License-Identifier: GPL-2.0
/*
 * The table of the RPCs that migrate/ serves.
 */
#include "migrate/internal.h"
#include "migrate/request.h"
#include "net/transport.h"

const struct ctm_rpc_handler ctm_migrate_rpcs[] = {
	{ CTM_RPC_MIGRATE,	sizeof(struct ctm_migrate_call),	ctm_serve_migrate },
	{ CTM_RPC_EXPLAIN,	sizeof(struct ctm_explain_call),	ctm_serve_explain },
	{ CTM_RPC_QUERY,	CTM_RPC_ANY_SIZE,			ctm_serve_query },
	{ CTM_RPC_RELEASED,	CTM_RPC_ANY_SIZE,			ctm_serve_released },
	{ CTM_RPC_HELD,		sizeof(u64),				ctm_serve_held },
	{ CTM_RPC_RECOVER,	sizeof(struct ctm_recover_call),	ctm_serve_recover },
	{ }
};
