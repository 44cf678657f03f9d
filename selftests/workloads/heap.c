// SPDX-License-Identifier: GPL-2.0
/*
 * Much memory that changes while it is sent. Every page is checked against a model.
 *
 *   heap STOP MIB MODE
 *
 *   warm     keep writing the same 256 KiB
 *   hot      keep rewriting everything
 *   pool     four forked workers share the memory; each keeps writing some pages of its copy
 *   spawner  as warm, and a thread keeps forking children that exit at once
 *   saver    the same with children that take four seconds to check their copy, as a database saves
 *   leaver   as warm, with only one such child
 *   random   three threads write, map, remap, protect, discard, swap out, merge and fork
 *   text     as warm, with memory that compresses well
 *   busy     as warm, without pauses
 *   shared   five kinds of shared memory, which members change in every way they can
 *   memfd    as warm, in a memfd
 *   watcher  as warm, with /proc/self/pagemap open, like a garbage collector
 *
 * At the end it prints the longest time for which its main thread did not run.
 */
#include <fcntl.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/shm.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "workload.h"

#define PAGE		4096ul
#define WORDS		(PAGE / sizeof(uint64_t))
#define WARM_PAGES	64
#define THREADS		3
#define WORKERS		4

#ifndef MADV_COLLAPSE
#define MADV_COLLAPSE	25
#endif

/* A mapping, and the tag from which each page was filled. Tag 0 means zeros. */
struct region {
	uint64_t *at;
	size_t pages, most;
	uint64_t *tag;
	uint64_t random;
};

static volatile bool ended;
static bool text;

static uint64_t next(uint64_t *state)
{
	*state ^= *state << 13;
	*state ^= *state >> 7;
	*state ^= *state << 17;
	return *state;
}

static uint64_t word(uint64_t *tag, size_t w)
{
	return text && w % 32 ? *tag : next(tag);
}

static void *page_of(const struct region *r, size_t i)
{
	return r->at + i * WORDS;
}

static void fill(struct region *r, size_t i, uint64_t tag)
{
	uint64_t *page = page_of(r, i);

	r->tag[i] = tag;
	for (size_t w = 0; w < WORDS; w++)
		page[w] = word(&tag, w);
}

static void write_pages(struct region *r, size_t from, size_t n)
{
	for (size_t i = from; i < from + n; i++)
		fill(r, i, next(&r->random) * 0x9e3779b97f4a7c15ull);
}

static void check(const struct region *r, size_t from, size_t n)
{
	for (size_t i = from; i < from + n; i++) {
		const uint64_t *page = page_of(r, i);
		uint64_t tag = r->tag[i], wrong = 0;

		for (size_t w = 0; w < WORDS; w++)
			wrong |= page[w] ^ word(&tag, w);
		if (wrong)
			fail("process %d: the page at %p is wrong; it begins with %lx", getpid(),
			     page, page[0]);
	}
}

static void *map(void *at, size_t pages, int flags)
{
	at = mmap(at, pages * PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | flags, -1, 0);
	MUST(at != MAP_FAILED);
	return at;
}

static void region_make(struct region *r, size_t pages, uint64_t seed)
{
	*r = (struct region){ map(NULL, pages, 0), pages, pages + pages / 4, NULL, seed };
	MUST((r->tag = calloc(r->most, sizeof(*r->tag))));
	write_pages(r, 0, pages);
}

static void zeroed(struct region *r, size_t from, size_t n)
{
	memset(r->tag + from, 0, n * sizeof(*r->tag));
}

static void await_child(pid_t child)
{
	int status;

	MUST(child > 0 && waitpid(child, &status, 0) == child);
	VERIFY(status == 0);
}

/* ---- random ---- */

/* mremap() fails if the mapping has come apart, as realloc() would notice. */
static void resize(struct region *r)
{
	size_t pages = r->most - next(&r->random) % (r->most / 3);
	void *at = mremap(r->at, r->pages * PAGE, pages * PAGE, MREMAP_MAYMOVE);

	MUST(at != MAP_FAILED);
	if (pages > r->pages)
		zeroed(r, r->pages, pages - r->pages);
	r->at = at;
	r->pages = pages;
}

