// SPDX-License-Identifier: GPL-2.0
/*
 * The journal of what a process has done to files since its checkpoints (CTM_IOC_APPENDS).
 *
 * A restore uses the journal to tell what the process has appended from what others have. Only the
 * kernel knows where an append lands: generic_write_checks() decides that under the inode's lock,
 * and is redirected (base/redirect.h). The probe is armed with the first checkpoint. The entries
 * for all other changes come from remote/changes.c.
 *
 * The journal is at home, so that it outlives the host. The view's server and the deputy append
 * there, and are seen there. A host sends the other entries, and lets the write go on when home has
 * its entry or does not answer. A process that could be restarted waits for the answer, and so an
 * outdated copy changes nothing. If a change gets no entry, the marks before it say so (CTM_GAP_*).
 *
 * A program can keep a copy of the journal on disk, for a crash of the home. A change then waits
 * for that copy, which is the write-ahead rule (Gray and Reuter, Transaction Processing, 10.3.7).
 */
#include <linux/exportfs.h>
#include <linux/file.h>
#include <linux/hash.h>
#include <linux/kprobes.h>
#include <linux/magic.h>
#include <linux/module.h>
#include <linux/random.h>
#include <linux/slab.h>
#include <linux/uaccess.h>
#include <linux/uio.h>

#include "base/fs_kind.h"
#include "base/redirect.h"
#include "compat/compat.h"
#include "process/format.h"
#include "process/permit.h"
#include "remote/changes.h"
#include "remote/file.h"
#include "remote/homefs.h"
#include "remote/journal.h"

/* All journals of a user on this node. */
#define USER_BYTES	max_t(size_t, 2 * CTM_APPENDS_MAX, totalram_pages() / 64 * PAGE_SIZE)
#define OLD_BYTES	(2u << 20)	/* beyond this, a journal has only MARKS_KEPT good marks */
#define SMALL_BYTES	(64u << 10)	/* too little to risk a restore for */
#define MARKS_KEPT	2		/* the last one and a reserve; a new one is not good yet */
#define MARKS_LEFT	16		/* good ones, and others, that stay when their entries go */
#define APPENDER_BITS	10
#define FOLD_BITS	12
#define FOLD_STEP	(PAGE_SIZE / 2)	/* a page has at most two DATA entries */
#define USER_ENDED	64		/* journals of a user whose processes have ended */
#define CALL_MS		2000
#define KEEP_MS		10000
#define BATCH_KEEP_MS	(CALL_MS / 2)	/* then the host asks again */
#define REWRITTEN	BIT_ULL(CTM_APPENDS_SHIFT)
#define RETRIES		600		/* a second apart; more while the process is here */
#define BATCH_BYTES	(CTM_RPC_MAX - sizeof(struct ctm_appends_call))
#define OP_ADD		0		/* only from a host */

struct entry {
	struct list_head link;
	u64 awaited;			/* its change waits until the copy has this serial; or 0 */
	bool may_be_good;		/* a mark whose confirmation may have been lost */
	bool closed;			/* its bytes may move, so no later append continues it */
	struct ctm_append a;
};

/* With @outgoing it is the queue of a host. */
struct journal {
	struct list_head link;
	u64 gpid;
	u32 uid;
	bool outgoing;
	u32 gaps;			/* of all marks; @outgoing: that home has yet to hear of */
	u64 batch;			/* the number of the last batch from a host */
	u64 batch_needs;		/* the serial that the copy must have for that batch */
	struct ctm_appends_call *again;	/* @outgoing: a batch that may not have arrived */
	size_t again_len;
	u32 epoch;			/* @outgoing: of the copy that has added to it last */
	bool refused;			/* @outgoing: the home cannot keep journals */
	unsigned int failures;
	unsigned long retry;		/* after a failure: when to try again */
	u64 queued, sent;		/* @outgoing: tickets of the last entries */
	bool kept;			/* changes wait for a copy on disk */
	bool folded;			/* since the last mark; see fold_failed() */
	bool trusted;			/* root keeps that copy */
	unsigned int restores;		/* that have read this journal */
	unsigned long heard, copied;	/* jiffies of the last KEEP, and before the last write */
	u64 urgent, on_disk;		/* the serials that the copy must have, and has */
	unsigned long changed;		/* jiffies of the last entry */
	u64 origin;			/* the process of whose checkpoint this one is a copy */
	u64 serial;			/* changes with the entries */
	size_t bytes;
	struct list_head entries;
};

/* The lock protects the two lists with all that is on them, @tickets and @newest. */
static DEFINE_SPINLOCK(lock);
static LIST_HEAD(journals);		/* the one that was changed last comes first */
static LIST_HEAD(appenders);
static unsigned int appenders_by_tgid[1 << APPENDER_BITS];	/* spares most writers the lock */
static u64 tickets;			/* numbers the entries that a host queues */
static union {
	struct ctm_append a;
	char room[sizeof(struct ctm_append) + PATH_MAX + 8];
} newest;

static DEFINE_MUTEX(send_lock);		/* keeps the entries in order */
static DECLARE_WAIT_QUEUE_HEAD(sent_wait);
static DECLARE_WAIT_QUEUE_HEAD(urgent_wait);

static void send_all(struct work_struct *work);
static DECLARE_DELAYED_WORK(sender, send_all);
static struct workqueue_struct *wq;

/* ---- journals; the lock is held ---- */

static void drop_entry(struct journal *j, struct entry *e)
{
	j->bytes -= ctm_append_size(&e->a);
	j->serial += REWRITTEN;
	list_del(&e->link);
	kfree(e);
}

static void ask_for_copy(struct journal *j)
{
	j->urgent = j->serial;
	wake_up_all(&urgent_wait);
}

static void note_gaps(struct journal *j, u32 gaps)
{
	struct entry *e;

	if (!(gaps & ~j->gaps))
		return;
	j->gaps |= gaps;
	j->serial += REWRITTEN;
	list_for_each_entry(e, &j->entries, link)
		if (e->a.mark)
			e->a.mode |= gaps;
	if (j->kept)
		ask_for_copy(j);
}

static bool is_good_mark(const struct entry *e)
{
	return e->a.mark && e->a.flags & CTM_APPEND_SAVED;
}

/* Drop what precedes @end, which may be the head of the list. The last marks stay, with a gap. */
static void drop_before(struct journal *j, struct list_head *end)
{
	struct entry *e = list_entry(end->prev, struct entry, link), *before;
	unsigned int marks[2] = {};
	u32 gaps = 0;

	for (; !list_entry_is_head(e, &j->entries, link); e = before) {
		before = list_prev_entry(e, link);
		if (!e->a.mark && e->a.kind != CTM_CHANGE_END)
			gaps = CTM_GAP_FULL;
		if (e->a.mark && marks[is_good_mark(e)]++ < MARKS_LEFT)
			e->a.mode |= gaps;
		else
			drop_entry(j, e);
	}
	if (j->outgoing)
		j->gaps |= gaps;
}

/* Without its first change, the other changes before the next mark are of no use. */
static void drop_oldest(struct journal *j)
{
	bool changed = false;
	struct entry *e;

	list_for_each_entry(e, &j->entries, link) {
		if (e->a.mark && changed)
			break;
		changed |= !e->a.mark;
	}
	drop_before(j, &e->link);
}

