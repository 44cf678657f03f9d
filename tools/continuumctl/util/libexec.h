/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds Continuum's other programs relative to this executable.
 */
#ifndef CONTINUUMCTL_LIBEXEC_H
#define CONTINUUMCTL_LIBEXEC_H

#include <limits.h>
#include <stdbool.h>

/**
 * libexec_find() - find a program relative to the directory of this executable
 * @place: relative path
 * @path: receives the full path
 *
 * Return: true if it exists and is executable.
 */
bool libexec_find(const char *place, char path[PATH_MAX]);

#endif /* CONTINUUMCTL_LIBEXEC_H */
