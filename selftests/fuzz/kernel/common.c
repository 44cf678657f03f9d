// SPDX-License-Identifier: GPL-2.0
/*
 * Random choices, the mutation of arguments, and small helpers.
 */
#include <fcntl.h>
#include <grp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#include "fuzzer.h"

#define ARENA_SIZE	(256u << 10)

bool reckless;
__thread bool mutating;
static __thread uint64_t state;

void seed_random(uint64_t seed)
{
	state = seed;
}

/* SplitMix64: neighbouring seeds give unrelated sequences. */
uint64_t random64(void)
{
	uint64_t z = state += 0x9e3779b97f4a7c15;

	z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9;
	z = (z ^ z >> 27) * 0x94d049bb133111eb;
	return z ^ z >> 31;
}

unsigned int below(unsigned int limit)
{
	return random64() % limit;
}

bool one_in(unsigned int n)
{
	return !below(n);
}

/* Damages a few aligned fields. It prefers the front, because most structures end in text. */
void mutate(void *data, size_t size)
{
	static const uint64_t edges[] = {
		0, 1, 2, 7, 8, 63, 64, 65, 255, 256, 257, 1024, 4095, 4096, 4097, 65535, 65536,
		4 << 20, 0x7fffffff, 0x80000000, 0xffffffff, 1ull << 32, 0x7ffffffff000,
		1ull << 47, INT64_MAX, 1ull << 63, 0xffffffff81000000, -4096ull, -1ull,
	};

	do {
		size_t width = one_in(4) ? 1 : 4u << below(2);
		size_t range = size > 64 && one_in(2) ? 64 : size;
		uint64_t value = 0;
		char *field;

		if (range < width)
			return;
		field = (char *)data + below(range / width) * width;
		memcpy(&value, field, width);
		switch (below(5)) {
		case 0:
			value ^= 1ull << below(8 * width);
			break;
		case 1:
			value += (int)below(17) - 8;
			break;
		case 2:
			value = random64();
			break;
		default:
			value = PICK(edges);
		}
		memcpy(field, &value, width);
	} while (one_in(3));
}

/* Returns this thread's buffer. While mutating, it may end early in an inaccessible page. */
void *pick_buffer(size_t size)
{
	static __thread char *arena;

	if (!arena) {
		arena = mmap(NULL, ARENA_SIZE + 4096, PROT_READ | PROT_WRITE,
			     MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
		if (arena == MAP_FAILED)
			die("mmap");
		mprotect(arena + ARENA_SIZE, 4096, PROT_NONE);
	}
	return mutating && one_in(4) ? arena + ARENA_SIZE - below(size + 1) : arena;
}

void pick_node(char name[CTM_NAME_MAX])
{
	static const char *const names[] = {
		"n1", "n2", "n1", "n2", "any", "any", "home", "", "x",
	};

	strcpy(name, PICK(names));
	if (mutating && one_in(8))
		memset(name, 'n', CTM_NAME_MAX);
}

/* Makes an ioctl. It fills in the size, and damages the argument if the thread is mutating. */
int call(int fd, unsigned int nr, void *arg, size_t size)
{
	uint32_t copy[2048] = { 0 };	/* the module reads and writes up to a page */
	int result;

	memcpy(copy, arg, size);
	copy[0] = size;
	if (mutating && !one_in(4))
		mutate(copy, size);
	COUNT(calls);
	result = ioctl(fd, nr, copy);
	if (result >= 0)
		COUNT(accepted);
	memcpy(arg, copy, size);
	return result;
}

/* Makes one of this thread's next allocations or user copies fail, if the kernel can. */
void inject_fault(bool on)
{
	unsigned int nth = on ? 2 + below(one_in(2) ? 8 : one_in(2) ? 40 : 300) : 0;
	int fd = open("/proc/thread-self/fail-nth", O_WRONLY | O_CLOEXEC);
	char text[16];

	write(fd, text, sprintf(text, "%u", nth));
	close(fd);
}

int open_device(void)
{
	return open("/dev/continuum", O_RDWR | O_CLOEXEC);
}

void become_user(void)
{
	if (setgroups(0, NULL) || setgid(FUZZ_UID) || setuid(FUZZ_UID))
		die("drop privileges");
	prctl(PR_SET_DUMPABLE, 1);
}

static void ignore(int sig)
{
}

/* Makes @sig interrupt system calls and do nothing else. */
void catch_signal(int sig)
{
	sigaction(sig, &(struct sigaction){ .sa_handler = ignore }, NULL);
}

void sleep_ms(unsigned int ms)
{
	usleep(ms * 1000);
}

double now(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec + t.tv_nsec / 1e9;
}

void die(const char *what)
{
	perror(what);
	exit(1);
}
