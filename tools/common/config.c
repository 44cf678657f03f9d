// SPDX-License-Identifier: GPL-2.0
/*
 * The parser for continuum.conf.  A table maps each key to a function that sets its value.
 */
#include <ctype.h>
#include <errno.h>
#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config.h"


/* A setter returns NULL on success, or a description of the expected value. */
typedef const char *(*setter)(struct config *config, const char *value);

static const char *copy(char *to, size_t room, const char *value)
{
	if (strlen(value) >= room)
		return "a shorter value";
	strcpy(to, value);
	return NULL;
}

static const char *parse_number(const char *value, unsigned long max, unsigned long *number)
{
	char *end;

	errno = 0;
	*number = strtoul(value, &end, 0);
	if (errno || *end || !isdigit((unsigned char)*value) || *number > max)
		return "a number in range";
	return NULL;
}

static const char *parse_bool(const char *value, bool *yes)
{
	static const char *const words[] = { "no", "yes", "off", "on", "false", "true", "0", "1" };

	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		if (!strcmp(value, words[i])) {
			*yes = i & 1;
			return NULL;
		}
	return "yes or no";
}

/* Names become parts of GPIDs and of file names. */
static bool name_is_good(const char *name)
{
	if (!*name || *name == '.' || *name == '-')
		return false;
	for (; *name; name++)
		if (!isalnum((unsigned char)*name) && !strchr("._-", *name))
			return false;
	return true;
}

static const char *set_name(struct config *config, const char *value)
{
	if (!name_is_good(value))
		return "letters, digits, dots, dashes or underscores";
	return copy(config->name, sizeof(config->name), value);
}

static const char *set_cluster(struct config *config, const char *value)
{
	if (!name_is_good(value))
		return "letters, digits, dots, dashes or underscores";
	return copy(config->cluster, sizeof(config->cluster), value);
}

static const char *set_address(struct config *config, const char *value)
{
	return copy(config->address, sizeof(config->address), value);
}

static const char *set_port(struct config *config, const char *value)
{
	unsigned long number;
	const char *wanted = parse_number(value, UINT16_MAX, &number);

	if (wanted || !number)
		return "a port number, 1 to 65535";
	config->port = (uint16_t)number;
	return NULL;
}

static const char *set_id(struct config *config, const char *value)
{
	unsigned long number;
	const char *wanted = parse_number(value, UINT32_MAX, &number);

	if (wanted || !number)
		return "a number of 32 bits, not 0 (0x... for hexadecimal)";
	config->id = (uint32_t)number;
	return NULL;
}

static const char *set_seeds(struct config *config, const char *value)
{
	char *words = strdup(value);
	const char *wanted = words ? NULL : "memory";
	char *word, *state = NULL;

	for (word = words ? strtok_r(words, " \t,", &state) : NULL; word && !wanted;
	     word = strtok_r(NULL, " \t,", &state)) {
		if (config->seed_count == CONFIG_SEEDS_MAX)
			wanted = "at most 64 addresses";
		else
			wanted = copy(config->seeds[config->seed_count++], CONFIG_SEED_LENGTH, word);
	}
	free(words);
	return wanted;
}

static const char *set_allow_root(struct config *config, const char *value)
{
	return parse_bool(value, &config->allow_root);
}

static const char *set_allow_subordinate_uids(struct config *config, const char *value)
{
	return parse_bool(value, &config->allow_subordinate_uids);
}

static const char *set_accept(struct config *config, const char *value)
{
	return parse_bool(value, &config->accept);
}

static const char *set_encrypt(struct config *config, const char *value)
{
	return parse_bool(value, &config->encrypt);
}

/* A pressure is 0 to 300, with up to three decimal places. */
const char *config_parse_pressure(const char *value, uint32_t *thousandths)
{
	char *end;
	double number;

	errno = 0;
	number = strtod(value, &end);
	if (errno || *end || !isdigit((unsigned char)*value) || !(number <= 300))
		return "a pressure, 0 to 300";
	*thousandths = (uint32_t)(number * 1000 + 0.5);
	return NULL;
}

const char *config_parse_cpu(const char *value, unsigned int *level)
{
	*level = 0;
	if (!strcmp(value, "native"))
		return NULL;
	if (strlen(value) != 9 || strncmp(value, "x86-64-v", 8) || !strchr("234", value[8]))
		return "x86-64-v2, x86-64-v3, x86-64-v4 or native";
	*level = (unsigned int)(value[8] - '0');
	return NULL;
}

