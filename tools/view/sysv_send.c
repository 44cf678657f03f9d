// SPDX-License-Identifier: GPL-2.0
/*
 * The relay's part in returning the System V objects of a job that has died on this host.
 *
 * The objects outlive the job in its keeper's IPC namespace. Their contents go to the file server,
 * which writes them into the originals. Home learns of the job's end only afterwards, and removes
 * each original that it has not got back.
 */
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sem.h>
#include <sys/shm.h>
#include <sys/stat.h>
#include <unistd.h>

#include "relay.h"

#define WINDOW		(8u << 20)
#define PATIENCE_MS	10000
#define PAGE		4096ul

/**
 * struct progress - how far the return has come
 * @stage: SEGMENTS and SEMAPHORES are being sent; then the server's answer is awaited
 * @index: of the object in the kernel's table
 * @last: the highest index in use
 * @id: of the segment that is being sent
 * @fd: its file, or -1
 * @offset: of its next data
 * @deadline: for the next progress
 */
static struct progress {
	enum { UNSTARTED, SEGMENTS, SEMAPHORES, WAITING, FINISHED } stage;
	int index, last, id, fd;
	off_t offset;
	uint64_t deadline;
} progress = { .fd = -1 };

static struct frame *new_part(uint32_t kind, int id, uint16_t flags, size_t size)
{
	struct frame *frame = frame_new(FRAME_OBJECT, NULL, sizeof(struct object_frame) + size);

	*(struct object_frame *)frame->data = (struct object_frame){
		.kind = kind, .id = id, .offset = (uint64_t)progress.offset
	};
	frame->head.flags = flags;
	return frame;
}

static void *data_of(struct frame *frame)
{
	return ((struct object_frame *)frame->data)->data;
}

static int last_segment(void)
{
	struct shm_info info;

	return shmctl(0, SHM_INFO, (void *)&info) < 0 || !info.used_ids ?
	       -1 : shmctl(0, SHM_INFO, (void *)&info);
}

static int last_set(void)
{
	struct seminfo info;

	return semctl(0, 0, SEM_INFO, &info) < 0 || !info.semusz ? -1 :
	       semctl(0, 0, SEM_INFO, &info);
}

/* Reading the holes of a segment through a mapping would allocate them. */
static void open_segment(void)
{
	struct shmid_ds ds;
	char path[64], *at;

	progress.id = shmctl(progress.index++, SHM_STAT, &ds);
	at = progress.id < 0 ? (void *)-1 : shmat(progress.id, NULL, SHM_RDONLY);
	if (at == (void *)-1)
		return;
	snprintf(path, sizeof(path), "/proc/self/map_files/%lx-%lx", (unsigned long)at,
		 (unsigned long)at + (ds.shm_segsz + PAGE - 1) / PAGE * PAGE);
	progress.fd = open(path, O_RDONLY | O_CLOEXEC);
	shmdt(at);
	progress.offset = 0;
	if (progress.fd >= 0)
		link_queue(&relay.link,
			   new_part(CTM_HOMEFS_SEGMENT, progress.id, FRAME_F_FIRST, 0));
}

static void close_segment(void)
{
	if (progress.fd >= 0)
		close(progress.fd);
	progress.fd = -1;
}

static void send_data(void)
{
	struct frame *frame;
	size_t size;

	progress.offset = lseek(progress.fd, progress.offset, SEEK_DATA);
	if (progress.offset < 0) {
		link_queue(&relay.link, new_part(CTM_HOMEFS_SEGMENT, progress.id, FRAME_F_LAST, 0));
		close_segment();
		return;
	}
	size = (size_t)(lseek(progress.fd, progress.offset, SEEK_HOLE) - progress.offset);
	size = size < FRAME_DATA_MAX ? size : FRAME_DATA_MAX;
	frame = new_part(CTM_HOMEFS_SEGMENT, progress.id, 0, size);
	if (pread(progress.fd, data_of(frame), size, progress.offset) == (ssize_t)size) {
		link_queue(&relay.link, frame);
		progress.offset += (off_t)size;
	} else {
		frame_put(frame);
		close_segment();
	}
}

/* GETALL takes no length, and a larger set may have the id by now. A guard page ends the copy. */
static bool get_values(int id, void *to, size_t size)
{
	size_t room = (size + PAGE - 1) / PAGE * PAGE;
	char *at = mmap(NULL, room + PAGE, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	bool got;

	if (at == MAP_FAILED)
		return false;
	got = !mprotect(at, room, PROT_READ | PROT_WRITE) && !semctl(id, 0, GETALL, at);
	if (got)
		memcpy(to, at, size);
	munmap(at, room + PAGE);
	return got;
}

static void send_set(void)
{
	struct semid_ds ds;
	int id = semctl(progress.index++, 0, SEM_STAT, &ds);
	struct frame *frame;

	if (id < 0 || ds.sem_nsems > FRAME_DATA_MAX / sizeof(unsigned short))
		return;
	frame = new_part(CTM_HOMEFS_SEMAPHORES, id, 0, ds.sem_nsems * sizeof(unsigned short));
	if (!get_values(id, data_of(frame), ds.sem_nsems * sizeof(unsigned short)))
		frame_put(frame);
	else
		link_queue(&relay.link, frame);
}

static void send_next(void)
{
	if (progress.fd >= 0) {
		send_data();
	} else if (progress.index <= progress.last) {
		(progress.stage == SEGMENTS ? open_segment : send_set)();
	} else if (progress.stage == SEGMENTS) {
		progress = (struct progress){ .stage = SEMAPHORES, .last = last_set(), .fd = -1 };
	} else {
		link_send(&relay.link, FRAME_OBJECT, 0, NULL, 0);
		progress.stage = WAITING;
	}
}

static void begin_sending(void)
{
	close_segment();
	progress = (struct progress){
		.stage = SEGMENTS, .last = last_segment(), .fd = -1,
		.deadline = now_ms() + PATIENCE_MS,
	};
}

/* Return true if the keeper has a namespace of its own, with objects. */
static bool enter_namespace(pid_t keeper)
{
	struct stat own, other;
	char path[32];
	bool entered;
	int fd;

	snprintf(path, sizeof(path), "/proc/%d/ns/ipc", keeper);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return false;
	entered = !stat("/proc/self/ns/ipc", &own) && !fstat(fd, &other) &&
		  own.st_ino != other.st_ino && !setns(fd, CLONE_NEWIPC);
	close(fd);
	return entered && (last_segment() >= 0 || last_set() >= 0);
}

bool sysv_send(pid_t keeper)
{
	/* The copy that a migration leaves behind ends too. */
	if (progress.stage == UNSTARTED) {
		progress.stage = FINISHED;
		if (!relay.shared && relay_jobs(NULL, NULL) & CTM_HOMEFS_RUNS &&
		    enter_namespace(keeper))
			begin_sending();
	}
	while (progress.stage < WAITING && relay.ready && relay.link.queued < WINDOW) {
		send_next();
		progress.deadline = now_ms() + PATIENCE_MS;
	}
	if (now_ms() > progress.deadline)
		progress.stage = FINISHED;
	return progress.stage == FINISHED;
}

bool sysv_is_sending(void)
{
	return progress.stage != UNSTARTED && progress.stage != FINISHED;
}

void sysv_confirmed(void)
{
	if (progress.stage == WAITING)
		progress.stage = FINISHED;
}

void sysv_server_replaced(void)
{
	if (sysv_is_sending())
		begin_sending();
}
