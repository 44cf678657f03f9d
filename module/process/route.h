/* SPDX-License-Identifier: GPL-2.0 */
/*
 * RPCs that are routed to a process on any node, such as info, wait and migrate.
 */
#ifndef CTM_ROUTE_H
#define CTM_ROUTE_H

#include "net/transport.h"
#include "process/registry.h"

/**
 * ctm_route() - make a routed RPC on behalf of the current task
 * @type: the RPC
 * @req: the request; starts with a struct ctm_route whose gpid is set
 * @req_len: its length
 * @resp: buffer for the reply
 * @resp_len: size of @resp; receives the length of the reply
 * @timeout_ms: the timeout
 *
 * The RPC is retried while the process is between two hosts.
 *
 * Return: as for ctm_rpc().
 */
int ctm_route(enum ctm_rpc_type type, void *req, size_t req_len, void *resp, size_t *resp_len,
	      unsigned int timeout_ms);
/**
 * ctm_route_pass() - in an RPC handler, find the process or forward the RPC
 * @type: the RPC
 * @req: the request
 * @req_len: its length
 * @resp: buffer for the reply
 * @resp_len: size of @resp; receives the length of a forwarded reply
 * @p: receives the process, with a reference, if it runs here or has its exit record here
 * @timeout_ms: the timeout for forwarding
 *
 * Return: 1 if the caller must act on *@p. Otherwise the RPC's result: 0 or a negative errno.
 */
int ctm_route_pass(enum ctm_rpc_type type, const void *req, size_t req_len, void *resp,
		   size_t *resp_len, struct ctm_process **p, unsigned int timeout_ms);

/**
 * ctm_await_home() - pause before a request that home has not answered is repeated
 * @p: the process of the current task
 * @err: the request's result. Unless that is an answer, it becomes -EHOSTUNREACH or -ERESTARTSYS.
 *
 * Return: true to repeat the request; false after an answer, a signal or home_timeout.
 */
bool ctm_await_home(struct ctm_process *p, int *err);

int ctm_info(struct ctm_info *arg);
int ctm_wait(struct ctm_wait *arg);
/* The timeout for routed RPCs that are answered at once. */
#define CTM_ROUTE_MS	5000

extern const struct ctm_rpc_handler ctm_process_rpcs[];

#endif /* CTM_ROUTE_H */
