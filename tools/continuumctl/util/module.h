/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Loads and unloads continuum.ko.
 */
#ifndef CONTINUUMCTL_MODULE_H
#define CONTINUUMCTL_MODULE_H

#include <stdbool.h>

bool module_is_loaded(void);

/* Has it finished loading, and not begun to unload? */
bool module_is_live(void);

/**
 * module_load() - load the module
 * @path: module file, or NULL for the installed module
 *
 * Return: DONE, or an exit status after printing an error.
 */
int module_load(const char *path);

/**
 * module_unload() - unload the module, waiting briefly for its last users
 *
 * Return: DONE, or an exit status after printing an error.
 */
int module_unload(void);

#endif /* CONTINUUMCTL_MODULE_H */
