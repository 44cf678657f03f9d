// SPDX-License-Identifier: GPL-2.0
/*
 * Writes numbered lines to standard output until SIGUSR1 arrives, and then "end COUNT".
 *
 *   lines MILLISECONDS WIDTH [TAG]
 *
 * It uses no other file, so it needs its home for nothing else. Its command name shows its progress
 * as "lines-COUNT". After a failed write it goes on with the next number, and its name begins with
 * "failed". It exits with 7, with 8 if a write has failed with EIO, or with 9 for another error.
 */
#include "workload.h"
#include <signal.h>
#include <sys/prctl.h>

static int status = 7;

static void put(const char *text, size_t len)
{
	ssize_t done = write(STDOUT_FILENO, text, len);

	if (done != (ssize_t)len && status != 9)
		status = done < 0 && errno == EIO ? 8 : 9;
}

int main(int argc, char **argv)
{
	static char line[1 << 16];
	const char *tag = argc > 3 ? argv[3] : "line";
	struct timespec pause = { 0 };
	unsigned int count = 0;
	char name[32];
	sigset_t stop;

	if (argc < 3 || atoi(argv[1]) > 999 || atoi(argv[2]) > 60000) {
		fprintf(stderr, "usage: lines MILLISECONDS WIDTH [TAG]\n");
		return 2;
	}
	pause.tv_nsec = atoi(argv[1]) * MS;
	sigemptyset(&stop);
	sigaddset(&stop, SIGUSR1);
	sigprocmask(SIG_BLOCK, &stop, NULL);
	do {
		put(line, snprintf(line, sizeof(line), "%s %-*u\n", tag, atoi(argv[2]), ++count));
		snprintf(name, sizeof(name), "%s-%u", status == 7 ? "lines" : "failed", count);
		prctl(PR_SET_NAME, name);
	} while (sigtimedwait(&stop, NULL, &pause) < 0);
	put(line, snprintf(line, sizeof(line), "%s end %u\n", tag, count));
	return status;
}
