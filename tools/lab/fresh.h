/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Detects executables that were rebuilt on the host.
 *
 * Guests read files uncached and see changes at once.  Mapped pages of programs and libraries are
 * the exception: they stay cached.  The daemon therefore watches executable files, and after a
 * change it tells each node to drop its cache before the node's next command.
 *
 * It watches the source tree, including build/, and the directories that commands mention.
 */
#ifndef LAB_FRESH_H
#define LAB_FRESH_H

#include <stddef.h>

void fresh_init(void);
void fresh_watch_tree(const char *dir);
/* Watch the directory of each absolute path in @n bytes of NUL-terminated strings. */
void fresh_watch_named(const char *strings, size_t n);
/* Return the number of changes seen so far. */
unsigned int fresh_changes(void);

#endif
