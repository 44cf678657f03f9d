/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A 9P2000.L server that exports this machine's files to one client over one stream.
 *
 * It does no access control of its own.  Every request runs with the server's credentials.
 */
#ifndef CONTINUUMD_NINEP_H
#define CONTINUUMD_NINEP_H

/* Serve until the stream ends or carries something that is not valid 9P. */
void ninep_serve(int stream);

#endif /* CONTINUUMD_NINEP_H */
