// SPDX-License-Identifier: GPL-2.0
/*
 * The image validator.
 *
 * ctm_image_check() examines one record at a time and keeps only struct ctm_image_state. A record
 * that passes is safe to parse: its lengths and counts match the bytes received, its addresses
 * are user addresses outside the restorer's hole, and its ids refer to earlier records. Policy
 * checks (credentials, limits, files) are left to the destination.
 */
#include "image.h"
#include "sock.h"

#define USER_END	0x7ffffffff000ull	/* TASK_SIZE with four levels of page tables */
#define USER_BOTTOM	0x10000ull		/* the default of vm.mmap_min_addr */
#define TIME_LIMIT	(1ull << 62)
#define TAI_CLOCK	11		/* CLOCK_TAI */
#define XSTATE_MAX	(64u * 1024)
#define FILEDATA_MAX	(128u * 1024)
#define TTY_IN_MAX	(64u * 1024)
#define MEMFD_NAME_MAX	249u
#define PKEYS_KNOWN	0xfffeu			/* keys 1 to 15 */
#define BARRIERS_KNOWN	0x154u			/* MEMBARRIER_CMD_REGISTER_* */

typedef int (*check_fn)(struct ctm_image_state *st, const void *data, u32 len, const char **why);

static int reject(const char **why, const char *text)
{
	*why = text;
	return -EBADMSG;
}

/* ---- shared helpers ---- */

static bool overlaps(u64 start, u64 end, u64 other, u64 other_len)
{
	return other_len && start < other + other_len && other < end;
}

/* Check that [start, end) is whole user pages outside the hole and the stage. */
static bool user_pages_ok(const struct ctm_image_state *st, u64 start, u64 end)
{
	return !((start | end) % CTM_PAGE) && start >= USER_BOTTOM && start < end &&
	       end <= USER_END && !overlaps(start, end, st->hole, st->hole_len) &&
	       !(st->windows && start < CTM_STAGE_END && end > CTM_STAGE_START);
}

/* The same, and outside the current member's vDSO and vvar area. */
static bool pages_ok(const struct ctm_image_state *st, u64 start, u64 end)
{
	return user_pages_ok(st, start, end) && !overlaps(start, end, st->vdso, st->vdso_len) &&
	       !overlaps(start, end, st->vvar, st->vvar_len);
}

static bool range_ok(u64 start, u64 end)
{
	return start <= end && end <= USER_END;
}

static bool file_known(const struct ctm_image_state *st, u32 id)
{
	return id >= 1 && id <= st->files;
}

/* @shift must be 0, or an x86-64 huge page shift to which @bytes is aligned. */
static bool huge_ok(u64 shift, u64 bytes)
{
	return !shift || ((shift == 21 || shift == 30) && !(bytes & ((1ull << shift) - 1)));
}

static bool no_nul(const char *s, u32 len)
{
	return !memchr(s, 0, len);
}

static bool path_ok(const char *s, u32 len)
{
	return len >= 1 && len < CTM_PATH_MAX && s[0] == '/' && no_nul(s, len);
}

/* Check that a valid path has at least @n components, none of the last @n being empty. */
static bool removed_ok(const char *s, u32 len, u32 n)
{
	for (; n; n--) {
		if (!len || s[len - 1] == '/')
			return false;
		while (s[--len] != '/')
			;
	}
	return true;
}

bool ctm_file_is_installed(const struct ctm_rec_file *f)
{
	const u32 type = 0170000, regular = 0100000, o_path = 010000000;

	return f->kind == CTM_FILE_PATH && (f->mode & type) == regular && !(f->oflags & o_path) &&
	       f->u[1] == 1 && f->path_len > 5 &&
	       (!memcmp(f->path, "/usr/", 5) || !memcmp(f->path, "/opt/", 5));
}

bool ctm_usage_ok(const struct ctm_usage *u, u64 *sum)
{
	const u64 *n;
	u64 used;

	for (n = &u->runtime; n <= &u->maxrss_kib; n++)
		if (*n >= CTM_USAGE_MAX)
			return false;
	/* The scheduler's count and the ticks measure the same time. */
	used = u->user + u->system > u->runtime ? u->user + u->system : u->runtime;
	if (used >= CTM_USAGE_MAX - *sum)
		return false;
	*sum += used;
	return u->dumped_core <= !!(u->who & CTM_USAGE_ZOMBIE);
}

/* ---- one checker per record type; @data is aligned, and @len is at least record[].least ---- */

bool ctm_hole_ok(u64 hole, u64 hole_len, u32 threads)
{
	u64 slots = hole_len - CTM_HOLE_BYTES;

	return hole_len >= CTM_HOLE_BYTES && slots % CTM_HOLE_PER_THREAD == 0 &&
	       slots / CTM_HOLE_PER_THREAD >= threads &&
	       slots / CTM_HOLE_PER_THREAD <= CTM_THREADS_MAX &&
	       hole % CTM_PAGE == 0 && hole >= CTM_HOLE_BOTTOM && hole < CTM_HOLE_TOP &&
	       hole_len <= CTM_HOLE_TOP - hole &&
	       !overlaps(hole, hole + hole_len, CTM_KEEPER_BASE, CTM_KEEPER_BYTES);
}

static int check_head(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_head *h = data;

	if (h->magic != CTM_IMAGE_MAGIC)
		return reject(why, "head: not an image");
	if (h->version > CTM_IMAGE_VERSION)
		return reject(why, "head: an image of a later version: update Continuum");
	if (!ctm_image_version_ok(h->version))
		return reject(why, "head: an image of a version that is no longer supported");
	if (h->flags & ~CTM_ADOPT_FLAGS)
		return reject(why, "head: unknown flags");
	if (!h->gpid)
		return reject(why, "head: no gpid");
	if (h->leader < 2 || h->leader > CTM_TID_MAX)
		return reject(why, "head: invalid leader pid");
	if (!h->threads || h->threads > CTM_THREADS_MAX)
		return reject(why, "head: invalid number of threads");
	if (h->mono_ns < 0 || h->boot_ns < 0 ||
	    (u64)h->mono_ns >= TIME_LIMIT || (u64)h->boot_ns >= TIME_LIMIT)
		return reject(why, "head: clock out of range");
	if (!ctm_hole_ok(h->hole, h->hole_len, h->threads))
		return reject(why, "head: invalid address range for the restorer");
	if ((h->xfeatures & 3) != 3 || h->xstate_size < CTM_XSTATE_MIN ||
	    h->xstate_size > XSTATE_MAX || h->xstate_size % 8)
		return reject(why, "head: invalid extended state size or features");
	st->hole = h->hole;
	st->hole_len = h->hole_len;
	st->xfeatures = h->xfeatures;
	st->xstate_size = h->xstate_size;
	st->threads = h->threads;
	st->leader = h->leader;
	st->uid = h->uid;
	return 0;
}

/* Find the entry for @pid among the first @i entries. */
static const struct ctm_tgroup_entry *find_entry_before(const struct ctm_rec_tree *t, u32 i,
							u32 pid)
{
	while (i--)
		if (t->member[i].pid == pid)
			return &t->member[i];
	return NULL;
}

/* Signals that are not fatal by default: CHLD, CONT, STOP, TSTP, TTIN, TTOU, URG, WINCH. */
#define HARMLESS	(1ull << 17 | 1ull << 18 | 1ull << 19 | 1ull << 20 | 1ull << 21 | \
			 1ull << 22 | 1ull << 23 | 1ull << 28)