/* The child keeps its view while the parent goes on, and then checks it or calls exec. */
static pid_t fork_child(struct region *r)
{
	pid_t child = fork();

	if (child)
		return child;
	pause_ms(next(&r->random) % 2000);
	check(r, 0, r->pages);
	if (!work_failures && next(&r->random) % 2)
		execlp("sleep", "sleep", "0.5", NULL);
	_exit(work_failures != 0);
}

/* @whole only changes in ways that keep it one VMA. @parts is cut up. */
static void random_step(struct region *whole, struct region *parts)
{
	struct region *r = next(&whole->random) % 2 ? whole : parts;
	size_t most = next(&r->random) % 64 ? 16 : r->pages / 2;
	size_t n = 1 + next(&r->random) % most, from = next(&r->random) % (r->pages - n);
	void *at = page_of(r, from);

	check(r, from, n);
	switch (next(&r->random) % (r == whole ? 8 : 12)) {
	case 0:
		MUST(!madvise(at, n * PAGE, MADV_DONTNEED));
		zeroed(r, from, n);
		check(r, from, n);
		break;
	case 1:
		MUST(!madvise(at, n * PAGE, MADV_FREE));
		write_pages(r, from, n);
		break;
	case 2:
		if (next(&r->random) % 4)
			madvise(at, n * PAGE, MADV_PAGEOUT);
		else
			madvise(r->at, r->pages * PAGE, MADV_COLLAPSE);
		break;
	case 3:
		for (size_t i = from; i < from + n; i++)
			fill(r, i, next(&r->random) % 3);	/* zeros, or pages for KSM */
		break;
	case 4:
		if (r == whole && next(&r->random) % 8 == 0)
			resize(r);
		break;
	case 8:
		map(at, n, MAP_FIXED | (next(&r->random) % 2 ? MAP_NORESERVE : 0));
		zeroed(r, from, n);
		write_pages(r, from, n / 2);
		break;
	case 9:
		write_pages(r, from, n);
		MUST(!mprotect(at, n * PAGE, next(&r->random) % 2 ? PROT_READ : PROT_NONE));
		pause_ms(20);
		MUST(!mprotect(at, n * PAGE, PROT_READ | PROT_WRITE));
		break;
	case 10:
		madvise(at, n * PAGE, MADV_MERGEABLE);
		break;
	case 11: {		/* replace a page by one that was written elsewhere */
		void *other = map(NULL, 1, 0);
		size_t to = next(&r->random) % r->pages;

		memcpy(other, at, PAGE);
		MUST(mremap(other, PAGE, PAGE, MREMAP_MAYMOVE | MREMAP_FIXED, page_of(r, to)) != MAP_FAILED);
		r->tag[to] = r->tag[from];
		break;
	}
	default:
		write_pages(r, from, n);
	}
}

static void *random_thread(void *arg)
{
	struct region *r = arg;
	pid_t child = 0;

	while (!ended) {
		random_step(&r[0], &r[1]);
		if (next(&r->random) % 400 == 0) {
			if (child)
				await_child(child);
			child = fork_child(r);
		}
		pause_ms(next(&r->random) % 40);
	}
	if (child)
		await_child(child);
	check(&r[0], 0, r[0].pages);
	check(&r[1], 0, r[1].pages);
	return NULL;
}

static void run_random(size_t pages)
{
	static struct region r[THREADS][2];
	pthread_t thread[THREADS];

	for (int i = 0; i < 2 * THREADS; i++)
		region_make(&r[i / 2][i % 2], pages / THREADS / 2, clock_ns(CLOCK_REALTIME) + i);
	for (int i = 0; i < THREADS; i++)
		MUST(!pthread_create(&thread[i], NULL, random_thread, r[i]));
	work_ready();
	work_idle();
	ended = true;
	for (int i = 0; i < THREADS; i++)
		pthread_join(thread[i], NULL);
}

/* ---- the other modes ---- */