static bool is_same_piece(const struct ctm_append *a, const struct ctm_append *earlier)
{
	return a->ino == earlier->ino && a->dev == earlier->dev && a->pos == earlier->pos &&
	       a->len <= earlier->len && !strcmp(a->path, earlier->path);
}

/* After the other kinds, a restore needs each state of the file, or its inode may be another's. */
static bool changes_in_place(const struct ctm_append *a)
{
	return a->kind == CTM_CHANGE_DATA || a->kind == CTM_CHANGE_SIZE ||
	       a->kind == CTM_CHANGE_TIMES || a->kind == CTM_CHANGE_ATTRIBUTES;
}

/* Drop the old bytes between @good and @last that an earlier entry behind @good has too. */
static void drop_repeated(struct journal *j, struct entry *good, const struct entry *last)
{
	static const struct ctm_append *seen[1 << FOLD_BITS];
	static DECLARE_BITMAP(exempt, 1 << FOLD_BITS);
	struct entry *e, *next;
	bool behind_failed = false;

	memset(seen, 0, sizeof(seen));
	bitmap_zero(exempt, 1 << FOLD_BITS);
	for (e = good; e != last; e = list_next_entry(e, link))
		if (!e->a.mark && !changes_in_place(&e->a))
			__set_bit(hash_64(e->a.ino, FOLD_BITS), exempt);
	for (e = list_next_entry(good, link); e != last; e = next) {
		u32 file = hash_64(e->a.ino, FOLD_BITS);
		const struct ctm_append **slot = &seen[(file + e->a.pos / FOLD_STEP) %
						       ARRAY_SIZE(seen)];

		next = list_next_entry(e, link);
		if (e->a.mark) {
			e->a.mode |= CTM_GAP_FULL;
			behind_failed = true;
		}
		/* A restore ignores what a former host has reported late. */
		if (e->a.kind != CTM_CHANGE_DATA || test_bit(file, exempt) ||
		    e->a.epoch < good->a.epoch)
			continue;
		if (!*slot)
			*slot = &e->a;
		else if (behind_failed && is_same_piece(&e->a, *slot))
			drop_entry(j, e);
	}
}

/*
 * After each mark, a process saves the same pages again, even if that checkpoint fails. These
 * copies must not push out those of the last good one. The last mark may succeed, and stays whole.
 */
static void fold_failed(struct journal *j)
{
	struct entry *e, *last = NULL;

	if (j->folded)
		return;
	j->folded = true;
	list_for_each_entry_reverse(e, &j->entries, link) {
		if (is_good_mark(e) || e->may_be_good) {
			if (last)
				drop_repeated(j, e, last);
			return;
		}
		if (e->a.mark && !last)
			last = e;
	}
}

static void free_journal(struct journal *j)
{
	while (!list_empty(&j->entries))
		drop_entry(j, list_first_entry(&j->entries, struct entry, link));
	list_del(&j->link);
	kfree(j->again);
	kfree(j);
}

/* Keep only what a restore of the latest checkpoint needs. */
static void drop_history(struct journal *j)
{
	struct entry *e;

	fold_failed(j);
	list_for_each_entry_reverse(e, &j->entries, link)
		if (is_good_mark(e)) {
			drop_before(j, &e->link);
			break;
		}
}

/* Return the bytes that the user has too many, which may be negative. */
static long excess_of(u32 uid, struct journal **largest)
{
	long excess = -(long)USER_BYTES;
	struct journal *j;

	list_for_each_entry(j, &journals, link) {
		if (j->uid != uid)
			continue;
		excess += j->bytes;
		if (j->bytes > (*largest)->bytes)
			*largest = j;
	}
	return excess;
}

static bool may_give_way(const struct journal *j, u32 uid)
{
	return j->uid == uid && !j->outgoing && j->bytes > SMALL_BYTES;
}

/*
 * History gives way first, then processes that have ended, and then the largest journal. Age alone
 * must not decide: the oldest journals are those of jobs that await their restart.
 */
static void enforce_quota(struct journal *grown)
{
	struct journal *j, *largest = grown;
	u32 uid = grown->uid;
	long excess;

	if (excess_of(uid, &largest) <= 0)
		return;
	list_for_each_entry(j, &journals, link)
		if (may_give_way(j, uid))
			drop_history(j);
	excess = excess_of(uid, &largest);
	list_for_each_entry_reverse(j, &journals, link) {
		if (excess <= 0 || !may_give_way(j, uid) || ctm_process_lives(j->gpid, uid))
			continue;
		excess -= j->bytes;
		drop_before(j, &j->entries);
	}
	if (excess_of(uid, &largest) > 0)
		drop_before(largest, &largest->entries);
}

/* Anybody can have journals made, and each one lengthens the searches under the lock. */
static void drop_ended(u32 uid)
{
	struct journal *j, *next;
	unsigned int ended = 0;

	list_for_each_entry_safe(j, next, &journals, link)
		if (j->uid == uid && !j->outgoing && !ctm_process_lives(j->gpid, uid) &&
		    ++ended >= USER_ENDED)
			free_journal(j);
}

static struct journal *find_journal(u64 gpid, u32 uid, bool outgoing, bool create)
{
	struct journal *j;

	list_for_each_entry(j, &journals, link)
		if (j->gpid == gpid && j->uid == uid && j->outgoing == outgoing)
			return j;
	j = create ? kmalloc(sizeof(*j), GFP_ATOMIC) : NULL;
	if (!j)
		return NULL;
	if (!outgoing)
		drop_ended(uid);
	*j = (struct journal){ .gpid = gpid, .uid = uid, .outgoing = outgoing, .sent = tickets };
	j->heard = jiffies;
	j->copied = jiffies;
	INIT_LIST_HEAD(&j->entries);
	list_add(&j->link, &journals);
	return j;
}

/* Extend the last entry of the same file, if @a begins where that ends. */
static bool merge(struct journal *j, const struct ctm_append *a)
{
	unsigned int depth = 0;
	struct entry *e;

	list_for_each_entry_reverse(e, &j->entries, link) {
		depth += ctm_append_weight(&e->a);
		if (e->a.mark || a->mark || a->kind || depth > CTM_APPENDS_OPEN ||
		    (e->a.kind && e->a.ino == a->ino))
			return false;
		if (e->a.ino != a->ino || e->a.path_len != a->path_len ||
		    memcmp(e->a.path, a->path, a->path_len))
			continue;
		if (e->closed || e->a.pos + e->a.len != a->pos || e->a.epoch != a->epoch ||
		    e->a.fsuid != a->fsuid || !e->a.head_len || !e->a.tail_len || !a->tail_len)
			return false;
		/* A host may have merged @a already. */
		e->a.prior_len = a->prior_len ?: e->a.tail_len;
		memcpy(e->a.prior, a->prior_len ? a->prior : e->a.tail, sizeof(a->prior));
		e->a.flags |= a->flags & CTM_APPEND_READ;
		e->a.len += a->len;
		e->a.last_len = a->last_len;
		e->a.tail_len = a->tail_len;
		memcpy(e->a.tail, a->tail, sizeof(a->tail));
		return true;
	}
	return false;
}

static void drop_old_marks(struct journal *j)
{
	size_t bytes = j->bytes;
	unsigned int marks = 0;
	struct entry *e;

	list_for_each_entry(e, &j->entries, link)
		marks += is_good_mark(e);
	list_for_each_entry(e, &j->entries, link) {
		if (e->a.mark && (bytes <= OLD_BYTES || marks <= MARKS_KEPT))
			break;
		marks -= is_good_mark(e);
		bytes -= ctm_append_size(&e->a);
	}
	drop_before(j, &e->link);
}

