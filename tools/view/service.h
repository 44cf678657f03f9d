/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The service, which starts relays and file servers, and its messages to them.
 */
#ifndef VIEW_SERVICE_H
#define VIEW_SERVICE_H

#include <stdint.h>

#include "common/view_proto.h"
#include "util.h"

/*
 * A server has two sockets to the service. On the first it makes calls; on the second it gets news,
 * and answers SERVICE_OPENED.
 */
enum service_type {
	SERVICE_GUARD,		/* call, with an O_PATH descriptor: report opens of this file */
	SERVICE_GUARD_WRITERS,	/* the same, but only while it is open for writing */
	SERVICE_UNGUARD,	/* call without a reply */
	SERVICE_HOLD,		/* call: those that wait to open this file get their full time again */
	SERVICE_REFUSE,		/* call: their opens fail with EPERM */
	SERVICE_STREAM,		/* news, with a descriptor: the session's next stream */
	SERVICE_OPENED,		/* news: another process waits to open a guarded file */
	SERVICE_STOP,		/* news */
};

#define SERVICE_UNMERGED	128	/* up to so many unread SERVICE_OPENED, each open has its own */

/**
 * struct service_msg - a message between the service and a file server
 * @type: enum service_type
 * @floor: in SERVICE_STOP: the result of removed_floor()
 * @error: in the reply to SERVICE_GUARD: 0 or a positive errno
 * @node: the server's node id of the file
 * @since: in SERVICE_OPENED to the server: now_ms() when the process began to wait
 * @writers: likewise: the file's writers then, including the job and that process
 * @on_overlay: in a request for a guard: the file is on an overlay
 * @count: in SERVICE_OPENED to the service: the number of messages that it answers
 */
struct service_msg {
	uint32_t type;
	uint32_t error;
	uint64_t floor;
	uint64_t node;
	uint64_t since, writers;
	uint64_t on_overlay;
	uint64_t count;
};

/**
 * server_main() - be the file server of one session
 * @stream: the result of CTM_HOMEFS_ACCEPT
 * @calls: socket to the service
 * @news: socket from the service
 * @unguarded_ns: the result of unguarded_take()
 */
_Noreturn void server_main(const struct ctm_homefs *stream, int calls, int news,
			   int64_t unguarded_ns);

/**
 * relay_main() - be the relay of one session
 * @open: the first keeper's VIEW_OPEN
 * @keeper: the connection of that keeper
 * @service: socket on which the service passes the connections of more keepers
 */
_Noreturn void relay_main(const struct view_msg *open, int keeper, int service);

/**
 * estate_enter() - confine this process to the files of a job that this node has adopted
 * @gpid: the job
 * @trees: receives the former home's list from mounts_describe()
 * @room: size of @trees
 *
 * Return: 0 or -errno.
 */
int estate_enter(uint64_t gpid, char *trees, size_t room);

/* Answer a keeper's VIEW_ESTATE. This changes the mounts of the calling process. */
void estate_send(uint64_t gpid, int keeper);

/* Make the directory of removed.c, and delete the copies in it that nobody has claimed. */
void removed_prepare(void);
/* Return the free bytes that the spare copies of all servers must leave, if the node stops now. */
uint64_t removed_floor(void);

/* Open the record of unguarded.c. Only the service itself can use it. */
void unguarded_init(void);
/* A server for @job on @host has ended. Its guards have held until @since_ns of CLOCK_REALTIME. */
void unguarded_note(uint64_t job, uint32_t host, int64_t since_ns);
/* Return the time of the latest such note, or 0, and forget that note. */
int64_t unguarded_take(uint64_t job, uint32_t host);

/* Start the child of bin.c. */
void bin_start(void);
/* Close @fd, which may be -1. That child keeps its mount until the next bin_hold() or bin_drop(). */
void bin_hold(int fd);
void bin_drop(void);
/* bin_hold() and bin_drop() in one. */
void bin_close(int fd);
/* Like fork(), but the child keeps only these descriptors. Each may be -1. */
pid_t fork_with(int first, int second, int third);

/* A link to the id of the boot in which the last server has ended, with the time of that. */
#define SERVICE_STOPPED	STATE_DIR "/view-stopped"

#endif /* VIEW_SERVICE_H */