static bool status_ok(u32 status)
{
	if (!(status & 0xff))
		return status <= 0xffff;
	return status == 64 || (status < 64 && !(HARMLESS >> status & 1));
}

static bool via_ok(const struct ctm_rec_tree *t, u32 i)
{
	const struct ctm_tgroup_entry *e = &t->member[i];

	return e->via < i && t->member[e->via].kind != CTM_TGROUP_LIVE && !t->member[e->via].via &&
	       e->kind != CTM_TGROUP_HELPER && !e->shares;
}

/* A process leads its own session, or inherited it before or after its parent's setsid(2). */
static bool session_ok(const struct ctm_rec_tree *t, u32 i, const struct ctm_tgroup_entry *parent)
{
	const struct ctm_tgroup_entry *e = &t->member[i];

	if (e->via)
		return e->sid == t->member[e->via].sid;
	if (e->sid == e->pid)
		return true;
	if (parent && parent->sid == parent->pid && e->sid != parent->sid)
		parent = find_entry_before(t, i, parent->ppid);
	return e->sid == (parent ? parent->sid : 1);
}

/* The restorer checks that the parent has a THREAD record with this id. */
static bool forker_ok(const struct ctm_tgroup_entry *e, const struct ctm_tgroup_entry *parent)
{
	return parent && parent->nthreads > 1 && !e->via && e->forker >= 2 &&
	       e->forker <= CTM_TID_MAX && e->forker != parent->pid;
}

static const char *check_tree_entry(const struct ctm_rec_tree *t, u32 i, u32 leader)
{
	const struct ctm_tgroup_entry *e = &t->member[i], *parent = NULL;

	if (e->pid < 2 || e->pid > CTM_TID_MAX || (e->pid == leader) != (i == 0) ||
	    find_entry_before(t, i, e->pid))
		return "tree: invalid or duplicate pid";
	if (e->ppid != 1) {
		parent = find_entry_before(t, i, e->ppid);
		if (!parent || parent->kind != CTM_TGROUP_LIVE)
			return "tree: no such parent";
	}
	if (!e->kind || e->kind > CTM_TGROUP_HELPER || (e->kind != CTM_TGROUP_LIVE && e->ppid == 1))
		return "tree: invalid kind of entry";
	if (e->via && !via_ok(t, i))
		return "tree: invalid former parent of an orphan";
	if (!session_ok(t, i, parent))
		return "tree: invalid session";
	if (e->kind == CTM_TGROUP_HELPER && e->pgid != e->pid)
		return "tree: helper task does not lead its group";
	if (e->kind == CTM_TGROUP_LIVE ?
	    !e->nthreads || e->nthreads > CTM_THREADS_MAX : e->nthreads)
		return "tree: invalid number of threads";
	if (e->shares &
	    ~(parent && e->kind == CTM_TGROUP_LIVE ? CTM_SHARES_FILES | CTM_SHARES_FS : 0))
		return "tree: invalid sharing flags";
	if (e->kind == CTM_TGROUP_LIVE && e->forker && !forker_ok(e, parent))
		return "tree: invalid thread of the parent";
	if (e->exit_signal > 64 || (e->kind == CTM_TGROUP_ZOMBIE && !status_ok(e->status)) ||
	    (e->kind == CTM_TGROUP_HELPER && e->status))
		return "tree: value out of range";
	return NULL;
}

/* A group has the id of an entry in the same session. A session leader must also lead its group. */
static bool group_ok(const struct ctm_rec_tree *t, const struct ctm_tgroup_entry *e)
{
	const struct ctm_tgroup_entry *g;

	if (e->sid == e->pid && e->pgid != e->pid)
		return false;
	if (e->pgid == 1)
		return e->sid == 1;
	g = find_entry_before(t, t->members, e->pgid);
	return g && g->sid == e->sid;
}

static int check_tree(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_tree *t = data;
	u32 i, threads = 0, live = 0;
	const char *what;

	if (t->members < 2 || t->members > CTM_TGROUPS_MAX ||
	    len != sizeof(*t) + t->members * sizeof(t->member[0]))
		return reject(why, "tree: length does not match the member count");
	for (i = 0; i < t->members; i++) {
		what = check_tree_entry(t, i, st->leader);
		if (what)
			return reject(why, what);
		threads += t->member[i].nthreads;
		live += t->member[i].kind == CTM_TGROUP_LIVE;
	}
	for (i = 0; i < t->members; i++)
		if (!group_ok(t, &t->member[i]))
			return reject(why, "tree: invalid process group");
	if (t->member[0].kind != CTM_TGROUP_LIVE || t->member[0].ppid != 1 ||
	    t->member[0].nthreads != st->threads)
		return reject(why, "tree: invalid leader entry");
	if (threads != t->threads || threads > CTM_THREADS_MAX)
		return reject(why, "tree: invalid number of threads");
	st->members = live - 1;
	st->threads_left = threads - st->threads;
	return 0;
}

/* The current member is complete. Reset the per-member state for the next one. */
static int check_next(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_next *n = data;
	u32 others = st->members - 1;

	if (!st->members || n->pid < 2 || n->pid > CTM_TID_MAX || n->pid == st->leader)
		return reject(why, "next: no such member");
	/* Each later member needs at least one thread, and the last must take all the rest. */
	if (!n->nthreads || n->nthreads > st->threads_left ||
	    st->threads_left - n->nthreads < others ||
	    (!others && n->nthreads != st->threads_left) ||
	    !ctm_hole_ok(st->hole, st->hole_len, n->nthreads))
		return reject(why, "next: invalid number of threads");
	st->members--;
	st->member++;
	st->threads_left -= n->nthreads;
	st->threads = n->nthreads;
	st->threads_seen = 0;
	st->last_tid = 0;
	st->leader = n->pid;
	st->last_end = 0;
	st->next_timer = 0;
	st->filters = st->next_confined = 0;
	st->usage_next = CTM_USAGE_GONE;
	st->used_ns = 0;
	st->vdso = st->vdso_len = 0;
	st->vvar = st->vvar_len = 0;
	return 0;
}

static int check_creds(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_creds *c = data;
	const u32 *ids = &c->ruid;
	u32 i;

	if (c->ngroups > CTM_GROUPS_MAX || len != sizeof(*c) + c->ngroups * sizeof(c->groups[0]))
		return reject(why, "creds: length does not match the group count");
	for (i = 0; i < 8; i++)
		if (ids[i] == (u32)-1)
			return reject(why, "creds: invalid uid or gid");
	for (i = 0; i < c->ngroups; i++)
		if (c->groups[i] == (u32)-1)
			return reject(why, "creds: invalid supplementary group");
	if (!st->creds && c->ruid != st->uid)
		return reject(why, "creds: uid does not match the head record");
	if (c->cap_effective & ~c->cap_permitted ||
	    c->cap_ambient & ~(c->cap_permitted & c->cap_inheritable))
		return reject(why, "creds: impossible capabilities");
	if (c->securebits > 0xfff || c->no_new_privs > 1)
		return reject(why, "creds: value out of range");
	if (st->creds++ == CTM_CREDS_MAX)
		return reject(why, "creds: too many sets");
	return 0;
}

static int check_use_creds(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_use_creds *u = data;

	if (u->set >= st->creds || u->pad)
		return reject(why, "creds: unknown set");
	return 0;
}