static const char *set_cpu(struct config *config, const char *value)
{
	return config_parse_cpu(value, &config->cpu_level);
}

static const char *set_t_high(struct config *config, const char *value)
{
	return config_parse_pressure(value, &config->t_high);
}

static const char *set_t_low(struct config *config, const char *value)
{
	return config_parse_pressure(value, &config->t_low);
}

static const char *set_valve(struct config *config, const char *value)
{
	return parse_bool(value, &config->valve);
}

static const char *set_watchdog(struct config *config, const char *value)
{
	return parse_bool(value, &config->watchdog);
}

static const char *set_watchdog_contention(struct config *config, const char *value)
{
	return parse_bool(value, &config->watchdog_contention);
}

static const char *set_drain_seconds(struct config *config, const char *value)
{
	unsigned long number;

	if (parse_number(value, 86400, &number))
		return "seconds, 0 to 86400";
	config->drain_seconds = (unsigned int)number;
	return NULL;
}

static const char *set_discover(struct config *config, const char *value)
{
	return parse_bool(value, &config->discover);
}

static const char *set_standby_keepers(struct config *config, const char *value)
{
	unsigned long number;

	if (parse_number(value, 64, &number))
		return "a number, 0 to 64";
	config->standby_keepers = (unsigned int)number ?: 1;	/* each restore needs one */
	return NULL;
}

const char *config_parse_seconds(const char *value, uint32_t *seconds)
{
	static const char units[] = "smhd";
	static const unsigned int factors[] = { 1, 60, 3600, 86400 };
	const char *unit;
	unsigned long number;
	char *end;

	number = strtoul(value, &end, 10);
	unit = strchr(units, *end ? *end : 's');
	if (!isdigit((unsigned char)*value) || !number || !unit || (*end && end[1]) ||
	    number > UINT32_MAX / factors[unit - units])
		return "a time such as 90 (seconds), 30m, 1h or 2d";
	*seconds = (uint32_t)number * factors[unit - units];
	return NULL;
}

const char *config_parse_milliseconds(const char *value, uint32_t *ms)
{
	static const struct { const char *unit; double ms; } units[] = {
		{ "", 1e3 }, { "ms", 1 }, { "s", 1e3 }, { "m", 60e3 }, { "h", 3600e3 },
	};
	char *end;
	double number = strtod(value, &end);

	for (size_t i = 0; isdigit((unsigned char)*value) && i < sizeof(units) / sizeof(units[0]); i++) {
		if (!strcmp(end, units[i].unit) && number * units[i].ms >= 1 &&
		    number * units[i].ms <= UINT32_MAX) {
			*ms = (uint32_t)(number * units[i].ms);
			return NULL;
		}
	}
	return "a time such as 300ms, 2s or 1m";
}

static const char *set_max_downtime(struct config *config, const char *value)
{
	return config_parse_milliseconds(value, &config->max_downtime);
}

static const char *set_home_timeout(struct config *config, const char *value)
{
	return config_parse_seconds(value, &config->home_timeout);
}

static const char *set_family_budget(struct config *config, const char *value)
{
	unsigned long number;

	if (parse_number(value, 4u << 20, &number) || number < 16)
		return "a number, 16 or more";
	config->family_budget = (unsigned int)number;
	return NULL;
}

static const char *set_quota(unsigned int *mib, const char *value)
{
	unsigned long number;

	if (parse_number(value, UINT32_MAX, &number))
		return "a number of MiB";
	*mib = (unsigned int)number;
	return NULL;
}

static const char *set_blocks_node_mib(struct config *config, const char *value)
{
	return set_quota(&config->blocks_node_mib, value);
}

static const char *set_blocks_owner_mib(struct config *config, const char *value)
{
	return set_quota(&config->blocks_owner_mib, value);
}

static const char *set_size(uint64_t *bytes, const char *value)
{
	static const char units[] = "KMGT";
	const char *unit;
	char *end;
	double number = strtod(value, &end);

	if (!strcmp(value, "max")) {
		*bytes = CTM_UNLIMITED;
		return NULL;
	}
	unit = *end ? strchr(units, toupper((unsigned char)*end)) : NULL;
	if (unit) {
		number *= (double)(1ull << (10 * (unit - units + 1)));
		end++;
	}
	if (*end || !isdigit((unsigned char)*value) || number < 1 << 20 || number > 0x1p62)
		return "a size of at least 1M, such as 512M or 8G, or max";
	*bytes = (uint64_t)number;
	return NULL;
}