static void add_entry(struct journal *j, const struct ctm_append *a, bool waits)
{
	size_t size = ctm_append_size(a);
	struct entry *e;

	j->serial++;
	j->changed = jiffies;
	list_move(&j->link, &journals);
	if (merge(j, a))
		return;
	e = kmalloc(offsetof(struct entry, a) + size, GFP_ATOMIC | __GFP_NOWARN);
	if (!e) {
		note_gaps(j, CTM_GAP_FULL);
		return;
	}
	e->awaited = waits ? j->serial : 0;
	e->may_be_good = false;
	e->closed = false;
	unsafe_memcpy(&e->a, a, size, "the path follows");
	list_add_tail(&e->link, &j->entries);
	j->bytes += size;
	if (a->mark)
		ctm_changes_expire(j->gpid, j->uid, false);
	if (a->mark && !j->outgoing) {
		j->gaps = 0;
		j->folded = false;
		drop_old_marks(j);
	}
	if (j->bytes > CTM_APPENDS_MAX)
		fold_failed(j);
	while (j->bytes > CTM_APPENDS_MAX)
		drop_oldest(j);
	enforce_quota(j);
	if (a->mark && !j->outgoing)
		ask_for_copy(j);
}

/* A sync for each line of a log would be too slow. The restore finds such a tail by itself. */
static bool continues_appending(const struct journal *j, const struct ctm_append *a)
{
	unsigned int depth = 0;
	const struct entry *e;

	if (a->kind || time_after_eq(jiffies, j->changed + msecs_to_jiffies(CTM_APPENDS_IDLE_MS)) ||
	    time_after_eq(jiffies, j->copied + msecs_to_jiffies(CTM_APPENDS_TAIL_MS)))
		return false;
	list_for_each_entry_reverse(e, &j->entries, link) {
		depth += ctm_append_weight(&e->a);
		if (e->a.mark || depth > CTM_APPENDS_OPEN)
			break;
		if (e->a.ino == a->ino && e->a.dev == a->dev)
			return !e->a.kind;
	}
	return false;
}

/* After a gap the restore refuses anyway. Repeated work sets modes and times again. */
static bool needs_copy(const struct journal *j, const struct ctm_append *a)
{
	return j->kept && !(j->gaps & ~CTM_GAP_TOLERATED) &&
	       (a->kind != CTM_CHANGE_ATTRIBUTES || ctm_append_has_xattr(a) ||
		a->len & CTM_NEW_OWNER) &&
	       a->kind != CTM_CHANGE_TIMES && !continues_appending(j, a);
}

/* Copy whole entries from @e on, after @skip bytes of them. Returns the number of bytes. */
static size_t copy_entries(const struct journal *j, const struct entry *e, u64 *skip, void *to,
			   size_t *room)
{
	size_t n = 0, size;

	list_for_each_entry_from(e, &j->entries, link) {
		size = ctm_append_size(&e->a);
		if (*skip) {
			*skip -= min_t(u64, *skip, size);
			continue;
		}
		if (size > *room) {
			*room = 0;
			break;
		}
		memcpy(to + n, &e->a, size);
		n += size;
		*room -= size;
	}
	return n;
}

static struct entry *find_mark(const struct journal *j, u64 mark)
{
	struct entry *e;

	list_for_each_entry_reverse(e, &j->entries, link)
		if (e->a.mark == mark)
			return e;
	return NULL;
}

/* ---- the probe ---- */

static unsigned int *appenders_of(const struct pid *tgid)
{
	return &appenders_by_tgid[hash_ptr(tgid, APPENDER_BITS)];
}

void ctm_writer_init(struct ctm_writer *w, const struct ctm_process *p)
{
	*w = (struct ctm_writer){
		.gpid = p->gpid, .uid = READ_ONCE(p->uid), .epoch = READ_ONCE(p->epoch),
		.fsuid = from_kuid(&init_user_ns, current_real_cred()->fsuid),
		.outgoing = !ctm_process_is_home(p), .restartable = ctm_process_can_restart(p),
	};
}

static bool find_served(const struct dentry *file, struct ctm_writer *w)
{
	const struct ctm_appender *a;

	list_for_each_entry(a, &appenders, link) {
		if (a->tgid != task_tgid(current) || READ_ONCE(a->excluded) == current ||
		    (a->thread ? a->thread != current : a->errors == file))
			continue;
		ctm_writer_init(w, a->p);
		w->epoch = U32_MAX;
		if (a->thread)
			w->fsuid = a->fsuid;
		return true;
	}
	return false;
}

bool ctm_cred_has_more_rights(const struct cred *c)
{
	return !ctm_cred_one_identity(c) ||
	       (c->user_ns == &init_user_ns && !cap_isclear(c->cap_permitted));
}

bool ctm_writer_find(const struct dentry *file, struct ctm_writer *w)
{
	const struct ctm_process *p;
	bool ret;

	w->more_rights = false;
	rcu_read_lock();
	p = ctm_process_under(current);
	ret = p ? ctm_has_journal(p) && !ctm_fs_view(file->d_sb) :
		  READ_ONCE(*appenders_of(task_tgid(current)));
	if (ret) {
		if (p)
			ctm_writer_init(w, p);
		spin_lock(&lock);
		ret = (p || find_served(file, w)) &&
		      (w->outgoing || find_journal(w->gpid, w->uid, false, false));
		spin_unlock(&lock);
		w->in_memory = file->d_sb->s_magic == TMPFS_MAGIC;
		/* An entry has some of the data, and the process's owner can read it. */
		w->more_rights = ret && w->uid &&
				 (w->fsuid != w->uid ||
				  (p && ctm_cred_has_more_rights(current_real_cred())));
	}
	rcu_read_unlock();
	return ret && !w->more_rights;
}

/* A snapshot of btrfs even keeps the generation. The third word of a handle has the subvolume. */
u32 ctm_inode_origin(const struct inode *inode)
{
	u32 handle[5] = { };
	int words = ARRAY_SIZE(handle);

	if (inode->i_sb->s_magic == BTRFS_SUPER_MAGIC)
		inode->i_sb->s_export_op->encode_fh((struct inode *)inode, handle, &words, NULL);
	return inode->i_sb->s_dev + __hash_32(inode->i_generation + __hash_32(handle[2]));
}

u32 ctm_journal_device(const struct inode *inode)
{
	return ctm_fs_shared(inode->i_sb) ? 0 : ctm_inode_origin(inode) ?: 1;
}

/* Return the journal that is about to get something from @w, or NULL. The lock is held. */
static struct journal *journal_for(struct ctm_writer *w)
{
	struct journal *j = find_journal(w->gpid, w->uid, w->outgoing, w->outgoing);

	if (!j) {
		w->failed |= w->outgoing;
		return NULL;
	}
	j->queued = ++tickets;
	j->epoch = w->epoch;
	w->ticket = w->outgoing && (w->restartable || !j->failures) ? j->queued : 0;
	return j;
}

/* The lock is held. */
static void await_copy(struct ctm_writer *w, const struct journal *j)
{
	if (!j->kept || j->urgent <= j->on_disk || w->in_memory)
		return;
	w->ticket = j->urgent;
	w->restores = j->restores;
}

