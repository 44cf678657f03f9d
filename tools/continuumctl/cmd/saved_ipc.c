// SPDX-License-Identifier: GPL-2.0
/*
 * The System V objects of a checkpoint; see saved_ipc.h.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/shm.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "continuumctl/util/ctl.h"
#include "lib/text.h"
#include "saved_ipc.h"

#define NS_PER_S	1000000000
#define QUEUE_DIR	"/dev/mqueue"

/* A plain call would count as a use, and would keep the job that has the object at home. */
#define PEEK(call, a, b, c, d) \
	((int)syscall(SYS_##call, (long)(a), (long)(b), (long)(c), (long)(d), 0l, CTM_IPC_RESTORER))

/* Each value is also the option of ipcrm(1) for that kind. */
enum kind { SEGMENT = 'm', SEMAPHORES = 's', QUEUE = 'q' };

struct object {
	enum kind kind;
	int id;
	key_t key;
	uid_t creator;
	time_t changed, used;
	bool has_user;		/* that is alive */
	bool is_own;		/* the saved process has created it */
};

static struct object *saved;
static size_t saved_count;

static const char *name_of(enum kind kind)
{
	return kind == SEGMENT ? "shared memory" : kind == QUEUE ? "message queue" : "semaphores";
}

int saved_ipc_scan(const struct ctm_rec *rec)
{
	const struct ctm_rec_semaphores *set = (const void *)(rec + 1);
	const struct ctm_rec_queue *queue = (const void *)(rec + 1);
	const struct ctm_rec_file *f = (const void *)(rec + 1);
	struct object o, *all;

	if (rec->type == CTM_REC_SEMAPHORES)
		o = (struct object){ SEMAPHORES, .id = (int)set->id, .key = (key_t)set->key };
	else if (rec->type == CTM_REC_QUEUE)
		o = (struct object){ QUEUE, .id = (int)queue->id, .key = (key_t)queue->key };
	else if (rec->type == CTM_REC_FILE && f->kind == CTM_FILE_SEGMENT && !(f->u[2] & SHM_DEST))
		o = (struct object){ SEGMENT, .id = (int)f->u[0], .key = (key_t)f->u[1] };
	else
		return 0;
	/* Only segments record their creator. Other objects with a key may be another job's. */
	o.is_own = o.kind == SEGMENT ? f->peer : o.key == IPC_PRIVATE && ctm_ipc_is_made_by_job((uint32_t)o.id);
	all = reallocarray(saved, saved_count + 1, sizeof(*all));
	if (!all)
		return no_memory();
	saved = all;
	saved[saved_count++] = o;
	return 0;
}

static bool exists(const struct object *o)
{
	union { struct semid_ds set; struct shmid_ds segment; struct msqid_ds queue; } found;

	if (o->kind == QUEUE)
		return !PEEK(msgctl, o->id, IPC_STAT, &found.queue, 0);
	return !(o->kind == SEMAPHORES ? PEEK(semctl, o->id, 0, IPC_STAT, &found.set) :
					 PEEK(shmctl, o->id, IPC_STAT, &found.segment, 0));
}

int saved_ipc_check_ids(void)
{
	for (const struct object *o = saved; o < saved + saved_count; o++) {
		if (o->key != IPC_PRIVATE || !exists(o))
			continue;
		fail(-EEXIST, "another program has the id of its System V %s; if that has ended, run ipcrm -%c %d",
		     name_of(o->kind), o->kind, o->id);
		return -EEXIST;
	}
	return 0;
}

int saved_ipc_check_rival(const char *rival)
{
	for (const struct object *o = saved; o < saved + saved_count; o++) {
		if (!exists(o))
			continue;
		fail(-EEXIST, "%s still runs and has the same System V %s (id %d); end it first, or restore on another node",
		     rival, name_of(o->kind), o->id);
		return -EEXIST;
	}
	return 0;
}

/* Return the highest index in the kernel's table of @kind, or -1. */
static int last_index(enum kind kind)
{
	union { struct shm_info shm; struct seminfo sem; struct msginfo msg; } info;

	if (kind == SEMAPHORES)
		return semctl(0, 0, SEM_INFO, &info);
	return kind == SEGMENT ? shmctl(0, SHM_INFO, (void *)&info) : msgctl(0, MSG_INFO, (void *)&info);
}

static bool is_alive(pid_t pid)
{
	return pid > 0 && (!kill(pid, 0) || errno == EPERM);
}

/* Return false if @index is not in use. */
static bool get_object(enum kind kind, int index, struct object *o)
{
	struct shmid_ds m = { 0 };
	struct semid_ds s = { 0 };
	struct msqid_ds q = { 0 };
	int id;

	switch (kind) {
	case SEGMENT:
		id = shmctl(index, SHM_STAT_ANY, &m);
		*o = (struct object){ kind, id, m.shm_perm.__key, m.shm_perm.cuid, m.shm_ctime,
				      m.shm_atime, m.shm_nattch || is_alive(m.shm_cpid), false };
		break;
	case SEMAPHORES:
		id = semctl(index, 0, SEM_STAT_ANY, &s);
		*o = (struct object){ kind, id, s.sem_perm.__key, s.sem_perm.cuid, s.sem_ctime,
				      s.sem_otime, id >= 0 && is_alive(PEEK(semctl, id, 0, GETPID, 0)),
				      false };
		break;
	default:
		id = msgctl(index, MSG_STAT_ANY, &q);
		*o = (struct object){ kind, id, q.msg_perm.__key, q.msg_perm.cuid, q.msg_ctime,
				      q.msg_stime > q.msg_rtime ? q.msg_stime : q.msg_rtime,
				      is_alive(q.msg_lspid) || is_alive(q.msg_lrpid), false };
	}
	return id >= 0;
}

static bool is_saved(const struct object *found)
{
	for (const struct object *o = saved; o < saved + saved_count; o++)
		if (o->kind == found->kind && o->key == found->key)
			return true;
	return false;
}

/* A checkpoint is refused while the process has a POSIX queue of its own, so none is saved. */
static int check_later_queues(uid_t uid, time_t from, time_t to)
{
	DIR *queues = opendir(QUEUE_DIR);
	struct dirent *e = NULL;
	struct stat st;

	while (queues && (e = readdir(queues)))
		if (!fstatat(dirfd(queues), e->d_name, &st, AT_SYMLINK_NOFOLLOW) && S_ISREG(st.st_mode) &&
		    st.st_uid == uid && st.st_ctime >= from && st.st_ctime <= to)
			break;
	if (e) {
		text_clean(e->d_name);
		fail(-EEXIST,
		     "the process may have created or used a message queue after the checkpoint: remove " QUEUE_DIR "/%s, or use --force if it is another program's",
		     e->d_name);
	}
	if (queues)
		closedir(queues);
	return e ? -EEXIST : 0;
}

int saved_ipc_check_later(const struct image_head *head, int64_t ended_ns)
{
	static const enum kind kinds[] = { SEGMENT, SEMAPHORES, QUEUE };
	time_t from = head->made_ns / NS_PER_S, to = ended_ns ? ended_ns / NS_PER_S : time(NULL);

	for (size_t k = 0; k < sizeof(kinds) / sizeof(kinds[0]); k++) {
		for (int index = last_index(kinds[k]); index >= 0; index--) {
			struct object o;

			if (!get_object(kinds[k], index, &o) || o.key == IPC_PRIVATE ||
			    o.creator != head->uid || o.has_user || o.changed < from ||
			    o.changed > to || o.used > to || is_saved(&o))
				continue;
			fail(-EEXIST,
			     "the process may have created the System V %s with key %#x after the checkpoint: run ipcrm -%c %d, or use --force if it is another program's",
			     name_of(o.kind), (unsigned int)o.key, o.kind, o.id);
			return -EEXIST;
		}
	}
	return check_later_queues(head->uid, from, to);
}

void saved_ipc_remove(uid_t creator)
{
	for (const struct object *o = saved; o < saved + saved_count; o++) {
		struct msqid_ds queue;
		struct object now;

		if (!o->is_own || !get_object(o->kind, o->id, &now) ||
		    now.id != o->id || now.key != o->key || now.creator != creator || now.has_user)
			continue;
		if (o->kind == SEGMENT)
			shmctl(o->id, IPC_RMID, NULL);
		else if (o->kind == SEMAPHORES)
			semctl(o->id, 0, IPC_RMID);
		else if (msgctl(o->id, MSG_STAT_ANY, &queue) == o->id && !queue.msg_qnum)
			msgctl(o->id, IPC_RMID, NULL);
	}
}

void saved_ipc_free(void)
{
	free(saved);
	saved = NULL;
	saved_count = 0;
}