static int check_task(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_task *t = data;

	if (t->cwd_len >= CTM_PATH_MAX || t->exe_len >= CTM_PATH_MAX ||
	    len != sizeof(*t) + t->cwd_len + t->exe_len)
		return reject(why, "task: length does not match the path lengths");
	/* The exe path is empty if the destination lacks the file and gets its contents. */
	if (!path_ok(t->paths, t->cwd_len) || !removed_ok(t->paths, t->cwd_len, t->cwd_removed) ||
	    (t->exe_len && !path_ok(t->paths + t->cwd_len, t->exe_len)))
		return reject(why, "task: invalid cwd or executable path");
	if (t->pgid > CTM_TID_MAX || t->umask > 0777 || t->personality & ~0x0ffe00ffu ||
	    t->oom_score_adj < -1000 || t->oom_score_adj > 1000 || t->dumpable > 2 ||
	    t->oom_score_adj_min < -1000 || t->oom_score_adj_min > 1000 ||
	    t->child_subreaper > 1 || t->ptracer > CTM_PTRACER_MEMBER || t->no_terminal > 1 ||
	    (t->report && t->report != (t->stopped ? CTM_REPORT_SEEN : CTM_REPORT_CONTINUED)) ||
	    (t->cwd_removed && t->cwd_mode > 07777))
		return reject(why, "task: value out of range");
	if (t->stopped && (t->stopped < 19 || t->stopped > 22))
		return reject(why, "task: not a stop signal");
	return 0;
}

static int check_rlimits(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_rlimits *r = data;
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(r->lim); i++)
		if (r->lim[i].cur > r->lim[i].max)
			return reject(why, "rlimits: soft limit above hard limit");
	return 0;
}

/* A vDSO or vvar range is whole pages. If it is absent, @start and @len are both zero. */
static bool vdso_range_ok(const struct ctm_image_state *st, u64 start, u64 len)
{
	if (!start || !len)
		return !start && !len;
	return len <= (1u << 20) && start < USER_END && pages_ok(st, start, start + len);
}

static int check_mm(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_mm *m = data;

	if (m->nauxv > CTM_AUXV_MAX || m->nauxv % 2 ||
	    len != sizeof(*m) + m->nauxv * sizeof(m->auxv[0]))
		return reject(why, "mm: length does not match the auxv size");
	if (!range_ok(m->start_code, m->end_code) || !range_ok(m->start_data, m->end_data) ||
	    !range_ok(m->start_brk, m->brk) || !range_ok(m->arg_start, m->arg_end) ||
	    !range_ok(m->env_start, m->env_end) || m->start_stack >= USER_END)
		return reject(why, "mm: address out of range");
	if (m->thp_disable > 3 || m->pkeys & ~PKEYS_KNOWN || m->barriers & ~BARRIERS_KNOWN ||
	    m->modes >> (CTM_MM_DUMP_SHIFT + CTM_MM_DUMP_BITS))
		return reject(why, "mm: value out of range");
	if (!vdso_range_ok(st, m->vdso, m->vdso_len))
		return reject(why, "mm: invalid vDSO range");
	st->vdso = m->vdso;
	st->vdso_len = m->vdso_len;
	if (!vdso_range_ok(st, m->vvar, m->vvar_len))
		return reject(why, "mm: invalid vvar range");
	st->vvar = m->vvar;
	st->vvar_len = m->vvar_len;
	return 0;
}

static int check_platform(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_platform *p = data;
	const struct ctm_xfeature *x;

	if (p->vdso_len > CTM_VDSO_MAX || p->vdso_len % CTM_PAGE || len != sizeof(*p) + p->vdso_len)
		return reject(why, "platform: length does not match the size of the vDSO");
	if (p->flags & ~(CTM_PLATFORM_IN_HANDLER | CTM_PLATFORM_IN_VDSO))
		return reject(why, "platform: unknown flags");
	for (x = p->xstate; x < p->xstate + CTM_XFEATURES; x++)
		if (x->size &&
		    (x->offset < CTM_XSTATE_MIN || x->offset + x->size > st->xstate_size))
			return reject(why, "platform: a component lies outside the extended state");
	return 0;
}

/* O_* flags that F_GETFL can report and open() may be given. None creates or truncates a file. */
#define OFLAGS_KNOWN	(03u | 02000 | 04000 | 010000 | 020000 | 040000 | 0100000 | 0200000 | \
			 0400000 | 01000000 | 02000000 | 04000000 | 010000000)

static bool timerfd_ok(const struct ctm_rec_file *f)
{
	bool clock = f->u[0] <= 1 || (f->u[0] >= 7 && f->u[0] <= 9);

	return clock && f->u[1] < TIME_LIMIT && f->u[2] < TIME_LIMIT && f->u[4] <= 3;
}

#define SHM_DEST	01000ull		/* 64 bits, so ~SHM_DEST keeps the top of u[2] */

/* Check the fields that all System V IPC objects have. */
static bool sysv_ok(u64 id, u64 key, u64 mode, u64 uid, u64 gid)
{
	return id <= 0x7fffffff && key <= 0xffffffff && mode <= 0777 && uid < 0xffffffff &&
	       gid < 0xffffffff;
}

static bool memfd_ok(const struct ctm_rec_file *f)
{
	bool owned = !f->u[0] && f->u[2] < 0xffffffff && f->u[3] < 0xffffffff;

	if (f->peer > f->id || !huge_ok(f->u[4], f->size) || (f->u[4] && f->u[1] >= CTM_MEMFD_FILE))
		return false;
	if (f->u[1] == CTM_MEMFD_FILE)
		return owned && path_ok(f->path, f->path_len);
	return f->path_len <= MEMFD_NAME_MAX && no_nul(f->path, f->path_len) && f->u[0] <= 0x3f &&
	       f->u[1] <= 1;
}

static bool socket_ok(const struct ctm_rec_file *f)
{
	bool saved = f->kind == CTM_FILE_SOCKET && f->u[4] & CTM_SOCKET_SAVED;
	u64 peer_len = saved ? f->handle : 0, len = f->path_len - peer_len;
	bool datagrams = f->u[0] == 2, has_path = len && f->path_len && f->path[0];
	u64 flags = f->u[4] & ~(u64)CTM_SOCKET_OOBINLINE;

	if ((f->u[0] != 1 && !datagrams && f->u[0] != 5) || f->u[1] & (1ull << 63 | 1ull << 31) ||
	    (f->u[2] | f->u[3]) >= TIME_LIMIT)
		return false;
	if (len > CTM_SOCKET_NAME_MAX || peer_len > CTM_SOCKET_NAME_MAX || (f->size && !len))
		return false;
	if (f->kind == CTM_FILE_SOCKPAIR)
		return f->peer && f->size <= 1 &&
		       (flags & ~(u64)CTM_SOCKET_AWAITS_ROOM) < CTM_SOCKET_SAVED &&
		       f->ino <= CTM_TID_MAX && f->isize <= CTM_TID_MAX &&
		       (!has_path || (!datagrams && no_nul(f->path, len)));
	if (flags > (saved ? 2 * CTM_SOCKET_SAVED - 1 : CTM_SOCKET_SHUTDOWN) ||
	    (f->size && datagrams) || (has_path && !path_ok(f->path, len)))
		return false;
	if (f->mtime_ns && (!has_path || (u64)f->mtime_ns >= len))
		return false;
	return f->size <= 0x80000000 && f->peer <= (datagrams || saved ? CTM_FILES_MAX : 0);
}