/* Keep rewriting @n pages from @from on. Return the longest gap in ns. */
static uint64_t keep_writing(struct region *r, size_t from, size_t n, unsigned int rest_ms)
{
	uint64_t before = clock_ns(CLOCK_MONOTONIC), asked = 0, gap = 0, now;

	for (size_t i = 0; ; i = (i + 1) % n) {
		write_pages(r, from + i, 1);
		if (!i && rest_ms)
			pause_ms(rest_ms);
		now = clock_ns(CLOCK_MONOTONIC);
		VERIFY(now >= before);
		gap = now - before > gap ? now - before : gap;
		before = now;
		if (now - asked < 200 * MS)
			continue;
		if (!working())
			break;
		asked = now;
	}
	check(r, 0, r->pages);
	return gap;
}

static void run_pool(struct region *r)
{
	pid_t worker[WORKERS];

	for (int i = 0; i < WORKERS; i++) {
		worker[i] = fork();
		if (worker[i])
			continue;
		r->random += i;
		MUST(!madvise(page_of(r, r->pages - WARM_PAGES * (i + 1)), 8 * PAGE, MADV_DONTNEED));
		zeroed(r, r->pages - WARM_PAGES * (i + 1), 8);
		write_pages(r, 0, WARM_PAGES * 2);
		keep_writing(r, WARM_PAGES * i, 8, 50);
		_exit(work_failures != 0);
	}
	work_ready();
	keep_writing(r, WARM_PAGES, 8, 50);
	for (int i = 0; i < WORKERS; i++)
		await_child(worker[i]);
}

/* Fork every 100 ms, or once. The children leave out the pages that the main thread writes. */
struct forker {
	const struct region *r;
	unsigned int child_ms;
	bool once;
};

static void *keep_forking(void *arg)
{
	const struct forker *f = arg;
	pid_t child;

	do {
		child = fork();
		if (!child) {
			pause_ms(f->child_ms);
			check(f->r, 0, f->child_ms ? f->r->pages / 2 : 1);
			_exit(work_failures != 0);
		}
		await_child(child);
		pause_ms(100 + f->child_ms);
	} while (!f->once && !ended);
	return NULL;
}

static void run_forker(struct region *r, unsigned int child_ms, bool once)
{
	struct forker f = { r, child_ms, once };
	pthread_t thread;

	MUST(!pthread_create(&thread, NULL, keep_forking, &f));
	work_ready();
	keep_writing(r, r->pages / 2, 8, 50);
	ended = true;
	pthread_join(thread, NULL);
	MUST(mremap(r->at, r->pages * PAGE, 2 * r->pages * PAGE, MREMAP_MAYMOVE) != MAP_FAILED);
}

/* ---- shared ---- */

enum { ANONYMOUS, MEMFD, SEGMENT, UNLINKED, UNMAPPED, KINDS };

struct object {
	struct region r;	/* the tags are shared too */
	int fd;			/* or -1 */
};

static void *map_shared(size_t bytes, int fd)
{
	void *at = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | (fd < 0 ? MAP_ANONYMOUS : 0), fd, 0);

	MUST(at != MAP_FAILED);
	return at;
}

static void object_make(struct object *o, int kind, size_t pages)
{
	char name[] = "/dev/shm/heap.XXXXXX";
	int id;

	o->r = (struct region){ NULL, pages, pages, map_shared(pages * sizeof(uint64_t), -1), kind + 1 };
	o->fd = kind == MEMFD || kind == UNMAPPED ? memfd_create("heap", MFD_ALLOW_SEALING) :
		kind == UNLINKED ? mkstemp(name) : -1;
	MUST(kind != UNLINKED || !unlink(name));
	MUST(kind == ANONYMOUS || kind == SEGMENT || !ftruncate(o->fd, pages * PAGE));
	if (kind == SEGMENT) {
		MUST((id = shmget(IPC_PRIVATE, pages * PAGE, 0600)) >= 0);
		MUST((o->r.at = shmat(id, NULL, 0)) != (void *)-1 && !shmctl(id, IPC_RMID, NULL));
	} else {
		o->r.at = map_shared(pages * PAGE, o->fd);
	}
	write_pages(&o->r, 0, pages);
	if (kind != UNMAPPED)
		return;
	MUST(!munmap(o->r.at, pages * PAGE));
	o->r.at = NULL;
}

