/* SPDX-License-Identifier: GPL-2.0 */
/* Closes a user's pipe or serial line for a kernel thread. */
#ifndef CTM_REMOTE_PIPE_CLOSE_H
#define CTM_REMOTE_PIPE_CLOSE_H

struct file;

/**
 * ctm_fput_pipe() - fput() that holds up no other file if this is a locked pipe or a serial line
 * @f: any file
 *
 * Context: does not sleep.
 */
void ctm_fput_pipe(struct file *f);

/* Wait up to half a second until those pipes are closed, except for the locked ones. */
void ctm_pipe_close_flush(void);

int ctm_pipe_close_init(void);
void ctm_pipe_close_exit(void);

#endif /* CTM_REMOTE_PIPE_CLOSE_H */
