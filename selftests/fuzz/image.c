// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz target for the image validator.
 *
 * An input is a stream of records as in ../unit/sample.h, aligned to 8 bytes and without pages. The
 * mutator drops, duplicates and swaps records, splices them from other seeds, and changes types,
 * lengths, counts, IDs and addresses. Whatever ctm_image_check() accepts is checked against the
 * guarantees of image.h, which this file implements independently.
 *
 * To add a record type, add a row to kinds[] and, if needed, a function that checks its guarantees.
 */
#include <sanitizer/asan_interface.h>
#include <sys/wait.h>
#include "fuzz.h"
#include "../../module/core/image.h"

#define USER_LAST	0x7ffffffff000ull
#define PIECES_MAX	1024u
#define ADDRESSES_MAX	64u
#define SCRATCH		(1u << 20)
#define POISON		1024u	/* bytes after each record; at most FUZZ_MAX */

/* ---- the validator's guarantees ---- */

/* State built from the records accepted so far. */
struct seen {
	u64 records, pages;
	u32 rank;			/* of the last record */
	u64 once;			/* one bit per record type seen */
	u32 files, threads, filters, applied;
	u64 used;			/* CPU time of the current member, in ns */
	u32 ptys, next_pty, sets;
	u64 common_end;
	u64 vma_end;
	s64 timer;
	u32 tid;
	bool xstate_due;
	struct { u64 start, len; } away[4];	/* reserved: keeper, hole, vDSO, vvar */
	struct ctm_rec_head head;		/* leader and threads are the current member's */
	const struct ctm_rec_tree *tree;	/* NULL for a single process */
	u32 member, all_threads;		/* NEXT records; threads of finished members */
	u32 rounds, windows;
	u64 stage_end, announced;		/* after the last window; early pages yet to come */
};

typedef const char *(*promise_fn)(struct seen *s, const void *data, u32 len);

static bool apart(const struct seen *s, u64 start, u64 end, unsigned int from, unsigned int to)
{
	for (; from < to; from++)
		if (s->away[from].len && start < s->away[from].start + s->away[from].len &&
		    s->away[from].start < end)
			return false;
	return true;
}

/* Return true if the range is whole user pages outside the reserved ranges. */
static bool area(const struct seen *s, u64 start, u64 end)
{
	return start < end && start >= CTM_PAGE && end <= USER_LAST && !(start % CTM_PAGE) &&
	       !(end % CTM_PAGE) && apart(s, start, end, 1, ARRAY_SIZE(s->away));
}

static bool is_path(const char *s, u32 len)
{
	return len && len < CTM_PATH_MAX && *s == '/' && strnlen(s, len) == len;
}

#define PROMISED(condition)	do { if (!(condition)) return #condition; } while (0)

static const char *head(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_head *h = data;

	PROMISED(!s->records);
	PROMISED(h->magic == CTM_IMAGE_MAGIC && ctm_image_version_ok(h->version));
	PROMISED(h->threads >= 1 && h->threads <= CTM_THREADS_MAX);
	PROMISED(h->leader > 1 && h->leader <= CTM_TID_MAX && h->gpid);
	PROMISED(h->hole >= CTM_HOLE_BOTTOM && h->hole <= CTM_HOLE_TOP && !(h->hole % CTM_PAGE));
	PROMISED(h->hole_len <= CTM_HOLE_TOP - h->hole);
	PROMISED(h->hole_len >= CTM_HOLE_BYTES + h->threads * CTM_HOLE_PER_THREAD);
	PROMISED(apart(s, h->hole, h->hole + h->hole_len, 0, 1));
	PROMISED(h->xstate_size >= 576 && h->xstate_size <= 65536);
	s->head = *h;
	s->away[1].start = h->hole;
	s->away[1].len = h->hole_len;
	return NULL;
}

static const struct ctm_tgroup_entry *entry_of(const struct ctm_rec_tree *t, u32 pid, u32 below)
{
	for (u32 i = 0; i < below; i++)
		if (t->member[i].pid == pid)
			return &t->member[i];
	return NULL;
}

static bool deadly(int sig)
{
	return sig >= 1 && sig <= 64 && sig != SIGCHLD && sig != SIGCONT && sig != SIGSTOP && sig != SIGTSTP &&
	       sig != SIGTTIN && sig != SIGTTOU && sig != SIGURG && sig != SIGWINCH;
}

static const char *entry(const struct ctm_rec_tree *t, u32 i)
{
	const struct ctm_tgroup_entry *e = &t->member[i], *parent = entry_of(t, e->ppid, i);
	const struct ctm_tgroup_entry *group = entry_of(t, e->pgid, t->members);
	const struct ctm_tgroup_entry *above = parent ? entry_of(t, parent->ppid, i) : NULL;
	bool lives = e->kind == CTM_TGROUP_LIVE;

	PROMISED(e->kind >= CTM_TGROUP_LIVE && e->kind <= CTM_TGROUP_HELPER);
	PROMISED(e->pid > 1 && e->pid <= CTM_TID_MAX && !entry_of(t, e->pid, i));
	PROMISED(parent ? parent->kind == CTM_TGROUP_LIVE : e->ppid == 1 && lives);
	if (e->via) {
		PROMISED(e->via < i && e->kind != CTM_TGROUP_HELPER && !e->shares);
		PROMISED(t->member[e->via].kind != CTM_TGROUP_LIVE && !t->member[e->via].via);
		PROMISED(e->sid == t->member[e->via].sid && e->sid != e->pid);
	} else {
		PROMISED(e->sid == e->pid || e->sid == (parent ? parent->sid : 1) ||
			 (parent && parent->sid == parent->pid && e->sid == (above ? above->sid : 1)));
	}
	PROMISED(group ? group->sid == e->sid : e->pgid == 1 && e->sid == 1);
	PROMISED(e->sid != e->pid || e->pgid == e->pid);
	PROMISED(e->kind != CTM_TGROUP_HELPER || e->pgid == e->pid);
	PROMISED(lives ? e->nthreads && e->nthreads <= CTM_THREADS_MAX : !e->nthreads);
	PROMISED(e->exit_signal <= 64);
	PROMISED(!e->shares || (lives && parent && e->shares <= 3));
	PROMISED(!lives || !e->forker || (parent && parent->nthreads > 1 && !e->via && e->forker > 1 &&
					  e->forker <= CTM_TID_MAX && e->forker != parent->pid));
	PROMISED(!e->status || e->kind != CTM_TGROUP_HELPER);
	PROMISED(lives || (WIFEXITED(e->status) && !(e->status >> 16)) ||
		 (deadly(WTERMSIG(e->status)) && e->status <= 64));
	return NULL;
}

static const char *tree(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_tree *t = data;
	const char *broken = NULL;
	u64 threads = 0;

	PROMISED(t->members > 1 && t->members <= CTM_TGROUPS_MAX);
	PROMISED(sizeof(*t) + (u64)t->members * sizeof(t->member[0]) == len);
	for (u32 i = 0; i < t->members && !broken; i++) {
		broken = entry(t, i);
		threads += t->member[i].nthreads;
	}
	if (broken)
		return broken;
	PROMISED(t->member[0].kind == CTM_TGROUP_LIVE && t->member[0].ppid == 1);
	PROMISED(t->member[0].pid == s->head.leader && t->member[0].nthreads == s->head.threads);
	PROMISED(t->threads == threads && threads <= CTM_THREADS_MAX);
	s->tree = t;
	return NULL;
}

static bool whole(const struct seen *s)
{
	return s->threads == s->head.threads && !s->xstate_due;
}

/* Reset the per-process state for the next member. */
static const char *next(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_next *n = data;

	PROMISED(s->tree && whole(s));
	PROMISED(n->pid > 1 && n->pid <= CTM_TID_MAX && n->pid != s->head.leader);
	s->all_threads += s->threads;
	PROMISED(n->nthreads && n->nthreads <= s->tree->threads - s->all_threads);
	PROMISED(s->head.hole_len >= CTM_HOLE_BYTES + n->nthreads * CTM_HOLE_PER_THREAD);
	s->member++;
	s->head.leader = n->pid;
	s->head.threads = n->nthreads;
	s->threads = 0;
	s->filters = 0;
	s->vma_end = 0;
	s->timer = -1;
	s->used = 0;
	s->away[2].len = s->away[3].len = 0;
	return NULL;
}

static const char *creds(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_creds *c = data;

	PROMISED(c->ngroups <= CTM_GROUPS_MAX && sizeof(*c) + 4ull * c->ngroups == len);
	PROMISED(s->sets ? s->sets < CTM_CREDS_MAX && !s->member : c->ruid == s->head.uid);
	s->sets++;
	PROMISED((c->cap_effective | c->cap_permitted) == c->cap_permitted);
	return NULL;
}

static const char *use_creds(struct seen *s, const void *data, u32 len)
{
	PROMISED(((const struct ctm_rec_use_creds *)data)->set < s->sets);
	return NULL;
}

