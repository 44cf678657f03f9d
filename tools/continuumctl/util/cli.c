// SPDX-License-Identifier: GPL-2.0
/*
 * What all commands share: error messages, option parsing, and opening the module's interfaces.
 */
#include <errno.h>
#include <getopt.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "lib/text.h"
#include "arguments.h"
#include "ctl.h"
#include "module.h"
#include "outcome.h"
#include "suggest.h"

const struct command *current_command;

void print_grammar(FILE *to, const struct command *command)
{
	fprintf(to, "usage: continuumctl %s%s%s\n", command->name, *command->arguments ? " " : "",
		command->arguments);
}

void print_help(const struct command *command)
{
	print_grammar(stdout, command);
	printf("\n%s\n", command->summary);
	if (command->help)
		printf("\n%s", command->help);
}

/* Print an error on standard error, and add it to the outcome object of -j. */
static void print_error(const char *who, const char *format, va_list args)
{
	char *text = NULL;

	if (vasprintf(&text, format, args) < 0)
		text = NULL;
	if (text)
		text_clean(text);
	fprintf(stderr, "%s: %s\n", who, text ? text : format);
	outcome_error(text ? text : format);
	free(text);
}

int usage_error(const char *format, ...)
{
	char who[64];
	va_list args;

	snprintf(who, sizeof(who), "continuumctl %s", current_command->name);
	va_start(args, format);
	print_error(who, format, args);
	va_end(args);
	print_grammar(stderr, current_command);
	return USAGE;
}

int exit_status_of(int error)
{
	switch (-error) {
	case 0:
		return DONE;
	case ESRCH:
	case ENOENT:
		return NOT_FOUND;
	case EPERM:
	case EACCES:
		return DENIED;
	default:
		return FAILED;
	}
}

int fail(int error, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	print_error("continuumctl", format, args);
	va_end(args);
	return exit_status_of(error);
}

/* @word is the whole argument, such as "--nonsense=1". For short options, optopt has the letter. */
static void unknown_option(const char *word, const struct option *longs)
{
	char name[64];
	struct suggestion suggestion = { .word = name };

	if (strncmp(word, "--", 2)) {
		usage_error("unknown option \"-%c\"", optopt);
		return;
	}
	snprintf(name, sizeof(name), "%.*s", (int)strcspn(word + 2, "="), word + 2);
	for (; longs->name; longs++) {
		if (!strcmp(name, longs->name)) {
			usage_error("\"--%s\" takes no value", name);
			return;
		}
		suggestion_try(&suggestion, longs->name);
	}
	if (suggestion.best)
		usage_error("unknown option \"--%s\"; did you mean \"--%s\"?", name, suggestion.best);
	else
		usage_error("unknown option \"--%s\"", name);
}

/* Return the long options @own, preceded by --json if the command has -j. */
static const struct option *long_options(const struct option *own, bool json)
{
	static struct option all[16] = { { "json", no_argument, NULL, 'j' } };
	size_t n = json;

	for (; own && own->name && n < sizeof(all) / sizeof(all[0]) - 1; own++)
		all[n++] = *own;
	all[n] = (struct option){ 0 };
	return all;
}

int next_option(int argc, char **argv, const char *options, const struct option *longs)
{
	static struct arguments scan;	/* a process parses one command line */
	char text[32];
	int option;

	longs = long_options(longs, current_command->acts || strchr(options, 'j'));
	snprintf(text, sizeof(text), "%s%s", options, current_command->acts ? "j" : "");
	while ((option = arguments_next(&scan, argc, argv, text, longs)) == 'j' &&
	       current_command->acts)
		outcome_begin(current_command->name);
	if (option < 0)
		return 0;
	if (option == ':') {
		usage_error("\"%s\" needs a value", scan.word);
		return -1;
	}
	if (option == '?' && (!strcmp(scan.word, "--help") || !strcmp(scan.word, "-h"))) {
		print_help(current_command);
		exit(fflush(stdout) ? FAILED : DONE);
	}
	if (option == '?') {
		unknown_option(scan.word, longs);
		return -1;
	}
	return option;
}

int json_option(int argc, char **argv, bool *json)
{
	int option;

	*json = false;
	while ((option = next_option(argc, argv, "j", NULL)) > 0)
		*json = true;
	return option < 0 ? USAGE : DONE;
}

