// SPDX-License-Identifier: GPL-2.0
/*
 * Summarises the records of a checkpoint for continuumctl image.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "image_info.h"
#include "saved_sockets.h"

#define COUNT(array)	(sizeof(array) / sizeof((array)[0]))

void digest_init(struct digest *d)
{
	memset(d, 0, sizeof(*d));
	d->files = json_object_new_array();
	d->members = json_object_new_array();
}

void digest_free(struct digest *d)
{
	json_object_put(d->files);
	json_object_put(d->members);
}

static void copy_text(char *to, size_t size, const char *from, uint32_t length)
{
	snprintf(to, size, "%.*s", (int)length, from);
	text_clean(to);
}

/* ---- files ---- */

static const char *kind_text(const struct ctm_rec_file *f)
{
	static const char *const texts[] = {
		[CTM_FILE_PATH] = "path", [CTM_FILE_HOME] = "stream", [CTM_FILE_PIPE_R] = "pipe",
		[CTM_FILE_PIPE_W] = "pipe", [CTM_FILE_EVENTFD] = "eventfd",
		[CTM_FILE_TIMERFD] = "timerfd", [CTM_FILE_SIGNALFD] = "signalfd",
		[CTM_FILE_EPOLL] = "epoll", [CTM_FILE_MEMFD] = "memfd", [CTM_FILE_TTY] = "terminal",
		[CTM_FILE_SOCKPAIR] = "socketpair", [CTM_FILE_MAPPED] = "mapped",
		[CTM_FILE_SEGMENT] = "segment",
		[CTM_FILE_PTM] = "terminal-master", [CTM_FILE_PTS] = "terminal-slave",
		[CTM_FILE_PIDFD] = "pidfd", [CTM_FILE_INOTIFY] = "inotify", [CTM_FILE_SOCKET] = "socket",
		[CTM_FILE_INET] = "network",
	};

	return f->kind < COUNT(texts) && texts[f->kind] ? texts[f->kind] : "unknown";
}

static void take_file(struct digest *d, const struct ctm_rec_file *f)
{
	struct json_object *object = json_object_new_object();
	char path[CTM_PATH_MAX];

	if (f->kind == CTM_FILE_INET)
		saved_socket_text(f, path);
	else if (f->kind == CTM_FILE_SOCKET && f->u[4] & CTM_SOCKET_SAVED)
		copy_text(path, sizeof(path), f->path, f->path_len - (uint32_t)f->handle);
	else
		copy_text(path, sizeof(path), f->path, f->path_len);
	json_add_text(object, "kind", kind_text(f));
	json_add_text(object, "path", path);
	json_add_number(object, "offset", f->pos);
	json_object_object_add(object, "fds", json_object_new_array());
	json_object_array_add(d->files, object);
}

static void take_fd(struct digest *d, const struct ctm_rec_fd *fd)
{
	struct json_object *file = json_object_array_get_idx(d->files, fd->id - 1), *fds, *own;

	if (file && !d->nexts && json_object_object_get_ex(file, "fds", &fds))
		json_object_array_add(fds, json_object_new_int64(fd->fd));
	if (!d->member || !json_object_object_get_ex(d->member, "fds", &fds))
		return;
	own = json_object_new_object();
	json_add_number(own, "fd", fd->fd);
	json_add_number(own, "file", fd->id - 1);
	json_object_array_add(fds, own);
}

/* ---- members ---- */

static const char *member_kind(uint32_t kind)
{
	static const char *const texts[] = {
		[CTM_TGROUP_LIVE] = "live", [CTM_TGROUP_ZOMBIE] = "zombie", [CTM_TGROUP_HELPER] = "helper",
	};

	return kind < COUNT(texts) && texts[kind] ? texts[kind] : "unknown";
}

static void take_tree(struct digest *d, const struct ctm_rec_tree *t)
{
	for (const struct ctm_tgroup_entry *e = t->member; e < t->member + t->members; e++) {
		struct json_object *member = json_object_new_object();

		json_add_number(member, "pid", e->pid);
		json_add_number(member, "ppid", e->ppid);
		json_add_number(member, "pgid", e->pgid);
		json_add_number(member, "sid", e->sid);
		json_add_text(member, "kind", member_kind(e->kind));
		json_add_number(member, "status", e->kind == CTM_TGROUP_ZOMBIE ? e->status : 0);
		json_add_number(member, "threads", e->nthreads);
		json_add_text(member, "exe", "");
		json_add_number(member, "areas", 0);
		json_object_object_add(member, "fds", json_object_new_array());
		json_object_array_add(d->members, member);
	}
	d->member = json_object_array_get_idx(d->members, 0);
}

