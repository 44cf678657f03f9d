// SPDX-License-Identifier: GPL-2.0
/*
 * The standard input of a batch job; see batch_input.h.
 *
 * The job's pipe mirrors the caller's. tee(2) copies the buffers, so the job meets the same ends of
 * writes. What the job's pipe has lost since then, the job has read.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/statfs.h>
#include <unistd.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "batch_input.h"
#include "common/io.h"
#include "continuumctl/util/image_source.h"
#include "continuumctl/util/output.h"

#define UNKNOWN		UINT64_MAX
#define LENT_MAX	(1 << 16)	/* the usual size of a pipe */
#define PATIENCE_MS	5000		/* then the user hears what the command waits for */
#define LOOK_MAX_MS	250		/* a read wakes the writer only if the pipe was full */
#define END_DELAY_MS	100		/* a signal that ends the producer may be meant for all */
#define DOUBT_MS	2000		/* the producer may take this long to die of that signal */
#define HOLD_MS		30000		/* then a job that has not been saved is ended */
#define INHERITED_MAX	1024

struct position {
	uint64_t count;			/* of the bytes that the job has read */
	XXH64_state_t sum;		/* of those */
	bool is_end;			/* the job may have seen the end of the input behind them */
};

/* The file BATCH_INPUT. It is written before a checkpoint that may then fail, so it has both. */
struct record {
	int64_t made_ns;		/* of the checkpoint that has @old */
	struct position old, next;
	uint64_t pipe;			/* identifies the caller's pipe, or is 0 */
	uint64_t pipe_count;		/* of the bytes that have left it, or UNKNOWN */
	int64_t last_ns;		/* of the newest checkpoint, or 0 while one is being made */
};

static struct {
	int directory, file;
	const char *checkpoint;
	struct record record;
	struct position now;
	bool relays;			/* standard input is a pipe */
	int ends[2];			/* of the job's pipe; the writing one is -1 at the end */
	int scratch[2];			/* a pipe that is empty between two functions */
	char copy[LENT_MAX];		/* of the bytes that are in both other pipes, or were */
	size_t lent;			/* their number */
	int64_t ends_at;		/* when the job may see the end of the input, or 0 */
	int64_t hung_at;		/* when the last writer was seen to be gone, or 0 */
	int64_t doubted_at;		/* see batch_input_doubt_end(), or 0 */
	int look_ms;
} input = { .file = -1, .ends = { -1, -1 } };

static char piece[LENT_MAX];

static int fail_with_errno(const char *what)
{
	int error = -errno;

	fail(error, "%s: %s", what, strerror(-error));
	return error;
}

static short events_of(int fd, short wanted)
{
	struct pollfd now = { fd, wanted, 0 };

	poll(&now, 1, 0);
	return now.revents;
}

static size_t bytes_in(int pipe)
{
	int count = 0;

	ioctl(pipe, FIONREAD, &count);
	return (size_t)count;
}

/* ---- the record ---- */

static int64_t checkpoint_time(void)
{
	static struct image_source source;
	int64_t made_ns = image_source_open(&source, input.checkpoint, false) ? 0 :
			  source.reader.head.made_ns;

	image_source_close(&source);
	return made_ns;
}

static struct position position_at(int64_t made_ns)
{
	return made_ns == input.record.made_ns ? input.record.old : input.record.next;
}

