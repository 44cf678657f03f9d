// SPDX-License-Identifier: GPL-2.0
/*
 * Starts and stops the registry together with the parts of a process that lie above it, and runs
 * the delayed work of processes.
 */
#include <linux/delay.h>
#include <linux/workqueue.h>

#include "lifecycle/init.h"
#include "lifecycle/internal.h"
#include "lifecycle/keeper.h"
#include "lifecycle/kill.h"
#include "lifecycle/record.h"
#include "lifecycle/tasks.h"
#include "lifecycle/ttl.h"
#include "net/peers.h"
#include "process/mock.h"
#include "process/sysv.h"
#include "remote/changes.h"
#include "remote/file.h"
#include "remote/locals.h"
#include "remote/tty.h"
#include "signal/deliver.h"

struct workqueue_struct *ctm_process_wq;
static atomic_t works_due;	/* includes the works of forgotten processes */

void ctm_process_work_done(struct ctm_process *p)
{
	ctm_process_put(p);
	atomic_dec(&works_due);
}

void ctm_process_work_queue(struct ctm_process *p, struct delayed_work *work, unsigned long delay)
{
	ctm_process_get(p);
	atomic_inc(&works_due);
	if (!queue_delayed_work(ctm_process_wq, work, delay))
		ctm_process_work_done(p);
}

static void init_process(struct ctm_process *p)
{
	INIT_DELAYED_WORK(&p->report, ctm_exit_report_work);
	INIT_WORK(&p->reap, ctm_expiry_work);
	INIT_DELAYED_WORK(&p->settle, ctm_location_settle_work);
}

static void detach_keeper(struct ctm_process *p)
{
	if (p->keeper)
		ctm_keeper_gone(p->keeper);
}

static void free_process(struct ctm_process *p)
{
	ctm_changes_close(p);
	ctm_ipc_forget(p);
	ctm_locals_free(p);
	ctm_rfiles_free(p);
	ctm_term_free(p);
}

static const struct ctm_process_ops process_ops = {
	.init = init_process,
	.unhost = detach_keeper,
	.forget = ctm_record_forgotten,
	.free = free_process,
};

const struct ctm_rpc_handler ctm_lifecycle_rpcs[] = {
	{ CTM_RPC_CONSENT,	sizeof(struct ctm_consent_call),	ctm_serve_consent },
	{ CTM_RPC_MOVED,	sizeof(struct ctm_moved_call),		ctm_serve_moved },
	{ CTM_RPC_HANDED,	sizeof(struct ctm_handed_call),		ctm_serve_handed },
	{ CTM_RPC_RECLAIM,	sizeof(struct ctm_reclaim_call),	ctm_serve_reclaim },
	{ CTM_RPC_HAS,		sizeof(__u64),				ctm_serve_has },
	{ CTM_RPC_ADOPTED,	CTM_RPC_ANY_SIZE,			ctm_serve_adopted },
	{ CTM_RPC_SEEK,		sizeof(struct ctm_void_call),		ctm_serve_seek },
	{ CTM_RPC_ADOPTIONS,	sizeof(__u32),				ctm_serve_adoptions },
	{ CTM_RPC_VOID,		sizeof(struct ctm_void_call),		ctm_serve_void },
	{ CTM_RPC_EXITED,	sizeof(struct ctm_exit_report),		ctm_serve_exited },
	{ CTM_RPC_LIST,		sizeof(struct ctm_list_call),		ctm_serve_list },
	{ CTM_RPC_EVENT,	sizeof(struct ctm_event_call),		ctm_serve_event },
	{ CTM_RPC_SET,		sizeof(struct ctm_set_call),		ctm_serve_set },
	{ CTM_RPC_PROTECT,	sizeof(struct ctm_protect_call),	ctm_serve_protect },
	{ CTM_RPC_TREE,		sizeof(struct ctm_route),		ctm_serve_tree },
	{ CTM_RPC_PID,		sizeof(__u32),				ctm_serve_pid },
	{ CTM_RPC_TASKS,	sizeof(struct ctm_tasks_call),		ctm_serve_tasks },
	{ CTM_RPC_JOB_TASKS,	sizeof(struct ctm_tasks_call),		ctm_serve_job_tasks },
	{ }
};

int ctm_process_init(void)
{
	int err;

	ctm_process_wq = alloc_workqueue("ctm_process", WQ_UNBOUND, 0);
	if (!ctm_process_wq)
		return -ENOMEM;
	err = ctm_registry_init(&process_ops);
	if (err) {
		destroy_workqueue(ctm_process_wq);
		return err;
	}
	ctm_exit_sweeper_start();
	ctm_signals_on_change(ctm_record_changed, ctm_exit_killed);
	ctm_channel_serve(CTM_CHANNEL_DAEMON, ctm_serve_daemon_call);
	ctm_node_on_peer_change(ctm_rehome_peer_changed);
	ctm_node_on_peer_change(ctm_location_peer_changed);
	return 0;
}

/*
 * At module exit only the processes' own works can still run: all device files are closed (they pin
 * the module), the node is down, and no RPC is being served.
 */
void ctm_process_exit(void)
{
	struct ctm_process *p;

	ctm_node_on_peer_change(NULL);
	ctm_channel_serve(CTM_CHANNEL_DAEMON, NULL);
	ctm_exit_sweeper_stop();
	while ((p = ctm_process_first())) {
		if (cancel_delayed_work_sync(&p->report))
			ctm_process_work_done(p);
		if (cancel_delayed_work_sync(&p->settle))
			ctm_process_work_done(p);
		mutex_lock(&p->op_lock);
		ctm_process_unhost(p);
		mutex_unlock(&p->op_lock);
		ctm_process_forget(p);
		ctm_process_put(p);
	}
	while (atomic_read(&works_due))	/* the node is down, so these works do not requeue */
		msleep(20);
	ctm_rehome_exit();
	destroy_workqueue(ctm_process_wq);
	ctm_registry_exit();
	ctm_mock_exit();
}
