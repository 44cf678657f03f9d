/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A client for the generic netlink family "continuum".
 *
 * Start a request with netlink_begin(), fill it with mnl_attr_put_*(), and send it with
 * netlink_send(). After a failure, the error field has the kernel's message (NETLINK_EXT_ACK) or
 * is empty.
 */
#ifndef CONTINUUM_LIB_NETLINK_H
#define CONTINUUM_LIB_NETLINK_H

#include <stdbool.h>
#include <stdint.h>

#include <libmnl/libmnl.h>
#include <linux/continuum.h>
#include <linux/continuum_netlink.h>

#define NETLINK_BUFFER	65536	/* a dump message is at most 32 KiB */

struct netlink {
	struct mnl_socket *socket;
	uint16_t family;
	uint32_t events;	/* the multicast group, or 0 */
	uint32_t sequence;
	char error[256];
	char buffer[NETLINK_BUFFER];
};

/**
 * netlink_open() - open a socket and resolve the family
 * @nl: the state to initialise; it needs no netlink_close() after a failure
 *
 * Return: 0, -ENOENT if the module is not loaded, or another -errno.
 */
int netlink_open(struct netlink *nl);
void netlink_close(struct netlink *nl);

/**
 * netlink_begin() - start a request in the socket's buffer
 * @nl: an open netlink socket
 * @command: an &enum ctm_cmd
 * @dump: request a list
 *
 * Return: the request.
 */
struct nlmsghdr *netlink_begin(struct netlink *nl, uint8_t command, bool dump);

/**
 * netlink_send() - send a request and process all replies
 * @nl: an open netlink socket
 * @request: from netlink_begin()
 * @answer: called for each reply, and returns 0 or -errno; may be NULL
 * @data: passed to @answer
 *
 * Return: 0, or the first -errno from the kernel or from @answer.
 */
int netlink_send(struct netlink *nl, struct nlmsghdr *request,
		 int (*answer)(const struct nlmsghdr *message, void *data), void *data);

/**
 * netlink_listen() - subscribe to events; do not use the socket for requests afterwards
 * @nl: an open netlink socket
 *
 * Return: 0 or -errno.
 */
int netlink_listen(struct netlink *nl);

/**
 * netlink_events() - process pending events without blocking
 * @nl: an open netlink socket
 * @handle: called for each event
 * @data: passed to @handle
 *
 * Return: 0; -EAGAIN if nothing is pending; -ENOBUFS if events were lost since the last call (the
 * socket remains usable); -ENODEV if the module was unloaded; or another -errno.
 */
int netlink_events(struct netlink *nl, void (*handle)(const struct nlmsghdr *message, void *data),
		   void *data);

/**
 * netlink_parse() - index the attributes of a message by type
 * @message: the message
 * @table: receives @max + 1 pointers
 * @max: highest type; higher ones are ignored
 */
void netlink_parse(const struct nlmsghdr *message, const struct nlattr **table, unsigned int max);
void netlink_parse_nested(const struct nlattr *nest, const struct nlattr **table, unsigned int max);

/*
 * Attribute getters. A missing or short attribute yields 0 or "". Strings are sanitised with
 * text_clean().
 */
uint8_t netlink_u8(const struct nlattr *attr);
uint16_t netlink_u16(const struct nlattr *attr);
uint32_t netlink_u32(const struct nlattr *attr);
uint64_t netlink_u64(const struct nlattr *attr);
void netlink_text(const struct nlattr *attr, char *text, size_t room);

#endif /* CONTINUUM_LIB_NETLINK_H */