static const char *sock_filter(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_sock_filter *f = data;

	PROMISED(!s->member && f->id && f->id <= s->files && sizeof(*f) + 8ull * f->len == len);
	return NULL;
}

/* Common memory belongs to no member, so it may overlap the leader's vDSO. */
static bool common_area(const struct seen *s, u64 start, u64 end)
{
	return start < end && start >= CTM_PAGE && end <= USER_LAST &&
	       !((start | end) % CTM_PAGE) && apart(s, start, end, 1, 2);
}

static const char *common(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_range *c = data;

	PROMISED(!s->member && c->start >= s->common_end && common_area(s, c->start, c->end));
	s->common_end = c->end;
	return NULL;
}

static const char *drop(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_range *d = data;

	PROMISED(area(s, d->start, d->end) && d->end <= s->common_end);
	return NULL;
}

static const char *next_round(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_round *r = data;

	PROMISED(r->number == ++s->rounds && r->number <= CTM_ROUNDS_MAX && r->last <= 1);
	s->announced = r->pages;
	return NULL;
}

static const char *window(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_window *w = data;

	PROMISED(s->rounds && ++s->windows <= CTM_WINDOWS_MAX);
	PROMISED(w->start && w->start < w->end && w->end <= CTM_WINDOW_TOP);
	PROMISED(!(w->start % CTM_WINDOW_ALIGN) && !(w->end % CTM_WINDOW_ALIGN));
	PROMISED(!(w->at % CTM_WINDOW_ALIGN) && w->at >= CTM_STAGE_START && w->at < CTM_STAGE_END);
	PROMISED(w->at >= s->stage_end && w->at + (w->end - w->start) <= CTM_STAGE_END);
	s->stage_end = w->at + (w->end - w->start);
	return NULL;
}

static const char *early(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_early *e = data;

	PROMISED(e->window < s->windows && e->op <= CTM_EARLY_RELEASE && e->lane <= CTM_LANES_MAX);
	PROMISED(e->start < e->end && e->end <= USER_LAST);
	PROMISED(!(e->start % CTM_PAGE) && !(e->end % CTM_PAGE));
	if (e->op == CTM_EARLY_PAGES || e->op == CTM_EARLY_HUGE) {
		PROMISED(e->end - (e->start & -CTM_WINDOW_ALIGN) <= CTM_WINDOW_ALIGN);
		PROMISED((e->end - e->start) / CTM_PAGE <= s->announced);
		s->announced -= (e->end - e->start) / CTM_PAGE;
	}
	return NULL;
}

static const char *synced(struct seen *s, const void *data, u32 len)
{
	PROMISED(s->rounds && !len);
	s->announced = 0;
	return NULL;
}

static const char *staged(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_range *r = data;

	PROMISED(r->window < s->windows && r->start < r->end && r->end <= USER_LAST);
	PROMISED(!(r->start % CTM_PAGE) && !(r->end % CTM_PAGE));
	return NULL;
}

static const char *digest(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_digest *d = data;

	PROMISED(d->end ? area(s, d->start, d->end) : d->start <= 0x7fffffff);
	return NULL;
}

static const char *task(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_task *t = data;

	PROMISED(sizeof(*t) + (u64)t->cwd_len + t->exe_len == len);
	PROMISED(is_path(t->paths, t->cwd_len));
	PROMISED(!t->exe_len || is_path(t->paths + t->cwd_len, t->exe_len));
	return NULL;
}

static const char *rlimits(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_rlimits *r = data;

	for (unsigned int i = 0; i < ARRAY_SIZE(r->lim); i++)
		PROMISED(r->lim[i].max >= r->lim[i].cur);
	return NULL;
}

static const char *mm(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_mm *m = data;

	PROMISED(m->nauxv <= CTM_AUXV_MAX && sizeof(*m) + 8ull * m->nauxv == len);
	PROMISED(!m->vdso_len || area(s, m->vdso, m->vdso + m->vdso_len));
	s->away[2].start = m->vdso;
	s->away[2].len = m->vdso_len;
	PROMISED(!m->vvar_len || area(s, m->vvar, m->vvar + m->vvar_len));
	s->away[3].start = m->vvar;
	s->away[3].len = m->vvar_len;
	return NULL;
}

static const char *pty(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_pty *p = data;

	PROMISED(!s->member);
	PROMISED(sizeof(*p) + (u64)p->tty.in_len + p->out_len == len);
	PROMISED(p->cooked <= p->tty.in_len && p->cooked <= CTM_TTY_ENDS + CTM_PTY_COOKED);
	PROMISED(!p->tty.marked || p->cooked == (u64)CTM_TTY_ENDS + p->tty.marked);
	PROMISED(p->index >= s->next_pty && p->index < CTM_PTYS_MAX);
	PROMISED(!(p->flags & CTM_PTY_FRESH) || len == sizeof(*p));
	s->next_pty = p->index + 1;
	s->ptys++;
	return NULL;
}

static const char *file(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_file *f = data;
	u64 name = f->path_len - (f->u[4] & CTM_SOCKET_SAVED ? f->handle : 0);

	PROMISED(!s->member);
	PROMISED(f->id == s->files + 1 && f->id <= CTM_FILES_MAX);
	PROMISED(sizeof(*f) + (u64)f->path_len == len);
	PROMISED(f->kind >= CTM_FILE_PATH && f->kind < CTM_FILE_KINDS);
	PROMISED(f->kind != CTM_FILE_SEGMENT || (f->size && !(f->u[2] >> 10)));
	if (f->kind == CTM_FILE_SOCKPAIR)
		PROMISED(f->path_len <= 108 && (!f->path_len || !f->path[0] || strnlen(f->path, f->path_len) == f->path_len));
	else if (f->kind == CTM_FILE_SOCKET)
		PROMISED(name <= 108 && f->path_len - name <= 108 && (!name || !f->path[0] || is_path(f->path, name)));
	else if (f->kind == CTM_FILE_INET)
		PROMISED(f->path_len >= 72 && (f->path_len - 72) % 32 == 0 && (f->u[0] == 1 || f->u[0] == 2));
	else
		PROMISED(strnlen(f->path, f->path_len) == f->path_len);
	PROMISED((f->kind != CTM_FILE_PATH && f->kind != CTM_FILE_MAPPED) || is_path(f->path, f->path_len));
	PROMISED(!(f->oflags & (0100 | 0200 | 01000)));		/* O_CREAT, O_EXCL, O_TRUNC */
	PROMISED((f->kind != CTM_FILE_PTM && f->kind != CTM_FILE_PTS) || f->peer <= s->ptys);
	PROMISED(f->kind != CTM_FILE_PTM || f->peer);
	s->files++;
	return NULL;
}

static const char *filedata(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_filedata *f = data;

	PROMISED(f->id && f->id <= s->files);
	PROMISED(!s->member || s->threads);
	PROMISED(f->len <= 128u * 1024 && sizeof(*f) + (u64)f->len == len);
	PROMISED((s64)(f->off + f->len) >= 0);
	return NULL;
}

static const char *rights(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_rights *r = data;

	PROMISED(!s->member && r->n && r->n <= 253 && sizeof(*r) + 4ull * r->n == len);
	for (u32 i = 0; i < r->n; i++)
		PROMISED(r->id[i] && r->id[i] <= s->files);
	return NULL;
}

static const char *watch(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_watch *w = data;

	PROMISED(!s->member && w->id && w->id <= s->files && w->wd > 0);
	PROMISED(sizeof(*w) + (u64)w->path_len == len && is_path(w->path, w->path_len));
	return NULL;
}

static const char *events(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_events *e = data;

	PROMISED(!s->member && e->id && e->id <= s->files && sizeof(*e) + (u64)e->len == len);
	return NULL;
}

static const char *semaphores(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_semaphores *e = data;

	PROMISED(!s->member);
	PROMISED(e->n && e->n <= 32000 && sizeof(*e) + 2ull * e->n == len);
	PROMISED((s32)e->id >= 0);
	for (u32 i = 0; i < e->n; i++)
		PROMISED(!(e->value[i] >> 15));
	return NULL;
}

static const char *queue(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_queue *q = data;

	PROMISED(!s->member && len == sizeof(*q));
	PROMISED((s32)q->id >= 0 && (s32)q->bytes >= 0 && q->mode <= 0777);
	return NULL;
}

static const char *fd(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_fd *f = data;

	PROMISED(f->id && f->id <= s->files && (s32)f->fd >= 0);
	return NULL;
}

static const char *epoll(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_epoll *e = data;

	PROMISED(e->id && e->id <= s->files && (s32)e->fd >= 0);
	return NULL;
}

static const char *lock(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_lock *l = data;

	PROMISED(s->files && (s32)l->fd >= 0 && l->kind <= 2 && (s64)l->start >= 0 && (s64)l->len >= 0);
	return NULL;
}

