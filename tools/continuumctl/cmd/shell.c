// SPDX-License-Identifier: GPL-2.0
/*
 * continuum-sh: a shell that runs as a job on the node with the most idle CPUs.
 *
 * It is a link to continuumctl.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

#include "continuumctl/util/baseline.h"
#include "continuumctl/util/ctl.h"
#include "continuumctl/util/start_request.h"

static const char help[] =
	"usage: continuum-sh [--to NODE] [--queue] [OPTION...] -c COMMAND [NAME [ARG...]]\n"
	"\n"
	"Run /bin/sh, or $CONTINUUM_SHELL, on the node with the fewest tasks per CPU.\n"
	"\n"
	"  --to NODE  run it on NODE\n"
	"  --queue    first wait for a free CPU\n"
	"\n"
	"Example: make -j12 SHELL=continuum-sh\n";

/* Return: the index of the shell's first argument */
static int parse_own_options(int argc, char **argv, struct run_options *opts)
{
	int i;

	for (i = 1; i < argc; i++) {
		if (!strcmp(argv[i], "--queue"))
			opts->queue = true;
		else if (!strncmp(argv[i], "--to=", 5))
			opts->to = argv[i] + 5;
		else if (!strcmp(argv[i], "--to") && i + 1 < argc)
			opts->to = argv[++i];
		else
			break;
	}
	return i;
}

/* A ticket brings the job that this program belongs to, if any, to its home. */
static bool is_stuck_remotely(void)
{
	struct ctm_origin origin = { .size = sizeof(origin) };
	int fd = continuum_open();
	bool stuck;

	if (fd < 0)
		return false;
	stuck = ioctl(fd, CTM_IOC_ORIGIN, &origin) && errno == EREMOTE;
	close(fd);
	return stuck;
}

bool is_run_by_make(void)
{
	char text[32];
	FILE *name;
	bool found;

	snprintf(text, sizeof(text), "/proc/%d/comm", getppid());
	name = getenv("MAKELEVEL") ? fopen(text, "re") : NULL;
	if (!name)
		return false;
	found = fgets(text, sizeof(text), name) &&
		(!strcmp(text, "make\n") || !strcmp(text, "gmake\n") || !strcmp(text, "remake\n") ||
		 !strncmp(text, "make-", 5));
	fclose(name);
	return found;
}

/*
 * With .ONESHELL, make removes "@", "-" and "+" from the later lines of a recipe, but only for the
 * shells whose names it knows. No other recipe has a newline without a backslash.
 */
static void strip_prefixes(char *recipe)
{
	bool escaped = false;
	char *to = recipe;

	for (const char *from = recipe; *from; ) {
		char c = *to++ = *from++;

		if (c == '\n' && !escaped)
			from += strspn(from, " \t@-+");
		escaped = c == '\\' && !escaped;
	}
	*to = '\0';
}

static bool is_known_to_make(const char *shell)
{
	static const char *const names[] = { "sh", "bash", "ksh", "rksh", "zsh", "ash", "dash" };
	const char *name = strrchr(shell, '/');

	for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
		if (!strcmp(name ? name + 1 : shell, names[i]))
			return true;
	return false;
}

/*
 * bash executes the last command of a recipe in its own place, and names it in $_. The variable is
 * removed, because dash would pass it on to a nested make.
 */
static bool is_called_by_shell(const char *name)
{
	const char *called = getenv("_");

	return called && !strcmp(basename(called), basename(name)) && !unsetenv("_");
}

int command_shell(int argc, char **argv)
{
	struct run_options opts = { .to = "any", .dies_alike = true };
	int first = parse_own_options(argc, argv, &opts);
	char *shell = getenv("CONTINUUM_SHELL");

	if (first == argc || !strcmp(argv[first], "--help")) {
		fputs(help, first == argc ? stderr : stdout);
		return first == argc ? USAGE : DONE;
	}
	shell = shell && *shell ? shell : (char *)"/bin/sh";
	if (!is_called_by_shell(argv[0]) && strchr(argv[argc - 1], '\n') &&
	    argv[argc - 2][0] == '-' && is_known_to_make(shell) && is_run_by_make())
		strip_prefixes(argv[argc - 1]);
	argv += first - 1;
	argv[0] = shell;
	/* The node of a calling job that cannot leave it is as good as any. */
	if (!strcmp(opts.to, "any") && is_stuck_remotely()) {
		execvp(argv[0], argv);
		fail(-errno, "%s: %s", argv[0], strerror(errno));
		return RUN_NOT_EXEC;
	}
	/* Many of these run at once, so none may take over the terminal. It stays a plain file. */
	return baseline_choose(NULL, &opts.cpu_level) ?: run_process(&opts, NULL, argv);
}
