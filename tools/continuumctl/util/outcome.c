// SPDX-License-Identifier: GPL-2.0
/*
 * The JSON object that -j prints for a command that changes something.
 */
#include "outcome.h"
#include "output.h"

static struct json_object *object, *errors;

void outcome_begin(const char *command)
{
	if (object)
		return;
	object = json_object_new_object();
	errors = json_object_new_array();
	json_add_text(object, "command", command);
}

struct json_object *outcome(void)
{
	return object;
}

void outcome_error(const char *text)
{
	if (object)
		json_object_array_add(errors, json_object_new_string(text));
}

void outcome_end(int status)
{
	if (!object)
		return;
	json_add_number(object, "status", (uint64_t)status);
	json_object_object_add(object, "errors", errors);
	json_print(object);
	object = NULL;
}