static const char *tty(struct seen *s, const void *data, u32 len)
{
	const struct ctm_tty_state *t = data;

	PROMISED(!s->member);
	PROMISED(sizeof(*t) + (u64)t->in_len == len);
	PROMISED(!t->marked || (u64)CTM_TTY_ENDS + t->marked <= t->in_len);
	return NULL;
}

static const char *vma(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_vma *v = data;

	PROMISED(area(s, v->start, v->end));
	PROMISED(v->start >= s->vma_end);
	PROMISED(v->kind >= CTM_VMA_ANON && v->kind <= CTM_VMA_FILE_SHARED);
	PROMISED(v->id <= s->files && (v->kind != CTM_VMA_ANON || !v->id));
	PROMISED(v->kind == CTM_VMA_ANON || v->id || v->flags & CTM_VMA_CONTENT);
	PROMISED(!(v->prot & ~7u));
	PROMISED(!v->huge || (v->kind == CTM_VMA_ANON && v->huge <= 30 && !(v->start % (1u << v->huge))));
	s->vma_end = v->end;
	return NULL;
}

static const char *sighand(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_sighand *h = data;

	PROMISED(!h->act[8].handler && !h->act[18].handler);
	for (unsigned int i = 0; i < ARRAY_SIZE(h->act); i++)
		PROMISED(h->act[i].handler < USER_LAST && h->act[i].restorer < USER_LAST);
	return NULL;
}

static const char *posix_timer(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_posix_timer *t = data;

	PROMISED(t->id >= 0 && t->id > s->timer);
	PROMISED(t->signo >= 0 && t->signo <= 64);
	s->timer = t->id;
	return NULL;
}

static const char *thread(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_thread *t = data;
	const struct ctm_regs *r = &t->wait.regs;

	PROMISED(!s->xstate_due && s->threads < s->head.threads);
	PROMISED(t->tid > 1 && t->tid <= CTM_TID_MAX);
	PROMISED(s->threads ? t->tid != s->head.leader : t->tid == s->head.leader);
	/* The registers must be for user mode, and must not make IRET or WRMSR fault. */
	PROMISED((r->cs & 3) == 3 && (r->ss & 3) == 3 && !(r->flags & 0x3000) && r->flags & 0x200);
	PROMISED(r->ip < USER_LAST && r->fs_base < USER_LAST && r->gs_base < USER_LAST);
	PROMISED(!t->comm[sizeof(t->comm) - 1]);
	s->threads++;
	s->tid = t->tid;
	s->xstate_due = true;
	return NULL;
}

static const char *xstate(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_xstate *x = data;
	u64 there;
	u32 mxcsr;

	PROMISED(s->xstate_due && x->tid == s->tid);
	PROMISED(x->len == s->head.xstate_size && sizeof(*x) + (u64)x->len == len);
	memcpy(&mxcsr, x->data + 24, sizeof(mxcsr));
	memcpy(&there, x->data + 512, sizeof(there));
	PROMISED(!(mxcsr >> 16) && (there | s->head.xfeatures) == s->head.xfeatures);
	s->xstate_due = false;
	return NULL;
}

static const char *usage(struct seen *s, const void *data, u32 len)
{
	const struct ctm_usage *u = data;

	PROMISED(u->who > CTM_USAGE_CHILDREN && u->who < CTM_USAGE_ZOMBIE ?
		 s->threads && u->who == s->tid && !s->xstate_due : !s->threads);
	PROMISED(u->runtime < CTM_USAGE_MAX && u->user < CTM_USAGE_MAX && u->system < CTM_USAGE_MAX);
	PROMISED(u->user + u->system < CTM_USAGE_MAX);
	s->used += u->user + u->system > u->runtime ? u->user + u->system : u->runtime;
	PROMISED(s->used < CTM_USAGE_MAX && (u->told_user | u->told_system) < CTM_USAGE_MAX);
	return NULL;
}

static const char *filter(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_filter *f = data;

	PROMISED(whole(s) && f->id == s->filters + 1 && f->id <= CTM_FILTERS_MAX && f->prev <= s->filters);
	PROMISED(f->len && f->len <= 4096 && sizeof(*f) + 8ull * f->len == len);
	s->filters++;
	return NULL;
}

static const char *confined(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_confined *c = data;

	PROMISED(whole(s) && c->thread < s->threads && c->filter <= s->filters);
	return NULL;
}

static const char *pages(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_pages *p = data;

	PROMISED(p->count >= 1 && p->count <= CTM_PAGES_MAX);
	PROMISED((s->threads ? area : common_area)(s, p->vaddr,
						   p->vaddr + (u64)p->count * CTM_PAGE));
	PROMISED(s->threads || (s->common_end && !s->member && !p->from));
	s->pages += p->count;
	return NULL;
}

static const char *pending(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_pending *p = data;

	PROMISED(p->signo >= 1 && p->signo <= 64 && p->siginfo[0] == p->signo);
	return NULL;
}

static const char *applied(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_applied *a = data;

	PROMISED(len && !(len % sizeof(*a)));
	s->applied += len / sizeof(*a);
	PROMISED(s->applied <= CTM_APPLIED_MAX);
	for (u32 i = 0; i < len / sizeof(*a); i++)
		PROMISED(a[i].node && a[i].boot && a[i].floor + CTM_APPLIED_BITS > a[i].floor);
	return NULL;
}

static const char *platform(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_platform *p = data;

	PROMISED(sizeof(*p) + (u64)p->vdso_len == len);
	for (u32 i = 0; i < CTM_XFEATURES; i++)
		PROMISED(!p->xstate[i].size || p->xstate[i].offset + p->xstate[i].size <= (int)s->head.xstate_size);
	return NULL;
}

static const char *result(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_result *r = data;

	PROMISED(r->len >= 1 && r->len <= sizeof(r->data));
	return NULL;
}

static const char *end(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_end *e = data;
	u32 live = 0;

	PROMISED(e->records == s->records && e->pages == s->pages);
	PROMISED(whole(s));
	for (u32 i = 0; s->tree && i < s->tree->members; i++)
		live += s->tree->member[i].kind == CTM_TGROUP_LIVE;
	PROMISED(!s->tree || s->member + 1 == live);
	PROMISED(!s->tree || s->all_threads + s->threads == s->tree->threads);
	return NULL;
}

static const char *given_up(struct seen *s, const void *data, u32 len)
{
	const struct ctm_rec_abort *a = data;

	PROMISED(a->error && a->error < 4096 && len - sizeof(*a) < CTM_REASON_MAX);
	for (u32 i = 0; i < len - sizeof(*a); i++)
		PROMISED((u8)a->text[i] >= ' ' && a->text[i] != 0x7f);
	return NULL;
}

/* ---- the types of records ---- */

enum what { NUMBER, COUNT, ID, ADDRESS };

/* A record field. For a COUNT, @unit is the payload bytes per counted item, or 0. */
struct field { u16 at; u8 width, what, unit; };

#define FIELD(type, member, what, unit) \
	{ offsetof(struct type, member), sizeof(((struct type *)0)->member), what, unit }

#define ONCE	1u
#define NEEDED	2u	/* in every image */
#define LATE	4u	/* may also follow the threads */
#define OF_ALL	8u	/* common to a tree; comes once, before the members' own records */
#define R_CREDS		3
#define R_THREADS	16
#define R_LATE		17
#define R_NEXT		19