/* The lock is held. */
static void add_for(struct ctm_writer *w, struct ctm_append *a)
{
	struct journal *j = journal_for(w);
	bool urgent;

	if (!j)
		return;
	urgent = !w->in_memory && needs_copy(j, a);
	a->epoch = w->epoch;
	a->fsuid = w->fsuid;
	if (ctm_append_changes_name(a)) {
		w->call = w->call ?: get_random_u64();
		a->call = w->call;
	}
	memset(a->path + a->path_len, 0, ctm_append_size(a) - sizeof(*a) - a->path_len);
	add_entry(j, a, urgent);
	if (urgent)
		j->urgent = j->serial;	/* ctm_journal_wait() asks for the copy */
	await_copy(w, j);
}

void ctm_journal_add(struct ctm_writer *w, struct ctm_append *a)
{
	spin_lock(&lock);
	add_for(w, a);
	spin_unlock(&lock);
	if (w->outgoing)
		queue_delayed_work(wq, &sender, 1);
}

void ctm_journal_add_gap(struct ctm_writer *w, u32 gap)
{
	struct journal *j;

	spin_lock(&lock);
	j = journal_for(w);
	if (j) {
		note_gaps(j, gap);
		await_copy(w, j);
	}
	spin_unlock(&lock);
	if (w->outgoing)
		queue_delayed_work(wq, &sender, 1);
}

/* Return 0 if the change may happen, -EAGAIN if it has to wait, or -EIO. */
static int check_ticket(const struct ctm_writer *w)
{
	const struct journal *j;
	int err = 0;

	spin_lock(&lock);
	j = find_journal(w->gpid, w->uid, w->outgoing, false);
	if (j && w->outgoing)
		err = (w->restartable ? j->refused : j->failures) || j->sent >= w->ticket ?
		      0 : -EAGAIN;
	else if (j && j->restores != w->restores)
		err = -EIO;		/* a file server, for a copy that has been given up */
	else if (j && j->kept && j->on_disk < w->ticket)
		err = -EAGAIN;
	spin_unlock(&lock);
	return err;
}

static int await_ticket(const struct ctm_writer *w, unsigned int ms)
{
	return wait_event_killable_timeout(sent_wait, check_ticket(w) != -EAGAIN,
					   msecs_to_jiffies(ms)) < 0 ? -EINTR : check_ticket(w);
}

/* With a @serial of 0, changes no longer wait. */
static int note_kept(u64 gpid, u32 uid, u64 serial, bool trusted)
{
	struct journal *j;

	spin_lock(&lock);
	j = find_journal(gpid, uid, false, false);
	if (j) {
		if (serial > j->on_disk)
			j->copied = j->heard;
		j->heard = jiffies;
		j->kept = serial;
		j->trusted = trusted;
		j->on_disk = min_not_zero(serial, j->serial);
	}
	spin_unlock(&lock);
	wake_up_all(&sent_wait);
	return j ? 0 : -ENOENT;
}

static bool is_trusted(const struct ctm_writer *w)
{
	const struct journal *j;
	bool ret;

	spin_lock(&lock);
	j = find_journal(w->gpid, w->uid, false, false);
	ret = j && j->trusted;
	spin_unlock(&lock);
	return ret;
}

/*
 * A change that goes on without the copy is repeated after a crash. But the task may hold the lock
 * of an inode, so it does not wait long for a user's program.
 */
static int await_keeper(const struct ctm_writer *w)
{
	time64_t end = ktime_get_seconds() + ctm_home_timeout();
	int err;

	wake_up_all(&urgent_wait);
	err = await_ticket(w, KEEP_MS);
	if (err == -EAGAIN && is_trusted(w))
		ctm_event_process(CTM_NL_EV_PROCESS_OUTAGE, w->gpid, ctm_node_id(),
				  "its changes to files wait for the copy of its journal: continuumd is not running, or a disk does not answer");
	while (err == -EAGAIN && is_trusted(w) && ktime_get_seconds() < end)
		err = await_ticket(w, KEEP_MS);
	if (err == -EAGAIN)
		note_kept(w->gpid, w->uid, 0, false);
	return err;
}

/* A restart would not take back a change that its home has not heard of, and would repeat it. */
static int await_home(const struct ctm_writer *w)
{
	time64_t end = ktime_get_seconds() + ctm_home_timeout();
	struct ctm_process *p = ctm_process_find(w->gpid);
	int err;

	if (!p)
		return -EIO;
	for (;;) {
		err = await_ticket(w, CALL_MS);
		if (!err && (READ_ONCE(p->outdated) || !ctm_permit_allows(p))) {
			schedule_timeout_killable(HZ / 10);
			err = fatal_signal_pending(current) ? -EINTR : -EAGAIN;
		}
		if (err != -EAGAIN || ktime_get_seconds() >= end)
			break;
		set_bit(CTM_AWAITS_JOURNAL, &p->awaits);
	}
	clear_bit(CTM_AWAITS_JOURNAL, &p->awaits);
	if (err == -EAGAIN)
		ctm_process_harmed(p);
	ctm_process_put(p);
	return err == -EAGAIN ? -EIO : err;
}

int ctm_journal_wait(struct ctm_writer *w)
{
	int err;

	if (w->failed)
		return -ENOMEM;
	if (!w->ticket)
		return 0;
	if (w->outgoing)
		mod_delayed_work(wq, &sender, 0);
	err = !w->outgoing ? await_keeper(w) : w->restartable ? await_home(w) :
	      await_ticket(w, 2 * CALL_MS);
	w->ticket = 0;
	return err == -EAGAIN ? 0 : err;
}

int ctm_journal_note_job(void)
{
	struct ctm_process *p = ctm_process_of_task(current);
	struct ctm_writer w = {};

	if (ctm_has_journal(p)) {
		ctm_writer_init(&w, p);
		ctm_journal_add_gap(&w, CTM_GAP_JOB);
	}
	ctm_process_put(p);
	return ctm_journal_wait(&w);
}

/* A server gets here for each connection, but one gap after each mark is enough. */
void ctm_journal_note_socket(void)
{
	struct ctm_process *p;
	struct ctm_writer w;
	u64 now;

	rcu_read_lock();
	p = ctm_process_under(current);
	now = p ? ((u64)READ_ONCE(p->epoch) << 32 | READ_ONCE(p->changes.marks)) + 1 : 0;
	if (ctm_has_journal(p) && READ_ONCE(p->changes.socket_noted) != now) {
		WRITE_ONCE(p->changes.socket_noted, now);
		ctm_writer_init(&w, p);
		ctm_journal_add_gap(&w, CTM_GAP_SOCKET);
	}
	rcu_read_unlock();
}

/* The restorer may have made sockets before the gaps were cleared. */
static void forget_socket(u64 gpid, u32 uid)
{
	struct ctm_process *p;

	rcu_read_lock();
	p = ctm_process_peek(gpid);
	if (p && READ_ONCE(p->uid) == uid)
		WRITE_ONCE(p->changes.socket_noted, 0);
	rcu_read_unlock();
}

void ctm_journal_note_input(struct ctm_process *p, const struct inode *inode)
{
	struct ctm_writer w;

	if (!ctm_temporary_use(p, inode) || !ctm_has_journal(p) || !ctm_process_is_protected(p))
		return;
	ctm_writer_init(&w, p);
	ctm_journal_add_gap(&w, CTM_GAP_INPUT);
}

static u8 sample(const struct iov_iter *from, size_t skip, size_t len, u8 *to)
{
	struct iov_iter copy = *from;

	iov_iter_advance(&copy, skip);
	return copy_from_iter(to, len, &copy) == len ? len : 0;
}

