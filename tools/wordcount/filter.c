// SPDX-License-Identifier: GPL-2.0
/*
 * Runs a shell command on a buffer and collects its output.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "filter.h"

extern char **environ;

/* Our ends of the command's pipes; -1 once closed. */
struct ends {
	int in, out, err;
	char *piece;
	size_t piece_bytes, written;
	char *errors;
	size_t error_bytes;
};

static void close_end(int *fd)
{
	if (*fd >= 0)
		close(*fd);
	*fd = -1;
}

static int make_pipes(int pipes[3][2])
{
	for (int i = 0; i < 3; i++)
		if (pipe2(pipes[i], O_CLOEXEC)) {
			int error = -errno;

			while (i--) {
				close(pipes[i][0]);
				close(pipes[i][1]);
			}
			return error;
		}
	return 0;
}

static int spawn_shell(const char *command, int pipes[3][2], pid_t *pid)
{
	char *const argv[] = { (char *)"sh", (char *)"-c", (char *)command, NULL };
	posix_spawn_file_actions_t actions;
	posix_spawnattr_t attributes;
	sigset_t defaults;
	int error;

	sigemptyset(&defaults);
	sigaddset(&defaults, SIGPIPE);
	posix_spawnattr_init(&attributes);
	posix_spawnattr_setsigdefault(&attributes, &defaults);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF);
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_adddup2(&actions, pipes[0][0], 0);
	posix_spawn_file_actions_adddup2(&actions, pipes[1][1], 1);
	posix_spawn_file_actions_adddup2(&actions, pipes[2][1], 2);
	error = posix_spawn(pid, "/bin/sh", &actions, &attributes, argv, environ);
	posix_spawn_file_actions_destroy(&actions);
	posix_spawnattr_destroy(&attributes);
	return -error;
}

static int start_command(struct filter *f, struct ends *e, pid_t *pid)
{
	int pipes[3][2], error = make_pipes(pipes);
	char number[24];

	if (error)
		return error;
	snprintf(number, sizeof(number), "%llu", (unsigned long long)f->chunk);
	setenv("CONTINUUM_CHUNK", number, 1);
	error = spawn_shell(f->command, pipes, pid);
	close(pipes[0][0]);
	close(pipes[1][1]);
	close(pipes[2][1]);
	e->in = pipes[0][1];
	e->out = pipes[1][0];
	e->err = pipes[2][0];
	fcntl(e->in, F_SETFL, O_NONBLOCK);
	fcntl(e->out, F_SETFL, O_NONBLOCK);
	fcntl(e->err, F_SETFL, O_NONBLOCK);
	return error;
}

static void feed_input(struct filter *f, struct ends *e)
{
	ssize_t n = write(e->in, (const char *)f->input + e->written, f->input_bytes - e->written);

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	/* The command may close its input early. */
	e->written = n < 0 ? f->input_bytes : e->written + (size_t)n;
	if (e->written == f->input_bytes)
		close_end(&e->in);
}

static int drain_output(struct filter *f, struct ends *e)
{
	ssize_t n = read(e->out, e->piece + e->piece_bytes, FILTER_PIECE - e->piece_bytes);
	int error = 0;

	if (n < 0)
		return errno == EAGAIN || errno == EINTR ? 0 : -errno;
	e->piece_bytes += (size_t)n;
	if (!n)
		close_end(&e->out);
	if (e->piece_bytes == FILTER_PIECE || (!n && e->piece_bytes)) {
		error = f->output(f->context, e->piece, e->piece_bytes);
		e->piece_bytes = 0;
	}
	return error;
}

static int drain_errors(struct filter *f, struct ends *e)
{
	ssize_t n = read(e->err, e->errors + e->error_bytes, FILTER_ERRORS - e->error_bytes);

	if (n > 0)
		e->error_bytes += (size_t)n;
	else if (!n || (errno != EAGAIN && errno != EINTR))
		close_end(&e->err);
	if (e->error_bytes < FILTER_ERRORS)
		return 0;
	e->error_bytes = 0;
	return f->report(f->context, e->errors, FILTER_ERRORS);
}

static int pump_pipes(struct filter *f, struct ends *e)
{
	int error = 0;

	if (!f->input_bytes)
		close_end(&e->in);
	while (!error && (e->in >= 0 || e->out >= 0 || e->err >= 0)) {
		/* poll(2) ignores negative descriptors. */
		struct pollfd fds[] = {
			{ e->in, POLLOUT, 0 }, { e->out, POLLIN, 0 }, { e->err, POLLIN, 0 },
		};

		if (poll(fds, 3, -1) < 0 && errno != EINTR)
			return -errno;
		if (fds[0].revents)
			feed_input(f, e);
		if (fds[1].revents)
			error = drain_output(f, e);
		if (fds[2].revents && !error)
			error = drain_errors(f, e);
	}
	return error || !e->error_bytes ? error : f->report(f->context, e->errors, e->error_bytes);
}

int filter_run(struct filter *f)
{
	struct ends e = { .in = -1, .out = -1, .err = -1 };
	int status, error;
	pid_t pid = -1;

	e.errors = malloc(FILTER_ERRORS);
	e.piece = malloc(FILTER_PIECE);
	signal(SIGPIPE, SIG_IGN);
	error = e.errors && e.piece ? start_command(f, &e, &pid) : -ENOMEM;
	if (!error)
		error = pump_pipes(f, &e);
	close_end(&e.in);
	close_end(&e.out);
	close_end(&e.err);
	free(e.piece);
	free(e.errors);
	if (pid < 0)
		return error;
	if (error)
		kill(pid, SIGKILL);
	while (waitpid(pid, &status, 0) < 0)
		if (errno != EINTR)
			return -errno;
	if (error)
		return error;
	return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}
