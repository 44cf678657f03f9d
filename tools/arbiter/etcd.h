/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Sends transactions to the JSON gateway of an etcd cluster, one member at a time.
 */
#ifndef ARBITER_ETCD_H
#define ARBITER_ETCD_H

#include <stdbool.h>
#include <stddef.h>

#include <json-c/json.h>

/**
 * etcd_open() - prepare the client; this makes no connection
 * @urls: the members
 * @count: their number, 1 to CONFIG_ARBITERS_MAX
 * @first: selects the member to begin with
 * @files: the paths of the CA certificate, the client certificate and its key; each may be ""
 *
 * Return: false if libcurl cannot be initialised.
 */
bool etcd_open(char *const *urls, unsigned int count, unsigned int first, char *const files[3]);

/**
 * etcd_transact() - send a transaction and wait for its result
 * @txn: the body of /v3/kv/txn; it is freed
 * @timeout_ms: how long to wait. This is doubled while etcd is slow or every member has failed.
 *
 * After a failure, the next call tries the next member.
 *
 * Return: the result, which the caller frees, or NULL if it is unknown.
 */
struct json_object *etcd_transact(struct json_object *txn, unsigned int timeout_ms);

/* Has every member failed since the last success? */
bool etcd_is_down(void);

/* Describe the failures since the last success. */
void etcd_problem(char *text, size_t room);

#endif /* ARBITER_ETCD_H */