static void note_append(struct ctm_writer *w, const struct path *path, const struct kiocb *iocb,
			const struct iov_iter *from)
{
	size_t len = iov_iter_count(from), some = min_t(size_t, len, CTM_APPEND_SAMPLE);
	const struct timespec64 before = ctm_inode_mtime(file_inode(iocb->ki_filp));
	struct ctm_append entry = {
		.ino = d_inode(path->dentry)->i_ino,
		.dev = ctm_journal_device(d_inode(path->dentry)),
		.pos = iocb->ki_pos, .len = len, .last_len = len,
		.time_ns = timespec64_to_ns(&before),
		.flags = iocb->ki_filp->f_mode & FMODE_CREATED ? CTM_APPEND_CREATED : 0,
	};
	struct ctm_append *a = &newest.a;
	const char *name;

	entry.flags |= ctm_changes_has_read(w, d_inode(path->dentry)) ? CTM_APPEND_READ : 0;
	entry.head_len = sample(from, 0, some, entry.head);
	entry.tail_len = sample(from, len - some, some, entry.tail);
	spin_lock(&lock);
	name = d_unlinked(path->dentry) ? NULL : d_path(path, a->path, PATH_MAX);
	if (!IS_ERR_OR_NULL(name)) {
		entry.path_len = strlen(name);
		*a = entry;
		memmove(a->path, name, a->path_len);
		add_for(w, a);
	}
	spin_unlock(&lock);
	if (IS_ERR(name))
		ctm_journal_add_gap(w, CTM_GAP_PATH);
}

static void note_append_by_name(struct ctm_writer *w, const struct kiocb *iocb,
				const struct iov_iter *from)
{
	struct path path = *file_user_path(iocb->ki_filp);

	path.dentry = ctm_changes_find_name(w, &path);
	if (!path.dentry)
		return;
	/* An entry of an append has no room for the ctime. FUSE would have to be asked for it. */
	if (!ctm_fs_users(path.dentry->d_sb) && ctm_changes_concern(w, path.dentry->d_sb))
		ctm_changes_note_times(w, &path);
	note_append(w, &path, iocb, from);
	dput(path.dentry);
}

/* Is @w about to be held? It must not wait for the arbiter with the lock of an inode. */
static bool lacks_permit(const struct ctm_writer *w)
{
	struct ctm_process *p = w->restartable && !(current->flags & PF_IO_WORKER) ?
				ctm_process_find(w->gpid) : NULL;
	bool lacks = p && !ctm_permit_allows(p);

	ctm_process_put(p);
	return lacks;
}

/* If the host crashed between the write and its entry, a restart would repeat the bytes. */
static ssize_t check_and_note(struct kiocb *iocb, struct iov_iter *from)
{
	ssize_t (*check)(struct kiocb *iocb, struct iov_iter *from, u64 pass);
	struct file *f = iocb->ki_filp;
	struct ctm_writer w;
	ssize_t ret;

	check = (void *)generic_write_checks;
	OPTIMIZER_HIDE_VAR(check);
	ret = check(iocb, from, CTM_PASS);
	if (ret <= 0 || !ctm_writer_find(file_user_path(f)->dentry, &w))
		return ctm_redirect_end(ret);
	if (is_sync_kiocb(iocb) && lacks_permit(&w)) {
		schedule_timeout_killable(HZ / 50);
		return ctm_redirect_end(restart_syscall());
	}
	if (!(iocb->ki_flags & IOCB_APPEND))
		return ctm_redirect_end(ctm_changes_save(&w, f, iocb->ki_pos, ret,
							 CTM_RANGE_WRITTEN) ?: ret);
	note_append_by_name(&w, iocb, from);
	return ctm_redirect_end(ctm_journal_wait(&w) ?: ret);
}

/* The member has other credentials than its file after each fork or change of ids. */
static bool is_callers_output(const struct file *f, const struct ctm_writer *w)
{
	return f->f_cred != current_cred() &&
	       (__kuid_val(f->f_cred->uid) != w->uid || !ctm_cred_has_more_rights(f->f_cred));
}

static int on_write(struct kprobe *kp, struct pt_regs *regs)
{
	const struct kiocb *iocb = (const void *)regs->di;
	const struct dentry *file = file_user_path(iocb->ki_filp)->dentry;
	struct ctm_writer w;
	bool found;

	if (ctm_passes(regs->dx) || !in_task() || !d_is_reg(file))
		return 0;
	found = ctm_writer_find(file, &w);
	ctm_changes_note_writer(d_inode(file), found ? w.gpid : 0);
	if (w.more_rights && !is_callers_output(iocb->ki_filp, &w) && !ctm_changes_is_gone(file) &&
	    ctm_changes_concern(&w, file->d_sb))
		ctm_journal_add_gap(&w, CTM_GAP_RIGHTS);
	return found &&
	       (iocb->ki_flags & IOCB_APPEND ||
		!ctm_changes_saved(&w, file, iocb->ki_pos, iov_iter_count((void *)regs->si))) &&
	       ctm_redirect(regs, check_and_note);
}
NOKPROBE_SYMBOL(on_write);

CTM_DEFINE_REDIRECTS(redirects, CTM_PROBE("generic_write_checks", on_write));

/* Lustre makes its own checks. Run the generic ones on copies, so that on_write() sees them. */
static ssize_t check_and_write(struct kiocb *iocb, struct iov_iter *from)
{
	ssize_t (*write)(struct kiocb *iocb, struct iov_iter *from, u64 pass);
	struct iov_iter data = *from;
	struct kiocb copy = *iocb;
	struct kstat st;
	ssize_t ret = 0;

	write = (void *)iocb->ki_filp->f_op->write_iter;
	if (iocb->ki_flags & IOCB_APPEND)	/* this brings i_size up to date */
		ret = vfs_getattr(&iocb->ki_filp->f_path, &st, STATX_SIZE, AT_STATX_SYNC_AS_STAT);
	ret = ret ?: generic_write_checks(&copy, &data);
	return ctm_redirect_end(ret < 0 ? ret : write(iocb, from, CTM_PASS));
}

static int on_unchecked_write(struct kprobe *kp, struct pt_regs *regs)
{
	const struct kiocb *iocb = (const void *)regs->di;
	struct ctm_writer w;

	return !ctm_passes(regs->dx) &&
	       (ctm_writer_find(iocb->ki_filp->f_path.dentry, &w) || w.more_rights) &&
	       ctm_redirect(regs, check_and_write);
}
NOKPROBE_SYMBOL(on_unchecked_write);

CTM_DEFINE_REDIRECTS(lustre, CTM_PROBE("ll_file_write_iter", on_unchecked_write));

/* Its module may come later than the first journal, and the search for a symbol is slow. */
static void watch_lustre(void)
{
	struct kobject *module = kset_find_obj(THIS_MODULE->mkobj.kobj.kset, "lustre");
	static bool tried;

	if (lustre.armed && kprobe_gone(lustre_probes[0])) {
		ctm_redirects_unregister(&lustre);
		tried = false;
	}
	if (module && !tried)
		ctm_redirects_try(&lustre, "Lustre", "a restore does not take back writes to it");
	tried = module;
	kobject_put(module);
}