/* A record type. Records are ordered by @rank; those of equal rank may come in any order. */
static const struct kind {
	u16 type;
	u8 rank, flags;
	u16 size;		/* of its structure */
	promise_fn promise;
	struct field fields[14];
} kinds[] = {
	{ CTM_REC_ROUND, 0, 0, sizeof(struct ctm_rec_round), next_round, {
		FIELD(ctm_rec_round, pages, COUNT, 0), FIELD(ctm_rec_round, number, ID, 0),
		FIELD(ctm_rec_round, last, NUMBER, 0) } },
	{ CTM_REC_WINDOW, 0, 0, sizeof(struct ctm_rec_window), window, {
		FIELD(ctm_rec_window, start, ADDRESS, 0), FIELD(ctm_rec_window, end, ADDRESS, 0),
		FIELD(ctm_rec_window, at, ADDRESS, 0), FIELD(ctm_rec_window, pid, ID, 0),
		FIELD(ctm_rec_window, flags, NUMBER, 0) } },
	{ CTM_REC_EARLY, 0, 0, sizeof(struct ctm_rec_early), early, {
		FIELD(ctm_rec_early, start, ADDRESS, 0), FIELD(ctm_rec_early, end, ADDRESS, 0),
		FIELD(ctm_rec_early, window, ID, 0), FIELD(ctm_rec_early, op, ID, 0),
		FIELD(ctm_rec_early, lane, ID, 0) } },
	{ CTM_REC_SYNC, 0, 0, 0, synced, {} },
	{ CTM_REC_JOIN, 8, 0, sizeof(struct ctm_rec_range), staged, {
		FIELD(ctm_rec_range, start, ADDRESS, 0), FIELD(ctm_rec_range, end, ADDRESS, 0),
		FIELD(ctm_rec_range, window, ID, 0) } },
	{ CTM_REC_COPY, R_LATE, 0, sizeof(struct ctm_rec_range), staged, {
		FIELD(ctm_rec_range, start, ADDRESS, 0), FIELD(ctm_rec_range, end, ADDRESS, 0),
		FIELD(ctm_rec_range, window, ID, 0) } },
	{ CTM_REC_DIGEST, R_LATE, 0, sizeof(struct ctm_rec_digest), digest, {
		FIELD(ctm_rec_digest, start, ADDRESS, 0),
		FIELD(ctm_rec_digest, end, ADDRESS, 0) } },
	{ CTM_REC_HEAD, 1, ONCE | NEEDED | OF_ALL, sizeof(struct ctm_rec_head), head, {
		FIELD(ctm_rec_head, version, NUMBER, 0), FIELD(ctm_rec_head, flags, NUMBER, 0),
		FIELD(ctm_rec_head, leader, NUMBER, 0), FIELD(ctm_rec_head, threads, COUNT, 0),
		FIELD(ctm_rec_head, uid, NUMBER, 0), FIELD(ctm_rec_head, hole, ADDRESS, 0),
		FIELD(ctm_rec_head, hole_len, NUMBER, 0), FIELD(ctm_rec_head, xfeatures, NUMBER, 0),
		FIELD(ctm_rec_head, xstate_size, COUNT, 0) } },
	{ CTM_REC_TREE, 2, ONCE | OF_ALL, sizeof(struct ctm_rec_tree), tree, {
		FIELD(ctm_rec_tree, members, COUNT, 32), FIELD(ctm_rec_tree, threads, COUNT, 0) } },
	{ CTM_REC_CREDS, R_CREDS, ONCE | NEEDED | OF_ALL, sizeof(struct ctm_rec_creds), creds, {
		FIELD(ctm_rec_creds, ruid, NUMBER, 0), FIELD(ctm_rec_creds, cap_permitted, NUMBER, 0),
		FIELD(ctm_rec_creds, cap_effective, NUMBER, 0),
		FIELD(ctm_rec_creds, ngroups, COUNT, 4) } },
	{ CTM_REC_OTHER_CREDS, R_CREDS, 0, sizeof(struct ctm_rec_creds), creds, {
		FIELD(ctm_rec_creds, ruid, NUMBER, 0), FIELD(ctm_rec_creds, ngroups, COUNT, 4) } },
	{ CTM_REC_USE_CREDS, 0, 0, sizeof(struct ctm_rec_use_creds), use_creds, {
		FIELD(ctm_rec_use_creds, set, ID, 0) } },
	{ CTM_REC_TASK, 4, ONCE | NEEDED, sizeof(struct ctm_rec_task), task, {
		FIELD(ctm_rec_task, cwd_len, COUNT, 1), FIELD(ctm_rec_task, exe_len, COUNT, 1),
		FIELD(ctm_rec_task, stopped, NUMBER, 0), FIELD(ctm_rec_task, pgid, NUMBER, 0) } },
	{ CTM_REC_RLIMITS, 5, ONCE | NEEDED, sizeof(struct ctm_rec_rlimits), rlimits, {
		FIELD(ctm_rec_rlimits, lim[3].cur, NUMBER, 0),
		FIELD(ctm_rec_rlimits, lim[7].max, NUMBER, 0) } },
	{ CTM_REC_MM, 6, ONCE | NEEDED, sizeof(struct ctm_rec_mm), mm, {
		FIELD(ctm_rec_mm, start_code, ADDRESS, 0), FIELD(ctm_rec_mm, brk, ADDRESS, 0),
		FIELD(ctm_rec_mm, arg_start, ADDRESS, 0), FIELD(ctm_rec_mm, env_end, ADDRESS, 0),
		FIELD(ctm_rec_mm, vdso, ADDRESS, 0), FIELD(ctm_rec_mm, vdso_len, NUMBER, 0),
		FIELD(ctm_rec_mm, vvar, ADDRESS, 0), FIELD(ctm_rec_mm, vvar_len, NUMBER, 0),
		FIELD(ctm_rec_mm, modes, NUMBER, 0), FIELD(ctm_rec_mm, nauxv, COUNT, 8) } },
	{ CTM_REC_PLATFORM, 7, ONCE, sizeof(struct ctm_rec_platform), platform, {
		FIELD(ctm_rec_platform, flags, NUMBER, 0), FIELD(ctm_rec_platform, vdso_len, COUNT, 1),
		FIELD(ctm_rec_platform, xstate[2].offset, NUMBER, 0),
		FIELD(ctm_rec_platform, xstate[2].size, NUMBER, 0) } },
	{ CTM_REC_PTY, 7, 0, sizeof(struct ctm_rec_pty), pty, {
		FIELD(ctm_rec_pty, index, NUMBER, 0), FIELD(ctm_rec_pty, flags, NUMBER, 0),
		FIELD(ctm_rec_pty, session, NUMBER, 0), FIELD(ctm_rec_pty, mode, NUMBER, 0),
		FIELD(ctm_rec_pty, cooked, COUNT, 0), FIELD(ctm_rec_pty, out_len, COUNT, 1),
		FIELD(ctm_rec_pty, tty.in_len, COUNT, 1), FIELD(ctm_rec_pty, tty.fg_pgrp, NUMBER, 0) } },
	{ CTM_REC_FILE, 8, 0, sizeof(struct ctm_rec_file), file, {
		FIELD(ctm_rec_file, id, ID, 0), FIELD(ctm_rec_file, kind, NUMBER, 0),
		FIELD(ctm_rec_file, oflags, NUMBER, 0), FIELD(ctm_rec_file, peer, ID, 0),
		FIELD(ctm_rec_file, pos, NUMBER, 0), FIELD(ctm_rec_file, size, NUMBER, 0),
		FIELD(ctm_rec_file, handle, NUMBER, 0), FIELD(ctm_rec_file, u[0], NUMBER, 0),
		FIELD(ctm_rec_file, u[1], NUMBER, 0), FIELD(ctm_rec_file, mode, NUMBER, 0),
		FIELD(ctm_rec_file, path_len, COUNT, 1) } },
	{ CTM_REC_FILEDATA, 8, LATE, sizeof(struct ctm_rec_filedata), filedata, {
		FIELD(ctm_rec_filedata, id, ID, 0), FIELD(ctm_rec_filedata, len, COUNT, 1),
		FIELD(ctm_rec_filedata, off, NUMBER, 0) } },
	{ CTM_REC_RIGHTS, 8, 0, sizeof(struct ctm_rec_rights), rights, {
		FIELD(ctm_rec_rights, n, COUNT, 4) } },
	{ CTM_REC_WATCH, 8, 0, sizeof(struct ctm_rec_watch), watch, {
		FIELD(ctm_rec_watch, id, ID, 0), FIELD(ctm_rec_watch, wd, NUMBER, 0),
		FIELD(ctm_rec_watch, path_len, COUNT, 1) } },
	{ CTM_REC_EVENTS, 8, 0, sizeof(struct ctm_rec_events), events, {
		FIELD(ctm_rec_events, id, ID, 0), FIELD(ctm_rec_events, len, COUNT, 1) } },
	{ CTM_REC_SEMAPHORES, 8, 0, sizeof(struct ctm_rec_semaphores), semaphores, {
		FIELD(ctm_rec_semaphores, id, NUMBER, 0), FIELD(ctm_rec_semaphores, n, COUNT, 2) } },
	{ CTM_REC_QUEUE, 8, 0, sizeof(struct ctm_rec_queue), queue, {
		FIELD(ctm_rec_queue, id, NUMBER, 0), FIELD(ctm_rec_queue, bytes, NUMBER, 0) } },
	{ CTM_REC_SOCK_FILTER, 8, 0, sizeof(struct ctm_rec_sock_filter), sock_filter, {
		FIELD(ctm_rec_sock_filter, id, ID, 0),
		FIELD(ctm_rec_sock_filter, len, COUNT, 8) } },
	{ CTM_REC_COMMON, 8, 0, sizeof(struct ctm_rec_range), common, {
		FIELD(ctm_rec_range, start, ADDRESS, 0), FIELD(ctm_rec_range, end, ADDRESS, 0) } },
	{ CTM_REC_DROP, R_LATE, 0, sizeof(struct ctm_rec_range), drop, {
		FIELD(ctm_rec_range, start, ADDRESS, 0), FIELD(ctm_rec_range, end, ADDRESS, 0) } },
	{ CTM_REC_FD, 9, 0, sizeof(struct ctm_rec_fd), fd, {
		FIELD(ctm_rec_fd, fd, NUMBER, 0), FIELD(ctm_rec_fd, id, ID, 0),
		FIELD(ctm_rec_fd, cloexec, NUMBER, 0) } },
	{ CTM_REC_LOCK, 10, 0, sizeof(struct ctm_rec_lock), lock, {
		FIELD(ctm_rec_lock, kind, NUMBER, 0), FIELD(ctm_rec_lock, start, NUMBER, 0),
		FIELD(ctm_rec_lock, len, NUMBER, 0) } },
	{ CTM_REC_EPOLL, 10, 0, sizeof(struct ctm_rec_epoll), epoll, {
		FIELD(ctm_rec_epoll, id, ID, 0), FIELD(ctm_rec_epoll, fd, NUMBER, 0) } },
	{ CTM_REC_TTY, 11, ONCE, sizeof(struct ctm_tty_state), tty, {
		FIELD(ctm_tty_state, in_len, COUNT, 1), FIELD(ctm_tty_state, fg_pgrp, NUMBER, 0) } },
	{ CTM_REC_VMA, 12, NEEDED, sizeof(struct ctm_rec_vma), vma, {
		FIELD(ctm_rec_vma, start, ADDRESS, 0), FIELD(ctm_rec_vma, end, ADDRESS, 0),
		FIELD(ctm_rec_vma, off, NUMBER, 0), FIELD(ctm_rec_vma, kind, NUMBER, 0),
		FIELD(ctm_rec_vma, prot, NUMBER, 0), FIELD(ctm_rec_vma, flags, NUMBER, 0),
		FIELD(ctm_rec_vma, id, ID, 0), FIELD(ctm_rec_vma, huge, NUMBER, 0) } },
	{ CTM_REC_SIGHAND, 13, ONCE | NEEDED, sizeof(struct ctm_rec_sighand), sighand, {
		FIELD(ctm_rec_sighand, act[8].handler, ADDRESS, 0),
		FIELD(ctm_rec_sighand, act[18].handler, ADDRESS, 0),
		FIELD(ctm_rec_sighand, act[33].restorer, ADDRESS, 0),
		FIELD(ctm_rec_sighand, act[1].flags, NUMBER, 0) } },
	{ CTM_REC_POSIX_TIMER, 14, 0, sizeof(struct ctm_rec_posix_timer), posix_timer, {
		FIELD(ctm_rec_posix_timer, id, ID, 0), FIELD(ctm_rec_posix_timer, clock, NUMBER, 0),
		FIELD(ctm_rec_posix_timer, notify, NUMBER, 0), FIELD(ctm_rec_posix_timer, signo, NUMBER, 0),
		FIELD(ctm_rec_posix_timer, flags, NUMBER, 0),
		FIELD(ctm_rec_posix_timer, tid, NUMBER, 0), FIELD(ctm_rec_posix_timer, value, NUMBER, 0) } },
	{ CTM_REC_ITIMERS, 15, ONCE | NEEDED, sizeof(struct ctm_rec_itimers), NULL, {
		FIELD(ctm_rec_itimers, it[0].interval, NUMBER, 0),
		FIELD(ctm_rec_itimers, it[2].value, NUMBER, 0) } },
	{ CTM_REC_THREAD, R_THREADS, NEEDED, sizeof(struct ctm_rec_thread), thread, {
		FIELD(ctm_rec_thread, tid, ID, 0), FIELD(ctm_rec_thread, wait.regs.cs, NUMBER, 0),
		FIELD(ctm_rec_thread, wait.regs.flags, NUMBER, 0), FIELD(ctm_rec_thread, wait.regs.ip, ADDRESS, 0),
		FIELD(ctm_rec_thread, wait.regs.fs_base, ADDRESS, 0),
		FIELD(ctm_rec_thread, wait.regs.orig_ax, NUMBER, 0), FIELD(ctm_rec_thread, wait.restart, NUMBER, 0),
		FIELD(ctm_rec_thread, altstack_sp, ADDRESS, 0), FIELD(ctm_rec_thread, altstack_size, NUMBER, 0),
		FIELD(ctm_rec_thread, rseq, ADDRESS, 0), FIELD(ctm_rec_thread, rseq_len, COUNT, 0),
		FIELD(ctm_rec_thread, policy, NUMBER, 0), FIELD(ctm_rec_thread, nice, NUMBER, 0) } },
	{ CTM_REC_XSTATE, R_THREADS, NEEDED, sizeof(struct ctm_rec_xstate), xstate, {
		FIELD(ctm_rec_xstate, tid, ID, 0), FIELD(ctm_rec_xstate, len, COUNT, 1) } },
	{ CTM_REC_USAGE, R_THREADS, 0, sizeof(struct ctm_usage), usage, {
		FIELD(ctm_usage, who, ID, 0), FIELD(ctm_usage, dumped_core, NUMBER, 0),
		FIELD(ctm_usage, runtime, NUMBER, 0), FIELD(ctm_usage, user, NUMBER, 0),
		FIELD(ctm_usage, system, NUMBER, 0), FIELD(ctm_usage, told_user, NUMBER, 0),
		FIELD(ctm_usage, told_system, NUMBER, 0), FIELD(ctm_usage, maxrss_kib, NUMBER, 0) } },
	{ CTM_REC_FILTER, R_THREADS, 0, sizeof(struct ctm_rec_filter), filter, {
		FIELD(ctm_rec_filter, id, ID, 0), FIELD(ctm_rec_filter, prev, ID, 0),
		FIELD(ctm_rec_filter, len, COUNT, 8) } },
	{ CTM_REC_CONFINED, R_THREADS, 0, sizeof(struct ctm_rec_confined), confined, {
		FIELD(ctm_rec_confined, thread, ID, 0), FIELD(ctm_rec_confined, filter, ID, 0) } },
	{ CTM_REC_PAGES, R_LATE, 0, sizeof(struct ctm_rec_pages), pages, {
		FIELD(ctm_rec_pages, vaddr, ADDRESS, 0), FIELD(ctm_rec_pages, count, COUNT, 0),
		FIELD(ctm_rec_pages, from, ID, 0) } },
	{ CTM_REC_PENDING, 18, 0, sizeof(struct ctm_rec_pending), pending, {
		FIELD(ctm_rec_pending, tid, ID, 0), FIELD(ctm_rec_pending, signo, NUMBER, 0) } },
	{ CTM_REC_NEXT, R_NEXT, 0, sizeof(struct ctm_rec_next), next, {
		FIELD(ctm_rec_next, pid, NUMBER, 0), FIELD(ctm_rec_next, nthreads, COUNT, 0) } },
	{ CTM_REC_APPLIED, 20, 0, sizeof(struct ctm_rec_applied), applied, {
		FIELD(ctm_rec_applied, floor, NUMBER, 0), FIELD(ctm_rec_applied, node, ID, 0) } },
	{ CTM_REC_RESULT, 21, ONCE, sizeof(struct ctm_rec_result), result, {
		FIELD(ctm_rec_result, len, COUNT, 0) } },
	{ CTM_REC_WAITS, 22, ONCE, sizeof(struct ctm_rec_waits), NULL, {
		FIELD(ctm_rec_waits, took, NUMBER, 0) } },
	{ CTM_REC_END, 23, ONCE | NEEDED, sizeof(struct ctm_rec_end), end, {
		FIELD(ctm_rec_end, records, COUNT, 0), FIELD(ctm_rec_end, pages, COUNT, 0) } },
	{ CTM_REC_ABORT, 0, 0, sizeof(struct ctm_rec_abort), given_up, {
		FIELD(ctm_rec_abort, error, NUMBER, 0) } },
};

