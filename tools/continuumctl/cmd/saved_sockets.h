/* SPDX-License-Identifier: GPL-2.0 */
/* Fits the sockets of a checkpoint to the node that restores it. */
#ifndef CONTINUUMCTL_SAVED_SOCKETS_H
#define CONTINUUMCTL_SAVED_SOCKETS_H

#include "core/sock.h"

#define SOCKET_TEXT_MAX	160

/* Describe a CTM_FILE_INET, as in "tcp 127.0.0.1:80 -> 127.0.0.1:41000". Return @text. */
const char *saved_socket_text(const struct ctm_rec_file *f, char text[SOCKET_TEXT_MAX]);

/* Is @f a socket through which another program can send something to the process? */
bool saved_socket_hears_others(const struct ctm_rec_file *f);

/*
 * Prepare the restore of any FILE: replace addresses that this node lacks, wait for a port that a
 * closed connection holds, and say what is lost. @fd is for the messages.
 */
void saved_socket_edit(struct ctm_rec_file *f, int fd);

#endif /* CONTINUUMCTL_SAVED_SOCKETS_H */
