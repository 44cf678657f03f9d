// SPDX-License-Identifier: GPL-2.0
/*
 * Stalled FUSE connections.  The kernel's fusectl lists those of all mount namespaces, and gives
 * each to the user who has mounted it.
 */
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io.h"
#include "lib/continuum.h"
#include "stalled_fuse.h"

#define STALL_MS	10000
#define LOOK_MS		50

static int open_file(int control, const struct dirent *connection, const char *name, int flags)
{
	char path[NAME_MAX + 16];

	snprintf(path, sizeof(path), "%s/%s", connection->d_name, name);
	return openat(control, path, flags | O_CLOEXEC);
}

/* Does a request wait on the connection?  If so, @st has its owner. */
static bool has_requests(int control, const struct dirent *connection, struct stat *st)
{
	int fd = open_file(control, connection, "waiting", O_RDONLY);
	char digit;
	bool waits = fd >= 0 && !fstat(fd, st) && read(fd, &digit, 1) == 1 && digit != '0';

	if (fd >= 0)
		close(fd);
	return waits;
}

/* Return the user of a connection on which a request waits, or 0. */
static uid_t waits_for(int control, const struct dirent *connection)
{
	struct stat st;

	return has_requests(control, connection, &st) ? st.st_uid : 0;
}

/* Drop the connections on which nothing waits now.  Return how many are left. */
static int drop_idle(int control, struct dirent **list, int count)
{
	int kept = 0;

	for (int i = 0; i < count; i++) {
		if (waits_for(control, list[i]))
			list[kept++] = list[i];
		else
			free(list[i]);
	}
	return kept;
}

static void end_or_name(int control, const struct dirent *connection, uid_t uid,
			char report[CTM_REASON_MAX])
{
	uid_t user = waits_for(control, connection);
	int fd = user && user == uid ? open_file(control, connection, "abort", O_WRONLY) : -1;
	size_t used = strlen(report);

	if (fd >= 0 && write(fd, "1", 1) == 1)
		snprintf(report + used, CTM_REASON_MAX - used,
			 "%sa FUSE server of uid %u did not answer, and its mount is cut off",
			 used ? "; " : "", user);
	else if (user)
		snprintf(report + used, CTM_REASON_MAX - used,
			 "%sa FUSE server of uid %u may not answer (echo 1 >/sys/fs/fuse/connections/%.12s/abort)",
			 used ? "; " : "", user, connection->d_name);
	if (fd >= 0)
		close(fd);
}

void stalled_fuse_end(uid_t uid, bool (*is_stuck)(void *data), void *data,
		      char report[CTM_REASON_MAX])
{
	struct dirent **list = NULL;
	int control = mount_privately("fusectl"), waited = 0;
	int count = control < 0 ? 0 : scandirat(control, ".", &list, NULL, NULL);

	report[0] = '\0';
	while ((count = drop_idle(control, list, count)) && is_stuck(data) &&
	       (waited += LOOK_MS) < STALL_MS)
		usleep(LOOK_MS * 1000);
	for (int i = 0; i < count; i++) {
		if (waited >= STALL_MS)
			end_or_name(control, list[i], uid, report);
		free(list[i]);
	}
	free(list);
	if (control >= 0)
		close(control);
}

unsigned int stalled_fuse_users(int control, uid_t *users, unsigned int room)
{
	struct dirent **list = NULL;
	int count = scandirat(control, ".", &list, NULL, NULL);
	unsigned int found = 0, known;

	for (int i = 0; i < count; free(list[i++])) {
		uid_t user = found < room ? waits_for(control, list[i]) : 0;

		for (known = 0; known < found && users[known] != user; known++)
			;
		if (user && known == found)
			users[found++] = user;
	}
	free(list);
	return found;
}

bool stalled_fuse_of_root(int control)
{
	struct dirent **list = NULL;
	int count = scandirat(control, ".", &list, NULL, NULL);
	bool found = false;
	struct stat st;

	for (int i = 0; i < count; free(list[i++]))
		found = found || (has_requests(control, list[i], &st) && !st.st_uid);
	free(list);
	return found;
}

void stalled_fuse_cut(int control, uid_t uid, char report[CTM_REASON_MAX])
{
	struct dirent **list = NULL;
	int count = scandirat(control, ".", &list, NULL, NULL);

	report[0] = '\0';
	for (int i = 0; i < count; free(list[i++]))
		if (waits_for(control, list[i]) == uid)
			end_or_name(control, list[i], uid, report);
	free(list);
}

static bool job_lives(void *data)
{
	struct ctm_info *info = data;
	int device = continuum_open();
	bool lives = !continuum_info(device, info->gpid, info) && info->state != CTM_STATE_ENDED;

	close(device);
	return lives;
}

void stalled_fuse_end_for(__u64 gpid, char report[CTM_REASON_MAX])
{
	struct ctm_info info = { .gpid = gpid };

	report[0] = '\0';
	if (job_lives(&info))
		stalled_fuse_end(info.uid, job_lives, &info, report);
}
