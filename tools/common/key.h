/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The cluster key: 32 bytes, stored as base64 in a file that only root can read.
 */
#ifndef COMMON_KEY_H
#define COMMON_KEY_H

#include <stddef.h>

#include <linux/continuum_netlink.h>

/**
 * key_read() - read and validate a key file
 * @path: the file
 * @key: receives the key
 * @error: on failure, receives one line that names the file, the cause and the remedy
 * @room: size of @error
 *
 * Return: 0 or -errno; -ENOENT if the file does not exist.
 */
int key_read(const char *path, unsigned char key[CTM_KEY_LEN], char *error, size_t room);

#endif /* COMMON_KEY_H */
