/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Requests to continuumd on another node.
 */
#ifndef COMMON_CALL_H
#define COMMON_CALL_H

#include <stdint.h>

#include "call_proto.h"

/**
 * call_open() - connect to continuumd on a node
 * @node: the node's id
 *
 * Return: a descriptor or -errno.
 */
int call_open(uint32_t node);

/**
 * call_ask() - send a request and receive the head of its reply
 * @stream: from call_open()
 * @request: the request; its version is filled in here
 * @reply: receives the head; the caller reads the data
 *
 * Return: 0, the negative error of the reply, or -ECONNRESET.
 */
int call_ask(int stream, struct call_request *request, struct call_reply *reply);

/* The same for a request that is followed by request->offset bytes from the file @data. */
int call_ask_with(int stream, struct call_request *request, int data, struct call_reply *reply);

#endif /* COMMON_CALL_H */
