/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The destination side of a handoff.
 *
 * Standby keepers wait in ctm_dest_wait(). The handoff channel's serve thread accepts an OFFER and
 * takes one of them. The two then share a struct ctm_mig_dst: the serve thread runs the protocol,
 * and the keeper's restorer reads the image.
 */
#ifndef CTM_DEST_H
#define CTM_DEST_H

#include <linux/uio.h>
#include "lifecycle/keeper.h"

struct ctm_conn;
struct ctm_ho_begin;
struct ctm_ho_id;
struct ctm_ho_offer;
struct ctm_mig_dst;
struct ctm_rfiles_known;
struct ctm_image_buf;

/**
 * ctm_dest_wait() - handle CTM_IOC_LAND: wait as a standby keeper for a process to restore
 * @arg: the request; receives what the keeper needs to create the leader
 *
 * Return: the restore with a reference, or an ERR_PTR().
 */
struct ctm_mig_dst *ctm_dest_wait(struct ctm_land *arg);
/**
 * ctm_dest_dismiss() - handle CTM_IOC_DISMISS: end the wait of one standby keeper
 * @nr: the keeper's pid in the caller's namespace
 *
 * Return: 0, -EBUSY if the keeper is restoring a process, or -ESRCH.
 */
int ctm_dest_dismiss(pid_t nr);
/**
 * ctm_dest_dismiss_all() - dismiss all standby keepers when the node goes down
 *
 * This includes keepers that a dead continuumd has left behind.
 */
void ctm_dest_dismiss_all(void);
/**
 * ctm_mig_dst_record() - handle CTM_IOC_RECORD: read the next validated records of the image
 * @l: the restore
 * @arg: the user buffer; receives the length used
 *
 * Return: 0, -ENODATA after the last record, or another negative errno.
 */
int ctm_mig_dst_record(struct ctm_mig_dst *l, struct ctm_record *arg);
/**
 * ctm_mig_dst_read() - read the pages that follow a PAGES record directly into user memory
 * @l: the restore
 * @to: the user buffer
 *
 * Return: the number of bytes read, or a negative errno.
 */
ssize_t ctm_mig_dst_read(struct ctm_mig_dst *l, struct iov_iter *to);
int ctm_mig_dst_file(struct ctm_mig_dst *l, struct ctm_land_file *arg);
/**
 * ctm_mig_dst_name() - handle CTM_IOC_LAND_NAME: register a name that a restorer has created
 * @l: the restore
 * @arg: the request
 *
 * Return: 0 or a negative errno.
 */
int ctm_mig_dst_name(struct ctm_mig_dst *l, const struct ctm_land_name *arg);
/* Handle CTM_IOC_TAKE_LOCK for a restorer. */
int ctm_mig_dst_lock(struct ctm_mig_dst *l, const struct ctm_take_lock *arg);
/* CTM_IOC_LAND_CGROUP */
int ctm_mig_dst_cgroup(struct ctm_mig_dst *l, const struct ctm_land_cgroup *arg);
int ctm_mig_dst_fail(struct ctm_mig_dst *l, struct ctm_land_fail *arg);
int ctm_mig_dst_usage(struct ctm_mig_dst *l, const struct ctm_land_usage *arg);
struct vm_area_struct;
/**
 * ctm_mig_dst_mmap() - map the seccomp bypass page, which exempts a restorer from its filters
 * @l: the restore
 * @vma: the mapping
 *
 * Return: 0 or -EPERM.
 */
int ctm_mig_dst_mmap(struct ctm_mig_dst *l, struct vm_area_struct *vma);
/**
 * ctm_mig_dst_seek() - the last wait of a restored thread, before it returns to the program
 * @l: the restore
 * @file: the keeper's file
 * @arg: user address of a struct ctm_last_wait
 *
 * Return: the thread's saved ax, a signal that the restorer must queue first, or a negative errno.
 */
loff_t ctm_mig_dst_seek(struct ctm_mig_dst *l, struct file *file, loff_t arg);
/**
 * ctm_mig_dst_keeper() - get the keeper of a committed restore
 * @l: the restore
 *
 * Return: the keeper, or NULL before the COMMIT.
 */
struct ctm_keeper *ctm_mig_dst_keeper(struct ctm_mig_dst *l);
/**
 * ctm_mig_dst_poll() - poll the keeper's file
 * @l: the restore
 * @f: the keeper's file
 * @pt: the poll table
 *
 * Return: EPOLLHUP if the restore failed; after the COMMIT, the result of ctm_keeper_poll().
 */
__poll_t ctm_mig_dst_poll(struct ctm_mig_dst *l, struct file *f, struct poll_table_struct *pt);
/**
 * ctm_mig_dst_close() - release the keeper's file and its reference
 * @l: the restore
 */
void ctm_mig_dst_close(struct ctm_mig_dst *l);

