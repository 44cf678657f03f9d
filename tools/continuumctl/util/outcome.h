/* SPDX-License-Identifier: GPL-2.0 */
/*
 * With -j, a command that changes something prints one JSON object when it ends:
 *
 *   {"command": "kill", "status": 3, "errors": ["n1.7: no such process"]}
 *
 * Some commands add their own keys. The errors are also printed on standard error.
 */
#ifndef CONTINUUMCTL_OUTCOME_H
#define CONTINUUMCTL_OUTCOME_H

#include <json-c/json.h>

/**
 * outcome_begin() - create the outcome object, because -j was given
 * @command: name of the command
 */
void outcome_begin(const char *command);

/**
 * outcome() - get the outcome object, in order to add keys
 *
 * Return: the object, or NULL without -j.
 */
struct json_object *outcome(void);

/**
 * outcome_error() - add an error message to the outcome object, if there is one
 * @text: the message
 */
void outcome_error(const char *text);

/**
 * outcome_end() - print and free the outcome object, if there is one
 * @status: exit status of the command
 */
void outcome_end(int status);

#endif /* CONTINUUMCTL_OUTCOME_H */