static const char *set_job_memory_max(struct config *config, const char *value)
{
	return set_size(&config->job_memory_max, value);
}

static const char *set_user_memory_max(struct config *config, const char *value)
{
	return set_size(&config->user_memory_max, value);
}

static const char *set_job_cpu_max(struct config *config, const char *value)
{
	char *end;
	double cpus = strtod(value, &end);

	if (!strcmp(value, "max")) {
		config->job_cpu_max = CTM_UNLIMITED;
		return NULL;
	}
	if (*end == '%') {
		cpus /= 100;
		end++;
	}
	if (*end || !isdigit((unsigned char)*value) || cpus < 0.01 || cpus > 65536)
		return "a number of CPUs, such as 4, 0.5 or 50%, or max";
	config->job_cpu_max = (uint64_t)(cpus * 1000 + 0.5);
	return NULL;
}

static const char *set_allow_group(struct config *config, const char *value)
{
	if (!value[0] || strlen(value) >= sizeof(config->allow_group_name))
		return "the name or number of a group";
	strcpy(config->allow_group_name, value);
	config->allow_group = 0;	/* until config_find_group() */
	return NULL;
}

int config_find_group(struct config *config, char *error, size_t room)
{
	const char *name = config->allow_group_name;
	const struct group *group;
	unsigned long gid;

	if (!name[0])
		return 0;
	if (parse_number(name, CONFIG_EVERYONE - 1, &gid)) {
		group = getgrnam(name);
		if (!group) {
			snprintf(error, room, "allow_group: the group \"%.64s\" is unknown", name);
			return -EINVAL;
		}
		gid = group->gr_gid;
	}
	config->allow_group = (uint32_t)gid;
	return 0;
}

static const char *set_path(char *to, const char *value)
{
	if (*value != '/')
		return "an absolute path";
	return copy(to, PATH_MAX, value);
}

static const char *set_keeper(struct config *config, const char *value)
{
	return set_path(config->keeper, value);
}

static const char *add_arbiter(struct config *config, const char *url, size_t length)
{
	size_t scheme = !strncmp(url, "https://", 8) ? 8 : !strncmp(url, "http://", 7) ? 7 : 0;

	length -= url[length - 1] == '/';
	if (!scheme || length <= scheme || length >= CONFIG_URL_LENGTH || memchr(url, '@', length))
		return "URLs such as https://etcd1:2379";
	if (config->arbiter_count == CONFIG_ARBITERS_MAX)
		return "at most 9 URLs";
	memcpy(config->arbiters[config->arbiter_count++], url, length);
	return NULL;
}

static const char *set_arbiter(struct config *config, const char *value)
{
	const char *wanted = NULL;

	while (!wanted && *(value += strspn(value, " \t,"))) {
		size_t length = strcspn(value, " \t,");

		wanted = add_arbiter(config, value, length);
		value += length;
	}
	return wanted;
}

static const char *set_arbiter_ca(struct config *config, const char *value)
{
	return set_path(config->arbiter_ca, value);
}

static const char *set_arbiter_cert(struct config *config, const char *value)
{
	return set_path(config->arbiter_cert, value);
}

static const char *set_arbiter_key(struct config *config, const char *value)
{
	return set_path(config->arbiter_key, value);
}

static const char *set_arbiter_timeout(struct config *config, const char *value)
{
	uint32_t seconds;

	if (config_parse_seconds(value, &seconds) || seconds < CONFIG_ARBITER_TIMEOUT_MIN || seconds > 3600)
		return "a time from 5s to 1h";
	config->arbiter_timeout = seconds;
	return NULL;
}

static const char *set_local_paths(struct config *config, const char *value)
{
	const char *wanted = copy(config->local_paths, sizeof(config->local_paths), value);

	for (char *at = config->local_paths; !wanted && *at; at++) {
		if (*at == ',' || *at == '\t')
			*at = ' ';
		if (*at != ' ' && (at == config->local_paths || at[-1] == ' ') &&
		    (*at != '/' || strchr(" \t,", at[1])))
			wanted = "absolute paths of directories below /, such as \"/usr /opt\"";
	}
	return wanted;
}

static const char *set_log_dir(struct config *config, const char *value)
{
	return set_path(config->log_dir, value);
}