/* Check the fields whose meaning depends on the kind of file. */
static bool file_kind_ok(const struct ctm_image_state *st, const struct ctm_rec_file *f)
{
	switch (f->kind) {
	case CTM_FILE_PATH:
	case CTM_FILE_MAPPED:
		return path_ok(f->path, f->path_len) && f->u[1] <= 0xffffffff &&
		       (f->u[4] == CTM_SAVED_WRITTEN || f->isize & CTM_FILE_OWNED_BY ?
			(u32)f->u[0] : f->u[0]) <=
		       (f->kind == CTM_FILE_PATH ? CTM_SEEK_LINE : 1);
	case CTM_FILE_REMOVED_DIR:
		return path_ok(f->path, f->path_len) && f->peer &&
		       removed_ok(f->path, f->path_len, f->peer);
	case CTM_FILE_MEMFD:
		return memfd_ok(f);
	case CTM_FILE_HOME:
		return !f->path_len && f->handle && !(f->mode & 07777);
	case CTM_FILE_PIPE_R:
	case CTM_FILE_PIPE_W:
		return f->peer && f->size <= (1u << 30) && f->u[0] <= 1 && f->u[1] < 0xffffffff &&
		       f->u[2] <= 1 &&
		       (!f->path_len || (f->u[0] && path_ok(f->path, f->path_len)));
	case CTM_FILE_SOCKPAIR:
	case CTM_FILE_SOCKET:
		return socket_ok(f);
	case CTM_FILE_INET:
		return ctm_inet_ok(f);
	case CTM_FILE_NETLINK:
		return !f->path_len && (f->u[0] == 2 || f->u[0] == 3) && f->peer < 32 &&
		       !((f->u[1] | f->size) >> 31) &&
		       (f->u[2] | f->u[3]) < TIME_LIMIT && !((f->u[4] | f->handle) >> 32);
	case CTM_FILE_EVENTFD:
		return !f->path_len && f->u[0] != (u64)-1 && f->u[1] <= 1;
	case CTM_FILE_TIMERFD:
		return !f->path_len && timerfd_ok(f);
	case CTM_FILE_SEGMENT:
		return !f->path_len && f->size &&
		       sysv_ok(f->u[0], f->u[1], f->u[2] & ~SHM_DEST, f->u[3], f->u[4]);
	case CTM_FILE_SIGNALFD:
	case CTM_FILE_EPOLL:
	case CTM_FILE_TTY:
		return !f->path_len;
	case CTM_FILE_INOTIFY:
		return !f->path_len && f->u[0] <= 0x7fffffff;
	case CTM_FILE_PIDFD:
		return !f->path_len && f->u[0] <= CTM_TID_MAX && f->u[1] <= 0xffff &&
		       status_ok(f->u[1]);
	case CTM_FILE_PTM:
	case CTM_FILE_PTS:
		return !f->path_len && (f->peer || f->kind == CTM_FILE_PTS) && f->peer <= st->ptys;
	default:
		return false;
	}
}

static int check_file(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_file *f = data;

	if (f->path_len >= CTM_PATH_MAX || len != sizeof(*f) + f->path_len)
		return reject(why, "file: length does not match the path length");
	if (f->id != st->files + 1 || f->id > CTM_FILES_MAX)
		return reject(why, "file: id out of order");
	if (!f->kind || f->kind >= CTM_FILE_KINDS)
		return reject(why, "file: unknown kind");
	if (f->oflags & ~OFLAGS_KNOWN)
		return reject(why, "file: unknown open flags");
	if (f->pos >= TIME_LIMIT * 2 || f->size >= TIME_LIMIT || f->sig < 0 || f->sig > 64 ||
	    f->mode > 0xffff)
		return reject(why, "file: value out of range");
	if (!file_kind_ok(st, f))
		return reject(why, "file: invalid fields for this kind of file");
	st->files = f->id;
	return 0;
}

static int check_filedata(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_filedata *f = data;

	if (f->len > FILEDATA_MAX || len != sizeof(*f) + f->len)
		return reject(why, "filedata: length does not match the data size");
	if (!file_known(st, f->id))
		return reject(why, "filedata: unknown file");
	if (f->off >= TIME_LIMIT)
		return reject(why, "filedata: offset out of range");
	return 0;
}

static int check_rights(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_rights *r = data;
	u32 i;

	if (!r->n || r->n > CTM_RIGHTS_MAX || len != sizeof(*r) + r->n * sizeof(r->id[0]))
		return reject(why, "rights: length does not match the count");
	for (i = 0; i < r->n; i++)
		if (!file_known(st, r->id[i]))
			return reject(why, "rights: unknown file");
	return 0;
}

static int check_sock_filter(struct ctm_image_state *st, const void *data, u32 len,
			     const char **why)
{
	const struct ctm_rec_sock_filter *f = data;

	if (f->len > CTM_FILTER_INSNS || len != sizeof(*f) + f->len * sizeof(f->insn[0]))
		return reject(why, "socket filter: length does not match the instruction count");
	if (!file_known(st, f->id) || f->locked > 1)
		return reject(why, "socket filter: value out of range");
	return 0;
}

static int check_watch(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_watch *w = data;

	if (w->path_len >= CTM_PATH_MAX || len != sizeof(*w) + w->path_len)
		return reject(why, "watch: length does not match the path length");
	if (!file_known(st, w->id))
		return reject(why, "watch: unknown file");
	if (w->wd < 1 || w->mask & ~CTM_WATCH_MASK || !path_ok(w->path, w->path_len))
		return reject(why, "watch: value out of range");
	return 0;
}

static int check_events(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_events *e = data;

	if (len - sizeof(*e) != e->len)
		return reject(why, "events: length does not match");
	return file_known(st, e->id) ? 0 : reject(why, "events: unknown file");
}

static int check_semaphores(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_semaphores *s = data;
	u32 i;

	if (!s->n || s->n > CTM_SEMAPHORES_MAX || len != sizeof(*s) + s->n * sizeof(s->value[0]))
		return reject(why, "semaphores: length does not match the count");
	if (!sysv_ok(s->id, s->key, s->mode & ~CTM_SEMAPHORES_USED, s->uid, s->gid))
		return reject(why, "semaphores: value out of range");
	for (i = 0; i < s->n; i++)
		if (s->value[i] > 32767)
			return reject(why, "semaphores: value out of range");
	return 0;
}

static int check_queue(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_queue *q = data;

	if (!sysv_ok(q->id, q->key, q->mode, q->uid, q->gid) || q->bytes >> 31)
		return reject(why, "message queue: value out of range");
	return 0;
}

static int check_fd(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_fd *f = data;

	if (!file_known(st, f->id))
		return reject(why, "fd: unknown file");
	if (f->fd > 0x7fffffff || f->cloexec > 1 || f->pad)
		return reject(why, "fd: value out of range");
	return 0;
}

static int check_lock(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_lock *l = data;

	if (l->fd > 0x7fffffff || l->kind > CTM_LOCK_FLOCK || l->write > 1 ||
	    (l->start | l->len | (l->start + l->len)) >> 63)
		return reject(why, "lock: value out of range");
	return 0;
}

static int check_epoll(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_epoll *e = data;

	if (!file_known(st, e->id) || (e->file && !file_known(st, e->file)))
		return reject(why, "epoll: unknown file");
	if (e->fd > 0x7fffffff)
		return reject(why, "epoll: value out of range");
	return 0;
}

static bool tty_ok(const struct ctm_tty_state *t)
{
	return t->fg_pgrp >= 0 && t->fg_pgrp <= (s32)CTM_TID_MAX && t->flow <= CTM_TTY_BACKLOG &&
	       (!t->marked ||
		(t->marked <= CTM_PTY_COOKED && CTM_TTY_ENDS + t->marked <= t->in_len));
}

