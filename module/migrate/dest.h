/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The destination side of a handoff.
 *
 * Standby keepers wait in ctm_land_wait(). The handoff channel's serve thread accepts an OFFER and
 * takes one of them. The two then share a struct ctm_landing: the serve thread runs the protocol,
 * and the keeper's restorer reads the image.
 */
#ifndef CTM_LAND_H
#define CTM_LAND_H

#include <linux/uio.h>
#include "lifecycle/keeper.h"

struct ctm_conn;
struct ctm_ho_begin;
struct ctm_ho_id;
struct ctm_ho_offer;
struct ctm_landing;
struct ctm_rfiles_known;
struct ctm_stored;

/**
 * ctm_land_wait() - handle CTM_IOC_LAND: wait as a standby keeper for a process to restore
 * @arg: the request; receives what the keeper needs to create the leader
 *
 * Return: the restore with a reference, or an ERR_PTR().
 */
struct ctm_landing *ctm_land_wait(struct ctm_land *arg);
/**
 * ctm_land_dismiss() - handle CTM_IOC_DISMISS: end the wait of one standby keeper
 * @nr: the keeper's pid in the caller's namespace
 *
 * Return: 0, -EBUSY if the keeper is restoring a process, or -ESRCH.
 */
int ctm_land_dismiss(pid_t nr);
/**
 * ctm_land_dismiss_all() - dismiss all standby keepers when the node goes down
 *
 * This includes keepers that a dead continuumd has left behind.
 */
void ctm_land_dismiss_all(void);
/**
 * ctm_landing_record() - handle CTM_IOC_RECORD: read the next validated records of the image
 * @l: the restore
 * @arg: the user buffer; receives the length used
 *
 * Return: 0, -ENODATA after the last record, or another negative errno.
 */
int ctm_landing_record(struct ctm_landing *l, struct ctm_record *arg);
/**
 * ctm_landing_read() - read the pages that follow a PAGES record directly into user memory
 * @l: the restore
 * @to: the user buffer
 *
 * Return: the number of bytes read, or a negative errno.
 */
ssize_t ctm_landing_read(struct ctm_landing *l, struct iov_iter *to);
int ctm_landing_file(struct ctm_landing *l, struct ctm_land_file *arg);
/**
 * ctm_landing_name() - handle CTM_IOC_LAND_NAME: register a name that a restorer has created
 * @l: the restore
 * @arg: the request
 *
 * Return: 0 or a negative errno.
 */
int ctm_landing_name(struct ctm_landing *l, const struct ctm_land_name *arg);
/**
 * ctm_landing_homefs() - handle the keeper's CTM_IOC_HOMEFS
 * @l: the restore
 * @arg: receives the descriptor, or -1 if this node is the process's home
 *
 * Return: 0 or a negative errno.
 */
int ctm_landing_homefs(struct ctm_landing *l, struct ctm_homefs *arg);
/* CTM_IOC_LAND_CGROUP */
int ctm_landing_cgroup(struct ctm_landing *l, const struct ctm_land_cgroup *arg);
int ctm_landing_fail(struct ctm_landing *l, struct ctm_land_fail *arg);
int ctm_landing_usage(struct ctm_landing *l, const struct ctm_land_usage *arg);
struct vm_area_struct;
/**
 * ctm_landing_mmap() - map the seccomp bypass page, which exempts a restorer from its filters
 * @l: the restore
 * @vma: the mapping
 *
 * Return: 0 or -EPERM.
 */
int ctm_landing_mmap(struct ctm_landing *l, struct vm_area_struct *vma);
/**
 * ctm_landing_seek() - the last wait of a restored thread, before it returns to the program
 * @l: the restore
 * @file: the keeper's file
 * @arg: user address of a struct ctm_last_wait
 *
 * Return: the thread's saved ax, a signal that the restorer must queue first, or a negative errno.
 */
loff_t ctm_landing_seek(struct ctm_landing *l, struct file *file, loff_t arg);
/**
 * ctm_landing_keeper() - get the keeper of a committed restore
 * @l: the restore
 *
 * Return: the keeper, or NULL before the COMMIT.
 */
struct ctm_keeper *ctm_landing_keeper(struct ctm_landing *l);
/**
 * ctm_landing_poll() - poll the keeper's file
 * @l: the restore
 * @f: the keeper's file
 * @pt: the poll table
 *
 * Return: EPOLLHUP if the restore failed; after the COMMIT, the result of ctm_keeper_poll().
 */
__poll_t ctm_landing_poll(struct ctm_landing *l, struct file *f, struct poll_table_struct *pt);
/**
 * ctm_landing_close() - release the keeper's file and its reference
 * @l: the restore
 */
void ctm_landing_close(struct ctm_landing *l);