int only_json(int argc, char **argv, bool *json)
{
	int status = json_option(argc, argv, json);

	if (!status && optind < argc)
		status = usage_error("unexpected argument \"%s\"", argv[optind]);
	return status;
}

/* Structures of another ABI version would be misread. If the query fails, assume a match. */
bool other_version(void)
{
	struct node node;

	if (cluster_survey(&node, NULL))
		return false;
	if (node.abi_version != CTM_ABI_VERSION)
		fail(0, "the module speaks version %u, these tools %u: install matching versions, stop continuumd "
		     "to move or save the jobs, then run continuumctl down and up", node.abi_version, CTM_ABI_VERSION);
	return node.abi_version != CTM_ABI_VERSION;
}

int open_ticket(__u64 *ticket)
{
	struct ctm_origin origin = { .size = sizeof(origin) };
	int error, fd = open_device();

	if (fd < 0)
		return fd;
	if (!ioctl(fd, CTM_IOC_ORIGIN, &origin)) {
		*ticket = origin.ticket;
		return fd;
	}
	error = -errno;
	close(fd);
	fail(error, "%s", origin.reason[0] ? origin.reason : strerror(-error));
	return error;
}

int open_device(void)
{
	int fd = continuum_open();

	if (fd >= 0 && other_version()) {
		close(fd);
		return -EPROTO;
	}
	if (fd >= 0 && continuum_info(fd, 0, &(struct ctm_info){ 0 }) == -EACCES) {
		close(fd);
		fail(-EACCES, "/etc/subuid lists this uid as a subordinate one; if it is your own account, ask the administrator to correct that file or to set allow_subordinate_uids (continuum.conf)");
		return -EACCES;
	}
	if (fd == -ENOENT || fd == -ENXIO || fd == -ENODEV)
		fail(fd, "the module is not loaded on this machine (run continuumctl up)");
	else if (fd == -EACCES)
		fail(fd, "/dev/continuum: permission denied; ask the administrator to add you to allow_group (continuum.conf)");
	else if (fd < 0)
		fail(fd, "/dev/continuum: %s", strerror(-fd));
	return fd;
}

struct netlink *open_netlink(int *status)
{
	struct netlink *nl = malloc(sizeof(*nl));
	int error = nl ? netlink_open(nl) : -ENOMEM;

	if (!error)
		return nl;
	free(nl);
	if (error == -ENOENT && module_is_live())
		fail(error, "the module answers only in the machine's own network namespace; run this outside the container");
	else if (error == -ENOENT)
		fail(error, "the module is not loaded on this machine (run continuumctl up)");
	else
		fail(error, "netlink: %s", strerror(-error));
	*status = FAILED;
	return NULL;
}

void close_netlink(struct netlink *nl)
{
	netlink_close(nl);
	free(nl);
}

const char *netlink_text_of(const struct netlink *nl, int error)
{
	if (nl->error[0])
		return nl->error;
	return error == -ENETDOWN ? "the node is not up (run continuumctl up)" : strerror(-error);
}

int run_listing(int argc, char **argv, const struct listing *listing)
{
	bool json;
	int status = only_json(argc, argv, &json);

	return status ? status : print_listing(listing, json);
}

int print_listing(const struct listing *listing, bool json)
{
	struct list list = { 0 };
	struct netlink *nl;
	int status, error;

	nl = open_netlink(&status);
	if (!nl)
		return status;
	error = listing->fetch(nl, &list);
	if (error)
		status = fail(error, "%s", netlink_text_of(nl, error));
	close_netlink(nl);
	if (error)
		return status;
	if (list.count)
		qsort(list.items, list.count, listing->size, listing->order);
	(json ? listing->print_json : listing->print)(list.items, list.count);
	free(list.items);
	return DONE;
}

int parse_gpid(const char *text, uint64_t *gpid)
{
	int error = continuum_gpid_parse(text, gpid);

	switch (error) {
	case 0:
		return DONE;
	case -EINVAL:
		return usage_error("\"%s\" is not a GPID (NODE.SEQ, as ps shows it)", text);
	case -ESRCH:
		return fail(error, "%s: no such node in the cluster", text);
	case -ENOENT:
		fail(error, "the module is not loaded on this machine (run continuumctl up)");
		return FAILED;
	case -ENETDOWN:
		return fail(error, "the node is not up (run continuumctl up)");
	default:
		return fail(error, "%s: %s", text, strerror(-error));
	}
}