int ctm_journal_watch(void)
{
	static DEFINE_MUTEX(arm_lock);
	int err = 0;

	mutex_lock(&arm_lock);
	err = ctm_redirects_register(&redirects);
	if (!err && ctm_change_calls_init()) {
		ctm_redirects_unregister(&redirects);
		err = -EOPNOTSUPP;
	}
	if (!err)
		watch_lustre();
	mutex_unlock(&arm_lock);
	return err;
}

void ctm_appender_begin(struct ctm_appender *a, struct ctm_process *p)
{
	struct file *errors = a->thread ? NULL : fget(2);

	spin_lock(&lock);
	if (!a->p) {
		a->p = p;
		a->tgid = get_pid(task_tgid(current));
		a->errors = errors ? errors->f_path.dentry : NULL;
		list_add(&a->link, &appenders);
		++*appenders_of(a->tgid);
	}
	spin_unlock(&lock);
	if (errors)
		fput(errors);
}

void ctm_appender_end(struct ctm_appender *a)
{
	if (!a->p)
		return;
	spin_lock(&lock);
	list_del(&a->link);
	--*appenders_of(a->tgid);
	spin_unlock(&lock);
	put_pid(a->tgid);
}

/* ---- from the host to the home ---- */

static bool is_sent(const struct journal *j)
{
	return !j->bytes && !j->gaps && !j->again;
}

/* Move the first entries of @j into @call. Returns the size of the call. */
static size_t take_batch(struct journal *j, struct ctm_appends_call *call)
{
	size_t n, left, room = BATCH_BYTES;
	u64 skip = 0;

	if (j->again) {
		unsafe_memcpy(call, j->again, j->again_len, "the entries follow");
		kfree(j->again);
		j->again = NULL;
		return j->again_len;
	}
	*call = (struct ctm_appends_call){ .op = OP_ADD, .uid = j->uid, .gpid = j->gpid,
					   .mark = get_random_u64() | 1,
					   .offset = (u64)j->epoch << 32 | j->gaps };
	n = copy_entries(j, list_first_entry(&j->entries, struct entry, link), &skip, call + 1,
			 &room);
	for (left = j->bytes - n; j->bytes > left; )
		drop_entry(j, list_first_entry(&j->entries, struct entry, link));
	j->gaps = 0;
	return sizeof(*call) + n;
}

static u32 epoch_of(const struct ctm_appends_call *batch)
{
	return upper_32_bits(batch->offset);
}

/* The home kills an outdated copy. Its changes wait for that. */
static int send_batch(const struct ctm_appends_call *call, size_t len)
{
	int err = ctm_rpc(ctm_home_of(call->gpid), CTM_RPC_APPENDS, call, len, NULL, NULL, CALL_MS);
	struct ctm_process *p = err == -ESTALE ? ctm_process_find(call->gpid) : NULL;

	if (p && READ_ONCE(p->epoch) == epoch_of(call))
		WRITE_ONCE(p->outdated, true);
	ctm_process_put(p);
	return err == -ESTALE ? 0 : err;
}

/* Send the queue of one process. Home knows a repeated batch by its number. */
static int send_queue(u64 gpid, u32 uid)
{
	struct ctm_appends_call *call = kvmalloc(CTM_RPC_MAX, GFP_KERNEL), *again;
	unsigned int batches = CTM_APPENDS_MAX / BATCH_BYTES + 3;
	struct journal *j;
	int err = call ? 0 : -ENOMEM;
	size_t len;
	u64 last;

	mutex_lock(&send_lock);
	spin_lock(&lock);
	j = find_journal(gpid, uid, true, false);	/* only this function frees it */
	while (j && !err && !is_sent(j) && batches--) {
		len = take_batch(j, call);
		last = is_sent(j) ? j->queued : j->sent;
		spin_unlock(&lock);
		err = send_batch(call, len);
		again = err ? kmemdup(call, len, GFP_KERNEL | __GFP_NOWARN) : NULL;
		spin_lock(&lock);
		j->again = again;
		j->again_len = len;
		if (err && !again)
			note_gaps(j, CTM_GAP_FULL | call->offset);
		j->failures = err ? j->failures + 1 : 0;
		j->refused = err == -EOPNOTSUPP;
		j->retry = jiffies + HZ;
		j->sent = err ? j->sent : last;
		wake_up_all(&sent_wait);
	}
	if (j && (is_sent(j) || (j->failures > RETRIES && !ctm_process_lives(gpid, uid))))
		free_journal(j);
	else if (j)
		list_move(&j->link, &journals);
	spin_unlock(&lock);
	mutex_unlock(&send_lock);
	kvfree(call);
	return err;
}

/* Writers wait for their queues, so those whose home does not answer come last. */
static void send_all(struct work_struct *work)
{
	const struct journal *j, *next = NULL;
	bool waits = false;
	u64 gpid = 0;
	u32 uid = 0;

	spin_lock(&lock);
	list_for_each_entry(j, &journals, link)
		if (j->outgoing && (!next || next->failures || !j->failures))
			next = j;	/* the last one has waited longest */
	if (next) {
		gpid = next->gpid;
		uid = next->uid;
		waits = next->failures && time_before(jiffies, next->retry);
	}
	spin_unlock(&lock);
	if (gpid)
		queue_delayed_work(wq, &sender, waits || send_queue(gpid, uid) ? HZ / 4 : 0);
}

int ctm_journal_mark(struct ctm_process *p, u64 *result)
{
	struct ctm_append mark = {
		.mark = get_random_u64() | 1, .epoch = READ_ONCE(p->epoch),
		.ino = ctm_home_of(p->gpid),
	};
	bool outgoing = !ctm_process_is_home(p);
	u32 uid = READ_ONCE(p->uid);
	struct journal *j;
	int err;

	*result = 0;
	if (ctm_journal_watch())
		return 0;
	spin_lock(&p->lock);
	p->flags |= CTM_ADOPT_SAVED;
	WRITE_ONCE(p->changes.marked, mark.epoch + 1);
	spin_unlock(&p->lock);
	spin_lock(&lock);
	j = find_journal(p->gpid, uid, outgoing, true);
	if (j) {
		j->epoch = mark.epoch;
		add_entry(j, &mark, false);
	}
	spin_unlock(&lock);
	err = outgoing ? send_queue(p->gpid, uid) : 0;
	if (err)
		queue_delayed_work(wq, &sender, HZ);
	else if (j)
		*result = mark.mark;
	return err == -EOPNOTSUPP ? 0 : err;
}

/* ---- requests ---- */

/* The process is frozen on its host until the mark is here, so all of its writes have ended. */
static void stamp_mark(struct journal *j)
{
	struct entry *e = list_last_entry(&j->entries, struct entry, link);
	const struct ctm_process *p;

	rcu_read_lock();
	p = ctm_process_peek(j->gpid);
	if (p && !list_empty(&j->entries) && e->a.mark) {
		e->a.pos = READ_ONCE(p->output.bytes);
		e->a.time_ns = READ_ONCE(p->output.hash);
	}
	rcu_read_unlock();
}

int ctm_journal_output(const struct ctm_process *p, u64 mark, struct ctm_output *saved)
{
	const struct journal *j;
	const struct entry *e;

	spin_lock(&lock);
	j = mark ? find_journal(p->gpid, READ_ONCE(p->uid), false, false) : NULL;
	e = j ? find_mark(j, mark) : NULL;
	if (e)
		*saved = (struct ctm_output){ e->a.pos, e->a.time_ns };
	spin_unlock(&lock);
	return e ? 0 : -ENOENT;
}