static int write_record(void)
{
	_Static_assert(sizeof(input.record) <= 512, "a crash must not tear it");

	if (input.file < 0)
		input.file = openat(input.directory, BATCH_INPUT,
				    O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	if (input.file < 0 || pwrite(input.file, &input.record, sizeof(input.record), 0) < 0)
		return fail_with_errno("cannot record the position in the job's input");
	return 0;
}

/* A crash or a full disk may have left the file empty before the first checkpoint with input. */
static int read_record(void)
{
	input.file = openat(input.directory, BATCH_INPUT, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
	if (input.file < 0 ? errno != ENOENT :
			     read(input.file, &input.record, sizeof(input.record)) < 0)
		return fail_with_errno("cannot read the position in the job's input");
	return 0;
}

/* A named pipe that is made again often gets its old inode number. */
static uint64_t identify_pipe(void)
{
	struct statx st;

	if (!input.relays || statx(STDIN_FILENO, "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &st))
		return 0;
	return read_boot_id() + st.stx_ino +
	       (st.stx_mask & STATX_BTIME ? (uint64_t)st.stx_btime.tv_nsec << 32 : 0);
}

static bool is_named_pipe(void)
{
	struct statfs fs;

	return fstatfs(STDIN_FILENO, &fs) || fs.f_type != PIPEFS_MAGIC;
}

/* Call this before bytes leave the caller's pipe. A restart of this command may get the same one. */
static void leave_position(void)
{
	if (input.record.pipe_count == UNKNOWN)
		return;
	input.record.pipe_count = UNKNOWN;
	write_record();		/* a full disk is no reason to end the job */
}

/* ---- resuming ---- */

static void await_input(void)
{
	static int timeout = PATIENCE_MS;

	while (!poll(&(struct pollfd){ STDIN_FILENO, POLLIN, 0 }, 1, timeout)) {
		fprintf(stderr,
			"continuumctl: waiting for the %" PRIu64 " bytes of standard input that the job has read before\n",
			input.now.count);
		timeout = -1;
	}
}

/* Return true if the input begins with the bytes that the job has read. */
static bool skip_known(void)
{
	XXH64_state_t sum;
	ssize_t got;

	XXH64_reset(&sum, 0);
	for (uint64_t left = input.now.count; left; left -= (uint64_t)got) {
		await_input();
		got = read(STDIN_FILENO, piece, left < sizeof(piece) ? left : sizeof(piece));
		if (got <= 0)		/* a job that has had all of its input needs none */
			return !got && input.now.is_end && left == input.now.count;
		XXH64_update(&sum, piece, (size_t)got);
	}
	return XXH64_digest(&sum) == XXH64_digest(&input.now.sum);
}

static bool has_more(void)
{
	await_input();
	return bytes_in(STDIN_FILENO);
}

static int refuse(bool force, const char *why)
{
	if (force) {
		fprintf(stderr, "continuumctl: %s; the job goes on with the rest\n", why);
		return 0;
	}
	fail(-ESTALE, "%s: give the job the same input again from its start, or use --force", why);
	return -ESTALE;
}

static int skip_input(mode_t type, bool force)
{
	int error = write_record();

	if (error || (input.now.is_end && !input.relays))
		return error;
	if ((!input.relays && type != S_IFREG) || !skip_known())
		return refuse(force, "standard input lacks what the job has read before its checkpoint");
	if (input.now.is_end && has_more())
		return refuse(force, "the job's input had ended at its checkpoint, and is longer now");
	return 0;
}

/* Nothing tells whether a named pipe has stayed open, or carries a new stream. */
static int refuse_named_pipe(bool force)
{
	if (force)
		return refuse(true, "the job has read from this named pipe before");
	fail(-ESTALE,
	     "the job has read from this named pipe before: if the input starts again, use \"cat PIPE |\"; if it goes on, use --force");
	return -ESTALE;
}

static int find_position(mode_t type, bool force)
{
	uint64_t pipe = identify_pipe();
	int64_t made_ns = checkpoint_time();
	int error;

	if (!made_ns) {
		fail(-EIO, "%s cannot be read, so the position in the job's input is unknown",
		     input.checkpoint);
		return -EIO;
	}
	if (!force && input.record.last_ns && made_ns != input.record.last_ns &&
	    made_ns != input.record.made_ns) {
		fail(-ESTALE, "%s is not one of the last two checkpoints, so the position in the job's input is unknown",
		     input.checkpoint);
		return -ESTALE;
	}
	input.now = position_at(made_ns);
	if (pipe && pipe == input.record.pipe && is_named_pipe() &&
	    (input.now.count || input.record.pipe_count))
		return refuse_named_pipe(force);
	if (pipe && pipe == input.record.pipe)
		return input.record.pipe_count == input.now.count ? 0 :
		       refuse(force, "what the job has read from this pipe since its checkpoint is gone");
	input.record.pipe = pipe;
	input.record.pipe_count = UNKNOWN;
	error = input.now.count ? skip_input(type, force) : 0;
	if (error)
		return error;
	input.record.pipe_count = input.now.count;
	return write_record();
}

/* ---- while the job runs ---- */

/* Read into @piece. O_NONBLOCK would concern the other holders of the pipe too. */
static size_t read_at_once(int pipe, size_t length)
{
	size_t done = 0;
	ssize_t got;

	while (done < length &&
	       (got = splice(pipe, NULL, input.scratch[1], NULL, length - done, SPLICE_F_NONBLOCK)) > 0)
		done += (size_t)read(input.scratch[0], piece + done, (size_t)got);
	return done;
}

/* The job has read all lent bytes but the last @unread, so take them out of the caller's pipe. */
static int settle(size_t unread)
{
	size_t count = input.lent - unread;

	if (unread >= input.lent)
		return 0;
	leave_position();
	if (read_at_once(STDIN_FILENO, count) != count || memcmp(piece, input.copy, count)) {
		fail(-EBUSY, "another program reads the job's standard input too: give each its own");
		input.relays = false;
		return -EBUSY;
	}
	input.now.count += count;
	XXH64_update(&input.now.sum, piece, count);
	memmove(input.copy, input.copy + count, unread);
	input.lent = unread;
	input.look_ms = 0;
	return 0;
}

static int open_writer(void)
{
	char link[32];

	if (input.ends[1] >= 0)
		return 0;
	snprintf(link, sizeof(link), "/proc/self/fd/%d", input.ends[0]);
	input.ends[1] = open(link, O_WRONLY | O_NONBLOCK | O_CLOEXEC);
	return input.ends[1] < 0 ? fail_with_errno("cannot pass standard input on") : 0;
}

static void close_writer(void)
{
	close(input.ends[1]);
	input.ends[1] = -1;
}

int batch_input_withdraw(void)
{
	bool had_ended = input.ends[1] < 0;
	size_t unread;
	int error;

	if (!input.relays)
		return 0;
	error = open_writer();		/* or the job would take the empty pipe for the end */
	if (error)
		return error;
	unread = read_at_once(input.ends[0], input.lent);
	input.now.is_end |= had_ended && !unread;
	if (input.now.is_end)
		close_writer();
	error = settle(unread);
	input.lent = 0;
	return error;
}

/* Copy what has come into the caller's pipe, as far as there is room. */
static int lend(void)
{
	ssize_t more = tee(STDIN_FILENO, input.scratch[1], LENT_MAX, SPLICE_F_NONBLOCK);
	size_t all = more > 0 ? (size_t)more : 0;
	int error;

	if (read_full(input.scratch[0], piece, all < input.lent ? all : input.lent) < (ssize_t)input.lent ||
	    memcmp(piece, input.copy, input.lent)) {
		/* Another program has read them, as in "ls | while read ...; do batch ... & done". */
		read_full(input.scratch[0], piece, bytes_in(input.scratch[0]));
		return batch_input_withdraw();
	}
	if (all == input.lent)
		return 0;
	error = open_writer();
	more = tee(input.scratch[0], input.ends[1], LENT_MAX, SPLICE_F_NONBLOCK);
	read_full(input.scratch[0], input.copy + input.lent, all - input.lent);
	if (more > 0) {
		input.lent += (size_t)more;
		input.now.is_end = false;	/* a named pipe can get another writer */
		input.look_ms = 0;
	}
	return error;
}

void batch_input_doubt_end(void)
{
	if (!input.hung_at || monotonic_ms() < input.hung_at + END_DELAY_MS)
		input.doubted_at = monotonic_ms();
}

static bool has_hung_up(void)
{
	bool has_ended = events_of(STDIN_FILENO, 0) & POLLHUP;
	int64_t now = monotonic_ms();

	input.hung_at = has_ended ? input.hung_at ?: now : 0;
	if (!has_ended && now > input.doubted_at + DOUBT_MS)
		input.doubted_at = 0;
	return has_ended;
}

static int hold_end(void)
{
	if (monotonic_ms() < input.doubted_at + HOLD_MS)
		return 0;
	fail(-EPIPE, "the signal may have cut the job's input short, and the job cannot be saved: it is ended");
	return -EPIPE;
}

static int pass_input(int delay_ms)
{
	bool has_ended = has_hung_up();
	int error = settle(bytes_in(input.ends[0])) ?: (has_ended ? 0 : open_writer()) ?: lend();

	if (error || !has_ended || bytes_in(STDIN_FILENO) > input.lent) {
		input.ends_at = 0;
		return error;
	}
	input.ends_at = input.ends_at ?: monotonic_ms() + delay_ms;
	if (input.ends[1] < 0 || monotonic_ms() < input.ends_at)
		return 0;
	if (input.doubted_at)
		return hold_end();
	close_writer();
	return 0;
}

int batch_input_pass(void)
{
	return input.relays ? pass_input(END_DELAY_MS) : 0;
}

int batch_input_poll(struct pollfd *wait)
{
	*wait = (struct pollfd){ .fd = -1 };
	if (!input.relays)
		return INT_MAX;
	if (!input.lent && input.ends[1] >= 0 && !input.ends_at)
		*wait = (struct pollfd){ STDIN_FILENO, POLLIN, 0 };
	else if (input.ends[1] >= 0 && !events_of(input.ends[1], POLLOUT))
		*wait = (struct pollfd){ input.ends[1], POLLOUT, 0 };
	input.look_ms = input.look_ms < LOOK_MAX_MS / 2 ? 2 * input.look_ms + 1 : LOOK_MAX_MS;
	return wait->events == POLLIN && !input.doubted_at ? INT_MAX : input.look_ms;
}

int batch_input_save(void)
{
	int error = batch_input_withdraw();
	int64_t made_ns;

	if (error || (input.file < 0 && !input.now.count))
		return error;
	made_ns = checkpoint_time();
	if (!made_ns && (!access(input.checkpoint, F_OK) || errno != ENOENT)) {
		fail(-EIO, "%s cannot be read, so the job is not saved", input.checkpoint);
		return -EIO;
	}
	input.record.old = position_at(made_ns);
	input.record.made_ns = made_ns;
	input.record.last_ns = 0;
	input.record.next = input.now;
	input.record.pipe_count = input.now.count;
	error = write_record();
	if (!error && (fdatasync(input.file) || (fsync(input.directory) && errno != EINVAL)))
		error = fail_with_errno("cannot record the position in the job's input");
	return error;
}

void batch_input_note_checkpoint(void)
{
	if (input.file < 0)
		return;
	input.record.last_ns = checkpoint_time();
	write_record();
}

/* ---- the start ---- */

/* A run that was never saved may have read from the same pipe. */
static int forget_last_run(bool force)
{
	int fd = openat(input.directory, BATCH_INPUT, O_RDONLY | O_NOFOLLOW | O_CLOEXEC), error = 0;
	struct record last;

	if (read(fd, &last, sizeof(last)) == sizeof(last) && last.pipe && last.pipe_count &&
	    last.pipe == input.record.pipe && !is_named_pipe())
		error = refuse(force, "what the job has read from this pipe in its last run is gone");
	close(fd);
	if (!error)
		unlinkat(input.directory, BATCH_INPUT, 0);
	return error;
}

int batch_input_begin(int directory, const char *checkpoint, bool resumes, bool force)
{
	struct stat st;
	mode_t type = fstat(STDIN_FILENO, &st) || fcntl(STDIN_FILENO, F_GETFD) & FD_CLOEXEC ? 0 :
		      st.st_mode & S_IFMT;
	int error;

	input.directory = directory;
	input.checkpoint = checkpoint;
	/* A job that can write to its input must keep the real pipe. */
	input.relays = type == S_IFIFO && (fcntl(STDIN_FILENO, F_GETFL) & O_ACCMODE) == O_RDONLY;
	input.record.pipe = identify_pipe();
	error = resumes ? 0 : forget_last_run(force);
	error = error ?: read_record() ?: input.file < 0 ? 0 : find_position(type, force);
	if (error)
		return error;
	if (resumes && !input.relays && (type == S_IFSOCK || type == S_IFIFO) && !input.now.count)
		fputs("continuumctl: standard input is not a one-way pipe, so the job may get again what it has read before\n",
		      stderr);
	/* The next checkpoint records a regular file by its path and its offset. */
	if (!input.now.count || (!input.relays && !input.now.is_end)) {
		input.now = (struct position){ 0 };
		XXH64_reset(&input.now.sum, 0);
	}
	if (!input.relays && !input.now.is_end)
		return 0;
	if (pipe2(input.ends, O_CLOEXEC) || pipe2(input.scratch, O_CLOEXEC))
		return fail_with_errno("cannot make a pipe for the job's input");
	if (input.relays) {
		fcntl(input.ends[0], F_SETFL, fcntl(STDIN_FILENO, F_GETFL) & O_NONBLOCK);
		return pass_input(0);
	}
	close_writer();
	return 0;
}

void batch_input_release(void)
{
	struct stat st;
	int null;

	if (fstat(STDIN_FILENO, &st) || !S_ISREG(st.st_mode) || st.st_nlink ||
	    fcntl(STDIN_FILENO, F_GETFD) & FD_CLOEXEC)
		return;
	null = open("/dev/null", O_RDONLY | O_CLOEXEC);
	dup2(null, STDIN_FILENO);
	close(null);
}

void batch_input_hand_over(void)
{
	struct stat st;

	if (input.ends[0] < 0)
		return;
	for (int fd = 1; input.relays && fd < INHERITED_MAX && !fstat(STDIN_FILENO, &st); fd++)
		if (!fcntl(fd, F_GETFD) && is_open_as(fd, &st) &&
		    (fcntl(fd, F_GETFL) & O_ACCMODE) == O_RDONLY)
			dup2(input.ends[0], fd);
	dup2(input.ends[0], STDIN_FILENO);
	close(input.ends[0]);
	close(input.ends[1]);
}