static void write_through(struct object *o, size_t i)
{
	uint64_t page[WORDS];
	struct region one = { .at = page, .tag = &o->r.tag[i], .random = next(&o->r.random) };

	write_pages(&one, 0, 1);
	MUST(pwrite(o->fd, page, PAGE, i * PAGE) == PAGE);
}

/* Change one page from @from to @to. Most of these ways leave no trace in a page table. */
static void object_step(struct object *o, size_t from, size_t to)
{
	struct region *r = &o->r;
	size_t i = from + next(&r->random) % (to - from);
	unsigned int how = next(&r->random) % 16;
	pid_t child;

	if (r->at)
		check(r, i, 1);
	if (o->fd >= 0 && (!r->at || how < 6)) {
		write_through(o, i);
	} else if (how < 8) {
		MUST(!madvise(page_of(r, i), PAGE, MADV_REMOVE));
		zeroed(r, i, 1);
	} else if (how == 8) {
		child = fork();
		if (!child) {
			write_pages(r, i, 1);
			_exit(0);
		}
		await_child(child);
	} else {
		write_pages(r, i, 1);
		if (how < 12)
			MUST(!madvise(page_of(r, i), PAGE, MADV_DONTNEED));
	}
}

static void object_check(struct object *o)
{
	struct stat st;

	if (!o->r.at)
		o->r.at = map_shared(o->r.pages * PAGE, o->fd);
	check(&o->r, 0, o->r.pages);
	VERIFY(o->fd < 0 || (!fstat(o->fd, &st) && st.st_uid == getuid() &&
			     st.st_size == (off_t)(o->r.pages * PAGE)));
}

/* Parent and child each change one half of every object. */
static void run_shared(size_t pages)
{
	struct object o[KINDS];
	pid_t child;

	pages /= KINDS;
	for (int k = 0; k < KINDS; k++)
		object_make(&o[k], k, pages);
	child = fork();
	if (child)
		work_ready();
	for (; working(); pause_ms(100))
		for (int k = 0; k < KINDS; k++)
			object_step(&o[k], child ? 0 : pages / 2, child ? pages / 2 : pages);
	if (!child)
		_exit(work_failures != 0);
	await_child(child);
	for (int k = 0; k < KINDS; k++)
		object_check(&o[k]);
	VERIFY(!fcntl(o[MEMFD].fd, F_ADD_SEALS, F_SEAL_GROW));
}

int main(int argc, char **argv)
{
	size_t pages = argc == 4 ? (strtoul(argv[2], NULL, 10) << 20) / PAGE : 0;
	const char *mode = argv[argc - 1];
	struct object o;
	struct region r;

	work_begin(argc, argv);
	MUST(pages >= 4 * WARM_PAGES);
	if (!strcmp(mode, "random")) {
		run_random(pages);
		return work_end();
	}
	if (!strcmp(mode, "shared")) {
		run_shared(pages);
		return work_end();
	}
	text = !strcmp(mode, "text");
	if (!strcmp(mode, "memfd")) {
		object_make(&o, MEMFD, pages);
		r = o.r;
	} else {
		region_make(&r, pages, 1);
	}
	if (!strcmp(mode, "watcher"))
		MUST(open("/proc/self/pagemap", O_RDONLY) >= 0);
	if (!strcmp(mode, "pool")) {
		run_pool(&r);
		return work_end();
	}
	if (!strcmp(mode, "spawner") || !strcmp(mode, "saver") || !strcmp(mode, "leaver")) {
		run_forker(&r, strcmp(mode, "spawner") ? 4000 : 0, !strcmp(mode, "leaver"));
		return work_end();
	}
	work_ready();
	printf("gap_us=%lu\n", (!strcmp(mode, "hot") ? keep_writing(&r, 0, pages, 0) :
				keep_writing(&r, pages / 2, WARM_PAGES, strcmp(mode, "busy") ? 5 : 0)) / 1000);
	MUST(mremap(r.at, pages * PAGE, 2 * pages * PAGE, MREMAP_MAYMOVE) != MAP_FAILED);
	return work_end();
}
