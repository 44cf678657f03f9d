// SPDX-License-Identifier: GPL-2.0
/*
 * Helpers for all parts of continuum-view.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "common/message.h"
#include "util.h"

#define HOME_TIMEOUT_FILE	"/sys/module/continuum/parameters/home_timeout"
#define HOME_TIMEOUT_DEFAULT	3600

uint64_t now_ms(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

void *must_alloc(size_t size)
{
	void *memory = calloc(1, size);

	if (!memory) {
		log_error("view: out of memory");
		_exit(1);
	}
	return memory;
}

uint64_t home_timeout_ms(void)
{
	FILE *file = fopen(HOME_TIMEOUT_FILE, "re");
	unsigned int seconds;

	if (!file || fscanf(file, "%u", &seconds) != 1)
		seconds = HOME_TIMEOUT_DEFAULT;
	if (file)
		fclose(file);
	return seconds * 1000ull;
}

int send_with_fd(int socket, const void *data, size_t size, int fd)
{
	return message_send(socket, data, size, &fd, fd >= 0, MSG_DONTWAIT);
}

int receive_with_fd(int socket, void *data, size_t size, int *fd)
{
	ssize_t got = message_receive(socket, data, size, fd, 1, 0);

	if (got < 0)
		return got == -EAGAIN ? 0 : -1;
	if ((size_t)got == size)
		return 1;
	if (*fd >= 0)
		close(*fd);
	return -1;
}

/* ---- the hash table ---- */

/* Fibonacci hashing; Knuth, The Art of Computer Programming, section 6.4. */
static size_t bucket_of(const struct map *map, uint64_t key)
{
	return (size_t)(key * 0x9e3779b97f4a7c15ull >> 32) & (map->size - 1);
}

static void link_entry(struct map *map, struct map_entry *entry)
{
	struct map_entry **first = &map->buckets[bucket_of(map, entry->key)];

	entry->next = *first;
	*first = entry;
}

static void grow_map(struct map *map)
{
	struct map old = *map;

	map->size = old.size ? old.size * 4 : 64;
	map->buckets = must_alloc(map->size * sizeof(*map->buckets));
	for (size_t i = 0; i < old.size; i++) {
		struct map_entry *entry, *next;

		for (entry = old.buckets[i]; entry; entry = next) {
			next = entry->next;
			link_entry(map, entry);
		}
	}
	free(old.buckets);
}

void map_add(struct map *map, struct map_entry *entry, uint64_t key)
{
	if (map->count++ >= map->size)
		grow_map(map);
	entry->key = key;
	link_entry(map, entry);
}

void map_remove(struct map *map, struct map_entry *entry)
{
	struct map_entry **at = &map->buckets[bucket_of(map, entry->key)];

	while (*at != entry)
		at = &(*at)->next;
	*at = entry->next;
	map->count--;
}

struct map_entry *map_find(const struct map *map, uint64_t key, const struct map_entry *after)
{
	struct map_entry *entry;

	if (!map->size)
		return NULL;
	for (entry = after ? after->next : map->buckets[bucket_of(map, key)]; entry;
	     entry = entry->next)
		if (entry->key == key)
			break;
	return entry;
}

struct map_entry *map_next(const struct map *map, const struct map_entry *after)
{
	if (after && after->next)
		return after->next;
	for (size_t i = after ? bucket_of(map, after->key) + 1 : 0; i < map->size; i++)
		if (map->buckets[i])
			return map->buckets[i];
	return NULL;
}