_Static_assert(ARRAY_SIZE(kinds) <= 64, "a bit each in seen.once");

static const struct kind *kind_of(u16 type)
{
	for (unsigned int i = 0; i < ARRAY_SIZE(kinds); i++)
		if (kinds[i].type == type)
			return &kinds[i];
	return NULL;
}

/* ---- the order ---- */

static const char *order(struct seen *s, const struct kind *k)
{
	u64 bit = 1ull << (k - kinds), i;
	u32 rank = k->flags & LATE && s->rank >= R_THREADS ? R_LATE : k->rank;

	if (k->type == CTM_REC_ABORT || k->type == CTM_REC_USE_CREDS)
		return NULL;
	if (k->type == CTM_REC_PAGES && s->rank == 8)	/* common pages */
		return NULL;
	PROMISED(rank >= s->rank);
	PROMISED(!(k->flags & ONCE && s->once & bit));
	s->rank = rank;
	s->once |= bit;
	if (k->type == CTM_REC_NEXT || k->type == CTM_REC_END)
		for (i = 0; i < ARRAY_SIZE(kinds); i++)
			PROMISED(!(kinds[i].flags & NEEDED) || s->once & 1ull << i ||
				 kinds[i].type == CTM_REC_END);
	for (i = 0; k->type == CTM_REC_NEXT && i < ARRAY_SIZE(kinds); i++)
		if (!(kinds[i].flags & OF_ALL))
			s->once &= ~(1ull << i);
	if (k->type == CTM_REC_NEXT)
		s->rank = R_CREDS;
	return NULL;
}

