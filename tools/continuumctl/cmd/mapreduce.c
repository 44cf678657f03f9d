// SPDX-License-Identifier: GPL-2.0
/*
 * continuumctl wordcount and continuumctl map.
 *
 * Both start a controller program in the same way as run. The main thread acts as its deputy,
 * while a second thread reads and displays its frames (see wordcount/frames.h).
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "common/deputy.h"
#include "common/io.h"
#include "continuumctl/util/baseline.h"
#include "continuumctl/util/libexec.h"
#include "continuumctl/util/output.h"
#include "continuumctl/util/start_request.h"
#include "wordcount/frames.h"
#include "wordcount/words.h"

#define INSTALLED	"../lib/continuum"
#define BAR_WIDTH	30u
#define ROOM_LEAST	(64ull << 20)

/* The parameters of a job and the results received so far. */
struct job {
	const char *program, *file, *what;
	uint32_t chunk, workers, timeout_ms;
	uint64_t room;
	bool verbose, json;
	int out;		/* descriptor for data frames, or -1 */

	int pipe;
	atomic_bool over;	/* the process has ended */
	bool bar, bar_shown, write_failed;
	bool finished;		/* the totals have arrived */
	struct frame_totals totals;
	struct frame_node *nodes;
	size_t node_count;
};

/* ---- arguments ---- */

static int parse_job(struct job *job, int argc, char **argv, bool map)
{
	static const struct option longs[] = {
		{ "chunk", required_argument, NULL, 'k' },
		{ "workers", required_argument, NULL, 'w' },
		{ "timeout", required_argument, NULL, 't' },
		{ "verbose", no_argument, NULL, 'v' },
		{ 0 }
	};
	static const struct option map_longs[] = {
		{ "command", required_argument, NULL, 'c' },
		{ "chunk", required_argument, NULL, 'k' },
		{ "workers", required_argument, NULL, 'w' },
		{ "timeout", required_argument, NULL, 't' },
		{ "verbose", no_argument, NULL, 'v' },
		{ 0 }
	};
	int option;

	while ((option = next_option(argc, argv, map ? "v" : "vj", map ? map_longs : longs)) > 0) {
		if (option == 'c')
			job->what = optarg;
		else if (option == 'k' && parse_amount(optarg, CTM_BLOCK_MAX, true, &job->chunk))
			return usage_error("--chunk must be 1 to %uM, not \"%s\"", CTM_BLOCK_MAX >> 20, optarg);
		else if (option == 'w' && parse_amount(optarg, CTM_FORK_MAX, false, &job->workers))
			return usage_error("--workers must be 1 to %u, not \"%s\"", CTM_FORK_MAX, optarg);
		else if (option == 't' && parse_time(optarg, &job->timeout_ms))
			return usage_error("--timeout needs a time such as 500ms, 10s, 5m or 1h, not \"%s\"", optarg);
		job->verbose |= option == 'v';
		job->json |= option == 'j';
	}
	if (option < 0)
		return USAGE;
	if (map && !job->what)
		return usage_error("missing --command");
	if (argc - optind != 1)
		return usage_error(optind == argc ? "missing file" : "expected exactly one file");
	job->file = argv[optind];
	return DONE;
}

/* Is @file our standard input, under any name such as /dev/stdin? */
static bool is_stdin(const char *file)
{
	struct stat named;

	return !strcmp(file, "-") || (!stat(file, &named) && is_open_as(STDIN_FILENO, &named));
}

/* The controller has other descriptors, so it cannot open such a name, as from "<(...)". */
static bool names_descriptor(const char *file)
{
	return !strncmp(file, "/dev/fd/", 8) || !strncmp(file, "/proc/self/fd/", 14);
}

/* A regular file that is given by name is read from its start, and our own offset stays. */
static int open_stdin(const char *file)
{
	struct stat st;

	if (!is_stdin(file) || (strcmp(file, "-") && !fstat(STDIN_FILENO, &st) && S_ISREG(st.st_mode)))
		return open(file, O_RDONLY | O_CLOEXEC);
	return fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3);
}

