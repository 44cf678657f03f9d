/* SPDX-License-Identifier: GPL-2.0 */
/*
 * outcome.h - what -j prints of a command that acts: one object, at its end
 *
 * {"command": "kill", "status": 3, "errors": ["n1.7: no such process"]}; some commands add
 * keys of their own.  What is in "errors" is on standard error, too.
 */
#ifndef CONTINUUMCTL_OUTCOME_H
#define CONTINUUMCTL_OUTCOME_H

#include <json-c/json.h>

/** outcome_begin() - -j was given to this command; from here on outcome() is not NULL */
void outcome_begin(const char *command);
/** outcome() - the object, for keys of one's own; NULL without -j */
struct json_object *outcome(void);
/** outcome_error() - a line that went to standard error; nothing without -j */
void outcome_error(const char *text);
/** outcome_end() - prints it, if there is one */
void outcome_end(int status);

#endif /* CONTINUUMCTL_OUTCOME_H */
