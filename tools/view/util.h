/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Helpers for all parts of continuum-view.
 */
#ifndef VIEW_UTIL_H
#define VIEW_UTIL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <sys/types.h>
#include <unistd.h>

#include <linux/continuum.h>

#include "common/homefs.h"
#include "continuumd/log.h"

#define container_of(pointer, type, member) \
	((type *)((char *)(pointer) - offsetof(type, member)))

/* A system call on a System V object that does not wait for the job that has borrowed it. */
#define lent_ipc(call, a, b, c, d) \
	syscall(call, (long)(a), (long)(b), (long)(c), (long)(d), 0l, CTM_IPC_RESTORER)

/* CLOCK_MONOTONIC in milliseconds. */
uint64_t now_ms(void);

/* Return zeroed memory. The process exits if there is none, which fails only its own view. */
void *must_alloc(size_t size);

/* The setting home_timeout, in milliseconds. */
uint64_t home_timeout_ms(void);

/* Send a datagram without blocking, with the descriptor @fd unless it is -1. Return 0 or -errno. */
int send_with_fd(int socket, const void *data, size_t size, int fd);

/**
 * receive_with_fd() - receive a datagram
 * @socket: a unix socket
 * @data: receives the message
 * @size: the only acceptable size
 * @fd: receives the attached descriptor, or -1
 *
 * Return: 1, 0 if a non-blocking socket has no message, or -1 if the peer is gone or misbehaves.
 */
int receive_with_fd(int socket, void *data, size_t size, int *fd);

/* A hash table with 64-bit keys, which may repeat. It starts out zeroed. */
struct map {
	struct map_entry **buckets;
	size_t size, count;
};

struct map_entry {
	struct map_entry *next;
	uint64_t key;
};

void map_add(struct map *map, struct map_entry *entry, uint64_t key);
void map_remove(struct map *map, struct map_entry *entry);
/* Return the first entry with @key, or the next one behind @after; NULL if there is none. */
struct map_entry *map_find(const struct map *map, uint64_t key, const struct map_entry *after);
/* Return the entry that follows @after in any order, or the first for NULL. */
struct map_entry *map_next(const struct map *map, const struct map_entry *after);

#endif /* VIEW_UTIL_H */