/* Check the input file before starting anything. Return: DONE or an exit status. */
static int check_file(const char *file)
{
	struct stat st;
	int fd;

	if (is_stdin(file) && isatty(STDIN_FILENO))
		return usage_error("standard input is a terminal; give a file or use a pipe");
	if (!strcmp(file, "-"))
		return DONE;
	if (!stat(file, &st) && S_ISFIFO(st.st_mode))
		return DONE;		/* opening and closing it would disconnect its writer */
	fd = open(file, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (fd < 0)
		return fail(-errno, "%s: %s", file, strerror(errno));
	if (fstat(fd, &st))
		st.st_mode = 0;
	close(fd);
	return S_ISDIR(st.st_mode) ? fail(-EISDIR, "%s: %s", file, strerror(EISDIR)) : DONE;
}

/* Find an internal program in its installed directory or, in a build tree, next to this one. */
static int find_program(const char *name, char path[PATH_MAX])
{
	char place[64];

	snprintf(place, sizeof(place), INSTALLED "/%s", name);
	if (libexec_find(place, path) || (libexec_find("keeper", path) && libexec_find(name, path)))
		return DONE;
	return fail(-ENOENT, "the program \"%s\" of Continuum is not installed", name), RUN_FAILED;
}

/*
 * Versions of wc disagree about which bytes form words, so probe the local one. Return: its rule,
 * or the POSIX rule if there is no wc.
 */
static enum words_rule probe_wc(void)
{
	FILE *wc = popen("exec 2>/dev/null; printf '\\1 a\\240b\\n' | LC_ALL=C wc -w", "r");
	int words = 0;

	if (wc && fscanf(wc, "%d", &words) != 1)
		words = 0;
	if (wc)
		pclose(wc);
	return words >= 1 && words <= WORDS_RULES ? (enum words_rule)(words - 1) : WORDS_POSIX;
}

/*
 * Estimate how many bytes one wave may store: @percent of the per-owner quotas of all nodes, with
 * two copies of each block. If less space is available, the wave just ends earlier.
 */
static int find_room(uint64_t *room, unsigned int percent)
{
	struct list list = { 0 };
	struct netlink *nl;
	int status = DONE, error;

	nl = open_netlink(&status);
	if (!nl)
		return status;
	*room = 0;
	error = cluster_stores(nl, &list);
	if (error)
		status = fail(error, "%s", netlink_text_of(nl, error));
	for (size_t i = 0; i < list.count; i++)
		*room += ((const struct store *)list.items)[i].owner_limit / 2;
	free(list.items);
	close_netlink(nl);
	*room = *room / 100 * percent;
	if (*room < ROOM_LEAST)
		*room = ROOM_LEAST;
	return status;
}

/* ---- frames from the controller ---- */

static void clear_bar(struct job *job)
{
	if (job->bar_shown)
		fputs("\r\033[K", stderr);
	job->bar_shown = false;
}

static void show_progress(struct job *job, const struct frame_progress *p)
{
	static const char *const phases[PHASE_COUNT] = { "storing", "forking", "working" };
	uint64_t done = p->done < p->total ? p->done : p->total;
	unsigned int full = p->total ? (unsigned int)(BAR_WIDTH * done / p->total) : 0;

	if (!job->bar || p->phase >= PHASE_COUNT)
		return;
	fprintf(stderr, "\r%s [%.*s%*s] ", phases[p->phase], (int)full, "##############################",
		(int)(BAR_WIDTH - full), "");
	if (p->total)
		fprintf(stderr, "%3u %%\033[K", (unsigned int)(100 * done / p->total));
	else
		fprintf(stderr, "%llu\033[K", (unsigned long long)p->done);
	fflush(stderr);
	job->bar_shown = true;
}

static void add_node(struct job *job, const void *data)
{
	struct frame_node *nodes = reallocarray(job->nodes, job->node_count + 1, sizeof(*nodes));

	if (!nodes)
		return;
	memcpy(&nodes[job->node_count++], data, sizeof(*nodes));
	job->nodes = nodes;
}

/* Return: false if there is no point in reading further frames. */
static bool take_frame(struct job *job, const struct frame_header *frame, const char *data)
{
	int error;

	switch (frame->type) {
	case FRAME_DATA:
		clear_bar(job);
		error = write_full(job->out, data, frame->length);
		job->write_failed = error;
		if (error)
			fail(error, "standard output: %s", strerror(-error));
		return !error;
	case FRAME_MESSAGE:
		clear_bar(job);
		fprintf(stderr, "continuumctl: %.*s\n", (int)frame->length, data);
		return true;
	case FRAME_ERRORS:
		clear_bar(job);
		write_full(STDERR_FILENO, data, frame->length);
		return true;
	case FRAME_PROGRESS:
		if (frame->length == sizeof(struct frame_progress))
			show_progress(job, (const struct frame_progress *)data);
		return true;
	case FRAME_NODE:
		if (frame->length == sizeof(struct frame_node))
			add_node(job, data);
		return true;
	case FRAME_TOTALS:
		if (frame->length == sizeof(job->totals)) {
			memcpy(&job->totals, data, sizeof(job->totals));
			job->finished = true;
		}
		return true;
	default:
		return true;
	}
}

/* Return: false at end of file, or if the pipe is idle and the process has ended. */
static bool frame_read(struct job *job, void *to, size_t length)
{
	struct pollfd poll_pipe = { .fd = job->pipe, .events = POLLIN };
	char *at = to;

	while (length) {
		ssize_t n;
		bool over = atomic_load(&job->over);

		if (poll(&poll_pipe, 1, 200) <= 0) {
			if (over)
				return false;
			continue;
		}
		n = read(job->pipe, at, length);
		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return false;
		at += n;
		length -= (size_t)n;
	}
	return true;
}

static void *listen_thread(void *argument)
{
	struct job *job = argument;
	struct frame_header frame;
	uint64_t *data = malloc(FRAME_PAYLOAD_MAX);

	while (data && frame_read(job, &frame, sizeof(frame)) && frame.length <= FRAME_PAYLOAD_MAX &&
	       frame_read(job, data, frame.length))
		if (!take_frame(job, &frame, (const char *)data))
			break;
	free(data);
	clear_bar(job);
	close(job->pipe);	/* this ends the controller if it is still running */
	return NULL;
}

/* ---- running the job ---- */

static int by_name(const void *a, const void *b)
{
	return strverscmp(((const struct frame_node *)a)->name,
			  ((const struct frame_node *)b)->name);
}

static int run_with(struct job *job, char **argv, const int fds[3])
{
	struct run_options opts = { .pin = true, .fds = fds };
	int status = baseline_choose(NULL, &opts.cpu_level);
	pthread_t thread;

	if (status)
		return status;
	job->bar = isatty(STDERR_FILENO);
	deputy_block_signals();		/* before creating the thread: the deputy forwards them */
	errno = pthread_create(&thread, NULL, listen_thread, job);
	if (errno)
		return fail(-errno, "%s", strerror(errno)), RUN_FAILED;
	status = run_process(&opts, NULL, argv);
	atomic_store(&job->over, true);
	pthread_join(thread, NULL);
	if (job->node_count)
		qsort(job->nodes, job->node_count, sizeof(*job->nodes), by_name);
	return status;
}

static int run_job(struct job *job)
{
	char numbers[4][24], path[PATH_MAX];
	bool from_stdin = is_stdin(job->file) || names_descriptor(job->file);
	char *argv[] = {
		path, numbers[0], numbers[1], numbers[2], numbers[3],
		(char *)(from_stdin ? "-" : job->file), (char *)job->what, NULL,
	};
	int status = find_program(job->program, path);
	int pipes[2], fds[3];

	if (status)
		return status;
	snprintf(numbers[0], sizeof(numbers[0]), "%u", job->chunk);
	snprintf(numbers[1], sizeof(numbers[1]), "%u", job->workers);
	snprintf(numbers[2], sizeof(numbers[2]), "%u", job->timeout_ms);
	snprintf(numbers[3], sizeof(numbers[3]), "%llu", (unsigned long long)job->room);
	if (pipe2(pipes, O_CLOEXEC))
		return fail(-errno, "%s", strerror(errno)), RUN_FAILED;
	job->pipe = pipes[0];
	/* Use descriptors above 2, because run_process() passes them on and closes them. */
	fds[0] = from_stdin ? open_stdin(job->file) : open("/dev/null", O_RDONLY | O_CLOEXEC);
	fds[1] = pipes[1];
	fds[2] = open("/dev/null", O_WRONLY | O_CLOEXEC);
	if (fds[0] < 0 || fds[2] < 0)
		return fail(-errno, "%s", strerror(errno)), RUN_FAILED;
	return run_with(job, argv, fds);
}

/* ---- results ---- */

static double seconds(uint64_t ns)
{
	return (double)ns / 1e9;
}

/* Return the throughput in MB/s. */
static double speed(uint64_t bytes, uint64_t ns)
{
	return ns ? (double)bytes / 1e6 / seconds(ns) : 0;
}

static void print_table(const struct job *job)
{
	const struct frame_totals *t = &job->totals;
	char text[16];

	fprintf(stderr, "%s in %llu chunks, %llu %s", size_text(t->bytes, text), (unsigned long long)t->chunks,
		(unsigned long long)t->workers, t->workers == 1 ? "worker" : "workers");
	if (t->waves > 1)
		fprintf(stderr, ", %llu waves", (unsigned long long)t->waves);
	if (t->again)
		fprintf(stderr, ", %llu jobs done again", (unsigned long long)t->again);
	fprintf(stderr, "\n\nPHASE            SECONDS      MB/s\n");
	fprintf(stderr, "read and store  %8.2f  %8.1f\n", seconds(t->phase_ns[PHASE_PUT]), speed(t->bytes, t->phase_ns[PHASE_PUT]));
	fprintf(stderr, "fork            %8.2f\n", seconds(t->phase_ns[PHASE_FORK]));
	fprintf(stderr, "work            %8.2f  %8.1f\n", seconds(t->phase_ns[PHASE_WORK]), speed(t->bytes, t->phase_ns[PHASE_WORK]));
	fprintf(stderr, "all             %8.2f  %8.1f\n", seconds(t->total_ns), speed(t->bytes, t->total_ns));
	fprintf(stderr, "\n%-16s %7s %7s  %12s  %12s\n", "NODE", "WORKERS", "CHUNKS", "FETCHED MB/s", "WORKED MB/s");
	for (const struct frame_node *n = job->nodes; n < job->nodes + job->node_count; n++)
		fprintf(stderr, "%-16.63s %7llu %7llu  %12.1f  %12.1f\n", n->name,
			(unsigned long long)n->workers, (unsigned long long)n->chunks,
			speed(n->bytes, n->fetch_ns), speed(n->bytes, n->work_ns));
}

static void print_json(const struct job *job)
{
	const struct frame_totals *t = &job->totals;
	struct json_object *object = json_object_new_object(), *nodes = json_object_new_array();

	json_add_path(object, "file", job->file);
	json_add_number(object, "words", t->words);
	json_add_number(object, "bytes", t->bytes);
	json_add_number(object, "chunks", t->chunks);
	json_add_number(object, "workers", t->workers);
	json_add_number(object, "again", t->again);
	json_add_number(object, "waves", t->waves);
	json_add_number(object, "put_us", t->phase_ns[PHASE_PUT] / 1000);
	json_add_number(object, "fork_us", t->phase_ns[PHASE_FORK] / 1000);
	json_add_number(object, "work_us", t->phase_ns[PHASE_WORK] / 1000);
	json_add_number(object, "total_us", t->total_ns / 1000);
	for (const struct frame_node *n = job->nodes; n < job->nodes + job->node_count; n++) {
		struct json_object *node = json_object_new_object();

		json_add_text(node, "name", n->name);
		json_add_number(node, "workers", n->workers);
		json_add_number(node, "chunks", n->chunks);
		json_add_number(node, "bytes", n->bytes);
		json_add_number(node, "fetch_us", n->fetch_ns / 1000);
		json_add_number(node, "count_us", n->work_ns / 1000);
		json_object_array_add(nodes, node);
	}
	json_object_object_add(object, "nodes", nodes);
	json_print(object);
}

int command_wordcount(int argc, char **argv)
{
	struct job job = { .program = "wordcount", .out = -1, .chunk = 1u << 20, .workers = 1000, .timeout_ms = 300000 };
	int status = parse_job(&job, argc, argv, false);
	char rule[2];

	if (!status)
		status = check_file(job.file);
	if (!status)
		status = find_room(&job.room, 80);
	if (status)
		return status;
	snprintf(rule, sizeof(rule), "%d", (int)probe_wc());
	job.what = rule;
	status = run_job(&job);
	if (status)
		return status == RUN_FAILED ? FAILED : status;
	if (!job.finished)
		return fail(-EIO, "wordcount ended without a result");
	if (job.json)
		print_json(&job);
	else
		printf("%llu %s\n", (unsigned long long)job.totals.words, job.file);
	if (job.verbose)
		print_table(&job);
	return DONE;
}

int command_map(int argc, char **argv)
{
	struct job job = { .program = "map", .chunk = 1u << 20, .workers = 100 };
	int status = parse_job(&job, argc, argv, true);

	if (!status)
		status = check_file(job.file);
	if (!status)		/* leave space for the output */
		status = find_room(&job.room, 40);
	if (status && status != USAGE)		/* other statuses are reserved for the command */
		status = RUN_FAILED;
	if (status)
		return status;
	job.out = STDOUT_FILENO;
	status = run_job(&job);
	/*
	 * A command's own status comes with totals. Without them we failed, unless it was Ctrl-C.
	 */
	if (job.write_failed || (!job.finished && status != 128 + SIGINT))
		return RUN_FAILED;
	if (job.verbose && job.finished)
		print_table(&job);
	return status;
}