static int check_tty(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_tty_state *t = data;

	if (t->in_len > TTY_IN_MAX || len != sizeof(*t) + t->in_len)
		return reject(why, "tty: length does not match the input size");
	if (!tty_ok(t))
		return reject(why, "tty: value out of range");
	return 0;
}

#define PTY_FLAGS_KNOWN	(2 * CTM_PTY_HELD - 1)

static int check_pty(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_pty *p = data;

	if (p->tty.in_len > TTY_IN_MAX || p->out_len > TTY_IN_MAX ||
	    len != sizeof(*p) + ctm_pty_len(p))
		return reject(why, "pty: length does not match the data size");
	if (p->index < st->next_pty || p->index >= CTM_PTYS_MAX)
		return reject(why, "pty: number out of order");
	if (p->flags & ~PTY_FLAGS_KNOWN || p->session > CTM_TID_MAX || p->mode > 0777 ||
	    p->cooked > p->tty.in_len || p->pad || !tty_ok(&p->tty) ||
	    (p->tty.marked ? p->cooked != CTM_TTY_ENDS + p->tty.marked :
			     p->cooked > CTM_PTY_COOKED) ||
	    (p->tty.fg_pgrp && !p->session))
		return reject(why, "pty: value out of range");
	if (p->flags & CTM_PTY_FRESH && (p->session || len != sizeof(*p)))
		return reject(why, "pty: in use before it was opened");
	st->next_pty = p->index + 1;
	st->ptys++;
	return 0;
}

#define VMA_FLAGS_KNOWN	(2 * CTM_VMA_JOINS - 1)

static int check_vma(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_vma *v = data;
	bool anon = v->kind == CTM_VMA_ANON;

	if (!pages_ok(st, v->start, v->end))
		return reject(why, "vma: not a range of user pages");
	if (v->start < st->last_end)
		return reject(why, "vma: out of order");
	if (!v->kind || v->kind > CTM_VMA_FILE_SHARED)
		return reject(why, "vma: unknown kind");
	if (v->prot > 7 || v->flags & ~VMA_FLAGS_KNOWN || v->pkey > 15)
		return reject(why, "vma: value out of range");
	if (!huge_ok(v->huge, v->start | v->end) || (v->huge && !anon))
		return reject(why, "vma: not whole huge pages");
	if (anon || (v->flags & CTM_VMA_CONTENT && !v->id) ? v->id != 0 : !file_known(st, v->id))
		return reject(why, "vma: unknown file");
	if (!anon && (v->off % CTM_PAGE || v->off >= TIME_LIMIT))
		return reject(why, "vma: offset out of range");
	if (v->flags & CTM_VMA_GROWSDOWN && !anon)
		return reject(why, "vma: a file mapping cannot grow down");
	if (v->flags & CTM_VMA_COMMON &&
	    (v->end > st->common_end || v->huge || v->flags & CTM_VMA_GROWSDOWN ||
	     !(anon || v->flags & CTM_VMA_CONTENT)))
		return reject(why, "vma: cannot be common memory");
	if (v->flags & CTM_VMA_STAGED &&
	    (!anon || v->huge || v->off >= st->windows ||
	     v->flags & (CTM_VMA_COMMON | CTM_VMA_DROPPABLE)))
		return reject(why, "vma: cannot have early pages");
	st->last_end = v->end;
	return 0;
}

static int check_common(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_range *c = data;

	if (!user_pages_ok(st, c->start, c->end) || c->start < st->common_end)
		return reject(why, "common: not the next range of user pages");
	if (c->flags & ~(CTM_VMA_NORESERVE | CTM_VMA_STAGED) ||
	    (c->flags & CTM_VMA_STAGED ? c->window >= st->windows : c->window))
		return reject(why, "common: value out of range");
	st->common_end = c->end;
	return 0;
}

static int check_drop(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_range *d = data;

	if (!pages_ok(st, d->start, d->end) || d->end > st->common_end || d->flags || d->window)
		return reject(why, "drop: not a range of common pages");
	return 0;
}

static int check_staged(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_range *r = data;

	if (!user_pages_ok(st, r->start, r->end) || r->flags || r->window >= st->windows)
		return reject(why, "join or copy: not a range of early pages");
	return 0;
}

static int check_digest(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_digest *d = data;

	if (d->end ? !pages_ok(st, d->start, d->end) : d->start > 0x7fffffff)
		return reject(why, "digest: not a descriptor or a range of user pages");
	return 0;
}

static int check_round(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_round *r = data;

	if (r->number != st->rounds + 1 || r->number > CTM_ROUNDS_MAX)
		return reject(why, "round: out of order, or too many");
	if (r->last > 1 || r->pages > (CTM_STAGE_END - CTM_STAGE_START) / CTM_PAGE)
		return reject(why, "round: value out of range");
	st->rounds++;
	st->early_left = r->pages;
	return 0;
}

static int check_window(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_window *w = data;

	if ((w->start | w->end | w->at) % CTM_WINDOW_ALIGN || !w->start || w->start >= w->end ||
	    w->end > CTM_WINDOW_TOP || w->pid > CTM_TID_MAX ||
	    (w->flags == CTM_WINDOW_SHARED ? len - sizeof(*w) > MEMFD_NAME_MAX :
	     len != sizeof(*w) || w->flags & ~(CTM_VMA_NORESERVE | CTM_VMA_GROWSDOWN)))
		return reject(why, "window: value out of range");
	if (st->windows == CTM_WINDOWS_MAX || w->at < CTM_STAGE_START + st->stage_used ||
	    w->at > CTM_STAGE_END || w->end - w->start > CTM_STAGE_END - w->at)
		return reject(why, "window: no room in the stage");
	st->windows++;
	st->stage_used = w->at - CTM_STAGE_START + w->end - w->start;
	return 0;
}

/* The restorer, which has the list of windows, checks that the range lies inside its window. */
static int check_early(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_early *e = data;

	if ((e->start | e->end) % CTM_PAGE || e->start >= e->end || e->end > CTM_WINDOW_TOP ||
	    e->window >= st->windows || e->op > CTM_EARLY_RELEASE ||
	    e->lane > (e->op > CTM_EARLY_HUGE ? 0 : CTM_LANES_MAX))
		return reject(why, "early: value out of range");
	if (e->op > CTM_EARLY_HUGE)
		return 0;
	if (e->start / CTM_WINDOW_ALIGN != (e->end - 1) / CTM_WINDOW_ALIGN)
		return reject(why, "early: the pages cross a boundary");
	if ((e->end - e->start) / CTM_PAGE > st->early_left)
		return reject(why, "early: more pages than the round has announced");
	st->early_left -= (e->end - e->start) / CTM_PAGE;
	return 0;
}

static int check_sync(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	st->early_left = 0;
	return 0;
}

static int check_sighand(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_sighand *s = data;
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(s->act); i++)
		if (s->act[i].handler >= USER_END || s->act[i].restorer >= USER_END ||
		    s->act[i].flags > 0xffffffffu)
			return reject(why, "sighand: value out of range");
	if (s->act[9 - 1].handler || s->act[19 - 1].handler)
		return reject(why, "sighand: KILL and STOP cannot be handled");
	return 0;
}

/* Accept only a per-thread scheduler CPU clock, whose id is ~tid << 3 | 6. */
static bool thread_clock_ok(s32 clock)
{
	u32 tid = ~((u32)clock >> 3) & 0x1fffffff;

	return (clock & 7) == 6 && tid > 0 && tid <= CTM_TID_MAX;
}

