/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Declarations shared by all of continuumctl: commands, exit statuses and error reporting.
 */
#ifndef CONTINUUMCTL_CTL_H
#define CONTINUUMCTL_CTL_H

#include <errno.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <string.h>
#include <getopt.h>
#include <unistd.h>

#include "lib/cluster.h"
#include "lib/continuum.h"

/* Exit statuses. run and wait exit with the status of the process, or with one of RUN_*. */
enum {
	DONE		= 0,
	FAILED		= 1,
	USAGE		= 2,
	NOT_FOUND	= 3,
	DENIED		= 4,
	CHECKPOINTED	= 85,	/* batch has saved its job: start it again */
	RUN_FAILED	= 125,	/* Continuum itself failed, as in env(1) */
	RUN_NOT_EXEC	= 126,	/* the command cannot be executed */
	RUN_NOT_FOUND	= 127,	/* the command was not found */
};

/* One entry of the command table in main.c. */
struct command {
	const char *name;
	const char *arguments;	/* synopsis that follows the name */
	const char *summary;
	const char *help;	/* description of the options, or NULL */
	int (*run)(int argc, char **argv);	/* argv[0] is the command's name; returns an exit status */
	bool acts;		/* next_option() accepts -j, and main() prints the outcome object */
};

/* The command that is running. main() sets it before it calls the command. */
extern const struct command *current_command;

/**
 * print_grammar() - print the "usage:" line of a command
 * @to: the stream to print to
 * @command: the command
 */
void print_grammar(FILE *to, const struct command *command);

/**
 * print_help() - print the --help text of a command on standard output
 * @command: the command
 */
void print_help(const struct command *command);

/**
 * usage_error() - print an error and the usage line of the running command
 * @format: printf(3) format
 * @...: arguments for @format
 *
 * Return: USAGE.
 */
int usage_error(const char *format, ...) __attribute__((format(printf, 1, 2)));

/**
 * fail() - print "continuumctl: ..." on standard error
 * @error: negative errno
 * @format: printf(3) format
 * @...: arguments for @format
 *
 * Return: the exit status for @error.
 */
