/* SPDX-License-Identifier: GPL-2.0 */
/*
 * libcontinuum, the C library of Continuum.
 *
 * It has thin wrappers for the ioctls of /dev/continuum, which <linux/continuum.h> documents, and
 * converts GPIDs to and from text. The library has no state: open the device once and pass the
 * descriptor to each call.
 *
 * Unless stated otherwise, functions return 0 or a negative errno. @reason is NULL or a buffer of
 * CTM_REASON_MAX bytes. It receives the kernel's error message, or an empty string.
 *
 * Link with -lcontinuum -lmnl.
 */
#ifndef CONTINUUM_H
#define CONTINUUM_H

#include <stddef.h>
#include <stdint.h>

#include <linux/continuum.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Buffer size for a printed GPID: node name, dot, sequence number and NUL. */
#define CONTINUUM_GPID_MAX	(CTM_NAME_MAX + 11)

/**
 * continuum_open() - open /dev/continuum with close-on-exec
 *
 * Return: a descriptor, -ENOENT if the module is not loaded, or another -errno.
 */
int continuum_open(void);

/**
 * continuum_info() - get the state of a process
 * @fd: descriptor from continuum_open()
 * @gpid: the process, or 0 for the caller
 * @info: receives the state
 */
int continuum_info(int fd, uint64_t gpid, struct ctm_info *info);

/**
 * continuum_migrate() - migrate a process
 * @fd: descriptor from continuum_open()
 * @gpid: the process, or 0 for the caller
 * @node: a node name, "any" or "home"
 * @result: receives the node, times, size and error message; may be NULL
 *
 * The call returns when the process is running on the destination. A process that migrates itself
 * takes its other threads and its children along.
 */
int continuum_migrate(int fd, uint64_t gpid, const char *node, struct ctm_migrate *result);

/**
 * continuum_migrate_as() - like continuum_migrate(), with flags
 * @fd: descriptor from continuum_open()
 * @gpid: the process, or 0 for the caller
 * @node: a node name, "any" or "home"
 * @flags: CTM_MIGRATE_*
 * @result: receives the result; may be NULL
 */
int continuum_migrate_as(int fd, uint64_t gpid, const char *node, uint32_t flags,
			 struct ctm_migrate *result);

/**
 * continuum_migrate_with() - like continuum_migrate(), with all parameters
 * @fd: descriptor from continuum_open()
 * @node: a node name, "any" or "home"
 * @m: zeros except for gpid, flags, max_downtime_ms and bandwidth; receives the result
 */
int continuum_migrate_with(int fd, const char *node, struct ctm_migrate *m);

/**
 * continuum_worked() - report that the caller has done useful work
 * @fd: descriptor from continuum_open()
 * @ttl: receives the caller's new time to live; may be NULL
 */
int continuum_worked(int fd, uint32_t *ttl);

/**
 * continuum_wait() - wait for a process to end
 * @fd: descriptor from continuum_open()
 * @gpid: the process
 * @flags: CTM_WAIT_NOHANG, CTM_WAIT_CHILD, CTM_WAIT_UNDISTURBED
 * @result: receives the exit record
 */
int continuum_wait(int fd, uint64_t gpid, uint32_t flags, struct ctm_wait *result);

/**
 * continuum_dist_fork() - fork the caller onto nodes of the cluster
 * @fd: descriptor from continuum_open()
 * @children: array of @count entries, filled in the parent
 * @count: number of children
 * @nodes: node names; child i starts on node i modulo @nnodes
 * @nnodes: number of @nodes, or 0 to let the cluster choose
 * @index: in a child, receives its index; may be NULL
 * @reason: receives the kernel's error message; may be NULL
 *
 * The caller's existing children are not copied.
 *
 * Return: the number of children created in the parent, 0 in a child, or -errno if no child was
 * created.
 */
int continuum_dist_fork(int fd, struct ctm_fork_child *children, uint32_t count,
			const char (*nodes)[CTM_NAME_MAX], uint32_t nnodes, uint32_t *index,
			char *reason);

/**
 * continuum_result() - set the result that is stored in the caller's exit record
 * @fd: descriptor from continuum_open()
 * @data: the result
 * @length: its size, at most CTM_RESULT_MAX bytes
 */
int continuum_result(int fd, const void *data, size_t length);