/**
 * struct ctm_restore_batch - a fork batch: what all children of one fork on this node have in
 * common
 * @image: the complete image; each restore reads it independently
 * @offer: the OFFER, as for a handoff of the parent
 * @begin: the BEGIN, likewise
 * @cwd: see struct ctm_land
 * @parent: the process that was dumped
 * @source: the node on which it was dumped
 * @source_boot: that node's boot id
 * @index_at: user address that receives a child's index, or 0
 * @files: the home node's description of the files that stay there, or NULL
 * @id: set by ctm_restore_batch_open(), otherwise 0
 * @list: entry in the list of open batches
 * @read_data: supplies what @image lacks after ctm_image_buf_omit_data(); otherwise NULL
 * @restore: this is the restore of a checkpoint, which is handled as a batch of one
 * @began_ns: with @restore, ktime_get_ns() after the clock offsets of @begin were computed
 * @resumes: with @restore, root brings back a process of this node, so allow_root does not apply
 * @by_admin: with @restore, the caller is an administrator, so RLIMIT_NPROC does not apply
 * @no_usage: with @restore, ignore the USAGE records, which may be forged
 * @epoch: with @restore, the process gets the epoch after this one
 * @stream: with @restore, the files that CTM_STREAM() handles stand for; entries may be NULL
 * @may_start: called when a child is complete. If it returns 0, the child exists from then on.
 *	-ETIME means that the home node may believe so.
 * @wanted: returns false once the batch is cancelled, which ends the wait for standby keepers
 */
struct ctm_restore_batch {
	struct ctm_image_buf *image;
	const struct ctm_ho_offer *offer;
	const struct ctm_ho_begin *begin;
	char cwd[CTM_LAND_CWD_MAX];
	u64 parent;
	u32 source;
	u64 source_boot;
	u64 index_at;
	const struct ctm_rfiles_known *files;
	u64 id;
	struct list_head list;
	int (*read_data)(const struct ctm_restore_batch *o, struct iov_iter *to);
	u64 began_ns;
	bool restore;
	bool resumes;
	bool by_admin;
	bool no_usage;
	u32 epoch;
	struct file **stream;
	int (*may_start)(const struct ctm_restore_batch *o, u64 gpid);
	bool (*wanted)(const struct ctm_restore_batch *o);
};

/**
 * ctm_dest_check_memory() - check that this node can spare some memory
 * @rss: bytes needed
 * @why: receives the reason for a refusal
 *
 * Return: 0 or -EXDEV.
 */
int ctm_dest_check_memory(u64 rss, char *why);

/**
 * ctm_restore_batch_open() - allow keepers to be reused within a fork batch
 * @o: the batch
 *
 * A keeper whose child has ended then waits for another child of the batch, in the same capsule.
 * Call ctm_restore_batch_close() when all children have begun and before freeing @o; it dismisses
 * these keepers.
 */
void ctm_restore_batch_open(struct ctm_restore_batch *o);
void ctm_restore_batch_close(struct ctm_restore_batch *o);
/**
 * ctm_dest_child() - restore and start one child of a fork batch
 * @o: the batch
 * @gpid: the child's id
 * @index: the child's index in the fork
 * @why: buffer of CTM_REASON_MAX bytes for the reason of an error
 *
 * Context: a worker; sleeps for the whole restore.
 * Return: 0 if the child runs or has run, or a negative errno if it does not exist.
 */
int ctm_dest_child(const struct ctm_restore_batch *o, u64 gpid, u32 index, char *why);
/**
 * ctm_dest_validate() - check whether this node can accept an offer
 * @o: the OFFER
 * @n: the number of such processes
 * @why: buffer of CTM_REASON_MAX bytes for the reason of an error
 *
 * Return: 0 or a negative errno.
 */
int ctm_dest_validate(const struct ctm_ho_offer *o, u32 n, char *why);
/* The same for a restore. Like a start, it also works on a node that accepts no migrations. */
int ctm_dest_validate_restore(const struct ctm_restore_batch *o, char *why);
/**
 * ctm_dest_accept() - check which of an offer's files exist here, and send ACCEPT
 * @c: the connection from the source
 * @id: the handoff attempt
 * @o: the OFFER, followed by its file list
 * @mono_rx: CLOCK_MONOTONIC when the OFFER arrived, in ns
 * @boot_rx: CLOCK_BOOTTIME when the OFFER arrived, in ns
 * @why: buffer of CTM_REASON_MAX bytes for the reason of an error
 *
 * Return: 0, -EXDEV if a required file is missing, or another negative errno.
 */
int ctm_dest_accept(struct ctm_conn *c, const struct ctm_ho_id *id, const struct ctm_ho_offer *o,
		    u64 mono_rx, u64 boot_rx, char *why);

/**
 * ctm_mig_dst_recover() - start the destination's copy of a process in limbo
 * @gpid: the process
 * @by: the operator who has chosen this copy
 * @why: buffer of CTM_REASON_MAX bytes; receives a message on success
 *
 * Return: as for ctm_source_recover().
 */
int ctm_mig_dst_recover(u64 gpid, const struct ctm_caller *by, char *why);

/**
 * struct ctm_dest_gate - admission control for processes that other load balancers send here
 * @admit: return 0, or -EXDEV with a reason of up to CTM_REASON_MAX bytes
 * @ended: called once for each admitted process, when it runs here or will not arrive
 */
struct ctm_dest_gate {
	int (*admit)(u32 from, u64 rss, char *why);
	void (*ended)(bool here);
};

/**
 * ctm_dest_gate() - register admission control before the network starts
 * @gate: the hooks, or NULL to unregister them after the network has stopped
 */
void ctm_dest_gate(const struct ctm_dest_gate *gate);

unsigned int ctm_standby_count(void);
int ctm_dest_init(void);
void ctm_dest_exit(void);

/**
 * ctm_dest_try_pointers() - CTM_IOC_POINTERS: replace the caller's pointers as the last wait does
 * @arg: the new pointers
 *
 * Return: 0, -EPERM, -EINVAL or -EFAULT.
 */
int ctm_dest_try_pointers(const struct ctm_pointers *arg);

#endif /* CTM_DEST_H */