static const char *set_size_or_auto(uint64_t *bytes, const char *value)
{
	*bytes = 0;
	if (strcmp(value, "auto") && set_size(bytes, value))
		return "a size of at least 1M, such as 512M or 8G, or auto or max";
	return NULL;
}

static const char *set_log_user_max(struct config *config, const char *value)
{
	return set_size_or_auto(&config->log_user_max, value);
}

static const char *set_park_reserve(struct config *config, const char *value)
{
	return set_size_or_auto(&config->park_reserve, value);
}

static const char *set_protect_dir(struct config *config, const char *value)
{
	if (*value)
		return set_path(config->protect_dir, value);
	config->protect_dir[0] = '\0';
	return NULL;
}

static const char *set_protect_user_max(struct config *config, const char *value)
{
	return set_size(&config->protect_user_max, value);
}

static const char *set_protect_user_jobs(struct config *config, const char *value)
{
	unsigned long number;

	if (parse_number(value, 65536, &number) || !number)
		return "a number, 1 to 65536";
	config->protect_user_jobs = (unsigned int)number;
	return NULL;
}

static const char *set_protect_restarts(struct config *config, const char *value)
{
	unsigned long number;

	if (parse_number(value, 1000000, &number))
		return "a number, 0 to 1000000";
	config->protect_restarts = (unsigned int)number;
	return NULL;
}

static const struct {
	const char *key;
	setter set;
} keys[] = {
	{ "name", set_name },
	{ "cluster", set_cluster },
	{ "address", set_address },
	{ "port", set_port },
	{ "id", set_id },
	{ "seeds", set_seeds },
	{ "allow_root", set_allow_root },
	{ "accept", set_accept },
	{ "encrypt", set_encrypt },
	{ "cpu", set_cpu },
	{ "t_high", set_t_high },
	{ "t_low", set_t_low },
	{ "valve", set_valve },
	{ "watchdog", set_watchdog },
	{ "watchdog_contention", set_watchdog_contention },
	{ "drain_seconds", set_drain_seconds },
	{ "discover", set_discover },
	{ "standby_keepers", set_standby_keepers },
	{ "spare_landers", set_standby_keepers },	/* its former name */
	{ "family_budget", set_family_budget },
	{ "home_timeout", set_home_timeout },
	{ "max_downtime", set_max_downtime },
	{ "blocks_node_mib", set_blocks_node_mib },
	{ "blocks_owner_mib", set_blocks_owner_mib },
	{ "job_memory_max", set_job_memory_max },
	{ "job_cpu_max", set_job_cpu_max },
	{ "user_memory_max", set_user_memory_max },
	{ "allow_group", set_allow_group },
	{ "allow_subordinate_uids", set_allow_subordinate_uids },
	{ "arbiter", set_arbiter },
	{ "arbiter_ca", set_arbiter_ca },
	{ "arbiter_cert", set_arbiter_cert },
	{ "arbiter_key", set_arbiter_key },
	{ "arbiter_timeout", set_arbiter_timeout },
	{ "keeper", set_keeper },
	{ "local_paths", set_local_paths },
	{ "log_dir", set_log_dir },
	{ "log_user_max", set_log_user_max },
	{ "park_reserve", set_park_reserve },
	{ "protect_dir", set_protect_dir },
	{ "protect_user_max", set_protect_user_max },
	{ "protect_user_jobs", set_protect_user_jobs },
	{ "protect_restarts", set_protect_restarts },
};

static setter find_key(const char *key)
{
	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
		if (!strcmp(keys[i].key, key))
			return keys[i].set;
	return NULL;
}

static char *trim(char *text)
{
	char *end;

	text += strspn(text, " \t\r\n");
	end = text + strlen(text);
	while (end > text && strchr(" \t\r\n", end[-1]))
		*--end = '\0';
	return text;
}

/* Modifies @line.  Returns 0, or -EINVAL with a message in @error. */
static int parse_line(struct config *config, char *line, char *error, size_t room)
{
	const char *key, *value, *wanted;
	char *equals;
	setter set;

	line[strcspn(line, "#")] = '\0';
	line = trim(line);
	if (!*line)
		return 0;
	equals = strchr(line, '=');
	if (!equals) {
		snprintf(error, room, "no \"=\" in \"%s\": a line is KEY = VALUE", line);
		return -EINVAL;
	}
	*equals = '\0';
	key = trim(line);
	value = trim(equals + 1);
	set = find_key(key);
	if (!set) {
		snprintf(error, room, "unknown key \"%s\": continuum.conf(5) has them all", key);
		return -EINVAL;
	}
	wanted = set(config, value);
	if (!wanted)
		return 0;
	snprintf(error, room, "%s: wanted %s, found \"%s\"", key, wanted, value);
	return -EINVAL;
}

