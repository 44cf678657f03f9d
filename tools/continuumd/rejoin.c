// SPDX-License-Identifier: GPL-2.0
/* Joins the cluster again after a reboot; see rejoin.h.  PEERS_FILE has one address in each line. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/io.h"
#include "loop.h"
#include "node.h"
#include "rejoin.h"

#define REMEMBERED	8
#define ADDRESS_ROOM	64
#define TEXT_ROOM	(REMEMBERED * ADDRESS_ROOM + 1)
#define FIRST_LOOK_MS	1000		/* the pause doubles, up to LOOK_MS */
#define LOOK_MS		32000

static void read_list(char text[TEXT_ROOM])
{
	int fd = open(PEERS_FILE, O_RDONLY | O_CLOEXEC);

	memset(text, 0, TEXT_ROOM);
	read_full(fd, text, TEXT_ROOM - 1);
	close(fd);
}

static void write_list(const char *text)
{
	int fd = open(PEERS_FILE ".new", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

	if (write_full(fd, text, strlen(text)) || fsync(fd) || rename(PEERS_FILE ".new", PEERS_FILE))
		unlink(PEERS_FILE ".new");
	close(fd);
}

/* Return false if no peer is alive.  The list then stays as it is. */
static bool remember(void)
{
	char text[TEXT_ROOM] = "", old[TEXT_ROOM], address[ADDRESS_ROOM];
	struct list peers = node_peers();
	const struct peer *peer = peers.items;
	size_t length = 0, found = 0;

	for (size_t i = 0; i < peers.count && found < REMEMBERED; i++) {
		if (peer[i].state != CTM_NL_PEER_ALIVE)
			continue;
		address_print(&peer[i].address, address);
		length += (size_t)sprintf(text + length, "%s\n", address);
		found++;
	}
	free(peers.items);
	read_list(old);
	if (found && strcmp(text, old))
		write_list(text);
	return found;
}

/* They do not become seeds: a seed that later leaves the cluster would be fetched back. */
static void call_remembered(void)
{
	char text[TEXT_ROOM], error[256], *rest;
	struct address address;

	read_list(text);
	for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest))
		if (!address_parse(line, &address))
			node_join(&address, false, error, sizeof(error));
}

static void look(struct timer *timer)
{
	static unsigned int pause_ms = FIRST_LOOK_MS;
	static bool joined;

	joined |= remember();
	if (!joined)
		call_remembered();
	timer_set(timer, pause_ms);
	pause_ms = pause_ms < LOOK_MS ? 2 * pause_ms : LOOK_MS;
}

void rejoin_start(void)
{
	static struct timer timer = { .expired = look };

	timer_set(&timer, 0);
}

void rejoin_save(void)
{
	remember();
}