int fail(int error, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Report a lack of memory, and return -ENOMEM. */
static inline int no_memory(void)
{
	fail(-ENOMEM, "%s", strerror(ENOMEM));
	return -ENOMEM;
}

/**
 * exit_status_of() - map an error to an exit status
 * @error: 0 or a negative errno
 *
 * Return: the exit status.
 */
int exit_status_of(int error);

/**
 * next_option() - get the next option of the running command; options may follow operands
 * @argc: number of arguments
 * @argv: the arguments; after the last option, the operands are in it from optind on
 * @options: the short options, as for arguments_next()
 * @longs: the long ones, or NULL; --json is added where there is -j
 *
 * --help prints the help and exits.
 *
 * Return: the option, 0 when they end, -1 after usage_error().
 */
int next_option(int argc, char **argv, const char *options, const struct option *longs);

/**
 * json_option() - parse the options of a command whose only option is -j
 * @argc: number of arguments
 * @argv: the arguments
 * @json: set if -j was given
 *
 * Return: DONE or USAGE.
 */
int json_option(int argc, char **argv, bool *json);

/**
 * only_json() - like json_option(), but also reject operands
 * @argc: number of arguments
 * @argv: the arguments
 * @json: set if -j was given
 *
 * Return: DONE or USAGE.
 */
int only_json(int argc, char **argv, bool *json);

/**
 * other_version() - check whether the module's ABI version differs from this program's
 *
 * Return: true, after printing an error, if it differs.
 */
bool other_version(void);

/**
 * open_device() - open /dev/continuum and check the ABI version
 *
 * Return: a descriptor, or -errno after printing an error.
 */
int open_device(void);

/**
 * open_ticket() - have the kernel record this thread's restrictions for continuumd
 * @ticket: receives the number to send; it is valid until the descriptor is closed
 *
 * Return: a descriptor, or -errno after printing an error.
 */
int open_ticket(__u64 *ticket);

/**
 * open_netlink() - allocate and open a netlink socket to the module
 * @status: receives the exit status on failure
 *
 * Return: a socket for close_netlink() to free, or NULL after printing an error.
 */
struct netlink *open_netlink(int *status);
void close_netlink(struct netlink *nl);

/**
 * netlink_text_of() - describe the error of a netlink request
 * @nl: an open netlink socket
 * @error: negative errno of the request
 *
 * Return: the kernel's message if there is one, else a generic one.
 */
const char *netlink_text_of(const struct netlink *nl, int error);

/*
 * A command that prints one of the lists of lib/cluster.h. @size is the size of an item, and
 * @order is its comparison function for qsort(3).
 */
struct listing {
	int (*fetch)(struct netlink *nl, struct list *list);
	size_t size;
	int (*order)(const void *a, const void *b);
	void (*print)(const void *items, size_t count);
	void (*print_json)(const void *items, size_t count);
};

/**
 * run_listing() - parse the options of a listing command, then print the list
 * @argc: number of arguments
 * @argv: the arguments
 * @listing: how to fetch and print the list
 *
 * Return: an exit status.
 */
int run_listing(int argc, char **argv, const struct listing *listing);

/**
 * print_listing() - fetch, sort and print a list
 * @listing: how to fetch and print the list
 * @json: print JSON instead of text
 *
 * Return: an exit status.
 */
int print_listing(const struct listing *listing, bool json);

/**
 * parse_gpid() - parse a GPID operand
 * @text: the operand
 * @gpid: receives the GPID
 *
 * Return: DONE, or an exit status after printing an error.
 */
int parse_gpid(const char *text, uint64_t *gpid);

/* Parse one GPID, allow up to @more further operands, and open the device. Return: an exit status. */
int parse_process(int argc, char **argv, int more, uint64_t *gpid, int *device);

/* Is the parent of this program make(1)? */
bool is_run_by_make(void);	/* shell.c */

/**
 * parse_time() - parse a duration
 * @text: such as "500ms", "10s", "5m" or "1h"; a bare number is in seconds
 * @ms: receives the duration in milliseconds
 *
 * Return: 0 or -EINVAL.
 */
int parse_time(const char *text, uint32_t *ms);	/* run.c */

/**
 * parse_protect() - parse the argument of --protect
 * @text: a duration of at least CTM_PROTECT_MIN_MS, or "off"
 * @ms: receives the duration in milliseconds, or 0
 *
 * Return: DONE, or USAGE after printing an error.
 */
int parse_protect(const char *text, uint32_t *ms);

/**
 * parse_amount() - parse a number from 1 to @max
 * @text: the number
 * @max: largest allowed value
 * @units: accept the suffixes K and M
 * @value: receives the number
 *
 * Return: 0 or -EINVAL.
 */
int parse_amount(const char *text, uint64_t max, bool units, uint32_t *value);	/* blocks.c */

/* The commands, grouped by their file in cmd/. */
int command_up(int argc, char **argv);			/* up.c */
int command_down(int argc, char **argv);
int command_join(int argc, char **argv);		/* node.c */
/* joins through the addresses from optind on */
int join_all(int argc, char **argv);
int command_leave(int argc, char **argv);
int command_reload(int argc, char **argv);
int command_genkey(int argc, char **argv);
int command_version(int argc, char **argv);
int command_set(int argc, char **argv);			/* settings.c */
int command_get(int argc, char **argv);
int command_drain(int argc, char **argv);		/* drain.c */
/* Lists what the processes of the home @node would lose in its reboot, and then fails. */
int check_reboot(int device, const struct list *list, uint32_t node);
int command_status(int argc, char **argv);		/* status.c */
int command_peers(int argc, char **argv);		/* peers.c */
int command_ps(int argc, char **argv);			/* ps.c */
int command_events(int argc, char **argv);		/* events.c */
int command_metrics(int argc, char **argv);		/* metrics.c */
int command_trace(int argc, char **argv);		/* trace.c */
int command_report(int argc, char **argv);		/* report.c */
int command_top(int argc, char **argv);			/* top.c */
int command_run(int argc, char **argv);			/* run.c */
int command_shell(int argc, char **argv);		/* shell.c */
int command_whereami(int argc, char **argv);		/* whereami.c */
int command_migrate(int argc, char **argv);		/* migrate.c */
int command_kill(int argc, char **argv);		/* process.c */
int command_wait(int argc, char **argv);
int command_explain(int argc, char **argv);
int command_recover(int argc, char **argv);
int command_suspend(int argc, char **argv);
int command_resume(int argc, char **argv);
int command_logs(int argc, char **argv);			/* logs.c */
int command_checkpoint(int argc, char **argv);		/* checkpoint.c */
int command_image(int argc, char **argv);
int command_restore(int argc, char **argv);		/* restore.c */
int command_batch(int argc, char **argv);		/* batch.c */
int command_check(int argc, char **argv);		/* check.c */
int command_put(int argc, char **argv);			/* blocks.c */
int command_cat(int argc, char **argv);
int command_pin(int argc, char **argv);
int command_drop(int argc, char **argv);
int command_locate(int argc, char **argv);
int command_blocks(int argc, char **argv);
int command_wordcount(int argc, char **argv);		/* mapreduce.c */
int command_map(int argc, char **argv);

/**
 * process_cause() - describe the error of an operation on a process
 * @error: negative errno
 * @reason: the kernel's message; may be empty or NULL
 *
 * Return: @reason if there is one, else what @error means for a process.
 */
const char *process_cause(int error, const char *reason);

/**
 * is_block_name() - check the syntax of a block name
 * @text: the string
 *
 * Return: true if it consists of 64 hexadecimal digits.
 */
bool is_block_name(const char *text);

/**
 * cat_blocks() - write the blocks named from optind on to standard output
 * @argc: number of arguments
 * @argv: the arguments
 *
 * Return: an exit status.
 */
int cat_blocks(int argc, char **argv);

/**
 * list_blocks() - implement "blocks --list"
 * @node: list only the blocks on this node; NULL for all nodes
 * @json: print JSON instead of text
 *
 * Return: an exit status.
 */
int list_blocks(const char *node, bool json);

#endif /* CONTINUUMCTL_CTL_H */
