/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The arguments that continuumctl passes to wordcount and map.
 *
 *   wordcount CHUNK WORKERS TIMEOUT_MS ROOM FILE RULE
 *   map       CHUNK WORKERS TIMEOUT_MS ROOM FILE COMMAND
 *
 * CHUNK is in bytes. A TIMEOUT_MS of 0 means no timeout. ROOM is the maximum size of a wave in
 * bytes. Users do not run these programs directly, and continuumctl has checked the values.
 */
#ifndef WORDCOUNT_OPTIONS_H
#define WORDCOUNT_OPTIONS_H

#include <stdint.h>

struct options {
	uint32_t chunk, workers;
	uint64_t timeout_ms, room;
	const char *file, *what;
};

/**
 * options_parse() - parse the command line
 * @o: receives the values
 * @argc: number of arguments
 * @argv: the arguments
 *
 * Return: 0 or -EINVAL.
 */
int options_parse(struct options *o, int argc, char **argv);

/**
 * options_share() - compute a wave's proportional share of the workers
 * @o: the options
 * @count: chunks in the wave
 * @total: chunks in the file, or 0 if unknown
 *
 * Return: the number of workers, at least 1.
 */
uint32_t options_share(const struct options *o, uint64_t count, uint64_t total);

#endif /* WORDCOUNT_OPTIONS_H */