static void promises(struct seen *s, const struct ctm_rec *rec, u32 size)
{
	const struct kind *k = kind_of(rec->type);
	const char *broken = NULL;

	if (rec->flags & ~CTM_REC_F_MUST || size > CTM_REC_MAX || size != sizeof(*rec) + rec->len)
		broken = "a record's header";
	else if (!k && rec->flags)
		broken = "an unknown record that must be understood is refused";
	else if (!k && !s->records)
		broken = "the first is the head";
	else if (k && rec->len < k->size)
		broken = "a record has its structure";
	if (k && !broken)
		broken = order(s, k);
	if (k && !broken && k->promise)
		broken = k->promise(s, rec + 1, rec->len);
	if (broken)
		fuzz_wrong("record %llu, type %u: accepted, but not: %s", (unsigned long long)s->records,
			   rec->type, broken);
	s->records += s->rank > 0;	/* the records of the rounds do not count */
}

/* ---- one execution ---- */

/*
 * Validate a record as the destination does. The stream may end anywhere, and the validator must
 * not read past the record.
 */
static int judge(struct ctm_image_state *st, const u8 *at, u32 size)
{
	const char *why = NULL;
	int err;

	__asan_poison_memory_region(at + size, POISON);
	err = ctm_image_check(st, (const void *)at, size, &why);
	__asan_unpoison_memory_region(at + size, POISON);
	if (err && (err != -EBADMSG || !why))
		fuzz_wrong("refused with %d, and %s", err, why ? why : "no word");
	return err;
}

bool fuzz_one(const u8 *data, size_t len)
{
	struct seen seen = { .timer = -1, .away[0] = { CTM_KEEPER_BASE, CTM_KEEPER_BYTES } };
	struct ctm_image_state st = { .precopy = true };
	static const struct ctm_rec unknown = { .type = 0x7ffe };
	const struct ctm_rec *rec;
	const char *why;
	size_t at = 0, size;

	for (; !st.ended; at += (size + 7) & ~(size_t)7) {
		rec = (const void *)(data + at);
		if (at + sizeof(*rec) > len || rec->len > CTM_REC_MAX - sizeof(*rec))
			return false;
		size = sizeof(*rec) + rec->len;
		if (at + size > len || judge(&st, data + at, size))
			return false;
		promises(&seen, rec, size);
	}
	if (!ctm_image_check(&st, &unknown, sizeof(unknown), &why))
		fuzz_wrong("a record is accepted after the end");
	return true;
}

/* ---- mutations ---- */

/* A record. Its actual size may differ from the length in its header. */
struct piece { const struct ctm_rec *rec; u32 size; };

static struct stream {
	struct piece piece[PIECES_MAX];
	unsigned int n;
	u64 address[ADDRESSES_MAX];
	unsigned int naddresses;
	u32 files;
} stream;

static u8 scratch[SCRATCH] __attribute__((aligned(8)));
static u8 scratch_out[FUZZ_MAX];
static size_t scratch_used;

static void note_address(struct stream *s, u64 value)
{
	if (s->naddresses < ADDRESSES_MAX)
		s->address[s->naddresses++] = value;
}

/* Collect the addresses in an image, so that mutations can pick nearby ones. */
static void note(struct stream *s, const struct ctm_rec *rec)
{
	const struct kind *k = kind_of(rec->type);
	const struct field *f;
	u64 value;

	s->files += rec->type == CTM_REC_FILE;
	if (!k || rec->len < k->size)
		return;
	for (f = k->fields; f < k->fields + ARRAY_SIZE(k->fields) && f->width; f++) {
		if (f->what != ADDRESS || f->width != 8)
			continue;
		memcpy(&value, (const u8 *)(rec + 1) + f->at, 8);
		note_address(s, value);
		if (rec->type == CTM_REC_HEAD)
			note_address(s, value + ((const struct ctm_rec_head *)(rec + 1))->hole_len);
	}
}

static void take_apart(struct stream *s, const u8 *bytes, size_t len)
{
	size_t at = 0;

	s->n = s->naddresses = s->files = 0;
	note_address(s, USER_LAST);
	note_address(s, CTM_KEEPER_BASE + CTM_KEEPER_BYTES);
	while (at + sizeof(struct ctm_rec) <= len && s->n < PIECES_MAX) {
		const struct ctm_rec *rec = (const void *)(bytes + at);
		size_t size = sizeof(*rec) + rec->len;

		if (size > len - at)
			break;
		note(s, rec);
		s->piece[s->n++] = (struct piece){ rec, size };
		at += (size + 7) & ~(size_t)7;
	}
}

static size_t put_together(const struct stream *s, u8 *bytes)
{
	size_t at = 0;

	for (unsigned int i = 0; i < s->n; i++) {
		size_t room = (s->piece[i].size + 7) & ~(size_t)7;

		if (room > FUZZ_MAX - at)
			break;
		memcpy(bytes + at, s->piece[i].rec, s->piece[i].size);
		memset(bytes + at + s->piece[i].size, 0, room - s->piece[i].size);
		at += room;
	}
	return at;
}

/* Return a writable copy of piece @i with @size bytes, or NULL if the scratch space is full. */
static struct ctm_rec *own(struct stream *s, unsigned int i, u32 size)
{
	struct piece *p = &s->piece[i];
	u8 *copy = scratch + scratch_used;
	u32 keep = p->size < size ? p->size : size;
	const struct kind *k = kind_of(p->rec->type);
	u32 period = k && p->size == sizeof(*p->rec) + k->size ? k->size : 0;

	if (size > CTM_REC_MAX + 64 || ((size + 7) & ~7u) > SCRATCH - scratch_used)
		return NULL;
	scratch_used += (size + 7) & ~7u;
	memcpy(copy, p->rec, keep);
	/* Extend it by repeating the existing data, or with path characters. */
	for (u32 at = keep; at < size; at++)
		copy[at] = period ? copy[at - period] : 'a';
	p->rec = (void *)copy;
	p->size = size;
	return (void *)copy;
}

static void insert(struct stream *s, unsigned int where, struct piece p)
{
	if (s->n == PIECES_MAX)
		return;
	memmove(&s->piece[where + 1], &s->piece[where], (s->n++ - where) * sizeof(p));
	s->piece[where] = p;
}

static struct piece taken_out(struct stream *s, unsigned int where)
{
	struct piece p = s->piece[where];

	memmove(&s->piece[where], &s->piece[where + 1], (--s->n - where) * sizeof(p));
	return p;
}

static u64 number(struct rng *r, u64 old)
{
	switch (rng_below(r, 10)) {
	case 0: return 0;
	case 8: case 9: return old ^ 1ull << rng_below(r, 64);
	case 1: return old + 1;
	case 2: return old - 1;
	case 3: return ~0ull;
	case 4: return 1ull << rng_below(r, 64);
	case 5: return -(1ull << rng_below(r, 64));
	case 6: return rng_below(r, 70);
	default: return rng_next(r);
	}
}

static u64 count(struct rng *r, u64 old)
{
	static const u32 limits[] = {
		CTM_AUXV_MAX, CTM_PAGES_MAX, CTM_GROUPS_MAX, CTM_THREADS_MAX, CTM_FILES_MAX, CTM_RESULT_MAX,
		CTM_REC_MAX, CTM_TGROUPS_MAX, 576, 65536, 131072,
	};

	switch (rng_below(r, 5)) {
	case 0: return old + rng_below(r, 5) - 2;
	case 1: return rng_below(r, 2 * old + 2);
	case 2: return limits[rng_below(r, ARRAY_SIZE(limits))] + rng_below(r, 3) - 1;
	case 3: return rng_below(r, 40);
	default: return number(r, old);
	}
}

static u64 address(const struct stream *s, struct rng *r, u64 old)
{
	static const s64 near[] = { 0, 0, CTM_PAGE, -(s64)CTM_PAGE, 2 * CTM_PAGE, 8, -8, 1 };
	u64 base = rng_percent(r, 40) ? old : s->address[rng_below(r, s->naddresses)];

	if (rng_percent(r, 10))
		return number(r, old);
	return base + near[rng_below(r, ARRAY_SIZE(near))] * (1 + rng_below(r, 3));
}

static u64 value_for(const struct stream *s, struct rng *r, const struct field *f, u64 old)
{
	switch (f->what) {
	case COUNT: return count(r, old);
	case ID: return rng_percent(r, 80) ? rng_below(r, s->files + 2) : number(r, old);
	case ADDRESS: return address(s, r, old);
	default: return number(r, old);
	}
}

