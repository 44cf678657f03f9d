// SPDX-License-Identifier: GPL-2.0
/*
 * Commands that act on this node: join, leave, reload, genkey and version.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "common/config.h"
#include "continuumctl/util/daemon.h"
#include "continuumctl/util/output.h"
#include "lib/base64.h"

#ifndef CONTINUUM_VERSION
#define CONTINUUM_VERSION	"unknown"
#endif

static int no_options(int argc, char **argv)
{
	return next_option(argc, argv, "", NULL) < 0 ? USAGE : DONE;
}

/* Send a request whose only reply is an acknowledgement. Return: an exit status. */
static int send_request(struct netlink *nl, struct nlmsghdr *request, const char *what)
{
	int error = netlink_send(nl, request, NULL, NULL);

	if (!error)
		return DONE;
	return fail(error, "%s: %s", what, netlink_text_of(nl, error));
}

/* ---- join, leave ---- */

static int join_one(struct netlink *nl, const char *text)
{
	struct nlmsghdr *request;
	struct address address;
	int error = address_parse(text, &address);

	if (error == -EINVAL)
		return usage_error("\"%s\" is not an address (ADDR[:PORT])", text);
	if (error) {
		fail(error, "%s: %s", text, error == -ENOMEM ? strerror(-error) :
		     "cannot resolve the host name; check DNS and /etc/hosts, or give an IP address");
		return FAILED;
	}
	request = netlink_begin(nl, CTM_CMD_PEER_JOIN, false);
	mnl_attr_put(request, CTM_PEER_A_ADDR, address.length, address.bytes);
	mnl_attr_put_u16(request, CTM_PEER_A_PORT, address.port);
	return send_request(nl, request, text);
}

int join_all(int argc, char **argv)
{
	int result = DONE;
	struct netlink *nl = open_netlink(&result);

	for (; nl && optind < argc; optind++) {
		int status = join_one(nl, argv[optind]);

		if (!result)
			result = status;
	}
	if (nl)
		close_netlink(nl);
	return result;
}

int command_join(int argc, char **argv)
{
	int result = no_options(argc, argv);

	if (result)
		return result;
	return optind == argc ? usage_error("missing address") : join_all(argc, argv);
}

/* Find a dead or departed peer, even if a live node now has its name. Return: its id, or 0. */
static uint32_t find_gone_peer(struct netlink *nl, const char *name)
{
	struct list peers;
	const struct peer *p;
	uint32_t id = 0;

	if (cluster_peers(nl, &peers))
		return 0;
	p = peers.items;
	for (size_t i = 0; i < peers.count; i++)
		if (!strcmp(p[i].name, name) && p[i].state >= CTM_NL_PEER_DEAD)
			id = p[i].id;
	free(peers.items);
	return id;
}

int command_leave(int argc, char **argv)
{
	struct nlmsghdr *request;
	struct netlink *nl;
	uint32_t id;
	int status = no_options(argc, argv);

	if (status)
		return status;
	if (argc > optind + 1)
		return usage_error("unexpected argument \"%s\"", argv[optind + 1]);
	nl = open_netlink(&status);
	if (!nl)
		return status;
	id = optind < argc ? find_gone_peer(nl, argv[optind]) : 0;
	request = netlink_begin(nl, CTM_CMD_PEER_LEAVE, false);
	if (id)
		mnl_attr_put_u32(request, CTM_PEER_A_ID, id);
	else if (optind < argc)
		mnl_attr_put_strz(request, CTM_PEER_A_NAME, argv[optind]);
	status = send_request(nl, request, argv[0]);
	if (!status && optind == argc)
		unlink(PEERS_FILE);	/* or the next start would join them again */
	close_netlink(nl);
	return status;
}

/* ---- reload ---- */

int command_reload(int argc, char **argv)
{
	struct daemon_reply reply;
	int status = no_options(argc, argv);
	int error;

	if (status)
		return status;
	if (optind < argc)
		return usage_error("unexpected argument \"%s\"", argv[optind]);
	error = daemon_ask(DAEMON_RELOAD, &reply);
	if (error == -ENOENT || error == -ECONNREFUSED) {
		fail(error, "continuumd is not running on this machine (run continuumctl up)");
		return FAILED;
	}
	if (error)
		return fail(error, "continuumd: %s", strerror(-error));
	return reply.error ? fail(-(int)reply.error, "%s", reply.text) : DONE;
}

/* ---- genkey, version ---- */

int command_genkey(int argc, char **argv)
{
	unsigned char key[CTM_KEY_LEN];
	char text[BASE64_LENGTH(CTM_KEY_LEN) + 1];
	int status = no_options(argc, argv);

	if (status)
		return status;
	if (optind < argc)
		return usage_error("unexpected argument \"%s\"", argv[optind]);
	if (getrandom(key, sizeof(key), 0) != sizeof(key))
		return fail(-EIO, "cannot get random bytes: %s", strerror(errno));
	base64_encode(key, sizeof(key), text);
	puts(text);
	explicit_bzero(key, sizeof(key));
	explicit_bzero(text, sizeof(text));
	return DONE;
}

int command_version(int argc, char **argv)
{
	bool json;
	int status = only_json(argc, argv, &json);
	struct json_object *object;
	struct netlink *nl;
	struct node node = { 0 };
	bool loaded;

	if (status)
		return status;
	nl = malloc(sizeof(*nl));
	loaded = nl && !netlink_open(nl);
	if (loaded) {
		if (cluster_node(nl, &node))
			node.abi_version = 0;
		netlink_close(nl);
	}
	free(nl);
	if (json) {
		object = json_object_new_object();
		json_add_text(object, "version", CONTINUUM_VERSION);
		json_add_number(object, "interface", CTM_ABI_VERSION);
		json_add_bool(object, "module", loaded);
		json_add_number(object, "module_interface", node.abi_version);
		json_print(object);
		return DONE;
	}
	printf("continuumctl %s (interface %u)\n", CONTINUUM_VERSION, CTM_ABI_VERSION);
	if (!loaded)
		puts("module not loaded");
	else if (node.abi_version)
		printf("module (interface %u)\n", node.abi_version);
	return DONE;
}
