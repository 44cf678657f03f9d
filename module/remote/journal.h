/* SPDX-License-Identifier: GPL-2.0 */
/* The journal of what a process has done to files since its checkpoints. */
#ifndef CTM_JOURNAL_H
#define CTM_JOURNAL_H

#include <linux/fs.h>
#include <linux/hash.h>

#include "net/transport.h"
#include "process/registry.h"

/**
 * struct ctm_appender - a file server that appends for a process; zero it before use
 * @link: entry in the list of all of them
 * @p: the process
 * @tgid: the server, referenced
 * @thread: if it is set, only this thread of the server counts
 * @fsuid: with @thread: that of the member for which it writes
 * @errors: the server's standard error, only for comparison
 * @excluded: a thread that is working on the server's own files, or NULL; only for comparison
 */
struct ctm_appender {
	struct list_head link;
	struct ctm_process *p;
	struct pid *tgid;
	const struct task_struct *thread;
	u32 fsuid;
	const struct dentry *errors;
	const struct task_struct *excluded;
};

/**
 * struct ctm_writer - the process for which the current task changes a file
 * @gpid: the process
 * @uid: its owner
 * @fsuid: of the member
 * @epoch: for its entries
 * @outgoing: this node is not its home
 * @restartable: its home would restart it if this node were lost
 * @more_rights: the task has rights that the owner lacks, so its changes get no entries
 * @in_memory: the file does not outlast a crash
 * @failed: an entry has found no memory
 * @call: the number of the system call, once it has an entry for a name
 * @ticket: the last entry, if ctm_journal_wait() has to wait for it
 * @restores: the number of restores that had read the journal by then
 */
struct ctm_writer {
	u64 gpid;
	u32 uid, fsuid, epoch;
	bool outgoing, restartable, more_rights, in_memory, failed;
	u64 call, ticket;
	unsigned int restores;
};

/* Has @p, which may be NULL, had a checkpoint? Its changes need entries from then on. */
static inline bool ctm_has_journal(const struct ctm_process *p)
{
	return p && READ_ONCE(p->flags) & CTM_ADOPT_SAVED;
}

void ctm_writer_init(struct ctm_writer *w, const struct ctm_process *p);
/**
 * ctm_writer_find() - find the process in whose journal a change by the current task belongs
 * @file: what is changed, or any other file of that file system
 * @w: receives the process
 *
 * Context: Does not sleep.
 * Return: False if there is none, or if @w has &ctm_writer.more_rights.
 */
bool ctm_writer_find(const struct dentry *file, struct ctm_writer *w);
/**
 * ctm_journal_add() - add an entry to a journal
 * @w: the process
 * @a: the entry, with room for its padding
 *
 * Context: Does not sleep.
 */
void ctm_journal_add(struct ctm_writer *w, struct ctm_append *a);
/* The same for a change that gets no entry. @gap is one of CTM_GAP_*. */
void ctm_journal_add_gap(struct ctm_writer *w, u32 gap);
/**
 * ctm_journal_wait() - wait, with a deadline, until the home or its disk has the entries
 * @w: as for ctm_journal_add()
 *
 * Return: 0, -ENOMEM, -EINTR after a fatal signal, or -EIO if a restore has begun meanwhile or
 * home_timeout has passed.
 */
int ctm_journal_wait(struct ctm_writer *w);

/**
 * ctm_journal_note_job() - record that the current task is about to start another job
 *
 * The changes of that job are not in the journal of this task's process, which would start it again
 * after a restore.
 *
 * Return: as for ctm_journal_wait().
 */
int ctm_journal_note_job(void);

/**
 * ctm_journal_note_socket() - record that the current task gets a socket that others can send to
 *
 * A restore cannot bring that input back, and says so. The image tells it of older sockets.
 *
 * Context: Does not sleep.
 */
void ctm_journal_note_socket(void);

/**
 * ctm_journal_note_input() - record that a process uses a temporary file
 * @p: a process of this home
 * @inode: the file
 *
 * The last checkpoint may lack the first file of another program, so that causes an early one.
 *
 * Context: Does not sleep.
 */
void ctm_journal_note_input(struct ctm_process *p, const struct inode *inode);

/* Return a hash that tells files with the same inode number apart. It does not sleep. */
u32 ctm_inode_origin(const struct inode *inode);

/* Return the value for ctm_append.dev. */
u32 ctm_journal_device(const struct inode *inode);

/**
 * ctm_journal_mark() - put a mark into the journal, and keep the journal from now on
 * @p: a frozen process
 * @result: receives the mark, or 0 if the journal cannot be kept
 *
 * Context: Waits for its home, with a deadline.
 * Return: 0, or -errno if its home has not confirmed the mark.
 */
int ctm_journal_mark(struct ctm_process *p, u64 *result);
/* At home, get p->output as it was at a mark from a remote host. Return: 0 or -ENOENT */
int ctm_journal_output(const struct ctm_process *p, u64 mark, struct ctm_output *saved);
/**
 * ctm_journal_watch() - begin to look at the appends on this node
 *
 * Call it before a process with CTM_ADOPT_SAVED runs here.
 *
 * Context: May sleep.
 * Return: 0 or -errno.
 */
int ctm_journal_watch(void);
/**
 * ctm_appender_begin() - count the appends of the current thread group as those of a process
 * @a: the registration. If it is in use, nothing happens.
 * @p: the process, which the caller keeps until ctm_appender_end()
 *
 * Context: May sleep.
 */
void ctm_appender_begin(struct ctm_appender *a, struct ctm_process *p);
void ctm_appender_end(struct ctm_appender *a);

int ctm_journal_ioctl(struct ctm_appends *arg);
int ctm_journal_init(void);
void ctm_journal_exit(void);

extern const struct ctm_rpc_handler ctm_journal_rpcs[];

#endif /* CTM_JOURNAL_H */