/**
 * continuum_signal() - send a signal to a process
 * @fd: descriptor from continuum_open()
 * @gpid: the process
 * @sig: the signal
 * @flags: 0 or CTM_SIGNAL_GROUP
 * @timeout_ms: how long to wait for confirmation; 0 means 10 s
 * @reason: receives the kernel's error message; may be NULL
 */
int continuum_signal(int fd, uint64_t gpid, int sig, uint32_t flags, uint32_t timeout_ms,
		     char *reason);

/**
 * continuum_destroy() - destroy a process
 * @fd: descriptor from continuum_open()
 * @gpid: the process
 * @reason: receives the kernel's error message; may be NULL
 */
int continuum_destroy(int fd, uint64_t gpid, char *reason);

/**
 * continuum_suspend() - freeze a process until continuum_resume()
 * @fd: descriptor from continuum_open()
 * @gpid: the process
 * @reason: receives the kernel's error message; may be NULL
 */
int continuum_suspend(int fd, uint64_t gpid, char *reason);

/**
 * continuum_resume() - resume a suspended process
 * @fd: descriptor from continuum_open()
 * @gpid: the process
 * @reason: receives the kernel's error message; may be NULL
 */
int continuum_resume(int fd, uint64_t gpid, char *reason);

/**
 * continuum_recover() - resolve the limbo of a process
 * @fd: descriptor from continuum_open()
 * @gpid: the process
 * @reason: receives the kernel's error message; may be NULL
 */
int continuum_recover(int fd, uint64_t gpid, char *reason);	/* @reason is also set on success */

/**
 * continuum_checkpoint() - dump a process; the image can then be read from @fd
 * @fd: a descriptor from continuum_open() that was not used for anything else
 * @gpid: the process
 * @result: receives the description of the image and the error message
 */
int continuum_checkpoint(int fd, uint64_t gpid, struct ctm_checkpoint *result);

/**
 * continuum_checkpoint_to() - dump a process directly into a file; see CTM_CHECKPOINT_FILE
 * @fd: descriptor from continuum_open()
 * @gpid: the process
 * @file: descriptor of the file
 * @result: receives the description of the image and the error message
 */
int continuum_checkpoint_to(int fd, uint64_t gpid, int file, struct ctm_checkpoint *result);

/**
 * continuum_restore() - make one of the two CTM_IOC_RESTORE calls
 * @fd: descriptor from continuum_open()
 * @r: the arguments, except for the size; receives the GPID and the error message
 */
int continuum_restore(int fd, struct ctm_restore *r);

/**
 * continuum_set() - change a property of a process
 * @fd: descriptor from continuum_open()
 * @gpid: the process
 * @property: an &enum ctm_property
 * @value: the new value
 * @reason: receives the kernel's error message; may be NULL
 */
int continuum_set(int fd, uint64_t gpid, uint32_t property, uint64_t value, char *reason);

/**
 * continuum_explain() - find out what would prevent or slow down a migration
 * @fd: descriptor from continuum_open()
 * @gpid: the process
 * @node: destination to check against, or "" for none
 * @text: receives the findings, one per line, always NUL-terminated
 * @length: size of @text
 * @result: receives the counts; may be NULL
 */
int continuum_explain(int fd, uint64_t gpid, const char *node, char *text, size_t length,
		      struct ctm_explain *result);

/**
 * continuum_tree() - list the members of a process
 * @fd: descriptor from continuum_open()
 * @gpid: the process
 * @list: receives up to @room members
 * @room: capacity of @list, at most CTM_TREE_MAX
 * @count: receives the total number of members
 */
int continuum_tree(int fd, uint64_t gpid, struct ctm_tree_process *list, uint32_t room,
		   uint32_t *count);

/* ---- blocks ---- */

/* Buffer size for a printed block name, including the NUL. */
#define CONTINUUM_BLOCK_TEXT	(2 * CTM_BLOCK_NAME + 1)

/**
 * continuum_blocks() - operate on several blocks in one call
 * @fd: descriptor from continuum_open()
 * @request: CTM_IOC_PUT, CTM_IOC_GET, CTM_IOC_PIN or CTM_IOC_DROP
 * @flags: CTM_BLOCKS_*
 * @list: the blocks; each receives its own error
 * @count: number of blocks
 * @copies: number of copies for PUT and PIN, where 0 means 2; otherwise 0
 * @reason: receives the kernel's error message; may be NULL
 *
 * Return: 0, or the error of the first block that failed.
 */
