/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Terminal relay between the keeper on the host and the deputy at home.
 *
 * Input and output are byte streams with absolute offsets. Home is the authority for both. It keeps
 * input until the host's keeper has read it, and it knows how much output it has received. No byte
 * is therefore lost or duplicated when the host changes.
 *
 * A migration uses this interface in the following order:
 *
 * - Source: CTM_EV_TTY_SAVE. After its reply the keeper neither reads nor writes until TTY_KEEP, so
 *   the offsets are stable.
 * - Source: ctm_term_flush(), then ctm_term_get_pos().
 * - Destination: ctm_term_create() and ctm_term_set_pos(), before p->here is set.
 * - Home: ctm_term_moved(), after p->host is set. If home is the destination, this must precede the
 *   first write of its keeper.
 */
#ifndef CTM_TERM_H
#define CTM_TERM_H

#include "process/registry.h"

struct ctm_term;
struct file;
struct iov_iter;
struct poll_table_struct;

/**
 * ctm_term_create() - allocate p->term unless it exists
 * @p: process that is being adopted with a terminal, or restored with one
 *
 * Return: 0 or -ENOMEM.
 */
int ctm_term_create(struct ctm_process *p);
void ctm_term_free(struct ctm_process *p);

/*
 * File operations of the keeper. It reads input for the pty and writes the pty's output. Poll
 * reports EPOLLWRBAND while less than a window of output waits for the deputy.
 */
ssize_t ctm_term_keeper_read(struct ctm_process *p, struct file *f, struct iov_iter *to);
ssize_t ctm_term_keeper_write(struct ctm_process *p, struct file *f, struct iov_iter *from);
__poll_t ctm_term_keeper_poll(struct ctm_process *p, struct file *f, struct poll_table_struct *pt);
/**
 * ctm_term_grant() - take more output although the deputy does not read it
 * @p: process with a terminal
 * @len: bytes that the keeper may write. The size of home's buffer still limits them.
 */
void ctm_term_grant(struct ctm_process *p, u32 len);

/* File operations of the deputy. Poll reports EPOLLIN only while output is buffered. */
ssize_t ctm_term_deputy_read(struct ctm_process *p, struct file *f, struct iov_iter *to);
ssize_t ctm_term_deputy_write(struct ctm_process *p, struct file *f, struct iov_iter *from);
__poll_t ctm_term_deputy_poll(struct ctm_process *p, struct file *f, struct poll_table_struct *pt);
/**
 * ctm_term_hangup() - discard all output from now on, because the deputy is gone
 * @p: the process
 */
void ctm_term_hangup(struct ctm_process *p);

/**
 * ctm_term_flush() - on a remote host, wait until home has received all output
 * @p: the process
 * @timeout_ms: longest wait
 *
 * Return: 0, -ETIMEDOUT, or -EINTR if the caller was killed.
 */
int ctm_term_flush(struct ctm_process *p, unsigned int timeout_ms);
/**
 * ctm_term_awaits_home() - check whether a flush has timed out because home is cut off
 * @p: process with a terminal, on a remote host
 *
 * Return: True while home may still come back for the output.
 */
bool ctm_term_awaits_home(struct ctm_process *p);
/* Has the terminal of @p, which has one, been hung up? Nobody then expects its output. */
bool ctm_term_hung_up(struct ctm_process *p);

/**
 * struct ctm_term_pos - stream offsets, which a migration carries in its handoff frames
 * @in_taken: bytes of input that the keeper has read
 * @out_sent: bytes of output that the keeper has written
 */
struct ctm_term_pos { __u64 in_taken, out_sent; };
void ctm_term_get_pos(struct ctm_process *p, struct ctm_term_pos *pos);
void ctm_term_set_pos(struct ctm_process *p, const struct ctm_term_pos *pos);
/**
 * ctm_term_lost_pos() - on a remote host, mark the offsets as unknown
 * @p: the process
 *
 * Home supplies the offsets when it connects. Input that was in transit is lost.
 */
void ctm_term_lost_pos(struct ctm_process *p);

/**
 * ctm_term_moved() - at home, reconnect after p->host has changed
 * @p: the process
 *
 * Also call this when the process has returned home.
 */
void ctm_term_moved(struct ctm_process *p);
/**
 * ctm_term_ended() - end the streams; the deputy reads the remaining output and then EOF
 * @p: process that has exited
 */
void ctm_term_ended(struct ctm_process *p);
/**
 * ctm_term_trim() - free the buffers once the process has exited and the deputy is gone
 * @p: the process
 *
 * The record of an exited process is kept for an hour and should not pin them.
 */
void ctm_term_trim(struct ctm_process *p);
int ctm_term_init(void);
void ctm_term_exit(void);

#endif /* CTM_TERM_H */
