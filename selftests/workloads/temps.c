// SPDX-License-Identifier: GPL-2.0
/*
 * Workload with temporary files, created with O_TMPFILE or unlinked right after opening.
 *
 * Some are created at startup, and others once STOP.more exists or at the end. Each has data at
 * three offsets with holes between them, and a list of numbers that grows at the file offset. A
 * child shares the files.
 */
#include "workload.h"
#include <fcntl.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/wait.h>

#define SIZE	(1ll << 30)
#define PIECE	100000
#define LIST	(SIZE / 4)	/* offset of the list of numbers */
#define SETS	2

static struct temps {
	int plain;		/* O_TMPFILE */
	int removed, again;	/* two opens of one unlinked file */
	int added;		/* write only, O_APPEND */
	int reader;		/* early reader of @added if that stays on the home node, else 0 */
	uint64_t lines;		/* in @added */
	uint64_t *map;		/* the second page of @plain */
} temps[SETS];
static unsigned int sets;

static const off_t places[] = { 0, SIZE / 2 + 4097, SIZE - PIECE };

static void piece(unsigned char *buf, unsigned int nr)
{
	unsigned int i;

	for (i = 0; i < PIECE; i++)
		buf[i] = i * 13 + (i >> 8) + nr + 1;
}

static void fill(int fd)
{
	static unsigned char buf[PIECE];
	unsigned int i;

	MUST(!ftruncate(fd, SIZE));
	for (i = 0; i < 3; i++) {
		piece(buf, i);
		MUST(pwrite(fd, buf, PIECE, places[i]) == PIECE);
	}
	MUST(lseek(fd, LIST, SEEK_SET) == LIST);
}

static int removed_file(int flags)
{
	char name[] = "/tmp/temps.XXXXXX";
	int fd, first = mkstemp(name);

	MUST(first >= 0);
	fd = open(name, flags);
	MUST(fd >= 0 && !close(first) && !unlink(name));
	return fd;
}

static void make(struct temps *t)
{
	char name[32];

	t->plain = open("/tmp", O_TMPFILE | O_RDWR, 0640);
	MUST(t->plain >= 0);
	fill(t->plain);
	t->removed = removed_file(O_RDWR);
	fill(t->removed);
	snprintf(name, sizeof(name), "/proc/self/fd/%d", t->removed);
	t->again = open(name, O_RDONLY);
	MUST(t->again >= 0 && lseek(t->again, 77, SEEK_SET) == 77);
	MUST(!fchmod(t->removed, 0400));	/* the same open would now fail */
	t->added = removed_file(O_WRONLY | O_APPEND);
	sets++;
}

/* Append a number at the current file offset. */
static void add(int fd)
{
	uint64_t n = (lseek(fd, 0, SEEK_CUR) - LIST) / 8;

	VERIFY(write(fd, &n, 8) == 8);
}

static void check(int fd, mode_t mode)
{
	static unsigned char want[PIECE], got[PIECE];
	off_t pos = lseek(fd, 0, SEEK_CUR);
	uint64_t last = 0;
	struct stat st;
	unsigned int i;

	VERIFY(!fstat(fd, &st) && st.st_size == SIZE && st.st_nlink == 0);
	VERIFY(S_ISREG(st.st_mode) && (st.st_mode & 07777) == mode && st.st_uid == getuid());
	if (st.st_blocks > SIZE / 512 / 8)
		fail("its holes are gone: %lld blocks", (long long)st.st_blocks);
	for (i = 0; i < 3; i++) {
		piece(want, i);
		if (pread(fd, got, PIECE, places[i]) != PIECE || memcmp(want, got, PIECE))
			fail("contents at %lld are wrong", (long long)places[i]);
	}
	memset(want, 0, PIECE);
	VERIFY(pread(fd, got, PIECE, SIZE / 8) == PIECE && !memcmp(want, got, PIECE));
	VERIFY(pos >= LIST && (pos == LIST || (pread(fd, &last, 8, pos - 8) == 8 &&
					       last == (uint64_t)(pos - LIST) / 8 - 1)));
}

static void check_set(const struct temps *t)
{
	unsigned char byte;

	check(t->plain, 0640);
	check(t->removed, 0400);
	VERIFY(pread(t->again, &byte, 1, 5) == 1 && byte == 5 * 13 + 1);
	VERIFY(!t->map || (flock(t->again, LOCK_SH | LOCK_NB) && errno == EWOULDBLOCK));
	VERIFY(lseek(t->again, 0, SEEK_CUR) == 77 && write(t->again, "", 1) == -1);
	VERIFY((fcntl(t->added, F_GETFL) & (O_ACCMODE | O_APPEND)) == (O_WRONLY | O_APPEND));
}

static void work(struct temps *t)
{
	add(t->plain);
	add(t->removed);
	VERIFY(write(t->added, &t->lines, 8) == 8);
	t->lines++;
	if (t->map) {		/* the mapping and the file must agree */
		uint64_t n = ++*t->map, got;

		VERIFY(pread(t->plain, &got, 8, LIST - 4096) == 8 && got == n);
	}
}

static int open_reader(const struct temps *t)
{
	char name[32];

	snprintf(name, sizeof(name), "/proc/self/fd/%d", t->added);
	return open(name, O_RDONLY);
}

static void check_added(const struct temps *t)
{
	uint64_t i, got = 0;
	struct stat st;
	int fd = t->reader ?: open_reader(t);

	VERIFY(fd >= 0 && !fstat(fd, &st) && st.st_size == (off_t)t->lines * 8);
	for (i = 0; i < t->lines; i++)
		if (read(fd, &got, 8) != 8 || got != i) {
			fail("number %llu is %llu", (unsigned long long)i, (unsigned long long)got);
			break;
		}
	close(fd);
}

static void make_more(void)
{
	struct temps *t = &temps[1];

	make(t);
	t->map = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, t->plain, LIST - 4096);
	MUST(t->map != MAP_FAILED);
	MUST(!flock(t->removed, LOCK_EX));
	printf("more\n");
	fflush(stdout);
}

/* The child shares the files, so the parent's writes move its offsets too. */
static pid_t child(void)
{
	pid_t pid = fork();
	unsigned int i;

	MUST(pid >= 0);
	if (pid)
		return pid;
	work_idle();
	for (i = 0; i < sets; i++)
		check_set(&temps[i]);
	_exit(work_failures != 0);
}

int main(int argc, char **argv)
{
	unsigned int i;
	char more[512];
	pid_t pid = 0;
	int status;

	work_begin(argc, argv);
	snprintf(more, sizeof(more), "%s.more", argv[1]);
	make(&temps[0]);
	temps[0].reader = open_reader(&temps[0]);
	work_ready();
	for (;;) {
		bool last = !working();

		if (sets < SETS && (last || !access(more, F_OK))) {
			make_more();
			pid = child();
		}
		for (i = 0; i < sets; i++) {
			work(&temps[i]);
			check_set(&temps[i]);
		}
		if (last)
			break;
		pause_ms(50);
	}
	VERIFY(waitpid(pid, &status, 0) == pid && !status);
	for (i = 0; i < sets; i++)
		check_added(&temps[i]);
	return work_end();
}
