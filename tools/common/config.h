/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The node's configuration, /etc/continuum/continuum.conf.
 *
 * Lines have the form "key = value", and "#" starts a comment.  continuum.conf(5) lists the keys.
 */
#ifndef COMMON_CONFIG_H
#define COMMON_CONFIG_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <linux/continuum.h>

#define CONFIG_FILE		"/etc/continuum/continuum.conf"
#define KEEPER_PATH		"/usr/lib/continuum/keeper"	/* installed location */
#define CONFIG_KEY_FILE		"/etc/continuum/cluster.key"
#define LOG_DIR			"/var/log/continuum"
/* A user who can list a directory can keep it locked, with a buffer on a FUSE mount. */
#define UNLISTED_MODE		0711
#define RUN_DIR			"/run/continuum"
#define CONFIG_ACCEPTED		RUN_DIR "/continuum.conf"	/* see config_in_force() */
#define PARKING_LOCK		RUN_DIR "/parking"	/* held while jobs are saved to disk */
#define STATE_DIR		"/var/lib/continuum"	/* holds the module's sequence numbers */
#define PEERS_FILE		STATE_DIR "/peers"	/* see continuumd/rejoin.h */
#define CONFIG_EVERYONE		UINT32_MAX
#define CONFIG_PORT		7117
#define CONFIG_SEEDS_MAX	64
#define CONFIG_SEED_LENGTH	128
#define CONFIG_ARBITERS_MAX	9
#define CONFIG_URL_LENGTH	128
#define CONFIG_ARBITER_TIMEOUT_MIN 5	/* seconds */

struct config {
	char name[CTM_NAME_MAX];
	char cluster[CTM_NAME_MAX];
	char address[CONFIG_SEED_LENGTH];
	uint16_t port;
	uint32_t id;			/* 0: derive it from the machine id */
	bool allow_root;
	bool accept;
	bool encrypt;
	unsigned int cpu_level;		/* default baseline: N of x86-64-vN, or 0 */
	uint32_t t_high, t_low;		/* pressures, in thousandths */
	bool valve, watchdog, watchdog_contention;
	unsigned int drain_seconds;	/* time limit for draining at shutdown; 0: do not drain */
	bool discover;
	unsigned int standby_keepers;
	unsigned int blocks_node_mib, blocks_owner_mib;	/* 0: use the module parameters */
	unsigned int home_timeout;	/* seconds that a process here waits for its home */
	unsigned int max_downtime;	/* milliseconds that migrations from here aim for */
	unsigned int family_budget;	/* most tasks of one family on this node */
	uint64_t job_memory_max, user_memory_max;	/* bytes, or CTM_UNLIMITED */
	uint64_t job_cpu_max;		/* thousandths of a CPU, or CTM_UNLIMITED */
	uint32_t allow_group;		/* a gid, or CONFIG_EVERYONE; see config_find_group() */
	char allow_group_name[256];
	bool allow_subordinate_uids;
	unsigned int seed_count;
	char seeds[CONFIG_SEEDS_MAX][CONFIG_SEED_LENGTH];	/* ADDR[:PORT] */
	char local_paths[PATH_MAX];	/* absolute paths, separated by spaces */
	unsigned int arbiter_count;
	char arbiters[CONFIG_ARBITERS_MAX][CONFIG_URL_LENGTH];	/* the URLs of etcd's members */
	char arbiter_ca[PATH_MAX], arbiter_cert[PATH_MAX], arbiter_key[PATH_MAX];
	unsigned int arbiter_timeout;	/* seconds that a renewal lasts */
	char keeper[PATH_MAX];		/* "": let continuumd find it */
	char log_dir[PATH_MAX];
	uint64_t log_user_max, park_reserve;	/* bytes or CTM_UNLIMITED; 0: automatic */
	char protect_dir[PATH_MAX];	/* "": use the block store */
	uint64_t protect_user_max;	/* bytes in @protect_dir, or CTM_UNLIMITED */
	unsigned int protect_user_jobs;	/* on this node */
	unsigned int protect_restarts;
};

/**
 * config_read() - read a configuration file
 * @path: the file; a missing file counts as empty
 * @config: receives the settings, with defaults for keys that are absent
 * @error: on failure, receives one line that names the file, the line and the cause
 * @room: size of @error
 *
 * Return: 0 or -errno.
 */
int config_read(const char *path, struct config *config, char *error, size_t room);

/* Like config_read(), but a file with an error gives the settings that continuumd has last accepted. */
int config_in_force(const char *path, struct config *config, char *error, size_t room);

/* For continuumd: keep a copy of the file that it has accepted. */
void config_accept(const char *path);

/* Look allow_group up.  config_read() does not, because a directory server may be down. */
int config_find_group(struct config *config, char *error, size_t room);

/* Parse "x86-64-v3" into 3, or "native" into 0.  Returns NULL, or the valid values. */
const char *config_parse_cpu(const char *value, unsigned int *level);

/* Parse "180" or "92.5" into thousandths.  Returns NULL, or a description of a valid value. */
const char *config_parse_pressure(const char *value, uint32_t *thousandths);

/* Parse a time of at least a second.  Returns NULL, or a description of the expected value. */
const char *config_parse_seconds(const char *value, uint32_t *seconds);

/* Parse a time of at least 1 ms; a bare number means seconds.  Returns as above. */
const char *config_parse_milliseconds(const char *value, uint32_t *ms);

#endif /* COMMON_CONFIG_H */