static int check_posix_timer(struct ctm_image_state *st, const void *data, u32 len,
			     const char **why)
{
	const struct ctm_rec_posix_timer *t = data;

	if (t->id < 0 || (s64)t->id < st->next_timer)
		return reject(why, "timer: id out of order");
	if (t->clock > 15 || (t->clock < 0 && !thread_clock_ok(t->clock)))
		return reject(why, "timer: unknown clock");
	if (t->notify != 0 && t->notify != 1 && t->notify != 4)
		return reject(why, "timer: unknown notification");
	if (t->signo > 64 || t->signo < (t->notify == 1 ? 0 : 1))
		return reject(why, "timer: invalid signal");
	if (t->tid < 0 || t->tid > (s32)CTM_TID_MAX || t->overrun < 0 ||
	    t->flags > (t->clock && t->clock != TAI_CLOCK ? 0 : CTM_TIMER_WALL) ||
	    t->interval >= TIME_LIMIT || t->value >= TIME_LIMIT)
		return reject(why, "timer: value out of range");
	st->next_timer = (s64)t->id + 1;
	return 0;
}

static int check_itimers(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_itimers *t = data;
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(t->it); i++)
		if (t->it[i].interval >= TIME_LIMIT || t->it[i].value >= TIME_LIMIT)
			return reject(why, "itimers: value out of range");
	return 0;
}

#define USER_CS		0x33
#define USER_DS		0x2b
/* CF, fixed 1, PF, AF, ZF, SF, TF, IF, DF, OF, NT, RF, AC, ID: no IOPL, no VM */
#define FLAGS_KNOWN	0x254fd7ull
#define FLAGS_NEEDED	0x200ull	/* IF */

static bool selector_ok(u64 s)
{
	return s == 0 || s == USER_DS;
}

static bool regs_ok(const struct ctm_regs *r)
{
	return r->cs == USER_CS && r->ss == USER_DS && selector_ok(r->ds) &&
	       selector_ok(r->es) && selector_ok(r->fs) && selector_ok(r->gs) &&
	       !(r->flags & ~FLAGS_KNOWN) && (r->flags & FLAGS_NEEDED) == FLAGS_NEEDED &&
	       r->ip < USER_END && r->fs_base < USER_END && r->gs_base < USER_END;
}

static bool wait_ok(const struct ctm_land_thread *w)
{
	return w->restart <= CTM_RESTART_PARTIAL && w->restart_clock <= 15 &&
	       w->deadline_ns >= 0 && (u64)w->deadline_ns < TIME_LIMIT &&
	       !(w->flags & ~(CTM_LAND_WAITMASK | CTM_LAND_EXECED)) &&
	       !(w->restart == CTM_RESTART_PARTIAL ? w->done >> 31 : w->done) &&
	       (w->flags & CTM_LAND_WAITMASK || !w->waitmask);
}

/* A thread in a system call needs a restart code in ax. Any other must have no restart state. */
static bool call_ok(const struct ctm_land_thread *w)
{
	if (w->regs.orig_ax == ~0ull)
		return w->restart == CTM_RESTART_NONE && !(w->flags & CTM_LAND_WAITMASK);
	return w->regs.orig_ax < CTM_RPCS_MAX && ((s64)w->regs.ax == CTM_RESTARTSYS ||
						  (s64)w->regs.ax == CTM_RESTARTNOINTR ||
						  (s64)w->regs.ax == CTM_RESTARTNOHAND);
}

static bool rseq_ok(const struct ctm_rec_thread *t)
{
	if (!t->rseq)
		return true;
	return t->rseq % 32 == 0 && t->rseq_len >= 32 && t->rseq_len <= CTM_PAGE &&
	       t->rseq < USER_END - CTM_PAGE;
}

#define SS_FLAGS_KNOWN	0x80000003u	/* ONSTACK, DISABLE, AUTODISARM */

static bool altstack_ok(const struct ctm_rec_thread *t)
{
	return !(t->altstack_flags & ~SS_FLAGS_KNOWN) && t->altstack_sp <= USER_END &&
	       t->altstack_size <= USER_END - t->altstack_sp;
}

/* Allow NORMAL, FIFO, RR, BATCH, IDLE and EXT. 4 is unused, and DEADLINE needs more parameters. */
static bool sched_ok(const struct ctm_rec_thread *t)
{
	u32 policy = t->policy & ~CTM_SCHED_RESET_ON_FORK;

	return policy <= 7 && policy != 4 && policy != 6 && t->nice >= -20 && t->nice <= 19 &&
	       t->rt_priority <= 99 && t->ioprio <= 0xffff;
}

/* Each control is 0, DISABLE or FORCE_DISABLE. Store bypass may also be DISABLE_NOEXEC. */
static bool speculation_ok(u32 v)
{
	u32 store = v & 0xff, branch = v >> CTM_SPECULATION_BITS;

	return (!store || store == 4 || store == 8 || store == 16) &&
	       (!branch || branch == 4 || branch == 8);
}

static int check_thread(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_thread *t = data;

	if (st->xstate_due || st->threads_seen >= st->threads)
		return reject(why, "thread: out of order");
	if (t->tid < 2 || t->tid > CTM_TID_MAX ||
	    (t->tid == st->leader) != (st->threads_seen == 0) ||
	    (st->threads_seen && t->tid == st->last_tid))
		return reject(why, "thread: invalid tid");
	if (!regs_ok(&t->wait.regs))
		return reject(why, "thread: invalid registers");
	if (!wait_ok(&t->wait) || !call_ok(&t->wait))
		return reject(why, "thread: invalid system call restart state");
	if (!rseq_ok(t) || !altstack_ok(t))
		return reject(why, "thread: invalid rseq area or alternate stack");
	if (t->robust_list >= USER_END || t->clear_child_tid >= USER_END)
		return reject(why, "thread: address out of range");
	if (!sched_ok(t) || t->pdeath_signal > 64 || !speculation_ok(t->speculation) || t->comm[15])
		return reject(why, "thread: value out of range");
	st->last_tid = t->tid;
	st->threads_seen++;
	st->xstate_due = 1;
	return 0;
}

/* Offsets of the fields in fxregs_state and xstate_header that can make the CPU fault. */
#define XS_MXCSR	24
#define XS_HEADER	512

static int check_xstate(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_xstate *x = data;
	unsigned int i;
	u64 header[8];
	u32 mxcsr;

	if (!st->xstate_due || x->tid != st->last_tid)
		return reject(why, "xstate: out of order");
	if (x->len != st->xstate_size || len != sizeof(*x) + x->len)
		return reject(why, "xstate: size does not match the head record");
	memcpy(&mxcsr, x->data + XS_MXCSR, sizeof(mxcsr));
	memcpy(header, x->data + XS_HEADER, sizeof(header));
	if (mxcsr & ~0xffffu || header[0] & ~st->xfeatures)
		return reject(why, "xstate: unknown components");
	for (i = 1; i < ARRAY_SIZE(header); i++)
		if (header[i])
			return reject(why, "xstate: compacted, or reserved bits");
	st->xstate_due = 0;
	st->usage_next = x->tid;
	return 0;
}

#define NOBODY	(~0u)

/* USAGE for GONE and CHILDREN precedes the threads. A thread's own USAGE follows its XSTATE. */
static bool usage_in_order(const struct ctm_image_state *st, u32 who)
{
	if (who & CTM_USAGE_ZOMBIE)
		return !st->threads_seen && (who & ~CTM_USAGE_ZOMBIE) / 2 <= CTM_TID_MAX;
	if (who == CTM_USAGE_CHILDREN && st->usage_next == CTM_USAGE_GONE)
		return !st->threads_seen;
	return who == st->usage_next && who != NOBODY && !st->xstate_due &&
	       (who > CTM_USAGE_CHILDREN || !st->threads_seen);
}