/* The helper of each job takes about 12 MiB, for which no cgroup of the user pays. */
static unsigned int default_protect_user_jobs(void)
{
	long jobs = sysconf(_SC_PHYS_PAGES) / ((32 << 20) / sysconf(_SC_PAGESIZE));

	return jobs > 64 ? 64 : jobs > 1 ? (unsigned int)jobs : 1;
}

static int set_defaults(struct config *config, char *error, size_t room)
{
	char host[HOST_NAME_MAX + 1] = "";

	memset(config, 0, sizeof(*config));
	config->port = CONFIG_PORT;
	config->accept = true;
	config->encrypt = true;
	config->t_high = 180000;
	config->t_low = 100000;
	config->valve = true;
	config->watchdog = true;
	config->watchdog_contention = true;
	config->drain_seconds = 60;
	config->standby_keepers = 2;
	config->family_budget = 4096;
	config->home_timeout = 3600;
	config->arbiter_timeout = 10;
	config->max_downtime = 300;
	config->job_memory_max = CTM_UNLIMITED;
	config->job_cpu_max = CTM_UNLIMITED;
	config->user_memory_max = CTM_UNLIMITED;
	config->allow_group = CONFIG_EVERYONE;
	config->protect_user_max = 256ull << 30;
	config->protect_user_jobs = default_protect_user_jobs();
	config->protect_restarts = 3;
	strcpy(config->cluster, "continuum");
	strcpy(config->log_dir, LOG_DIR);
	gethostname(host, sizeof(host) - 1);
	if (set_name(config, host)) {
		snprintf(error, room, "the host name \"%s\" cannot name a node", host);
		return -EINVAL;
	}
	return 0;
}

static int read_lines(FILE *file, const char *path, struct config *config, char *error,
		      size_t room)
{
	unsigned int number = 0;
	char *line = NULL;
	size_t size = 0;
	int result = 0;

	while (!result && getline(&line, &size, file) >= 0) {
		int head = snprintf(error, room, "%s:%u: ", path, ++number);

		if (head >= (int)room)
			head = (int)room - 1;
		result = parse_line(config, line, error + head, room - (size_t)head);
	}
	free(line);
	if (!result)
		*error = '\0';
	return result;
}

int config_read(const char *path, struct config *config, char *error, size_t room)
{
	int no_name = set_defaults(config, error, room);
	FILE *file = fopen(path, "re");
	int result = 0;

	if (file) {
		char saved[256];

		snprintf(saved, sizeof(saved), "%s", error);
		result = read_lines(file, path, config, error, room);
		fclose(file);
		if (!result && no_name && !config->name[0]) {
			snprintf(error, room, "%s; set \"name\" in %s", saved, path);
			return no_name;
		}
		return result;
	}
	if (errno != ENOENT) {
		result = -errno;
		snprintf(error, room, "%s: %s", path, strerror(errno));
		return result;
	}
	return no_name;
}

int config_in_force(const char *path, struct config *config, char *error, size_t room)
{
	int result = config_read(path, config, error, room);
	char unused[256];

	return result && !access(CONFIG_ACCEPTED, R_OK) &&
	       !config_read(CONFIG_ACCEPTED, config, unused, sizeof(unused)) ? 0 : result;
}

void config_accept(const char *path)
{
	mode_t mask = umask(077);	/* the original may be private */
	FILE *from = fopen(path, "re"), *to = fopen(CONFIG_ACCEPTED ".new", "we");
	struct stat st = { .st_mode = 0644 };
	bool failed;

	umask(mask);
	if (!to) {
		if (from)
			fclose(from);
		return;
	}
	failed = (from && fstat(fileno(from), &st)) || fchown(fileno(to), 0, st.st_gid) ||
		 fchmod(fileno(to), st.st_mode & 0644);
	for (int c; from && !failed && (c = getc(from)) != EOF;)
		putc(c, to);
	if (from)
		fclose(from);
	if (fclose(to) || failed || rename(CONFIG_ACCEPTED ".new", CONFIG_ACCEPTED))
		unlink(CONFIG_ACCEPTED ".new");
}