/* Mutate a field. For a count, usually resize the counted data to match. */
static void change_field(struct stream *s, struct rng *r, unsigned int i)
{
	const struct kind *k = kind_of(s->piece[i].rec->type);
	u32 size = s->piece[i].size;
	const struct field *f;
	struct ctm_rec *rec;
	u64 old = 0, value;
	unsigned int n = 0;

	while (k && n < ARRAY_SIZE(k->fields) && k->fields[n].width)
		n++;
	f = n ? &k->fields[rng_below(r, n)] : NULL;
	if (!f || size < sizeof(*rec) + f->at + f->width)
		return;
	memcpy(&old, (const u8 *)(s->piece[i].rec + 1) + f->at, f->width);
	value = value_for(s, r, f, old);
	if (f->unit && value <= CTM_REC_MAX && rng_percent(r, 70)) {
		u64 grown = size + (value - old) * f->unit;

		size = grown < sizeof(*rec) + k->size || grown > CTM_REC_MAX + 64 ? size : grown;
	}
	rec = own(s, i, size);
	if (!rec)
		return;
	rec->len = size - sizeof(*rec);
	memcpy((u8 *)(rec + 1) + f->at, &value, f->width);
}

/* Mutate the length in the header, and usually the actual size too. */
static void change_length(struct stream *s, struct rng *r, unsigned int i)
{
	const struct kind *k = kind_of(s->piece[i].rec->type);
	u32 old = s->piece[i].size, size = count(r, old) & 0x7ffff;
	struct ctm_rec *rec;

	if (k && rng_percent(r, 30))
		size = sizeof(*rec) + k->size * rng_below(r, 80);

	size = size < sizeof(*rec) || size > CTM_REC_MAX + 64 ? old : size;
	rec = own(s, i, rng_percent(r, 80) ? size : old);
	if (rec)
		rec->len = size - sizeof(*rec);
}

static u16 any_type(struct rng *r)
{
	return rng_percent(r, 85) ? kinds[rng_below(r, ARRAY_SIZE(kinds))].type : rng_below(r, 64);
}

static void change_header(struct stream *s, struct rng *r, unsigned int i)
{
	struct ctm_rec *rec = own(s, i, s->piece[i].size);

	if (!rec)
		return;
	if (rng_percent(r, 60))
		rec->type = any_type(r);
	else
		rec->flags = rng_percent(r, 70) ? rec->flags ^ CTM_REC_F_MUST : rng_next(r);
}

static void noise(struct stream *s, struct rng *r, unsigned int i)
{
	struct ctm_rec *rec = own(s, i, s->piece[i].size);
	unsigned int n = 1 + rng_below(r, 4);
	u64 v;

	while (rec && rec->len && n--) {
		u32 where = rng_below(r, s->piece[i].size - sizeof(*rec));
		u8 *b = (u8 *)(rec + 1);

		if (s->piece[i].size == sizeof(*rec))
			return;
		if (rng_percent(r, 50)) {
			b[where] ^= 1 << rng_below(r, 8);
			continue;
		}
		where &= ~3u;
		v = number(r, 0);
		memcpy(b + where, &v, s->piece[i].size - sizeof(*rec) - where < 4 ? 0 : 4);
	}
}

/* Insert a record from another seed. */
static void splice(struct stream *s, struct rng *r, unsigned int where)
{
	size_t len, at = 0, pick = rng_below(r, 60);
	const u8 *bytes = fuzz_seed(r, &len);
	const struct ctm_rec *rec = NULL;

	while (pick-- && at + sizeof(*rec) <= len) {
		rec = (const void *)(bytes + at);
		at += (sizeof(*rec) + rec->len + 7) & ~7u;
	}
	if (!rec || at > len)
		return;
	/* Prefer a position next to a record of the same type, where it is likely to fit. */
	while (where + 1 < s->n && s->piece[where].rec->type != rec->type && rng_percent(r, 97))
		where++;
	insert(s, where, (struct piece){ rec, sizeof(*rec) + rec->len });
}

/* Insert a zero-filled record of a random type, usually with the correct size. */
static void invent(struct stream *s, struct rng *r, unsigned int where)
{
	static const struct ctm_rec nothing;
	u16 type = any_type(r);
	const struct kind *k = kind_of(type);
	struct ctm_rec *rec;
	u32 size;

	if (s->n == PIECES_MAX)
		return;
	size = sizeof(*rec) + (k && rng_percent(r, 80) ? k->size : rng_below(r, 100));
	insert(s, where, (struct piece){ &nothing, sizeof(nothing) });
	rec = own(s, where, size);
	if (!rec) {
		taken_out(s, where);
		return;
	}
	memset(rec + 1, 0, size - sizeof(*rec));
	rec->type = type;
	rec->flags = rng_percent(r, 50) ? CTM_REC_F_MUST : 0;
	rec->len = size - sizeof(*rec);
}

static void insert_record(struct stream *s, unsigned int where, u16 type, const void *data, u32 len)
{
	static const struct ctm_rec nothing;
	struct ctm_rec *rec;

	if (s->n == PIECES_MAX)
		return;
	insert(s, where, (struct piece){ &nothing, sizeof(nothing) });
	rec = own(s, where, sizeof(*rec) + len);
	if (!rec) {
		taken_out(s, where);
		return;
	}
	*rec = (struct ctm_rec){ .type = type, .flags = CTM_REC_F_MUST, .len = len };
	memcpy(rec + 1, data, len);
}

/* The seeds are checkpoints. Make a pre-copy of one, with a valid round and records that use it. */
static void add_round(struct stream *s, struct rng *r)
{
	static const u16 users[] = { CTM_REC_JOIN, CTM_REC_COPY, CTM_REC_DIGEST };
	const u64 start = 8 * CTM_WINDOW_ALIGN, end = start + CTM_WINDOW_ALIGN;
	struct ctm_rec_round round = { .pages = 512, .number = 1 };
	struct ctm_rec_window w = { .start = start, .end = end, .at = CTM_STAGE_START };
	struct ctm_rec_early e = { .start = start, .end = end };
	struct ctm_rec_range range = { .start = start, .end = end };

	_Static_assert(sizeof(range) == sizeof(struct ctm_rec_digest), "one payload for all users");
	if (rng_percent(r, 50))
		insert_record(s, rng_below(r, s->n), users[rng_below(r, ARRAY_SIZE(users))], &range,
			      sizeof(range));
	insert_record(s, 0, CTM_REC_SYNC, "", 0);
	insert_record(s, 0, CTM_REC_EARLY, &e, sizeof(e));
	insert_record(s, 0, CTM_REC_WINDOW, &w, sizeof(w));
	insert_record(s, 0, CTM_REC_ROUND, &round, sizeof(round));
}

/* Return the index of the TREE record, or s->n if it is missing or too short. */
static unsigned int tree_at(const struct stream *s)
{
	unsigned int i;

	for (i = 0; i < s->n; i++)
		if (s->piece[i].rec->type == CTM_REC_TREE)
			break;
	return i < s->n && s->piece[i].size > sizeof(struct ctm_rec) + sizeof(struct ctm_rec_tree) +
			   sizeof(struct ctm_tgroup_entry) ? i : s->n;
}

static u32 entries_there(const struct stream *s, unsigned int i)
{
	return (s->piece[i].size - sizeof(struct ctm_rec) - sizeof(struct ctm_rec_tree)) /
	       sizeof(struct ctm_tgroup_entry);
}

/* Pick a plausible PID for an entry of @t. */
static u32 relative(struct rng *r, const struct ctm_rec_tree *t, u32 n)
{
	const struct ctm_tgroup_entry *e = &t->member[rng_below(r, n)];

	return rng_percent(r, 70) ? e->pid : rng_percent(r, 50) ? 1 : e->ppid;
}

static u32 some_status(struct rng *r)
{
	return rng_percent(r, 40) ? rng_below(r, 80) : rng_percent(r, 60) ? rng_below(r, 300) << 8 :
	       number(r, 0);
}

/* Make @e a child of @parent, in the same session. Either may also get its own group. */
static void adopt(struct rng *r, struct ctm_tgroup_entry *e, struct ctm_tgroup_entry *parent)
{
	e->ppid = parent->pid;
	e->sid = parent->sid;
	e->pgid = rng_percent(r, 50) ? parent->pgid : e->pid;
	if (rng_percent(r, 20))
		parent->pgid = e->pgid;
}