static int check_usage(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_usage *u = data;
	u64 sum = st->used_ns;

	if (!usage_in_order(st, u->who))
		return reject(why, "usage: out of order");
	if (!ctm_usage_ok(u, &sum))
		return reject(why, "usage: value out of range");
	st->used_ns = sum;
	st->usage_next = u->who == CTM_USAGE_GONE ? CTM_USAGE_CHILDREN : NOBODY;
	return 0;
}

static bool threads_complete(const struct ctm_image_state *st)
{
	return st->threads_seen == st->threads && !st->xstate_due;
}

static int check_filter(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_filter *f = data;

	if (!f->len || f->len > CTM_FILTER_INSNS || len != sizeof(*f) + f->len * sizeof(f->insn[0]))
		return reject(why, "filter: length does not match the instruction count");
	if (f->id != st->filters + 1 || f->id > CTM_FILTERS_MAX || f->prev >= f->id)
		return reject(why, "filter: id out of order");
	if (f->log > 1)
		return reject(why, "filter: value out of range");
	st->filters = f->id;
	return 0;
}

static int check_confined(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_confined *c = data;

	if (c->thread < st->next_confined || c->thread >= st->threads)
		return reject(why, "confined: thread out of order");
	if (c->filter > st->filters || c->no_new_privs > 1 || c->pad)
		return reject(why, "confined: value out of range");
	st->next_confined = c->thread + 1;
	return 0;
}

static int check_pages(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_pages *p = data;
	u64 end = p->vaddr + (u64)p->count * CTM_PAGE;
	bool common = !st->threads_seen;

	if (!p->count || p->count > CTM_PAGES_MAX || p->from > CTM_TID_MAX)
		return reject(why, "pages: value out of range");
	if (common ? p->from || !user_pages_ok(st, p->vaddr, end) || end > st->common_end :
		     !pages_ok(st, p->vaddr, end))
		return reject(why, "pages: not a range of user pages");
	st->pages += p->count;
	return 0;
}

static int check_pending(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_pending *p = data;

	if (p->tid > CTM_TID_MAX || !ctm_pending_ok(p))
		return reject(why, "pending: invalid signal or tid");
	return 0;
}

static int check_applied(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_applied *a = data;
	u32 i, n = len / sizeof(*a);

	if (len % sizeof(*a))
		return reject(why, "applied: truncated entry");
	st->applied += n;
	if (st->applied > CTM_APPLIED_MAX)
		return reject(why, "applied: too many entries");
	for (i = 0; i < n; i++)
		if (!ctm_applied_ok(&a[i]))
			return reject(why, "applied: value out of range");
	return 0;
}

static int check_result(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_result *r = data;

	if (!r->len || r->len > CTM_RESULT_MAX || r->pad)
		return reject(why, "result: invalid length");
	return 0;
}

static int check_waits(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_waits *w = data;

	if (!w->took)
		return reject(why, "waits: request number is zero");
	return 0;
}

static int check_end(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_end *e = data;

	if (e->records != st->records || e->pages != st->pages)
		return reject(why, "end: record or page count does not match the stream");
	st->ended = 1;
	return 0;
}

/* The text is printed, so it must not contain newlines or control characters. */
static int check_abort(struct ctm_image_state *st, const void *data, u32 len, const char **why)
{
	const struct ctm_rec_abort *a = data;
	u32 i;

	if (!a->error || a->error > 4095 || a->pad || len - sizeof(*a) >= CTM_REASON_MAX)
		return reject(why, "abort: value out of range");
	for (i = 0; i < len - sizeof(*a); i++)
		if ((u8)a->text[i] < 0x20 || a->text[i] == 0x7f)
			return reject(why, "abort: control character");
	st->ended = 1;
	return 0;
}

/* ---- record order ---- */

/* The stream's position is the highest stage seen so far, or 0 before the first record. */
enum stage {
	ST_HEAD = 1, ST_TREE, ST_CREDS, ST_TASK, ST_RLIMITS, ST_MM, ST_PTYS, ST_FILES, ST_COMMON,
	ST_FDS, ST_EPOLL, ST_TTY, ST_VMAS, ST_SIGHAND, ST_POSIX_TIMERS, ST_ITIMERS, ST_THREADS,
	ST_FILTERS, ST_CONFINED, ST_CONTENT, ST_PENDING, ST_NEXT, ST_APPLIED, ST_RESULT, ST_WAITS,
	ST_END,
};

/*
 * A record is allowed when the stream has reached @after and has not passed @stage. If @once is
 * set, the stream must not have reached @stage yet.
 */
