/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The standard input of a batch job, if it is a pipe.
 *
 * A script that resumes its job runs "producer | batch ..." again, so the input starts over. batch
 * therefore passes the input on through a pipe of its own, and counts what the job reads. The next
 * run skips that many bytes, and compares their checksum.
 *
 * A byte leaves the caller's pipe only after the job has read it. The rest stays there for the
 * next command, as without batch.
 *
 * The functions that return an int return 0, or -errno after printing an error. -EBUSY means that
 * the job has got bytes that another program has read too.
 */
#ifndef CONTINUUMCTL_BATCH_INPUT_H
#define CONTINUUMCTL_BATCH_INPUT_H

#include <poll.h>
#include <stdbool.h>

#define BATCH_INPUT	"continuum.input"	/* a file in the state directory */

/**
 * batch_input_begin() - bring standard input to where the job has left it
 * @directory: the state directory
 * @checkpoint: the path of the checkpoint; it must last
 * @resumes: the job is restored from that checkpoint
 * @force: only warn if the input is not the same
 *
 * Return: 0 or -errno.
 */
int batch_input_begin(int directory, const char *checkpoint, bool resumes, bool force);

/* In the parent: close a here-document. A job that shares a removed file cannot be saved. */
void batch_input_release(void);

/* In the child that starts the job: make the job's pipe the standard input. */
void batch_input_hand_over(void);

/* Set what to @wait for before the next batch_input_pass(). Return the longest wait, in ms. */
int batch_input_poll(struct pollfd *wait);
int batch_input_pass(void);

/* Take back what the job has not read. It gets nothing more until the next batch_input_pass(). */
int batch_input_withdraw(void);

/* Before a checkpoint: withdraw, and record the job's position on disk. */
int batch_input_save(void);

/* After a checkpoint, or an attempt: note which one is the newest. */
void batch_input_note_checkpoint(void);

/*
 * The signal that stops this command may have ended the producer too. If the input ends now, the job
 * does not see that, and batch_input_pass() fails unless a checkpoint succeeds soon.
 */
void batch_input_doubt_end(void);

#endif /* CONTINUUMCTL_BATCH_INPUT_H */
