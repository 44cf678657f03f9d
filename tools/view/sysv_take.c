// SPDX-License-Identifier: GPL-2.0
/*
 * The file server's part in returning the System V objects of a job that has died on its host: it
 * writes their contents into the originals. See sysv_send.c.
 */
#include <string.h>
#include <sys/mman.h>
#include <sys/sem.h>
#include <sys/shm.h>

#include "server.h"

/* The segment that is being written, if @at is not NULL. */
static struct {
	int id;
	char *at;
	size_t size;
} segment;

static bool return_object(const struct object_frame *object, uint32_t flags)
{
	struct ctm_homefs call = {
		.flags = flags, .type = object->kind, .handle = (uint32_t)object->id
	};

	return !homefs_call(server.table, CTM_HOMEFS_RETURN, &call);
}

static void detach_segment(void)
{
	if (segment.at)
		shmdt(segment.at);
	segment.at = NULL;
}

static void clear_segment(const struct object_frame *object)
{
	struct shmid_ds ds;
	long at;

	detach_segment();
	if (!return_object(object, CTM_HOMEFS_TEST))
		return;
	at = lent_ipc(SYS_shmat, object->id, 0, 0, 0);
	if (at == -1)
		return;
	segment.id = object->id;
	segment.at = (char *)at;
	/* Only now can the id not pass to another segment. */
	if (!return_object(object, CTM_HOMEFS_TEST) ||
	    lent_ipc(SYS_shmctl, object->id, IPC_STAT, &ds, 0) ||
	    madvise(segment.at, ds.shm_segsz, MADV_REMOVE))
		detach_segment();
	else
		segment.size = ds.shm_segsz;
}

static void take_segment(const struct object_frame *object, size_t size, uint16_t flags)
{
	if (flags & FRAME_F_FIRST) {
		clear_segment(object);
	} else if (!segment.at || segment.id != object->id) {
		return;
	} else if (flags & FRAME_F_LAST) {
		detach_segment();
		return_object(object, 0);
	} else if (object->offset <= segment.size && size <= segment.size - object->offset) {
		memcpy(segment.at + object->offset, object->data, size);
	} else {
		detach_segment();
	}
}

static void take_semaphores(const struct object_frame *object, size_t size)
{
	struct semid_ds ds;

	if (return_object(object, CTM_HOMEFS_TEST) &&
	    !lent_ipc(SYS_semctl, object->id, 0, IPC_STAT, &ds) &&
	    ds.sem_nsems * sizeof(unsigned short) == size &&
	    !lent_ipc(SYS_semctl, object->id, 0, SETALL, object->data))
		return_object(object, 0);
}

void sysv_take(const struct frame_head *head, const struct object_frame *object)
{
	if (head->size < sizeof(*object))
		link_send(&server.link, FRAME_OBJECT, 0, NULL, 0);
	else if (object->kind == CTM_HOMEFS_SEGMENT)
		take_segment(object, head->size - sizeof(*object), head->flags);
	else if (object->kind == CTM_HOMEFS_SEMAPHORES)
		take_semaphores(object, head->size - sizeof(*object));
}