static const struct {
	check_fn check;
	u8 stage;
	u8 after;
	bool once;
	bool exact;		/* the payload is exactly @least bytes */
	u32 least;
} record[] = {
	[CTM_REC_HEAD]	   = { check_head, ST_HEAD, 0, true, true, sizeof(struct ctm_rec_head) },
	[CTM_REC_TREE]	   = { check_tree, ST_TREE, ST_HEAD, true, false,
			       sizeof(struct ctm_rec_tree) },
	[CTM_REC_CREDS]	   = { check_creds, ST_CREDS, ST_HEAD, true, false,
			       sizeof(struct ctm_rec_creds) },
	[CTM_REC_TASK]	   = { check_task, ST_TASK, ST_CREDS, true, false,
			       sizeof(struct ctm_rec_task) },
	[CTM_REC_RLIMITS]  = { check_rlimits, ST_RLIMITS, ST_TASK, true, true,
			       sizeof(struct ctm_rec_rlimits) },
	[CTM_REC_MM]	   = { check_mm, ST_MM, ST_RLIMITS, true, false,
			       sizeof(struct ctm_rec_mm) },
	[CTM_REC_PLATFORM] = { check_platform, ST_PTYS, ST_MM, true, false,
			       sizeof(struct ctm_rec_platform) },
	[CTM_REC_PTY]	   = { check_pty, ST_PTYS, ST_MM, false, false,
			       sizeof(struct ctm_rec_pty) },
	[CTM_REC_FILE]	   = { check_file, ST_FILES, ST_MM, false, false,
			       sizeof(struct ctm_rec_file) },
	[CTM_REC_FILEDATA] = { check_filedata, ST_FILES, ST_FILES, false, false,
			       sizeof(struct ctm_rec_filedata) },
	[CTM_REC_RIGHTS]   = { check_rights, ST_FILES, ST_FILES, false, false,
			       sizeof(struct ctm_rec_rights) },
	[CTM_REC_WATCH]	   = { check_watch, ST_FILES, ST_FILES, false, false,
			       sizeof(struct ctm_rec_watch) },
	[CTM_REC_EVENTS]   = { check_events, ST_FILES, ST_FILES, false, false,
			       sizeof(struct ctm_rec_events) },
	[CTM_REC_SEMAPHORES] = { check_semaphores, ST_FILES, ST_MM, false, false,
			       sizeof(struct ctm_rec_semaphores) },
	[CTM_REC_QUEUE]	   = { check_queue, ST_FILES, ST_MM, false, true,
			       sizeof(struct ctm_rec_queue) },
	[CTM_REC_FD]	   = { check_fd, ST_FDS, ST_FILES, false, true,
			       sizeof(struct ctm_rec_fd) },
	[CTM_REC_LOCK]	   = { check_lock, ST_EPOLL, ST_FDS, false, true,
			       sizeof(struct ctm_rec_lock) },
	[CTM_REC_EPOLL]	   = { check_epoll, ST_EPOLL, ST_FDS, false, true,
			       sizeof(struct ctm_rec_epoll) },
	[CTM_REC_TTY]	   = { check_tty, ST_TTY, ST_MM, true, false,
			       sizeof(struct ctm_tty_state) },
	[CTM_REC_VMA]	   = { check_vma, ST_VMAS, ST_MM, false, true,
			       sizeof(struct ctm_rec_vma) },
	[CTM_REC_SIGHAND]  = { check_sighand, ST_SIGHAND, ST_VMAS, true, true,
			       sizeof(struct ctm_rec_sighand) },
	[CTM_REC_POSIX_TIMER] = { check_posix_timer, ST_POSIX_TIMERS, ST_SIGHAND, false, true,
			       sizeof(struct ctm_rec_posix_timer) },
	[CTM_REC_ITIMERS]  = { check_itimers, ST_ITIMERS, ST_SIGHAND, true, true,
			       sizeof(struct ctm_rec_itimers) },
	[CTM_REC_THREAD]   = { check_thread, ST_THREADS, ST_ITIMERS, false, true,
			       sizeof(struct ctm_rec_thread) },
	[CTM_REC_XSTATE]   = { check_xstate, ST_THREADS, ST_THREADS, false, false,
			       sizeof(struct ctm_rec_xstate) },
	[CTM_REC_USAGE]	   = { check_usage, ST_THREADS, ST_ITIMERS, false, true,
			       sizeof(struct ctm_usage) },
	[CTM_REC_FILTER]   = { check_filter, ST_FILTERS, ST_THREADS, false, false,
			       sizeof(struct ctm_rec_filter) },
	[CTM_REC_CONFINED] = { check_confined, ST_CONFINED, ST_THREADS, false, true,
			       sizeof(struct ctm_rec_confined) },
	[CTM_REC_PAGES]	   = { check_pages, ST_CONTENT, ST_THREADS, false, true,
			       sizeof(struct ctm_rec_pages) },
	[CTM_REC_PENDING]  = { check_pending, ST_PENDING, ST_THREADS, false, true,
			       sizeof(struct ctm_rec_pending) },
	[CTM_REC_NEXT]	   = { check_next, ST_NEXT, ST_THREADS, true, true,
			       sizeof(struct ctm_rec_next) },
	[CTM_REC_APPLIED]  = { check_applied, ST_APPLIED, ST_THREADS, false, false,
			       sizeof(struct ctm_rec_applied) },
	[CTM_REC_RESULT]   = { check_result, ST_RESULT, ST_THREADS, true, true,
			       sizeof(struct ctm_rec_result) },
	[CTM_REC_WAITS]	   = { check_waits, ST_WAITS, ST_THREADS, true, true,
			       sizeof(struct ctm_rec_waits) },
	[CTM_REC_COMMON]   = { check_common, ST_COMMON, ST_MM, false, true,
			       sizeof(struct ctm_rec_range) },
	[CTM_REC_DROP]	   = { check_drop, ST_CONTENT, ST_THREADS, false, true,
			       sizeof(struct ctm_rec_range) },
	[CTM_REC_SOCK_FILTER] = { check_sock_filter, ST_FILES, ST_FILES, false, false,
			       sizeof(struct ctm_rec_sock_filter) },
	[CTM_REC_OTHER_CREDS] = { check_creds, ST_CREDS, ST_CREDS, false, false,
			       sizeof(struct ctm_rec_creds) },
	[CTM_REC_USE_CREDS] = { check_use_creds, ST_MM, ST_MM, false, true,
			       sizeof(struct ctm_rec_use_creds) },
	[CTM_REC_ROUND]	   = { check_round, 0, 0, false, true, sizeof(struct ctm_rec_round) },
	[CTM_REC_WINDOW]   = { check_window, 0, 0, false, false, sizeof(struct ctm_rec_window) },
	[CTM_REC_EARLY]	   = { check_early, 0, 0, false, true, sizeof(struct ctm_rec_early) },
	[CTM_REC_SYNC]	   = { check_sync, 0, 0, false, true, 0 },
	[CTM_REC_JOIN]	   = { check_staged, ST_COMMON, ST_MM, false, true,
			       sizeof(struct ctm_rec_range) },
	[CTM_REC_COPY]	   = { check_staged, ST_CONTENT, ST_THREADS, false, true,
			       sizeof(struct ctm_rec_range) },
	[CTM_REC_DIGEST]   = { check_digest, ST_CONTENT, ST_THREADS, false, true,
			       sizeof(struct ctm_rec_digest) },
	[CTM_REC_END]	   = { check_end, ST_END, ST_THREADS, true, true,
			       sizeof(struct ctm_rec_end) },
};

static int check_known(struct ctm_image_state *st, u32 type, const void *data, u32 len,
		       const char **why)
{
	u32 stage = record[type].stage, after = record[type].after;
	int err;

	/* FILEDATA comes either with the files (pipes) or with the pages (shared memory). */
	if (type == CTM_REC_FILEDATA && st->stage >= ST_THREADS) {
		stage = ST_CONTENT;
		after = ST_THREADS;
	}
	if (type == CTM_REC_PAGES && st->stage == ST_COMMON)
		stage = after = ST_COMMON;
	if (type == CTM_REC_USE_CREDS && (st->member || st->stage >= ST_MM))
		stage = after = st->stage;
	if ((type == CTM_REC_OTHER_CREDS && st->member) ||
	    (!stage && (!st->precopy || (type != CTM_REC_ROUND && !st->rounds))))
		return reject(why, "record out of order");
	/* Later members have no FILE records. All files came with the first member. */
	if (type == CTM_REC_FD && st->member)
		after = ST_MM;
	if (st->stage < after || st->stage > stage || (record[type].once && st->stage == stage) ||
	    (st->member && ((stage >= ST_PTYS && stage <= ST_COMMON) || stage == ST_TTY)))
		return reject(why, "record out of order");
	if (stage > ST_THREADS && !threads_complete(st))
		return reject(why, "threads are missing");
	if (stage > ST_NEXT && st->members)
		return reject(why, "members are missing");
	if (len < record[type].least || (record[type].exact && len != record[type].least))
		return reject(why, "record of impossible length");
	err = record[type].check(st, data, len, why);
	if (!err)	/* The next member has no CREDS record. */
		st->stage = type == CTM_REC_NEXT ? ST_CREDS : stage;
	return err;
}

int ctm_image_check(struct ctm_image_state *st, const struct ctm_rec *rec, u32 len,
		    const char **why)
{
	u32 payload = len - sizeof(*rec);
	int err = 0;

	if (st->ended)
		return reject(why, "record after the end");
	if (len < sizeof(*rec) || len > CTM_REC_MAX || rec->len != payload)
		return reject(why, "record of impossible length");
	if (rec->flags & ~CTM_REC_F_MUST)
		return reject(why, "record with unknown flags");

	if (rec->type < ARRAY_SIZE(record) && record[rec->type].check)
		err = check_known(st, rec->type, rec + 1, payload, why);
	else if (rec->type == CTM_REC_ABORT)
		err = payload < sizeof(struct ctm_rec_abort) ?
			reject(why, "record of impossible length") :
			check_abort(st, rec + 1, payload, why);
	else if (rec->flags & CTM_REC_F_MUST)
		err = reject(why, "unknown record marked as mandatory");
	else if (!st->stage && !(st->rounds && rec->type == CTM_REC_ALIVE))
		err = reject(why, "record out of order");
	if (!err && st->stage)		/* END does not count the records of the rounds */
		st->records++;
	return err;
}
