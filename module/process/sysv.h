/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides which System V objects of the home node migrate with a process.
 *
 * At home a process is in the node's IPC namespace. It *claims* each segment and semaphore set that
 * it is the only one to use. When it leaves, the node *lends* them: the process gets copies in an
 * IPC namespace of its own, and the originals keep their ids and keys. On its return the restorer
 * writes the contents back. Any other task that uses a lent object waits until then. Such an object
 * is *shared* from then on, and keeps its users at home. So does every message queue. A claim on a
 * queue only lets it go into a checkpoint.
 *
 * If the process dies on a remote host, its file server writes the contents back. An object for
 * which that has not happened is *lost*, and continuum-view removes it.
 */
#ifndef CTM_PROCESS_SYSV_H
#define CTM_PROCESS_SYSV_H

#include <linux/ipc.h>
#include <linux/ipc_namespace.h>

#include "process/registry.h"

/* Indexes of ipc_namespace.ids */
enum ctm_ipc_kind { CTM_IPC_SEMAPHORES, CTM_IPC_MESSAGES, CTM_IPC_SEGMENTS };

#define CTM_SHM_DEST	01000		/* in the mode: destroy after the last detach */

/* The start of the kernel's private struct shmid_kernel. See CTM_LAYOUTS_KNOWN. */
struct ctm_ipc_segment {
	struct kern_ipc_perm perm;
	struct file *file;
	unsigned long attached;
	unsigned long size;
	time64_t times[3];
	struct pid *creator, *last;
};

/* struct sem and struct sem_array */
struct ctm_ipc_semaphore {
	int value;
	struct pid *pid;
	spinlock_t lock;		/* protects this semaphore */
	struct list_head alter, constant;
	time64_t when;
} ____cacheline_aligned_in_smp;

struct ctm_ipc_set {
	struct kern_ipc_perm perm;
	time64_t when;
	struct list_head alter, constant, undo;
	int n;
	int complex;
	unsigned int global;
	struct ctm_ipc_semaphore one[];
};

/* struct msg_queue */
struct ctm_ipc_queue {
	struct kern_ipc_perm perm;
	time64_t times[3];
	unsigned long used, count, bytes;
	struct pid *sender, *receiver;
	struct list_head messages, receivers, senders;
};

int ctm_ipc_init(void);
void ctm_ipc_exit(void);

/**
 * ctm_ipc_find() - look an object up by its id
 * @ns: the namespace
 * @kind: the kind of object
 * @id: its id
 *
 * Context: under rcu_read_lock().
 * Return: the object, or NULL.
 */
struct kern_ipc_perm *ctm_ipc_find(struct ipc_namespace *ns, enum ctm_ipc_kind kind, int id);

/**
 * ctm_ipc_node() - get the node's IPC namespace
 *
 * Return: the namespace.
 */
struct ipc_namespace *ctm_ipc_node(void);

/**
 * ctm_ipc_use() - record that the current task is about to use one of the node's objects
 * @p: the task's process if it is at home, otherwise NULL
 * @kind: the kind of object
 * @id: its id
 *
 * Context: under rcu_read_lock().
 * Return: NULL, the process that has borrowed the object and must come home first, or
 * ERR_PTR(-EIDRM) if the object is lost.
 */
struct ctm_process *ctm_ipc_use(struct ctm_process *p, enum ctm_ipc_kind kind, int id);

/**
 * ctm_ipc_attached() - claim a segment that a process has attached, if nobody has claimed it
 * @p: a process at home
 * @id: the segment
 */
void ctm_ipc_attached(struct ctm_process *p, int id);

/* The restorer of @p has made or found the queue @id. Record that as a use by @p. */
void ctm_ipc_restored_queue(struct ctm_process *p, int id);

/**
 * ctm_ipc_note_created() - remember the objects that a process has created or restored
 * @p: the process, which is at home
 * @ns: the PID namespace of its capsule
 *
 * The process returns in another capsule, so the creator's pid will no longer show this.
 *
 * Return: 0 or -ENOMEM.
 */
int ctm_ipc_note_created(struct ctm_process *p, const struct pid_namespace *ns);

/**
 * ctm_ipc_owned() - check whether one of the node's objects migrates with a process
 * @p: a process at home
 * @kind: the kind of object
 * @id: its id
 * @lend: the process is being dumped for a migration, so others must wait from now on
 * @checkpoint: include an object that @p has created and not used
 *
 * Context: under rcu_read_lock().
 * Return: true if @p has claimed the object and it is not shared.
 */
bool ctm_ipc_owned(struct ctm_process *p, enum ctm_ipc_kind kind, int id, bool lend,
		   bool checkpoint);

/**
 * ctm_ipc_shared() - find a shared object that a process has used and that still exists
 * @p: a process at home
 * @id: receives the id of the object
 * @checkpoint: leave out the empty queues that only @p uses
 *
 * Return: its enum ctm_ipc_kind, or -ENOENT.
 */
int ctm_ipc_shared(struct ctm_process *p, int *id, bool checkpoint);

/**
 * ctm_ipc_needs_originals() - check whether a reboot of this node would harm a process that is away
 * @p: a process whose home this is
 *
 * Return: true if one of its objects does not migrate with it, or has a key by which other programs
 * would look for it.
 */
bool ctm_ipc_needs_originals(const struct ctm_process *p);

/**
 * ctm_ipc_return() - record that a lent object has its present contents again
 * @p: the process that has borrowed it
 * @kind: an enum ctm_ipc_kind
 * @id: its id
 * @test: change nothing
 *
 * Return: false unless the object is lent to @p.
 */
bool ctm_ipc_return(struct ctm_process *p, u32 kind, int id, bool test);

/**
 * ctm_ipc_load_loans() - claim the objects that were lent to a process when the module was unloaded
 * @p: a process of this home that has just been registered again
 *
 * Context: process context.
 */
void ctm_ipc_load_loans(struct ctm_process *p);

/**
 * ctm_ipc_abandon() - mark the objects that are still lent to a process as lost
 * @p: a process that is about to be recorded as ended on another node
 *
 * Return: true if there are any.
 */
bool ctm_ipc_abandon(struct ctm_process *p);

/**
 * ctm_ipc_any_lost() - check whether ctm_ipc_next_lost() should be called
 *
 * Return: true if so.
 */
bool ctm_ipc_any_lost(void);

/**
 * ctm_ipc_next_lost() - forget the lost object that was returned last, and find the next
 * @kind: receives its enum ctm_ipc_kind
 * @id: receives its id
 * @gpid: receives the process that had borrowed it
 *
 * Return: false if there is none.
 */
bool ctm_ipc_next_lost(u32 *kind, u64 *id, u64 *gpid);

/**
 * ctm_ipc_forget() - drop the claims of a process that is being freed
 * @p: the process
 */
void ctm_ipc_forget(struct ctm_process *p);

#endif /* CTM_PROCESS_SYSV_H */
