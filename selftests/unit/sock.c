// SPDX-License-Identifier: GPL-2.0
/* Test the validators of the sockets in a checkpoint. */
#include "../../module/core/sock.h"
#include "../lib/ktap.h"

static __u64 room[1024];
static struct ctm_rec_file *const f = (void *)room;
static struct ctm_rec_inet *const s = (void *)((char *)room + sizeof(*f));

static void make_pair(void)
{
	*f = (struct ctm_rec_file){ .id = 3, .kind = CTM_FILE_INET, .peer = 4, .u[0] = 1,
				    .path_len = sizeof(*s) + sizeof(s->option[0]) };
	*s = (struct ctm_rec_inet){ .state = CTM_INET_PAIR, .options = 1,
				    .name.family = CTM_AF_INET, .peer.family = CTM_AF_INET6 };
	s->option[0] = (struct ctm_sock_option){ .len = sizeof(s->option[0].value) };
}

#define REJECTS(change)	do { make_pair(); change; CHECK(!ctm_inet_ok(f)); } while (0)

static void record(void)
{
	make_pair();
	CHECK(ctm_inet_ok(f));
	REJECTS(f->path_len = 0);
	REJECTS(f->path_len++);
	REJECTS(s->options = 1 + (1u << 27));
	REJECTS(s->option[0].len++);
	REJECTS(f->u[0] = 2);		/* a pair of datagram sockets */
	REJECTS(f->u[0] = 3);		/* SOCK_RAW */
	REJECTS(f->u[4] = 4);
	REJECTS(f->peer = 0);
	REJECTS(f->peer = f->id);
	REJECTS(s->state = CTM_INET_LISTENS);	/* with a peer */
	REJECTS((f->peer = 0, s->state = CTM_INET_WAITS + 1));
	REJECTS(s->flags = CTM_INET_FLAGS + 1);
	REJECTS(s->number = 1u << 31);
	REJECTS(s->name.family = 17);	/* AF_PACKET */
	REJECTS(s->peer.family = 1);
}

static void description(void)
{
	struct ctm_sock_state *d = memset(room, 0, sizeof(room));

	CHECK(ctm_sock_state_ok(d, sizeof(*d)) && !ctm_sock_state_ok(d, sizeof(*d) - 1));
	d->options = CTM_SOCK_OPTIONS_MAX;
	CHECK(ctm_sock_state_ok(d, CTM_SOCK_STATE_MAX) && !ctm_sock_state_ok(d, sizeof(*d)));
	d->peer_len = CTM_SOCKET_NAME_MAX + 1;
	CHECK(!ctm_sock_state_ok(d, CTM_SOCK_STATE_MAX));
	d->peer_len = 0;
	memset(d->refusal, 'x', sizeof(d->refusal));
	CHECK(!ctm_sock_state_ok(d, CTM_SOCK_STATE_MAX));
}

static const struct ktap_test tests[] = {
	{ "sock: the record of a network socket", record },
	{ "sock: a description from the home", description },
};
KTAP_MAIN(tests)
