/* SPDX-License-Identifier: GPL-2.0 */
/* Compares the System V objects of this node with those of a checkpoint. */
#ifndef CONTINUUMCTL_SAVED_IPC_H
#define CONTINUUMCTL_SAVED_IPC_H

#include "lib/imagefile.h"

/**
 * saved_ipc_scan() - note the object that a record describes, if any
 * @rec: a validated record
 *
 * Return: 0, or -ENOMEM after printing an error.
 */
int saved_ipc_scan(const struct ctm_rec *rec);

/**
 * saved_ipc_check_ids() - refuse a restore that would overwrite another program's object
 *
 * The restorer takes a private object with the same id for the original. Call this if the process
 * cannot have left any objects in this kernel.
 *
 * Return: 0, or -EEXIST after printing an error.
 */
int saved_ipc_check_ids(void);

/**
 * saved_ipc_check_rival() - refuse a restore that would overwrite the objects of a running copy
 * @rival: names that copy
 *
 * Return: 0, or -EEXIST after printing an error.
 */
int saved_ipc_check_rival(const char *rival);

/**
 * saved_ipc_check_later() - refuse a restore that would find its own later objects
 * @head: of the checkpoint
 * @ended_ns: when the process ended, or 0 if that is unknown
 *
 * A process that creates such an object again gets EEXIST, or adds to its own results. The kernel
 * does not record which job has created one. So any object counts that has a key, was created or
 * set by the same user between the checkpoint and @ended_ns, and has not been used since. So
 * does a POSIX message queue of that user that was last used in that time.
 *
 * Return: 0, or -EEXIST after printing an error.
 */
int saved_ipc_check_later(const struct image_head *head, int64_t ended_ns);

/**
 * saved_ipc_remove() - remove the originals, at the home of a process that has ended at its checkpoint
 * @creator: the user of the process
 *
 * The process may change or remove its objects on another node, and would find the old ones when it
 * returns. Objects stay if another program may have made them, or if somebody uses them.
 */
void saved_ipc_remove(uid_t creator);

/* Forget what saved_ipc_scan() has noted. */
void saved_ipc_free(void);

#endif /* CONTINUUMCTL_SAVED_IPC_H */