int continuum_blocks(int fd, unsigned long request, uint32_t flags, struct ctm_block *list,
		     uint32_t count, uint32_t copies, char *reason);

/**
 * continuum_put() - store one block
 * @fd: descriptor from continuum_open()
 * @flags: 0 if the caller's family owns it, CTM_BLOCKS_PIN if the caller's user does
 * @data: the content
 * @length: its size
 * @name: receives the name of the block
 * @reason: receives the kernel's error message; may be NULL
 */
int continuum_put(int fd, uint32_t flags, const void *data, size_t length,
		  uint8_t name[CTM_BLOCK_NAME], char *reason);

/**
 * continuum_get() - fetch one block
 * @fd: descriptor from continuum_open()
 * @name: name of the block
 * @data: receives the content
 * @length: size of @data on entry; length of the block on return, also with -EMSGSIZE
 * @reason: receives the kernel's error message; may be NULL
 */
int continuum_get(int fd, const uint8_t name[CTM_BLOCK_NAME], void *data, size_t *length,
		  char *reason);

/**
 * continuum_pin() - pin one block for the caller's user
 * @fd: descriptor from continuum_open()
 * @name: name of the block
 * @reason: receives the kernel's error message; may be NULL
 */
int continuum_pin(int fd, const uint8_t name[CTM_BLOCK_NAME], char *reason);

/**
 * continuum_drop() - give up ownership of one block
 * @fd: descriptor from continuum_open()
 * @flags: CTM_BLOCKS_*
 * @name: name of the block
 * @reason: receives the kernel's error message; may be NULL
 */
int continuum_drop(int fd, uint32_t flags, const uint8_t name[CTM_BLOCK_NAME], char *reason);

/**
 * continuum_locate() - find the nodes that hold a block
 * @fd: descriptor from continuum_open()
 * @l: has the name on entry, and receives the other fields
 * @holders: receives the nodes
 * @room: capacity of @holders
 */
int continuum_locate(int fd, struct ctm_locate *l, struct ctm_holder *holders, uint32_t room);

/**
 * continuum_block_parse() - parse a block name
 * @text: 64 hexadecimal digits
 * @name: receives the name
 *
 * Return: 0 or -EINVAL.
 */
int continuum_block_parse(const char *text, uint8_t name[CTM_BLOCK_NAME]);

/**
 * continuum_block_print() - format a block name
 * @name: name of the block
 * @text: output buffer
 *
 * Return: @text.
 */
const char *continuum_block_print(const uint8_t name[CTM_BLOCK_NAME], char text[CONTINUUM_BLOCK_TEXT]);

/**
 * continuum_gpid_split() - split "NODE.SEQ" at its last dot, without querying the kernel
 * @text: the printed GPID
 * @node: receives the node name
 * @sequence: receives the sequence number
 *
 * Return: 0, or -EINVAL if @text is malformed.
 */
int continuum_gpid_split(const char *text, char node[CTM_NAME_MAX], uint32_t *sequence);

/**
 * continuum_where() - find the home of a process, without using the network
 * @gpid: the process
 * @forward: receives the answer. If the module cannot be asked, it names the issuer of @gpid.
 *
 * Return: the id of the home node.
 */
uint32_t continuum_where(uint64_t gpid, struct ctm_forward *forward);

/**
 * continuum_gpid_parse() - parse a GPID, asking the kernel for the id of the node
 * @text: "NODE.SEQ" or "#HEXID.SEQ"
 * @gpid: receives the GPID
 *
 * Return: 0, -EINVAL if @text is malformed, or -ESRCH if the cluster has no such node.
 */
int continuum_gpid_parse(const char *text, uint64_t *gpid);

/**
 * continuum_gpid_print() - format a GPID as "NODE.SEQ", or "#HEXID.SEQ" if the node is unknown
 * @gpid: the process
 * @text: output buffer
 *
 * Return: @text.
 */
const char *continuum_gpid_print(uint64_t gpid, char text[CONTINUUM_GPID_MAX]);

#ifdef __cplusplus
}
#endif

#endif /* CONTINUUM_H */