/**
 * struct ctm_land_order - a fork batch: what all children of one fork on this node have in common
 * @image: the complete image; each restore reads it independently
 * @offer: the OFFER, as for a handoff of the parent
 * @begin: the BEGIN, likewise
 * @parent: the process that was dumped
 * @source: the node on which it was dumped
 * @source_boot: that node's boot id
 * @index_at: user address that receives a child's index, or 0
 * @files: the home node's description of the files that stay there, or NULL
 * @id: set by ctm_land_order_open(), otherwise 0
 * @list: entry in the list of open batches
 * @restore: this is the restore of a checkpoint, which is handled as a batch of one
 * @no_usage: with @restore, ignore the USAGE records, which may be forged
 * @epoch: with @restore, the process gets the epoch after this one
 * @stream: with @restore, the files that CTM_STREAM() handles stand for; entries may be NULL
 * @may_start: called when a child is complete. If it returns 0, the child exists from then on.
 *	-ETIME means that the home node may believe so.
 * @wanted: returns false once the batch is cancelled, which ends the wait for standby keepers
 */
struct ctm_land_order {
	struct ctm_stored *image;
	const struct ctm_ho_offer *offer;
	const struct ctm_ho_begin *begin;
	u64 parent;
	u32 source;
	u64 source_boot;
	u64 index_at;
	const struct ctm_rfiles_known *files;
	u64 id;
	struct list_head list;
	bool restore;
	bool no_usage;
	u32 epoch;
	struct file **stream;
	int (*may_start)(const struct ctm_land_order *o, u64 gpid);
	bool (*wanted)(const struct ctm_land_order *o);
};
/**
 * ctm_land_order_open() - allow keepers to be reused within a fork batch
 * @o: the batch
 *
 * A keeper whose child has ended then waits for another child of the batch, in the same capsule.
 * Call ctm_land_order_close() when all children have begun and before freeing @o; it dismisses
 * these keepers.
 */
void ctm_land_order_open(struct ctm_land_order *o);
void ctm_land_order_close(struct ctm_land_order *o);
/**
 * ctm_land_child() - restore and start one child of a fork batch
 * @o: the batch
 * @gpid: the child's id
 * @index: the child's index in the fork
 * @why: buffer of CTM_REASON_MAX bytes for the reason of an error
 *
 * Context: a worker; sleeps for the whole restore.
 * Return: 0 if the child runs or has run, or a negative errno if it does not exist.
 */
int ctm_land_child(const struct ctm_land_order *o, u64 gpid, u32 index, char *why);
/**
 * ctm_land_judge() - check whether this node can accept an offer
 * @o: the OFFER
 * @n: the number of such processes
 * @why: buffer of CTM_REASON_MAX bytes for the reason of an error
 *
 * Return: 0 or a negative errno.
 */
int ctm_land_judge(const struct ctm_ho_offer *o, u32 n, char *why);
/**
 * ctm_land_accept() - check which of an offer's files exist here, and send ACCEPT
 * @c: the connection from the source
 * @id: the handoff attempt
 * @o: the OFFER, followed by its file list
 * @mono_rx: CLOCK_MONOTONIC when the OFFER arrived, in ns
 * @boot_rx: CLOCK_BOOTTIME when the OFFER arrived, in ns
 * @why: buffer of CTM_REASON_MAX bytes for the reason of an error
 *
 * Return: 0, -EXDEV if a required file is missing, or another negative errno.
 */
int ctm_land_accept(struct ctm_conn *c, const struct ctm_ho_id *id, const struct ctm_ho_offer *o,
		    u64 mono_rx, u64 boot_rx, char *why);

/**
 * ctm_landing_recover() - start the destination's copy of a process in limbo
 * @gpid: the process
 * @by: the operator who has chosen this copy
 * @why: buffer of CTM_REASON_MAX bytes; receives a message on success
 *
 * Return: as for ctm_journey_recover().
 */
int ctm_landing_recover(u64 gpid, const struct ctm_caller *by, char *why);

/**
 * struct ctm_land_gate - admission control for processes that other load balancers send here
 * @admit: return 0, or -EXDEV with a reason of up to CTM_REASON_MAX bytes
 * @landed: called once for each admitted process, when it runs here or will not arrive
 */
struct ctm_land_gate {
	int (*admit)(u32 from, u64 rss, char *why);
	void (*landed)(bool here);
};
/**
 * ctm_land_gate() - register admission control before the network starts
 * @gate: the hooks, or NULL to unregister them after the network has stopped
 */
void ctm_land_gate(const struct ctm_land_gate *gate);

unsigned int ctm_landers_waiting(void);
int ctm_land_init(void);
void ctm_land_exit(void);

#endif /* CTM_LAND_H */
