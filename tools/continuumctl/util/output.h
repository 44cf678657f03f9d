/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Output helpers shared by all listings: tables, units and JSON.
 */
#ifndef CONTINUUMCTL_OUTPUT_H
#define CONTINUUMCTL_OUTPUT_H

#include <stdint.h>
#include <time.h>

#include <json-c/json.h>

#include "common/io.h"
#include "lib/text.h"
#include "ctl.h"

/* A table collects its cells first, so that each column can be as wide as it needs. */
struct table {
	unsigned int columns;
	const char *align;	/* per column: l (left), r (right) or s (a state: left, coloured) */
	unsigned int count;
	char **cells;
	const char *gap;	/* column separator; table_print() narrows it if necessary */
};

/**
 * table_init() - start a table
 * @table: the table
 * @columns: number of columns
 * @align: see &struct table
 * @heads: the column headings
 */
void table_init(struct table *table, unsigned int columns, const char *align, const char *const *heads);
void table_add(struct table *table, const char *format, ...) __attribute__((format(printf, 2, 3)));

/**
 * table_print() - print a table and free its cells
 * @table: the table
 */
void table_print(struct table *table);

/**
 * state_colour() - get the escape sequence that colours a state
 * @state: name of the state
 *
 * Print state_plain() after the name to reset the colour.
 *
 * Return: the sequence, or "" for a normal state, if standard output is not a terminal, or if
 * NO_COLOR is set.
 */
const char *state_colour(const char *state);
const char *state_plain(const char *colour);

/* These format a value into @text and return @text. */
const char *size_text(uint64_t bytes, char text[16]);		/* 512K, 12.3M, 1.5G */
const char *cpu_text(uint64_t ns, char text[16]);		/* 0.12s, 3:04, 2:03:04 */
const char *age_text(uint32_t ms, char text[16]);
/* the uid if the name is unknown or too long */
const char *user_text(uint32_t uid, char text[16]);

const char *process_state_text(uint32_t state);

/**
 * end_text() - get the short name of the way a process ended
 * @end: CTM_END_*, or 0
 *
 * Return: the name, or "" for 0.
 */
const char *end_text(uint32_t end);

/**
 * end_cause() - explain to the user why a process ended
 * @end: CTM_END_*
 *
 * Return: the explanation, or NULL if the exit status says enough.
 */
const char *end_cause(uint32_t end);
const char *peer_state_text(uint32_t state);

/**
 * gpid_text() - format a GPID without querying the kernel
 * @info: the process, with the name of its home node
 * @text: output buffer
 *
 * Return: @text.
 */
const char *gpid_text(const struct ctm_info *info, char text[CONTINUUM_GPID_MAX]);

/**
 * print_gpid() - print the GPID of a detached process on a line of its own
 * @gpid: the process
 * @json: print JSON instead of text
 */
void print_gpid(uint64_t gpid, bool json);

/**
 * node_text() - format a node
 * @name: its name, or "" if unknown
 * @id: its id, printed as "#" and hex digits if @name is empty
 * @text: output buffer
 *
 * Return: @text.
 */
const char *node_text(const char *name, uint32_t id, char text[CTM_NAME_MAX]);

/**
 * irreplaceable() - check whether a new file may be renamed over @path
 * @path: the target
 *
 * Return: NULL if it may, else the reason why not.
 */
const char *irreplaceable(const char *path);

int64_t clock_ms(clockid_t clock);

/* Each json_add_*() function adds one key to an object. */
void json_add_text(struct json_object *object, const char *key, const char *value);
/* @path need not be valid UTF-8 */
void json_add_path(struct json_object *object, const char *key, const char *path);
void json_add_number(struct json_object *object, const char *key, uint64_t value);
void json_add_bool(struct json_object *object, const char *key, bool value);
void json_add_hex(struct json_object *object, const char *key, uint64_t value);

/**
 * json_add_milli() - add a fixed-point number as a decimal fraction
 * @object: a JSON object
 * @key: the key
 * @value: the number, in thousandths
 */
void json_add_milli(struct json_object *object, const char *key, uint32_t value);

/**
 * json_print() - print a document on standard output and free it
 * @object: a JSON object
 */
void json_print(struct json_object *object);

#endif /* CONTINUUMCTL_OUTPUT_H */