static uint64_t number_of(struct json_object *object, const char *key)
{
	struct json_object *value;

	return json_object_object_get_ex(object, key, &value) ? json_object_get_uint64(value) : 0;
}

static const char *text_of(struct json_object *object, const char *key)
{
	struct json_object *value;

	return json_object_object_get_ex(object, key, &value) ? json_object_get_string(value) : "";
}

/* The pid may match no member. Restore rejects that, but the image validator does not. */
static void take_next(struct digest *d, const struct ctm_rec_next *n)
{
	d->nexts++;
	d->member = NULL;
	for (size_t i = 0; i < json_object_array_length(d->members) && !d->member; i++) {
		struct json_object *member = json_object_array_get_idx(d->members, i);

		if (number_of(member, "pid") == n->pid)
			d->member = member;
	}
}

static void take_task(struct digest *d, const struct ctm_rec_task *task)
{
	char exe[PATH_MAX];

	copy_text(exe, sizeof(exe), task->paths + task->cwd_len, task->exe_len);
	if (d->member)
		json_add_text(d->member, "exe", exe);
	if (d->nexts)
		return;
	memcpy(d->exe, exe, sizeof(exe));
	copy_text(d->cwd, sizeof(d->cwd), task->paths, task->cwd_len);
}

static void take_area(struct digest *d, const struct ctm_rec_vma *area)
{
	d->areas++;
	d->area_bytes += area->end - area->start;
	if (d->member)
		json_add_number(d->member, "areas", number_of(d->member, "areas") + 1);
}

static int fate_text(struct json_object *member, char *text, size_t size)
{
	unsigned int status = (unsigned int)number_of(member, "status");
	uint64_t threads = number_of(member, "threads");

	if (!strcmp(text_of(member, "kind"), "helper"))
		return snprintf(text, size, "the number of a group, session or lost parent");
	if (!strcmp(text_of(member, "kind"), "zombie"))
		return status & 0x7f ? snprintf(text, size, "ended by signal %u", status & 0x7f) :
		       snprintf(text, size, "ended with %u", status >> 8);
	return snprintf(text, size, "%" PRIu64 " %s, %s", threads, threads == 1 ? "thread" : "threads",
			text_of(member, "exe"));
}

const char *digest_member_text(struct json_object *member, char *text, size_t size)
{
	int length = snprintf(text, size, "%-7" PRIu64 " parent %" PRIu64 ", group %" PRIu64
			      ", session %" PRIu64 ": ", number_of(member, "pid"), number_of(member, "ppid"),
			      number_of(member, "pgid"), number_of(member, "sid"));

	if (length > 0 && (size_t)length < size)
		fate_text(member, text + length, size - (size_t)length);
	return text;
}

/* ---- all records ---- */

void digest_record(struct digest *d, const struct ctm_rec *rec)
{
	const void *p = rec + 1;

	switch (rec->type) {
	case CTM_REC_HEAD:
		for (int i = 0; i < DIGEST_VDSO_ID; i++)
			sprintf(d->vdso + 2 * i, "%02x", ((const struct ctm_rec_head *)p)->vdso_id[i]);
		break;
	case CTM_REC_TREE:
		take_tree(d, p);
		break;
	case CTM_REC_NEXT:
		take_next(d, p);
		break;
	case CTM_REC_TASK:
		take_task(d, p);
		break;
	case CTM_REC_FILE:
		take_file(d, p);
		break;
	case CTM_REC_FD:
		take_fd(d, p);
		break;
	case CTM_REC_TTY:
		d->terminal = true;
		break;
	case CTM_REC_VMA:
		take_area(d, p);
		break;
	case CTM_REC_SEMAPHORES:
		d->semaphores++;
		break;
	case CTM_REC_USAGE:
		d->cpu_ns += ((const struct ctm_usage *)p)->runtime;
		break;
	case CTM_REC_PENDING:
		d->signals++;
		break;
	}
}