static int add_batch(const struct ctm_appends_call *call, size_t len)
{
	const struct ctm_append *a = (const void *)(call + 1);
	struct journal *j = find_journal(call->gpid, call->uid, false, false);
	bool urgent = false, waits;

	if (j && call->mark && call->mark == j->batch)
		return 0;
	if (j) {
		note_gaps(j, call->offset);
		/* A copy without the gap would pass for complete, and later entries do not wait. */
		urgent = j->kept && j->trusted && (u32)call->offset & ~CTM_GAP_TOLERATED;
	}
	for (; len; len -= ctm_append_size(a), a = (const void *)a + ctm_append_size(a)) {
		if (len < sizeof(*a) || a->path_len > CTM_APPEND_PATH_MAX ||
		    len < ctm_append_size(a))
			return -EBADMSG;
		j = j ?: find_journal(call->gpid, call->uid, false, a->mark);
		if (!j)
			continue;
		waits = !a->mark && needs_copy(j, a) && j->trusted;
		urgent |= waits;
		add_entry(j, a, waits);
		if (call->op == OP_ADD && a->mark)
			stamp_mark(j);
		/* The copy does not say which entries were closed. */
		if (call->op == CTM_APPENDS_LOAD && !list_empty(&j->entries))
			list_last_entry(&j->entries, struct entry, link)->closed = true;
	}
	if (!j)
		return 0;
	j->batch = call->mark;
	j->batch_needs = urgent ? j->serial : 0;
	if (j->batch_needs)
		ask_for_copy(j);
	return 0;
}

/* Has the process been restarted since the copy of this @epoch? A reboot forgets p->lost. */
static bool is_outdated(u64 gpid, u32 epoch)
{
	struct ctm_process *p = ctm_process_find(gpid);
	bool ret = p && ctm_process_is_protected(p) &&
		   ((u64)epoch + CTM_EPOCH_LAG <= READ_ONCE(p->epoch) ||
		    (READ_ONCE(p->lost.node) && epoch <= READ_ONCE(p->lost.epoch)));

	ctm_process_put(p);
	return ret;
}

/* The journal has not seen the files that were opened before its first mark. */
static void note_earlier_inputs(u64 gpid)
{
	struct ctm_process *p = ctm_process_find(gpid);

	if (p)
		ctm_rfiles_note_inputs(p);
	ctm_process_put(p);
}

/* The host's change waits for the copy on disk too. Only the first call for a batch sleeps. */
static int serve_batch(const struct ctm_appends_call *call, size_t len)
{
	struct ctm_writer w = { .gpid = call->gpid, .uid = call->uid };
	const struct journal *j;
	bool repeated, is_marked;
	int err;

	if (is_outdated(call->gpid, epoch_of(call)))
		return -ESTALE;
	spin_lock(&lock);
	j = find_journal(call->gpid, call->uid, false, false);
	repeated = j && j->batch == call->mark;
	err = add_batch(call, len - sizeof(*call));
	w.ticket = j ? j->batch_needs : 0;
	w.restores = j ? j->restores : 0;
	is_marked = !j || (!list_empty(&j->entries) &&
			   list_last_entry(&j->entries, struct entry, link)->a.mark);
	spin_unlock(&lock);
	if (is_marked)
		note_earlier_inputs(call->gpid);
	return err ?: await_ticket(&w, repeated ? 0 : BATCH_KEEP_MS);
}

/* Several copies of a checkpoint have its mark. One that still runs keeps what it has appended. */
static bool is_selected(const struct journal *j, const struct ctm_appends_call *call)
{
	return !j->outgoing && j->uid == call->uid &&
	       (j->gpid == call->gpid || (call->mark && !ctm_process_lives(j->gpid, j->uid)));
}

static int read_journals(const struct ctm_appends_call *call, u64 *serial, size_t *len)
{
	size_t n = 0, room = CTM_RPC_MAX - sizeof(*serial);
	u64 skip = call->offset;
	const struct entry *e;
	struct journal *j;
	int err = -ENOENT;

	*serial = 0;
	if (call->mark)		/* a restore, whose own writes are not another program's */
		ctm_changes_expire(call->gpid, call->uid, true);
	list_for_each_entry(j, &journals, link) {
		if (!is_selected(j, call))
			continue;
		e = call->mark ? find_mark(j, call->mark) :
				 list_first_entry(&j->entries, struct entry, link);
		if (!e)
			continue;
		j->restores += !!call->mark;
		n += copy_entries(j, e, &skip, (void *)(serial + 1) + n, &room);
		*serial += j->serial;
		err = 0;
	}
	if (call->mark)
		wake_up_all(&sent_wait);
	*len = sizeof(*serial) + n;
	return err;
}

/* Drop the entries behind the mark in each journal that has it, but not @end and those after it. */
static void drop_behind(const struct ctm_appends_call *call, const struct entry *end)
{
	struct journal *j;
	struct entry *e;

	list_for_each_entry(j, &journals, link) {
		e = is_selected(j, call) ? find_mark(j, call->mark) : NULL;
		if (!e)
			continue;
		while (!list_is_last(&e->link, &j->entries) && list_next_entry(e, link) != end)
			drop_entry(j, list_next_entry(e, link));
		e->a.mode = 0;
		e->may_be_good = true;
		j->gaps = 0;
		j->serial += REWRITTEN;
	}
}

static int rewind_journals(const struct ctm_appends_call *call)
{
	struct ctm_append mark = {
		.mark = call->mark, .ino = ctm_node_id(), .flags = CTM_APPEND_SAVED,
	};
	struct journal *j;

	drop_behind(call, NULL);
	if (!call->gpid)
		return 0;
	forget_socket(call->gpid, call->uid);
	j = find_journal(call->gpid, call->uid, false, true);
	if (!j)
		return -ENOMEM;
	if (!find_mark(j, call->mark))
		add_entry(j, &mark, false);
	j->kept = call->offset;
	j->trusted = false;
	ask_for_copy(j);
	return 0;
}

static int replace_mark(const struct ctm_appends_call *call)
{
	struct journal *j = find_journal(call->gpid, call->uid, false, false);
	struct entry *start = j && call->offset ? find_mark(j, call->offset) : NULL, *old;

	if (!start || call->offset == call->mark)
		return -ENOENT;
	drop_behind(call, start);
	old = find_mark(j, call->mark);
	if (old) {
		start->a.epoch = old->a.epoch;
		drop_entry(j, old);
	}
	start->a.mark = call->mark;
	j->serial += REWRITTEN;
	return 0;
}

static int confirm_mark(const struct ctm_appends_call *call)
{
	struct journal *j = find_journal(call->gpid, call->uid, false, false);
	struct entry *e;

	if (!j)
		return -ENOENT;
	list_for_each_entry_reverse(e, &j->entries, link)
		if (e->a.mark) {
			e->a.flags |= CTM_APPEND_SAVED;
			return 0;
		}
	return -ENOENT;
}

static int check_waiting(const struct ctm_appends_call *call)
{
	const struct journal *j = find_journal(call->gpid, call->uid, false, false);
	const struct entry *e;

	if (!j || !j->kept)
		return -ESTALE;
	list_for_each_entry_reverse(e, &j->entries, link)
		if (e->a.kind == CTM_CHANGE_LOST && e->a.call == call->mark)
			return e->awaited > j->on_disk ? 0 : -ESTALE;
	return -ESTALE;
}