/* Mutate one TREE entry, often by relating it to another. */
static void change_entry(struct stream *s, struct rng *r, unsigned int i)
{
	struct ctm_rec *rec = own(s, i, s->piece[i].size);
	struct ctm_rec_tree *t = (void *)(rec + 1);
	u32 n = entries_there(s, i), k = rng_below(r, n);
	struct ctm_tgroup_entry *e, copy;

	if (!rec)
		return;
	e = &t->member[k];
	copy = *e;
	switch (rng_below(r, 14)) {
	case 0: e->pid = rng_percent(r, 50) ? relative(r, t, n) : number(r, e->pid); break;
	case 1: case 2: e->ppid = relative(r, t, n); break;
	case 3: e->pgid = relative(r, t, n); break;
	case 4: e->sid = relative(r, t, n); break;
	case 5: e->sid = e->pgid = relative(r, t, n); break;
	case 6: e->kind = rng_percent(r, 90) ? 1 + rng_below(r, 3) : number(r, e->kind); break;
	case 7: e->status = some_status(r); break;
	case 8: e->nthreads = count(r, e->nthreads); break;
	case 9: e->nthreads++; t->threads++; break;
	case 10: case 11: adopt(r, e, &t->member[rng_below(r, k + 1)]); break;
	case 12: e->via = rng_percent(r, 90) ? rng_below(r, n) : number(r, e->via); break;
	default:
		*e = t->member[rng_below(r, n)];
		if (rng_percent(r, 50))
			t->member[rng_below(r, n)] = copy;
	}
}

/* Return the index of the @nr-th NEXT from @i on, or s->n. */
static unsigned int next_at(const struct stream *s, unsigned int i, unsigned int nr)
{
	for (; i < s->n; i++)
		if (s->piece[i].rec->type == CTM_REC_NEXT && !nr--)
			break;
	return i;
}

/* Duplicate or remove the records of one member. */
static void change_member(struct stream *s, struct rng *r)
{
	unsigned int from = next_at(s, 0, rng_below(r, 4)), to = next_at(s, from + 1, 0), n;

	while (to > from + 1 && s->piece[to - 1].rec->type != CTM_REC_PENDING &&
	       s->piece[to - 1].rec->type != CTM_REC_PAGES)
		to--;
	if (from >= s->n)
		return;
	if (rng_percent(r, 60))
		for (n = to - from; n && s->n > 1; n--)
			taken_out(s, from);
	else
		for (n = 0; n < to - from; n++)
			insert(s, to + n, s->piece[from + n]);
}

static void change_tree(struct stream *s, struct rng *r)
{
	unsigned int i = tree_at(s);

	if (i < s->n && rng_percent(r, 80))
		change_entry(s, r, i);
	else
		change_member(s, r);
}

static void change(struct stream *s, struct rng *r)
{
	unsigned int i = rng_below(r, s->n), k = rng_below(r, s->n);
	struct piece p;

	if (rng_percent(r, 40) && tree_at(s) < s->n) {
		change_tree(s, r);
		return;
	}
	switch (rng_below(r, 20)) {
	case 0:
		insert(s, k, s->piece[i]);
		break;
	case 1:
		insert(s, i, s->piece[i]);
		break;
	case 2: case 3:
		if (s->n > 1)
			taken_out(s, i);
		break;
	case 4:
		p = s->piece[i];
		s->piece[i] = s->piece[k];
		s->piece[k] = p;
		break;
	case 5:
		p = taken_out(s, i);
		insert(s, rng_below(r, s->n + 1), p);
		break;
	case 6:
		change_header(s, r, i);
		break;
	case 7:
		change_length(s, r, i);
		break;
	case 8: case 9:
		splice(s, r, k);
		break;
	case 10:
		invent(s, r, i);
		break;
	case 11: case 12:
		noise(s, r, i);
		break;
	case 13:
		if (rng_percent(r, 20))
			s->n = i + 1;
		break;
	default:
		change_field(s, r, i);
	}
}

/* ---- fix-ups, so that a mutation is not rejected just for its counts ---- */

static struct ctm_rec *own_of(struct stream *s, unsigned int i, u16 type, u32 size)
{
	if (s->piece[i].rec->type != type || s->piece[i].size < sizeof(struct ctm_rec) + size)
		return NULL;
	return own(s, i, s->piece[i].size);
}

static void number_files(struct stream *s)
{
	struct ctm_rec *rec;
	u32 id = 0;

	for (unsigned int i = 0; i < s->n; i++) {
		if (s->piece[i].rec->type != CTM_REC_FILE)
			continue;
		id++;
		if (((const struct ctm_rec_file *)(s->piece[i].rec + 1))->id == id)
			continue;
		rec = own_of(s, i, CTM_REC_FILE, sizeof(struct ctm_rec_file));
		if (rec)
			((struct ctm_rec_file *)(rec + 1))->id = id;
	}
}

/* Count the THREAD records from @i up to the next member. */
static u32 threads_from(const struct stream *s, unsigned int i)
{
	u32 n = 0;

	for (; i < s->n && s->piece[i].rec->type != CTM_REC_NEXT; i++)
		n += s->piece[i].rec->type == CTM_REC_THREAD;
	return n;
}

/* Match the live TREE entries to the members that have records, as far as possible. */
static void count_entries(struct stream *s)
{
	unsigned int i = tree_at(s), at = 0;
	struct ctm_tgroup_entry *e;
	struct ctm_rec_tree *t;
	struct ctm_rec *rec;

	rec = i < s->n ? own(s, i, s->piece[i].size) : NULL;
	if (!rec)
		return;
	t = (void *)(rec + 1);
	t->members = entries_there(s, i);
	t->threads = 0;
	for (e = t->member; e < t->member + t->members; e++) {
		if (e->kind == CTM_TGROUP_LIVE && at >= s->n)
			e->kind = CTM_TGROUP_ZOMBIE;
		e->nthreads = 0;
		if (e->kind != CTM_TGROUP_LIVE)
			continue;
		e->nthreads = threads_from(s, at);
		t->threads += e->nthreads;
		at = next_at(s, at, 0) + 1;
	}
}

static void count_threads(struct stream *s)
{
	struct ctm_rec *rec = own_of(s, 0, CTM_REC_HEAD, sizeof(struct ctm_rec_head));

	if (rec)
		((struct ctm_rec_head *)(rec + 1))->threads = threads_from(s, 0);
	for (unsigned int i = 0; i < s->n; i++) {
		rec = own_of(s, i, CTM_REC_NEXT, sizeof(struct ctm_rec_next));
		if (rec)
			((struct ctm_rec_next *)(rec + 1))->nthreads = threads_from(s, i + 1);
	}
	count_entries(s);
}

static void count_all(struct stream *s)
{
	struct ctm_rec *rec;
	u64 n = 0, first = 0;

	for (unsigned int i = 0; i < s->n; i++) {
		if (s->piece[i].rec->type == CTM_REC_HEAD)
			first = i;
		if (s->piece[i].rec->type == CTM_REC_PAGES &&
		    s->piece[i].size >= sizeof(*rec) + sizeof(struct ctm_rec_pages))
			n += ((const struct ctm_rec_pages *)(s->piece[i].rec + 1))->count;
		rec = own_of(s, i, CTM_REC_END, sizeof(struct ctm_rec_end));
		if (rec)
			*(struct ctm_rec_end *)(rec + 1) = (struct ctm_rec_end){ i - first, n };
	}
}

size_t fuzz_change(struct rng *r, u8 *bytes, size_t len)
{
	unsigned int n = 1 + rng_below(r, 4);

	scratch_used = 0;
	take_apart(&stream, bytes, len);
	if (stream.n && rng_percent(r, 15))
		add_round(&stream, r);
	while (n-- && stream.n)
		change(&stream, r);
	if (!stream.n)
		return 0;
	if (rng_percent(r, 80))
		number_files(&stream);
	if (rng_percent(r, 50))
		count_threads(&stream);
	if (rng_percent(r, 90))
		count_all(&stream);
	/* The pieces still point into the input, so assemble elsewhere first. */
	len = put_together(&stream, scratch_out);
	memcpy(bytes, scratch_out, len);
	return len;
}

/* ---- startup checks ---- */

/* Check that the table has every type that ctm_image_check() knows. */
static void know_all_types(void)
{
	for (u32 type = 0; type <= 0xffff; type++) {
		const struct ctm_rec rec = { .type = type, .flags = CTM_REC_F_MUST };
		struct ctm_image_state st = {};
		const char *why = "";

		ctm_image_check(&st, &rec, sizeof(rec), &why);
		if (!strstr(why, "unknown record") == !kind_of(type))
			fuzz_wrong("record type %u: image.c and kinds[] differ", type);
	}
}

void fuzz_begin(void)
{
	const char *name;
	size_t len;
	u8 *bytes;

	know_all_types();
	for (unsigned int i = 0; fuzz_each_seed(i, &bytes, &len, &name); i++) {
		struct ctm_rec_head *h = (void *)((struct ctm_rec *)bytes + 1);

		/* The seed may be older than the current format version and still be valid. */
		h->version = CTM_IMAGE_VERSION;
		if (!fuzz_one(bytes, len))
			fuzz_wrong("seed %s is not accepted: selftests/fuzz/make_seeds makes those that "
				   "programs were anew", name);
	}
}
