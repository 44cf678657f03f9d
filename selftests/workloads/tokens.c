// SPDX-License-Identifier: GPL-2.0
/*
 * Workload with a FIFO of tokens, like make's jobserver.
 *
 * The first process holds both ends. Children open the FIFO by name, take a token and put it back.
 * A second FIFO is created once STOP.more exists, or at the end.
 */
#include "workload.h"
#include <fcntl.h>
#include <sys/wait.h>

#define TOKENS	5

static struct jobs {
	char name[64];
	int r, w;
} jobs[2];
static unsigned int made;

static void make(void)
{
	struct jobs *j = &jobs[made];

	snprintf(j->name, sizeof(j->name), "/tmp/tokens.%d.%u", getpid(), made);
	unlink(j->name);
	MUST(!mkfifo(j->name, 0600));
	j->r = open(j->name, O_RDONLY | O_NONBLOCK);
	j->w = open(j->name, O_WRONLY);
	MUST(j->r >= 0 && j->w >= 0 && !fcntl(j->r, F_SETFL, 0));
	MUST(write(j->w, "abcde", TOKENS) == TOKENS);
	made++;
}

/* The child keeps its own descriptors open long enough for a migration to find them. */
static void child(const struct jobs *j)
{
	int r = open(j->name, O_RDONLY), w = open(j->name, O_WRONLY);
	char token;

	VERIFY(r >= 0 && w >= 0 && read(r, &token, 1) == 1);
	pause_ms(150);
	VERIFY(token >= 'a' && token < 'a' + TOKENS && write(w, &token, 1) == 1);
	_exit(work_failures != 0);
}

static void round_of(unsigned int nr)
{
	pid_t pid[2 * TOKENS];
	unsigned int i;
	int status;

	for (i = 0; i < 2 * TOKENS; i++) {
		pid[i] = fork();
		MUST(pid[i] >= 0);
		if (!pid[i])
			child(&jobs[nr]);
	}
	for (i = 0; i < 2 * TOKENS; i++)
		VERIFY(waitpid(pid[i], &status, 0) == pid[i] && !status);
}

/* Each token must exist exactly once, and the name must refer to the open FIFO. */
static void check(const struct jobs *j)
{
	unsigned int i, seen = 0;
	struct stat a, b;
	char all[TOKENS + 1];

	VERIFY(!stat(j->name, &a) && !fstat(j->r, &b) && a.st_ino == b.st_ino && S_ISFIFO(a.st_mode));
	VERIFY((a.st_mode & 0777) == 0600);
	VERIFY(!fcntl(j->r, F_SETFL, O_NONBLOCK) && read(j->r, all, sizeof(all)) == TOKENS);
	for (i = 0; i < TOKENS; i++)
		seen |= 1u << (all[i] - 'a');
	VERIFY(seen == (1u << TOKENS) - 1);
	VERIFY(!unlink(j->name));
}

int main(int argc, char **argv)
{
	char more[512];
	unsigned int i;
	bool last;

	work_begin(argc, argv);
	snprintf(more, sizeof(more), "%s.more", argv[1]);
	make();
	work_ready();
	do {
		last = !working();
		if (made < 2 && (last || !access(more, F_OK))) {
			make();
			printf("more\n");
			fflush(stdout);
		}
		for (i = 0; i < made; i++)
			round_of(i);
	} while (!last);
	for (i = 0; i < made; i++)
		check(&jobs[i]);
	return work_end();
}