static int note_copy(const struct ctm_appends_call *call)
{
	struct journal *j = call->gpid ? find_journal(call->gpid, call->uid, false, true) : NULL;

	if (j)
		j->origin = call->mark;
	list_for_each_entry(j, &journals, link)
		if (j->origin == call->mark && j->uid == call->uid && j->gpid != call->gpid &&
		    ctm_process_lives(j->gpid, j->uid))
			return -EBUSY;
	return 0;
}

static int find_sharers(const struct ctm_appends_call *call)
{
	const struct journal *j;
	struct entry *e;
	int err = 0;

	list_for_each_entry(j, &journals, link) {
		if (j->uid != call->uid || j->gpid == call->gpid ||
		    !ctm_process_lives(j->gpid, j->uid))
			continue;
		list_for_each_entry(e, &j->entries, link) {
			if (e->a.kind || e->a.ino != call->mark || e->a.path_len != call->offset)
				continue;
			e->closed = true;
			err = -EBUSY;
		}
	}
	return err;
}

static int serve_appends(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_appends_call *call = req;
	int err;

	*resp_len = 0;
	if (len < sizeof(*call))
		return -EBADMSG;
	/* A host turns to a new home before that has the earlier entries. */
	if (call->op == OP_ADD && ctm_home_of(call->gpid) != ctm_node_id())
		return -EAGAIN;
	err = call->op == OP_ADD || call->op == CTM_APPENDS_REWIND ? ctm_journal_watch() : 0;
	if (err)
		return -EOPNOTSUPP;
	if (call->op == OP_ADD)
		return serve_batch(call, len);
	spin_lock(&lock);
	if (call->op == CTM_APPENDS_READ)
		err = read_journals(call, resp, resp_len);
	else if (call->op == CTM_APPENDS_CONFIRM)
		err = confirm_mark(call);
	else if (!call->mark)
		err = -EINVAL;
	else if (call->op == CTM_APPENDS_WAITS)
		err = check_waiting(call);
	else if (call->op == CTM_APPENDS_COPY)
		err = note_copy(call);
	else if (call->op == CTM_APPENDS_SHARED)
		err = find_sharers(call);
	else if (call->op == CTM_APPENDS_REPLACE)
		err = replace_mark(call);
	else
		err = rewind_journals(call);
	spin_unlock(&lock);
	return err;
}

const struct ctm_rpc_handler ctm_journal_rpcs[] = {
	{ CTM_RPC_APPENDS, CTM_RPC_ANY_SIZE, serve_appends },
	{ }
};

static bool is_urgent(const struct ctm_appends *arg)
{
	const struct journal *j;
	bool ret;

	spin_lock(&lock);
	j = find_journal(arg->gpid, arg->uid, false, false);
	ret = j && j->urgent > j->on_disk;
	spin_unlock(&lock);
	return ret;
}

static int await_urgent(const struct ctm_appends *arg)
{
	return wait_event_interruptible_timeout(urgent_wait, is_urgent(arg),
						msecs_to_jiffies(CTM_APPENDS_AWAIT_MS)) < 0 ?
	       -EINTR : 0;
}

/* A mark reaches the copy on disk before it is confirmed. */
static void trust_loaded_marks(const struct ctm_appends *arg)
{
	struct journal *j = find_journal(arg->gpid, arg->uid, false, false);
	struct entry *e;

	if (j)
		list_for_each_entry(e, &j->entries, link)
			e->may_be_good = e->a.mark;
}

static int load_entries(const struct ctm_appends *arg)
{
	struct ctm_appends_call *call;
	int err = arg->mark > CTM_APPENDS_PIECE ? -EINVAL : ctm_journal_watch();

	if (err)
		return err;
	call = kvmalloc(sizeof(*call) + arg->mark, GFP_KERNEL);
	if (!call)
		return -ENOMEM;
	*call = (struct ctm_appends_call){ .op = arg->op, .gpid = arg->gpid, .uid = arg->uid };
	err = copy_from_user(call + 1, u64_to_user_ptr(arg->buf), arg->mark) ? -EFAULT : 0;
	spin_lock(&lock);
	if (!err && !arg->offset && find_journal(arg->gpid, arg->uid, false, false))
		err = -EEXIST;
	err = err ?: add_batch(call, arg->mark);
	if (!err)
		trust_loaded_marks(arg);
	spin_unlock(&lock);
	kvfree(call);
	return err;
}

/* A user's call may walk all of that user's entries. Other callers sleep instead of spinning. */
static int call_as_user(const struct ctm_appends_call *call, void *reply, size_t *len)
{
	static DEFINE_MUTEX(turn);
	int err;

	if (mutex_lock_killable(&turn))
		return -EINTR;
	err = ctm_rpc(ctm_node_id(), CTM_RPC_APPENDS, call, sizeof(*call), reply, len, CALL_MS);
	mutex_unlock(&turn);
	return err;
}

int ctm_journal_ioctl(struct ctm_appends *arg)
{
	struct ctm_appends_call call = {
		.op = arg->op, .uid = arg->uid, .gpid = arg->gpid, .mark = arg->mark,
		.offset = arg->offset,
	};
	const u32 caller = from_kuid(&init_user_ns, current_uid());
	const u32 node = arg->node ?: ctm_node_id();
	size_t len = CTM_RPC_MAX;
	u64 *serial;
	int err;

	BUILD_BUG_ON(CTM_APPENDS_PIECE != CTM_RPC_MAX);
	if (arg->op < CTM_APPENDS_READ || arg->op > CTM_APPENDS_REPLACE)
		return -EINVAL;
	/* Root's restore asks about a file while it has taken the rights of a member. */
	if (arg->uid != caller && (caller || arg->op != CTM_APPENDS_SHARED) &&
	    !capable(CAP_SYS_ADMIN))
		return -EPERM;
	if (arg->op == CTM_APPENDS_AWAIT)
		return await_urgent(arg);
	if (arg->op == CTM_APPENDS_KEEP)
		return note_kept(arg->gpid, arg->uid, arg->mark, !caller);
	if (arg->op == CTM_APPENDS_LOAD)
		return capable(CAP_SYS_ADMIN) ? load_entries(arg) : -EPERM;
	serial = kvmalloc(len, GFP_KERNEL_ACCOUNT);
	if (!serial)
		return -ENOMEM;
	err = caller && node == ctm_node_id() ? call_as_user(&call, serial, &len) :
	      ctm_rpc(node, CTM_RPC_APPENDS, &call, sizeof(call), serial, &len, CALL_MS);
	arg->len = !err && len >= sizeof(*serial) ? len - sizeof(*serial) : 0;
	arg->serial = !err && len >= sizeof(*serial) ? *serial : 0;
	if (copy_to_user(u64_to_user_ptr(arg->buf), serial + 1, arg->len))
		err = -EFAULT;
	kvfree(serial);
	return err;
}

int ctm_journal_init(void)
{
	wq = alloc_workqueue("ctm_journal", WQ_UNBOUND | WQ_HIGHPRI, 1);
	return wq ? 0 : -ENOMEM;
}

void ctm_journal_exit(void)
{
	ctm_change_calls_exit();
	ctm_redirects_unregister(&lustre);
	ctm_redirects_unregister(&redirects);
	cancel_delayed_work_sync(&sender);
	destroy_workqueue(wq);
	while (!list_empty(&journals))
		free_journal(list_first_entry(&journals, struct journal, link));
}
