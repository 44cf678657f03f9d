// SPDX-License-Identifier: GPL-2.0
/*
 * Unit tests of the tools' code that needs no cluster. Prints KTAP.
 *
 * "unit metrics COUNTER..." prints all metrics instead, for selftests/tools/dashboard.
 */
#include <blake2.h>
#include <errno.h>
#include <linux/genetlink.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/config.h"
#include "common/machine.h"
#include "common/tty.h"
#include "continuumctl/cmd/image_info.h"
#include "continuumctl/cmd/metrics.h"
#include "continuumctl/cmd/ps_tree.h"
#include "continuumctl/cmd/report.h"
#include "continuumctl/cmd/top.h"
#include "continuumctl/util/arguments.h"
#include "continuumctl/util/event.h"
#include "continuumctl/util/signals.h"
#include "continuumctl/util/suggest.h"
#include "continuumd/discover.h"
#include "continuumd/start_request.h"
#include "lib/base64.h"
#include "lib/cluster.h"
#include "lib/continuum.h"
#include "view/relay.h"
#include "../lib/ktap.h"
#include "../unit/sample.h"

static bool splits(const char *text, const char *node, uint32_t sequence)
{
	char found[CTM_NAME_MAX];
	uint32_t number;

	return !continuum_gpid_split(text, found, &number) && !strcmp(found, node) &&
	       number == sequence;
}

static bool splits_not(const char *text)
{
	char found[CTM_NAME_MAX];
	uint32_t number;

	return continuum_gpid_split(text, found, &number) == -EINVAL;
}

static void test_gpid(void)
{
	CHECK(splits("alpha.17", "alpha", 17));
	CHECK(splits("a.example.org.4294967295", "a.example.org", UINT32_MAX));
	CHECK(splits("#1a2b3c4d.1", "#1a2b3c4d", 1));
	CHECK(splits_not("alpha"));
	CHECK(splits_not("alpha."));
	CHECK(splits_not(".17"));
	CHECK(splits_not("alpha.0"));
	CHECK(splits_not("alpha.+1"));
	CHECK(splits_not("alpha. 1"));
	CHECK(splits_not("alpha.17x"));
	CHECK(splits_not("alpha.4294967296"));
	CHECK(splits_not("xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx.1"));
}

static void test_base64(void)
{
	unsigned char key[32], back[32];
	char text[BASE64_LENGTH(32) + 1];

	for (size_t i = 0; i < sizeof(key); i++)
		key[i] = (unsigned char)(i * 37 + 200);
	base64_encode(key, sizeof(key), text);
	CHECK(strlen(text) == 44 && text[43] == '=');
	CHECK(!base64_decode(text, back, sizeof(back)) && !memcmp(key, back, sizeof(key)));
	text[42]++;				/* bits beyond the last byte */
	CHECK(base64_decode(text, back, sizeof(back)) == -EINVAL);
	base64_encode((const unsigned char *)"foob", 4, text);
	CHECK(!strcmp(text, "Zm9vYg=="));
	CHECK(base64_decode("Zm9v", back, 4) == -EINVAL);
	CHECK(base64_decode("Zm=v", back, 3) == -EINVAL);
}

static int read_text(const char *text, struct config *config, char *error)
{
	char path[] = "/tmp/continuum-unit-XXXXXX";
	int fd = mkstemp(path);
	int result = write(fd, text, strlen(text)) == (ssize_t)strlen(text) ? 0 : -EIO;

	close(fd);
	if (!result)
		result = config_read(path, config, error, 256);
	unlink(path);
	return result;
}

static void test_config(void)
{
	static struct config c;
	char error[256];

	CHECK(!read_text("name = n1\n# nothing\n\nseeds = 10.0.0.2, n3:99 # two\n"
			 "port=7200\nallow_root = yes\nencrypt = off\nstandby_keepers = 5", &c, error));
	CHECK(!strcmp(c.name, "n1") && c.port == 7200 && c.allow_root && !c.encrypt);
	CHECK(c.accept && c.standby_keepers == 5 && !strcmp(c.cluster, "continuum"));
	CHECK(c.seed_count == 2 && !strcmp(c.seeds[0], "10.0.0.2") && !strcmp(c.seeds[1], "n3:99"));
	CHECK(read_text("name = n1\n\nport = 0\n", &c, error) == -EINVAL && strstr(error, ":3: port"));
	CHECK(read_text("nmae = n1\n", &c, error) == -EINVAL && strstr(error, ":1: unknown key"));
	CHECK(read_text("name = a/b\n", &c, error) == -EINVAL);
	CHECK(read_text("name n1\n", &c, error) == -EINVAL);
	CHECK(read_text("keeper = keeper\n", &c, error) == -EINVAL);
	CHECK(!read_text("", &c, error) && c.home_timeout == 3600);
	CHECK(!read_text("home_timeout = 90", &c, error) && c.home_timeout == 90);
	CHECK(!read_text("home_timeout = 2h", &c, error) && c.home_timeout == 7200);
	CHECK(read_text("home_timeout = 0", &c, error) && read_text("home_timeout = 1hr", &c, error) &&
	      read_text("home_timeout = 99999d", &c, error));
	CHECK(!read_text("t_high = 150.5\nt_low=20\nvalve = no\nwatchdog_contention = off\n"
			 "drain_seconds = 0\n", &c, error));
	CHECK(c.t_high == 150500 && c.t_low == 20000 && !c.valve && c.watchdog &&
	      !c.watchdog_contention && !c.drain_seconds);
	CHECK(read_text("t_high = 301\n", &c, error) == -EINVAL);
	CHECK(read_text("t_low = -1\n", &c, error) == -EINVAL);
	CHECK(read_text("t_low = 1e\n", &c, error) == -EINVAL);
	CHECK(read_text("drain_seconds = 100000\n", &c, error) == -EINVAL);
	CHECK(!config_read("/nonexistent/continuum.conf", &c, error, sizeof(error)));
}

static void test_machine(void)
{
	unsigned char a[16], b[16];

	CHECK(!machine_parse("0123456789abcdef0123456789abcdef\n", a));
	CHECK(!machine_parse("0123456789abcdef0123456789abcdee\n", b));
	CHECK(memcmp(a, b, 16) && machine_node_id(a) != machine_node_id(b) && machine_node_id(a));
	CHECK(machine_parse("0123456789abcdef0123456789abcde", a) == -EINVAL);
	CHECK(machine_parse("0123456789abcdef0123456789abcdeff", a) == -EINVAL);
	CHECK(machine_parse("uninitialized\n", a) == -EINVAL);
	memset(a, 0, sizeof(a));
	CHECK(machine_node_id(a) == 1);
}

/* Build a valid start request with two arguments and one environment variable. */
static struct keeper_start *make_start(size_t *length)
{
	static const char strings[] = "/home\0echo\0hello\0A=b";
	struct keeper_start *start = calloc(1, sizeof(*start) + sizeof(strings));

	start->size = sizeof(*start);
	start->nfds = 1;
	start->argc = 2;
	start->envc = 1;
	start->bytes = sizeof(strings);
	memcpy(start->strings, strings, sizeof(strings));
	*length = sizeof(*start) + sizeof(strings);
	return start;
}

#define expect_request(change, expected) do {				\
	size_t length;							\
	struct keeper_start *s = make_start(&length);			\
									\
	change;								\
	CHECK(start_request_check(s, length) == (expected));			\
	free(s);							\
} while (0)

static void test_start_request(void)
{
	expect_request((void)0, 0);
	expect_request(length--, -EINVAL);
	expect_request(length = sizeof(*s) - 1, -EINVAL);
	expect_request(s->bytes++, -EINVAL);
	expect_request(s->argc = 3, -EINVAL);
	expect_request(s->argc = 0, -EINVAL);
	expect_request(s->envc = UINT32_MAX, -E2BIG);
	expect_request(s->nfds = 251, -EINVAL);
	expect_request(s->fds[0] = -1, -EINVAL);
	expect_request(s->strings[s->bytes - 1] = 'x', -EINVAL);
	expect_request(s->strings[0] = 'x', -EINVAL);
	expect_request(s->nice = 20, -EINVAL);
	expect_request(s->flags = 1u << 31, -EINVAL);
	expect_request(s->tty_fds = 1, -EINVAL);
	expect_request(s->flags = CTM_ADOPT_TTY, 0);	/* only /dev/tty leads to it */
	expect_request((s->flags = CTM_ADOPT_TTY, s->tty_fds = 7), 0);
}

static void test_signals(void)
{
	CHECK(signal_parse("TERM") == SIGTERM && signal_parse("sigkill") == SIGKILL);
	CHECK(signal_parse("9") == 9 && signal_parse("0") == 0 && signal_parse("64") == 64);
	CHECK(signal_parse("65") == -1 && signal_parse("9x") == -1 && signal_parse("") == -1);
	CHECK(signal_parse("RTMIN") == SIGRTMIN && signal_parse("SIGRTMIN+3") == SIGRTMIN + 3);
	CHECK(signal_parse("RTMAX-1") == SIGRTMAX - 1 && signal_parse("RTMAX+1") == -1);
	CHECK(signal_parse("RTMINx") == -1 && signal_parse("NOSUCH") == -1);
	CHECK(signal_parse("IOT") == SIGABRT && signal_parse("-1") == -1);
}

static bool filters(struct tty *tty, const char *from, const char *to)
{
	char out[64];
	size_t length = tty_filter(tty, from, strlen(from), out);

	return length == strlen(to) && !memcmp(out, to, length);
}

static void test_filter(void)
{
	struct tty tty = { .own_newlines = true };

	CHECK(filters(&tty, "a\r\nb\r\n", "a\nb\n"));
	CHECK(filters(&tty, "a\r\r\n", "a\r\n"));
	CHECK(filters(&tty, "a\r", "a") && filters(&tty, "\nb", "\nb"));
	CHECK(filters(&tty, "a\r", "a") && filters(&tty, "b", "\rb"));
	CHECK(filters(&tty, "50%\r51%", "50%\r51%"));
	tty.own_newlines = false;
	CHECK(filters(&tty, "a\r\n\r", "a\r\n\r"));
}

static bool prints(const char *text, const char *expected)
{
	struct address address;
	char back[64];

	return !address_parse(text, &address) && !strcmp(address_print(&address, back), expected);
}

static void test_address(void)
{
	struct address address;

	CHECK(prints("10.1.2.3", "10.1.2.3:7117"));
	CHECK(prints("10.1.2.3:80", "10.1.2.3:80"));
	CHECK(prints("::1", "[::1]:7117"));
	CHECK(prints("[fe80::2]:99", "[fe80::2]:99"));
	CHECK(address_parse("10.1.2.3:", &address) == -EINVAL);
	CHECK(address_parse("10.1.2.3:0", &address) == -EINVAL);
	CHECK(address_parse("10.1.2.3:65536", &address) == -EINVAL);
	CHECK(address_parse("[::1", &address) == -EINVAL);
	CHECK(address_parse("", &address) == -EINVAL);
}

static void test_blake2s(void)
{
	/* Leading hash bytes for the input 0, 1, 2, ..., with the key 0 to 31 and without a key. */
	static const struct { size_t length; unsigned char keyed[8], plain[8]; } known[] = {
		{ 0, { 0x48, 0xa8, 0x99, 0x7d, 0xa4, 0x07, 0x87, 0x6b }, { 0x69, 0x21, 0x7a, 0x30, 0x79, 0x90, 0x80, 0x94 } },
		{ 1, { 0x40, 0xd1, 0x5f, 0xee, 0x7c, 0x32, 0x88, 0x30 }, { 0xe3, 0x4d, 0x74, 0xdb, 0xaf, 0x4f, 0xf4, 0xc6 } },
		{ 63, { 0xc6, 0x53, 0x82, 0x51, 0x3f, 0x07, 0x46, 0x0d }, { 0xe5, 0x7c, 0xb7, 0x94, 0x87, 0xdd, 0x57, 0x90 } },
		{ 64, { 0x89, 0x75, 0xb0, 0x57, 0x7f, 0xd3, 0x55, 0x66 }, { 0x56, 0xf3, 0x4e, 0x8b, 0x96, 0x55, 0x7e, 0x90 } },
		{ 65, { 0x21, 0xfe, 0x0c, 0xeb, 0x00, 0x52, 0xbe, 0x7f }, { 0x1b, 0x53, 0xee, 0x94, 0xaa, 0xf3, 0x4e, 0x4b } },
		{ 128, { 0x0c, 0x31, 0x1f, 0x38, 0xc3, 0x5a, 0x4f, 0xb9 }, { 0x1f, 0xa8, 0x77, 0xde, 0x67, 0x25, 0x9d, 0x19 } },
		{ 129, { 0x46, 0xa7, 0x3a, 0x8d, 0xd3, 0xe7, 0x0f, 0x59 }, { 0x5b, 0xd1, 0x69, 0xe6, 0x7c, 0x82, 0xc2, 0xc2 } },
		{ 255, { 0x3f, 0xb7, 0x35, 0x06, 0x1a, 0xbc, 0x51, 0x9d }, { 0xf0, 0x3f, 0x57, 0x89, 0xd3, 0x33, 0x6b, 0x80 } },
	};
	unsigned char key[32], data[256], out[BLAKE2S_OUTBYTES];

	for (unsigned int i = 0; i < sizeof(data); i++)
		data[i] = (unsigned char)i;
	memcpy(key, data, sizeof(key));
	for (unsigned int i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
		blake2s(out, data, key, sizeof(out), known[i].length, sizeof(key));
		CHECK(!memcmp(out, known[i].keyed, 8));
		blake2s(out, data, NULL, sizeof(out), known[i].length, 0);
		CHECK(!memcmp(out, known[i].plain, 8));
	}
}

/* Does @line parse as @wanted? That has the options, then "|", then the operands. */
static bool parses_as(const char *shorts, const char *line, const char *wanted)
{
	static const struct option longs[] = { { "workers", required_argument, NULL, 'w' }, { 0 } };
	char words[128], got[128] = "", *argv[16] = { "command" };
	FILE *out = fmemopen(got, sizeof(got), "w");
	struct arguments scan = { 0 };
	int argc = 1, option;

	optind = 0;	/* makes getopt forget the previous line */
	getopt(1, argv, "+");
	snprintf(words, sizeof(words), "%s", line);
	for (char *word = strtok(words, " "); word; word = strtok(NULL, " "))
		argv[argc++] = word;
	while ((option = arguments_next(&scan, argc, argv, shorts, longs)) >= 0) {
		if (option == '?' || option == ':')
			fprintf(out, "%c(%s) ", option, scan.word);
		else
			fprintf(out, "%c%s ", option, optarg ? optarg : "");
	}
	fputc('|', out);
	for (int i = optind; argv[i]; i++)
		fprintf(out, " %s", argv[i]);
	fclose(out);
	if (strcmp(got, wanted))
		printf("# \"%s\" was parsed as \"%s\"\n", line, got);
	return !strcmp(got, wanted);
}

static void test_arguments(void)
{
	CHECK(parses_as("vj", "", "|"));
	CHECK(parses_as("vj", "--workers 100 FILE", "w100 | FILE"));
	CHECK(parses_as("vj", "FILE --workers 100", "w100 | FILE"));
	CHECK(parses_as("vj", "a -vj b --workers=3 - c", "v j w3 | a b - c"));
	CHECK(parses_as("vj", "a --nonsense b", "?(--nonsense) | a b"));
	/* An earlier operand is not the value of a last option. */
	CHECK(parses_as("vj", "FILE --workers", ":(--workers) | FILE"));
	/* "--" ends the options, and operands keep their order. */
	CHECK(parses_as("vj", "a -v b -- -j c", "v | a b -j c"));
	CHECK(parses_as("vj", "-- -v a", "| -v a"));
	CHECK(parses_as("vj", "a --", "| a"));
	/* Negative numbers are values and operands, but "kill -9 GPID" remains an error. */
	CHECK(parses_as("j", "n1.1 ttl -1 -j", "j | n1.1 ttl -1"));
	CHECK(parses_as("vj", "FILE --workers -1", "w-1 | FILE"));
	CHECK(parses_as("s:", "n1.1 -s 9 n1.2", "s9 | n1.1 n1.2"));
	CHECK(parses_as("s:", "-9 n1.1", "?(-9) | n1.1"));
	/* run: everything from the command on belongs to the command. */
	CHECK(parses_as("+dj", "-d ls -j -- --workers", "d | ls -j -- --workers"));
}

static void test_announcement(void)
{
	struct config config = { .cluster = "ours", .port = 7117 }, other = { .cluster = "theirs" };
	unsigned char key[CTM_KEY_LEN] = "key", wrong[CTM_KEY_LEN] = "kex";
	struct announcement a, b, got;
	unsigned char *bytes = (unsigned char *)&b;

	announcement_make(&a, &config, 5, key);
	CHECK(announcement_check(&a, sizeof(a), &config, key, &got));
	CHECK(!announcement_check(&a, sizeof(a), &config, wrong, &got));
	CHECK(!announcement_check(&a, sizeof(a), &other, key, &got));
	CHECK(!announcement_check(&a, sizeof(a) - 1, &config, key, &got));
	CHECK(!announcement_check(&a, 0, &config, key, &got));
	for (size_t i = 0; i < 8 * sizeof(a); i++) {
		b = a;
		bytes[i / 8] ^= (unsigned char)(1 << i % 8);
		CHECK(!announcement_check(&b, sizeof(b), &config, key, &got));
	}
	announcement_make(&a, &config, 0, key);
	CHECK(!announcement_check(&a, sizeof(a), &config, key, &got));
	config.port = 0;
	announcement_make(&a, &config, 5, key);
	CHECK(!announcement_check(&a, sizeof(a), &config, key, &got));
}

static const char *meant(const char *word)
{
	static const char *const words[] = { "up", "down", "ps", "peers", "status", "top", "migrate", "set" };
	struct suggestion nearest = { .word = word };

	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		suggestion_try(&nearest, words[i]);
	return nearest.best ? nearest.best : "";
}

static void test_nearest(void)
{
	CHECK(edit_distance("", "") == 0 && edit_distance("", "abc") == 3 && edit_distance("abc", "") == 3);
	CHECK(edit_distance("kitten", "sitting") == 3 && edit_distance("sitting", "kitten") == 3);
	CHECK(edit_distance("status", "stauts") == 1 && edit_distance("ab", "ba") == 1);
	CHECK(edit_distance("ca", "abc") == 3);		/* no letter is edited twice */
	CHECK(edit_distance("a word that is much longer than all of the table", "ps") == 48);
	CHECK(!strcmp(meant("stauts"), "status") && !strcmp(meant("migrat"), "migrate"));
	CHECK(!strcmp(meant("mig"), "migrate") && !strcmp(meant("tpo"), "top"));
	CHECK(!strcmp(meant("pers"), "peers") && !strcmp(meant("Ps"), "ps"));
	CHECK(!*meant("xy") && !*meant("frobnicate") && !*meant("") && !*meant("m"));
}

static bool details(uint32_t type, uint32_t node, const char *name, const char *text, const char *wanted)
{
	struct event event = { .type = type, .node = node };
	char detail[EVENT_DETAIL_MAX];

	strcpy(event.node_name, name);
	strcpy(event.text, text);
	return !strcmp(event_detail(&event, detail), wanted);
}

static void test_event(void)
{
	char text[16];

	CHECK(!strcmp(event_kind(CTM_NL_EV_PROCESS_MOVED, text), "moved"));
	CHECK(!strcmp(event_kind(CTM_NL_EV_PEER_DEAD, text), "dead"));
	CHECK(!strcmp(event_kind(4000000000, text), "type 4000000000"));
	CHECK(details(CTM_NL_EV_PROCESS_MOVED, 7, "beta", "moved", "to beta"));
	CHECK(details(CTM_NL_EV_PROCESS_FAILED, 7, "beta", "no room", "to beta: no room"));
	CHECK(details(CTM_NL_EV_PROCESS_FAILED, 0, "", "no such node", "no such node"));
	CHECK(details(CTM_NL_EV_PROCESS_ENDED, 0x1a2b, "", "ended", "on #00001a2b"));
	CHECK(details(CTM_NL_EV_PEER_DEAD, 7, "beta", "", ""));
	CHECK(details(EVENT_MISSED, 0, "", "lost", "lost"));
	CHECK(details(99, 7, "beta", "news", "news"));
}

/* Render the metrics as text. The caller frees it. */
static char *metrics_text(const struct metrics *metrics)
{
	size_t length;
	char *text = NULL;
	FILE *to = open_memstream(&text, &length);

	metrics_print(to, metrics);
	fclose(to);
	return text;
}

/* The name of a sample, up to its labels or its value. */
static size_t sample_name(const char *line)
{
	return strspn(line, "abcdefghijklmnopqrstuvwxyz0123456789_");
}

/* Expect optional labels, a space, and a number that ends the line. */
static bool sample_rest(const char *rest)
{
	char *end;

	if (*rest == '{') {
		do {
			rest++;
			rest += sample_name(rest);
			if (strncmp(rest, "=\"", 2))
				return false;
			for (rest += 2; *rest && *rest != '"' && *rest != '\n'; rest++)
				if (*rest == '\\' && !strchr("\\\"n", *++rest))
					return false;
			if (*rest++ != '"')
				return false;
		} while (*rest == ',');
		if (*rest++ != '}')
			return false;
	}
	if (*rest++ != ' ' || *rest < '0' || *rest > '9')
		return false;
	strtod(rest, &end);
	return *end == '\n';
}

/* Each metric family must appear once: its help and type first, then all its samples. */
static bool is_exposition(const char *text)
{
	char seen[16384] = "\n", name[128] = "", key[140];

	for (const char *line = text; *line; line = strchr(line, '\n') + 1) {
		if (!strncmp(line, "# HELP ", 7)) {
			size_t length = sample_name(line + 7);

			snprintf(name, sizeof(name), "%.*s", (int)length, line + 7);
			snprintf(key, sizeof(key), "\n%s\n", name);
			if (line[7 + length] != ' ' || strstr(seen, key))
				return false;
			strcat(seen, key + 1);
			line = strchr(line, '\n') + 1;
			snprintf(key, sizeof(key), "# TYPE %s ", name);
			if (strncmp(line, key, strlen(key)))
				return false;
			line += strlen(key);
			if (strncmp(line, "gauge\n", 6) && strncmp(line, "counter\n", 8))
				return false;
			if ((*line == 'c') != (strlen(name) > 6 && !strcmp(name + strlen(name) - 6, "_total")))
				return false;
			continue;
		}
		if (strncmp(line, name, strlen(name)) || sample_name(line) != strlen(name) ||
		    !sample_rest(line + strlen(name))) {
			printf("# no sample of %s: %.60s\n", name, line);
			return false;
		}
	}
	return true;
}

static bool has_line(const char *text, const char *line)
{
	char whole[256];

	snprintf(whole, sizeof(whole), "\n%s\n", line);
	return strstr(text, whole);
}

static void test_metrics(void)
{
	struct node node = {
		.up = true, .name = "alpha", .id = 1, .mode = "normal", .peers = 2, .tick = "ftrace",
		.load = { 40500, 81000, 70250, 5375, 1500, 512, 3 }, .ticks = 1ull << 40,
		.counters = { { "handoff_out", 7 }, { "of tomorrow", 1 }, { "tomorrow", 2 },
			      { "handoff_downtime_us", 1050000 } },
		.counter_count = 4,
	};
	struct peer peers[] = {
		{ .name = "beta", .id = 2, .state = CTM_NL_PEER_ALIVE, .age_ms = 1234, .accepting = true },
		{ .id = 0xabcdef01, .state = CTM_NL_PEER_DEAD },
	};
	struct ctm_info processes[] = {
		{ .gpid = CTM_GPID(1, 17), .home = 1, .host = 1, .state = CTM_STATE_RUNNING, .uid = 1000,
		  .home_name = "alpha", .comm = "a\"b\\c\nd\x1b", .cpu_ns = 1500000000, .rss = 4096 },
		{ .gpid = CTM_GPID(1, 18), .home = 1, .host = 2, .state = CTM_STATE_RUNNING },
	};
	struct store store = { .blocks = 12, .bytes = 1 << 20, .used = 2 << 20, .under = 3, .copied = 5 };
	struct metrics metrics = {
		.node = &node, .peers = peers, .peer_count = 2, .processes = processes, .process_count = 2,
		.store = &store,
	};
	char *text = metrics_text(&metrics);

	CHECK(is_exposition(text));
	CHECK(has_line(text, "continuum_up 1"));
	CHECK(has_line(text, "continuum_handoff_out_total 7") && has_line(text, "continuum_tomorrow_total 2"));
	CHECK(!strstr(text, "of tomorrow"));
	CHECK(has_line(text, "continuum_handoff_downtime_seconds_total 1.050000") &&
	      !strstr(text, "downtime_us"));
	CHECK(has_line(text, "continuum_blocks_held 12") &&
	      has_line(text, "continuum_blocks_used_bytes 2097152") &&
	      has_line(text, "continuum_blocks_under_replicated 3") &&
	      has_line(text, "continuum_blocks_copied_total 5"));
	CHECK(has_line(text, "continuum_ticks_total 1099511627776"));
	CHECK(has_line(text, "continuum_cpu_busy_ratio 0.70250"));
	CHECK(has_line(text, "continuum_memory_used_ratio 0.05375"));
	CHECK(has_line(text, "continuum_memory_available_bytes 536870912"));
	CHECK(has_line(text, "continuum_mode{mode=\"normal\"} 1") &&
	      has_line(text, "continuum_mode{mode=\"draining\"} 0"));
	CHECK(has_line(text, "continuum_peers{state=\"dead\"} 1") &&
	      has_line(text, "continuum_peer_up{peer=\"beta\"} 1") &&
	      has_line(text, "continuum_peer_up{peer=\"#abcdef01\"} 0"));
	CHECK(has_line(text, "continuum_peer_last_heard_seconds{peer=\"beta\"} 1.234"));
	CHECK(has_line(text, "continuum_processes{state=\"running\"} 1"));
	CHECK(!strstr(text, "gpid="));
	free(text);

	metrics.each_process = true;
	text = metrics_text(&metrics);
	CHECK(is_exposition(text));
	CHECK(has_line(text, "continuum_process_cpu_seconds_total{gpid=\"alpha.17\",uid=\"1000\","
			"comm=\"a\\\"b\\\\c\\nd?\"} 1.500000000"));
	CHECK(!strstr(text, "alpha.18") && !strstr(text, "#00000001.18"));
	free(text);

	node.up = false;
	text = metrics_text(&metrics);
	CHECK(is_exposition(text) && has_line(text, "continuum_up 0") && !strstr(text, "peer"));
	free(text);
	metrics.node = NULL;
	text = metrics_text(&metrics);
	CHECK(is_exposition(text) && has_line(text, "continuum_up 0") && !strstr(text, "_total"));
	free(text);
}

/* ---- top, rendered for a fake cluster ---- */

static struct node make_node(uint32_t peers)
{
	return (struct node){
		.up = true, .name = "alpha", .id = 1, .cluster = "demo", .mode = "normal", .peers = peers,
		.t_high = 180000, .t_low = 100000, .accepting = true,
		.load = { 40000, 120000, 90000, 15000, 1500, 2048, 3 },
	};
}

/* Make @count peers. The first is overloaded, and the second, if any, does not answer. */
static struct list make_peers(size_t count)
{
	struct peer *peers = calloc(count + 1, sizeof(*peers));

	for (size_t i = 0; i < count; i++) {
		peers[i] = (struct peer){
			.id = (uint32_t)i + 2, .state = i == 1 ? CTM_NL_PEER_SUSPECT : CTM_NL_PEER_ALIVE,
			.age_ms = 4200, .accepting = true, .compatible = true,
			.load = { 90000, i ? 30000 : 270000, 99000, 85000, 4000, 128, 12 },
		};
		snprintf(peers[i].name, sizeof(peers[i].name), "beta%zu", i + 1);
	}
	return (struct list){ .items = peers, .count = count };
}

static struct list make_processes(size_t count, uint32_t host, uint64_t cpu_ns)
{
	struct ctm_info *infos = calloc(count + 1, sizeof(*infos));

	for (size_t i = 0; i < count; i++) {
		infos[i] = (struct ctm_info){
			.gpid = CTM_GPID(1, count - i), .home = 1, .host = host, .state = CTM_STATE_RUNNING,
			.pid = 100, .uid = 4000000 + (uint32_t)i, .ttl = 32, .cpu_ns = cpu_ns * (i + 1),
			.rss = (i + 1) << 20, .home_name = "alpha", .comm = "simulate\x1b[2J",
		};
		snprintf(infos[i].host_name, CTM_NAME_MAX, host == 1 ? "alpha" : "beta%u", host - 1);
	}
	return (struct list){ .items = infos, .count = count };
}

/* Add the next second's sample: @processes on @host, each with 0.1 s more than the one before. */
static void next_sample(struct top *top, size_t peers, size_t processes, uint32_t host, unsigned int second)
{
	struct node node = make_node((uint32_t)peers + 1);
	struct list p = make_peers(peers), q = make_processes(processes, host, 100000000ull * second);

	CHECK(!top_sample(top, &node, &p, &q, 1000000000ull * second, 1800000000 + second));
	free(p.items);
	free(q.items);
}

/* Render the screen as lines without trailing blanks. The caller frees it. */
static char *picture(struct top *top, int rows, int cols)
{
	char *text = malloc((size_t)rows * (size_t)(cols + 1) + 1), *to = text;
	struct canvas canvas;

	if (canvas_init(&canvas, rows, cols))
		abort();
	top_draw(top, &canvas);
	for (int row = 0; row < rows; row++) {
		char *begin = to;

		for (int col = 0; col < cols; col++) {
			wchar_t ch = canvas.cells[row * cols + col].ch;

			if (ch < 0x20 || ch > 0x7e || canvas.cells[row * cols + col].tone >= TONES) {
				printf("# %dx%d: character %x\n", rows, cols, (unsigned int)ch);
				ktap_failures++;
			}
			*to++ = (char)ch;
		}
		while (to > begin && to[-1] == ' ')
			to--;
		*to++ = '\n';
	}
	*to = '\0';
	canvas_free(&canvas);
	return text;
}

static void expect_picture(struct top *top, int rows, int cols, const char *wanted)
{
	char *text = picture(top, rows, cols);

	if (strcmp(text, wanted)) {
		printf("# %dx%d:\n", rows, cols);
		for (char *line = text, *end; (end = strchr(line, '\n')); line = end + 1)
			printf("# |%.*s\n", (int)(end - line), line);
		ktap_failures++;
	}
	free(text);
}

static void test_top_picture(void)
{
	struct top top = { 0 };

	setenv("TZ", "UTC", 1);
	tzset();
	next_sample(&top, 2, 3, 1, 1);
	next_sample(&top, 2, 3, 1, 2);
	next_sample(&top, 2, 3, 2, 3);
	expect_picture(&top, 24, 80,
		       "demo  3 nodes  3 processes                                              08:00:03\n"
		       "NODE  PRESSURE                               HISTORY CPU% MEM%  RUN PROCS   FREE\n"
		       "alpha [||||||||            ] 120                 ---   90   15  1.5     3   2.0G\n"
		       "beta1 [||||||||||||||||||  ] 270                 ###   99   85  4.0    12   128M\n"
		       "beta2 suspect, heard 4.2s ago\n"
		       "\n"
		       "GPID    USER     STATE     HOST  HOPS  CPU%     CPU   RSS COMMAND\n"
		       "alpha.1 4000002  running   beta1    0  30.0   0.90s  3.0M simulate?[2J\n"
		       "alpha.2 4000001  running   beta1    0  20.0   0.60s  2.0M simulate?[2J\n"
		       "alpha.3 4000000  running   beta1    0  10.0   0.30s  1.0M simulate?[2J\n"
		       "\n"
		       "\n"
		       "\n"
		       "\n"
		       "\n"
		       "\n"
		       "\n"
		       "\n"
		       "EVENTS\n"
		       "08:00:03 moved   alpha.1 alpha -> beta1\n"
		       "08:00:03 moved   alpha.2 alpha -> beta1\n"
		       "08:00:03 moved   alpha.3 alpha -> beta1\n"
		       "\n"
		       "q quit  r reverse  sort:  c cpu  m memory  t time  g gpid  h host  o hops\n");
	expect_picture(&top, 12, 20,
		       "demo  3 nodes  3 pr~\n"
		       "NODE  PRESSURE\n"
		       "beta2 suspect, hear~\n"
		       "beta1 [||||||| ] 270\n"
		       "GPID    HOST   CPU%\n"
		       "alpha.1 beta1  30.0\n"
		       "alpha.2 beta1  20.0\n"
		       "alpha.3 beta1  10.0\n"
		       "\n"
		       "\n"
		       "\n"
		       "q quit  r reverse\n");
	expect_picture(&top, 3, 40,
		       "demo  3 nodes  3 processes      08:00:03\n"
		       "\n"
		       "q quit  r reverse  sort:  c cpu\n");
	expect_picture(&top, 1, 8, "demo  3~\n");
	top_trouble(&top, "the node is not up (continuumctl up)", 1800000004);
	expect_picture(&top, 6, 20,
		       "continuum   08:00:04\n"
		       "\n"
		       "the node is not up (\n"
		       "continuumctl up)\n"
		       "\n"
		       "q quit  r reverse\n");
	top_free(&top);
}

/* At any screen and cluster size, every cell must be printable. picture() checks that. */
static void test_top_sizes(void)
{
	static const struct { size_t peers, processes; } clusters[] = { { 0, 0 }, { 2, 3 }, { 300, 2000 } };

	for (size_t i = 0; i < sizeof(clusters) / sizeof(clusters[0]); i++) {
		struct top top = { 0 };

		for (unsigned int second = 1; second < 4; second++)
			next_sample(&top, clusters[i].peers, clusters[i].processes, second, second);
		for (int rows = 1; rows < 70; rows += rows < 30 ? 1 : 7)
			for (int cols = 1; cols < 300; cols += cols < 100 ? 3 : 31) {
				top_key(&top, "cmtghor"[(rows + cols) % 7]);
				top_key(&top, (int)TOP_UP + cols % 6);
				free(picture(&top, rows, cols));
			}
		top_free(&top);
	}
}

/* A node's activity must stay visible with long names in 20 columns. */
static void test_top_narrow(void)
{
	static struct top top;
	struct node node = make_node(3);
	struct list peers = make_peers(2), none = { 0 };
	char *text;

	snprintf(((struct peer *)peers.items)[0].name, CTM_NAME_MAX, "compute-17.rack-3");
	snprintf(((struct peer *)peers.items)[1].name, CTM_NAME_MAX, "compute-18.rack-3");
	((struct peer *)peers.items)[0].state = CTM_NL_PEER_SUSPECT;
	((struct peer *)peers.items)[1].state = CTM_NL_PEER_ALIVE;
	CHECK(!top_sample(&top, &node, &peers, &none, 1000000000, 1800000000));
	text = picture(&top, 24, 20);
	CHECK(strstr(text, "\ncompute-17.rack~   ?\n") && strstr(text, "\ncompute-18.rack~  30\n"));
	free(text);
	text = picture(&top, 24, 80);
	CHECK(strstr(text, "\ncompute-17.rack~ suspect, heard ") && strstr(text, "\ncompute-18.rack~ [|"));
	free(text);
	free(peers.items);
	top_free(&top);
}

/* The GPIDs that are shown, in order: "1 2 3". */
static const char *order_of(struct top *top, char text[64])
{
	char *lines = picture(top, 24, 80), *line = strstr(lines, "GPID");

	*text = '\0';
	while ((line = strchr(line, '\n')) && !strncmp(line + 1, "alpha.", 6)) {
		unsigned int sequence = (unsigned int)strtoul(line + 7, NULL, 10);

		snprintf(text + strlen(text), 64 - strlen(text), "%s%u", *text ? " " : "", sequence);
		line++;
	}
	free(lines);
	return text;
}

static void test_top_keys(void)
{
	struct top top = { 0 };
	char text[64];

	next_sample(&top, 2, 3, 1, 1);
	next_sample(&top, 2, 3, 1, 2);
	CHECK(!strcmp(order_of(&top, text), "1 2 3"));		/* by CPU: the first has most */
	CHECK(top.processes[0].permille == 300 && top.processes[2].permille == 100);
	CHECK(top_key(&top, 'r') && !strcmp(order_of(&top, text), "3 2 1"));
	CHECK(top_key(&top, 'g') && !strcmp(order_of(&top, text), "1 2 3"));
	CHECK(top_key(&top, 'r') && !strcmp(order_of(&top, text), "3 2 1"));
	CHECK(top_key(&top, 'm') && !strcmp(order_of(&top, text), "1 2 3"));
	CHECK(top_key(&top, TOP_DOWN) && !strcmp(order_of(&top, text), "1 2 3"));	/* all fit */
	CHECK(top_key(&top, 0) && top_key(&top, 'x') && !top_key(&top, 'q'));
	top_free(&top);

	top = (struct top){ .sort = SORT_GPID };
	next_sample(&top, 2, 100, 1, 1);
	free(picture(&top, 24, 80));
	CHECK(top_key(&top, TOP_DOWN) && top.first == 1);
	CHECK(top_key(&top, TOP_PAGE_DOWN) && top.first == 1 + (size_t)top.page);
	CHECK(top_key(&top, TOP_END) && top.first == 100 - (size_t)top.page);
	CHECK(top_key(&top, TOP_PAGE_DOWN) && top.first == 100 - (size_t)top.page);
	CHECK(top_key(&top, TOP_UP) && top.first == 99 - (size_t)top.page);
	CHECK(top_key(&top, TOP_HOME) && !top.first);
	top_key(&top, TOP_END);
	next_sample(&top, 2, 2, 1, 2);				/* most have ended */
	CHECK(!strcmp(order_of(&top, text), "1 2") && !top.first);
	top_free(&top);
}

static bool has_event(const struct top *top, uint32_t type, const char *subject, const char *detail)
{
	for (unsigned int i = 0; i < top->events && i < TOP_EVENTS; i++)
		if (top->event[i].type == type && !strcmp(top->event[i].subject, subject) &&
		    !strcmp(top->event[i].detail, detail))
			return true;
	return false;
}

static void test_top_events(void)
{
	struct event failed = { .type = CTM_NL_EV_PROCESS_FAILED, .gpid = CTM_GPID(1, 2), .node = 2,
				.node_name = "beta1", .text = "no room" };
	struct event moved = { .type = CTM_NL_EV_PROCESS_MOVED, .gpid = CTM_GPID(1, 2), .node = 2 };
	struct top top = { 0 };
	struct event round = failed;

	next_sample(&top, 1, 2, 1, 1);
	CHECK(!top.events);					/* the first sample has no events */
	next_sample(&top, 2, 3, 1, 2);
	CHECK(top.events == 2 && has_event(&top, CTM_NL_EV_PEER_SUSPECT, "beta2", "") &&
	      has_event(&top, CTM_NL_EV_PROCESS_STARTED, "alpha.3", "on alpha  simulate\x1b[2J"));
	next_sample(&top, 2, 2, 2, 3);
	CHECK(top.events == 5 && has_event(&top, CTM_NL_EV_PROCESS_MOVED, "alpha.1", "alpha -> beta1"));
	CHECK(has_event(&top, CTM_NL_EV_PROCESS_ENDED, "alpha.3", "on alpha  simulate\x1b[2J"));
	top_take_event(&top, &moved);				/* already shown by the sample */
	CHECK(top.events == 5);
	top_take_event(&top, &failed);
	CHECK(top.events == 6 && has_event(&top, CTM_NL_EV_PROCESS_FAILED, "alpha.2", "to beta1: no room"));
	round.type = CTM_NL_EV_PROCESS_ROUND;
	strcpy(round.text, "round 1");
	top_take_event(&top, &round);
	CHECK(top.events == 7 && has_event(&top, CTM_NL_EV_PROCESS_ROUND, "alpha.2", "to beta1: round 1"));
	for (unsigned int i = 0; i < 3 * TOP_EVENTS; i++)
		top_take_event(&top, &failed);
	free(picture(&top, 24, 80));
	top_free(&top);
}

static bool cleans(const char *from, const char *to)
{
	char text[64];

	snprintf(text, sizeof(text), "%s", from);
	text_clean(text);
	return !strcmp(text, to);
}

static void test_clean(void)
{
	static const char good[] = "gr\xc3\xb6\xc3\x9f\x65 \xe2\x82\xac \xf0\x9f\x8e\x84";

	CHECK(cleans("", "") && cleans("sh -c~", "sh -c~"));
	CHECK(cleans(good, good));
	CHECK(cleans("\x1b[2J\r\n\x7f", "?[2J???"));
	CHECK(cleans("a\xc2\x9b", "a??"));			/* a C1 control character */
	CHECK(cleans("cut \xe2\x82", "cut ??") && cleans("\xffz\xbf", "?z?"));
	CHECK(cleans("\xc0\xaf", "??") && cleans("\xed\xa0\x80", "???") && cleans("\xf4\x90\x80\x80", "????"));
}

static void test_shorten(void)
{
	char text[12];

	text_shorten(text, sizeof(text), "eleven\nlong");
	CHECK(!strcmp(text, "eleven?long"));
	text_shorten(text, sizeof(text), "file /a/long/path: full");
	CHECK(!strcmp(text, "file...full"));
}

/* The kernel's event for a process that names itself "\n\x1b[2J\xff". */
static void test_hostile_event(void)
{
	char buffer[1024], lines[] = "stop: a\x1b[2J\nnote: \xff\n";
	struct nlmsghdr *message = mnl_nlmsg_put_header(buffer);
	struct event event;

	mnl_nlmsg_put_extra_header(message, sizeof(struct genlmsghdr));
	mnl_attr_put_u32(message, CTM_EVENT_A_TYPE, CTM_NL_EV_PROCESS_FAILED);
	mnl_attr_put_strz(message, CTM_EVENT_A_TEXT, "process 7 (\n\x1b[2J\xff): cannot move");
	cluster_event(message, &event);
	CHECK(!strcmp(event.text, "process 7 (??[2J?): cannot move"));
	text_clean_lines(lines);
	CHECK(!strcmp(lines, "stop: a?[2J\nnote: ?\n"));
}

/* ---- peers ---- */

/* The peers for command_peers() to print. */
static struct peer shown[] = {
	{ .name = "worker-1", .address = { .bytes = { 192, 168, 10, 11 }, .length = 4, .port = CTM_PORT },
	  .state = CTM_NL_PEER_ALIVE, .mode = "draining", .accepting = true, .compatible = true,
	  .load = { .load = 12345, .pressure = 300000, .cpu = 100000, .mem = 100000, .processes = 1234,
		    .free_mib = 123456 } },
	{ .name = "worker-2", .address = { .bytes = { 192, 168, 10, 12 }, .length = 4, .port = 7118 },
	  .state = CTM_NL_PEER_SUSPECT, .accepting = true, .compatible = true },
};

/* A stub for the real function, which would query the kernel. */
int run_listing(int argc, char **argv, const struct listing *listing)
{
	(void)argc;
	(void)argv;
	listing->print(shown, sizeof(shown) / sizeof(shown[0]));
	return DONE;
}

/* Print to a file, so that the terminal's width has no effect. */
static void test_peers_fit(void)
{
	FILE *file = tmpfile();
	int before = dup(STDOUT_FILENO);
	char line[256];

	fflush(stdout);
	if (!file || before < 0 || dup2(fileno(file), STDOUT_FILENO) < 0)
		abort();
	command_peers(0, NULL);
	fflush(stdout);
	dup2(before, STDOUT_FILENO);
	close(before);
	rewind(file);
	for (int i = 0; i < 3; i++) {
		if (!fgets(line, sizeof(line), file))
			line[0] = '\0';
		CHECK(*line && strcspn(line, "\n") <= 80);
		if (i == 1)
			CHECK(!strncmp(line, "worker-1 192.168.10.11 ", 23));
		if (i == 2)
			CHECK(!strncmp(line, "worker-2 192.168.10.12:7118 suspect ", 36));
	}
	fclose(file);
}

/* ---- ps --tree ---- */

static struct tree family;

static void add_line(void *data, const struct ctm_tree_process *member, const char *text)
{
	char *lines = data;

	(void)member;
	strcat(strcat(lines, text), "\n");
}

static const char *drawn(const uint32_t (*pids)[2], uint32_t count)
{
	static char lines[65536];

	lines[0] = '\0';
	family.count = family.listed = count;
	for (uint32_t i = 0; i < count; i++) {
		family.list[i].pid = pids[i][0];
		family.list[i].ppid = pids[i][1];
		snprintf(family.list[i].comm, CTM_COMM_MAX, "%u", pids[i][0]);
	}
	tree_draw(&family, add_line, lines);
	return lines;
}

static void test_tree(void)
{
	static const uint32_t plain[][2] = { { 2, 0 }, { 3, 2 }, { 4, 2 }, { 5, 3 }, { 6, 3 }, { 9, 7 } };
	static const uint32_t circle[][2] = { { 2, 3 }, { 3, 2 }, { 4, 4 }, { 4, 4 }, { 0, 0 } };
	char *lines = calloc(1, CTM_TREE_MAX * (4 * CTM_TREE_MAX + 32));

	CHECK(!strcmp(drawn(plain, 6), " \\_ 2\n |   \\_ 3\n |   |   \\_ 5\n |   |   \\_ 6\n"
		      " |   \\_ 4\n \\_ 9\n"));
	/* An invalid tree is drawn too, with each process once. */
	CHECK(!strcmp(drawn(circle, 5), " \\_ 0\n \\_ 2\n     \\_ 3\n \\_ 4\n     \\_ 4\n"));
	CHECK(!strcmp(drawn(circle, 0), ""));
	family.listed = 1;
	family.count = 5;
	lines[0] = '\0';
	tree_draw(&family, add_line, lines);
	CHECK(!strcmp(lines, " \\_ 2\n \\_ (and 4 more)\n"));
	/* The maximum depth. */
	for (uint32_t i = 0; i < CTM_TREE_MAX; i++)
		family.list[i] = (struct ctm_tree_process){ .pid = i + 1, .ppid = i, .comm = "c" };
	family.count = family.listed = CTM_TREE_MAX;
	lines[0] = '\0';
	tree_draw(&family, add_line, lines);
	CHECK(strlen(strrchr(lines, '\\')) == 5 && strlen(lines) > 2 * CTM_TREE_MAX * CTM_TREE_MAX);
	free(lines);
}

/* ---- image ---- */

static struct sample sample;

static void digest_sample(struct digest *d, void (*build)(struct sample *s))
{
	build(&sample);
	digest_init(d);
	for (unsigned int i = 0; i < sample.n; i++)
		digest_record(d, sample_record(&sample, i));
}

static bool is_json(struct json_object *object, const char *text)
{
	const char *found = json_object_to_json_string_ext(object, JSON_C_TO_STRING_PLAIN |
							   JSON_C_TO_STRING_NOSLASHESCAPE);

	if (!strcmp(found, text))
		return true;
	printf("# %s\n", found);
	return false;
}

static bool is_member(const struct digest *d, size_t i, const char *text)
{
	char found[256];

	digest_member_text(json_object_array_get_idx(d->members, i), found, sizeof(found));
	if (!strcmp(found, text))
		return true;
	printf("# %s\n", found);
	return false;
}

#define TWO_FDS	"\"fds\":[{\"fd\":0,\"file\":0},{\"fd\":1,\"file\":7}]"

static void test_image_of_tree(void)
{
	struct json_object *fds;
	struct digest d;

	digest_sample(&d, sample_tree);
	CHECK(json_object_array_length(d.members) == SAMPLE_MEMBERS);
	CHECK(is_member(&d, SAMPLE_LEADER, "2       parent 1, group 2, session 1: 2 threads, /bin/prg"));
	CHECK(is_member(&d, SAMPLE_CHILD, "41      parent 2, group 2, session 1: 1 thread, /bin/prg"));
	CHECK(is_member(&d, SAMPLE_ZOMBIE, "42      parent 2, group 2, session 1: ended with 3"));
	CHECK(is_member(&d, SAMPLE_GRANDCHILD,
			"43      parent 41, group 43, session 43: 2 threads, /bin/prg"));
	CHECK(is_member(&d, SAMPLE_HELPER, "46      parent 41, group 46, session 1: the number of a group, session or lost parent"));
	CHECK(is_json(json_object_array_get_idx(d.members, SAMPLE_GRANDCHILD),
		      "{\"pid\":43,\"ppid\":41,\"pgid\":43,\"sid\":43,\"kind\":\"live\",\"status\":0,"
		      "\"threads\":2,\"exe\":\"/bin/prg\",\"areas\":2," TWO_FDS "}"));
	CHECK(is_json(json_object_array_get_idx(d.members, SAMPLE_ZOMBIE),
		      "{\"pid\":42,\"ppid\":2,\"pgid\":2,\"sid\":1,\"kind\":\"zombie\",\"status\":768,"
		      "\"threads\":0,\"exe\":\"\",\"areas\":0,\"fds\":[]}"));
	/* Files are listed for the leader only. Everything else covers all members. */
	json_object_object_get_ex(json_object_array_get_idx(d.files, 0), "fds", &fds);
	CHECK(is_json(fds, "[0]"));
	CHECK(d.areas == 4 + 3 * 2 && d.signals == 4 && d.terminal && !strcmp(d.cwd, "/home"));
	digest_free(&d);
}

static void test_image(void)
{
	struct ctm_rec_task *task;
	struct ctm_rec_next *n;
	struct digest d;

	digest_sample(&d, sample_build);
	CHECK(!json_object_array_length(d.members) && json_object_array_length(d.files) == 16 && d.semaphores == 1);
	CHECK(!strcmp(d.exe, "/bin/prg") && d.areas == 4 && d.signals == 1 && d.cpu_ns == 12000000);
	/* A NEXT record for an unknown PID, and a name with terminal escapes. */
	n = (void *)(sample_add(&sample, CTM_REC_NEXT, sizeof(*n)));
	n->pid = 7;
	digest_record(&d, sample_record(&sample, sample.n - 1));
	digest_record(&d, sample_find(&sample, CTM_REC_FD, 0));
	digest_record(&d, sample_find(&sample, CTM_REC_VMA, 0));
	CHECK(d.areas == 5 && !d.member);
	digest_free(&d);
	digest_init(&d);
	task = (void *)(sample_find(&sample, CTM_REC_TASK, 0) + 1);
	memcpy(task->paths + task->cwd_len, "/\033[2Jx\xff\n", 8);
	digest_record(&d, sample_find(&sample, CTM_REC_TASK, 0));
	CHECK(!strcmp(d.exe, "/?[2Jx??") && !strcmp(d.cwd, "/home"));
	digest_free(&d);
}

/* ---- report ---- */

static void take_line(struct report *report, const char *event, const char *gpid, const char *node,
		      int64_t ms, const char *text)
{
	struct json_object *line = json_object_new_object();

	json_object_object_add(line, "time_ms", json_object_new_int64(ms));
	json_object_object_add(line, "event", json_object_new_string(event));
	json_object_object_add(line, "gpid", json_object_new_string(gpid));
	json_object_object_add(line, "node", json_object_new_string(node));
	json_object_object_add(line, "text", json_object_new_string(text));
	json_object_object_add(line, "pressure", json_object_new_double(40));
	json_object_object_add(line, "cpu_pct", json_object_new_double(20));
	CHECK(!report_take(report, line));
	json_object_put(line);
}

/* Render the report as text. The caller frees it. */
static char *report_text(struct report *report)
{
	size_t length;
	char *text = NULL;
	FILE *to = open_memstream(&text, &length);

	report_finish(report);
	report_draw(report, to);
	fclose(to);
	return text;
}

/* Count the occurrences of @what. */
static unsigned int times(const char *text, const char *what)
{
	unsigned int n = 0;

	for (; (text = strstr(text, what)); text++)
		n++;
	return n;
}

static void test_report(void)
{
	const int64_t noon = 1790078400000, day = 86400000;	/* 2026-09-22 12:00 UTC */
	struct report report = { 0 };
	char node[CTM_NAME_MAX], gpid[CONTINUUM_GPID_MAX];
	char *text;

	/* Labels must distinguish nodes. Names must be escaped, and repeated after a long stay. */
	take_line(&report, "sample", "", "a.example.org", noon, "");
	take_line(&report, "sample", "", "b.example.org", noon, "");
	take_line(&report, "sample", "", "b.example.com", noon + 1000, "");
	take_line(&report, "started", "a.example.org.1", "a.example.org", noon, "");
	take_line(&report, "at", "a.example.org.1", "a.example.org", noon, "<&\xff\xef\xbf\xbe\x1b");
	take_line(&report, "moved", "a.example.org.1", "b.example.org", noon + day / 2, "moved");
	take_line(&report, "signal", "a.example.org.1", "b.example.org", noon + day / 2, "USR1");
	take_line(&report, "missed", "", "", noon + day, "");
	text = report_text(&report);
	CHECK(strstr(text, ">a<title>a.example.org</title>"));
	CHECK(strstr(text, ">b.example.org<title>") && strstr(text, ">b.example.com<title>"));
	CHECK(times(text, ">a.1 &lt;&amp;?" "?" "?" "?" "?</text>") == 2);	/* 3-byte noncharacter */
	CHECK(strstr(text, "2026-09-22 12:00:00 to 2026-09-23 12:00:00 UTC"));
	CHECK(strstr(text, ">Sep 23</text>") && !strstr(text, ">00:00</text>"));
	CHECK(times(text, "class=\"signal\"") == 2 && !strstr(text, "Not drawn"));
	CHECK(strstr(text, "one sample: pressure 40, CPU 20 %"));
	free(text);
	report_free(&report);

	/*
	 * Exits reported by the home node or found by a sample, and a host that dies with a
	 * process.
	 */
	take_line(&report, "at", "a.1", "a", noon, "sh");
	take_line(&report, "at", "a.2", "b", noon, "sh");
	take_line(&report, "dead", "", "b", noon + 1000, "");
	CHECK(report_follows(&report, "a.1") && !report_follows(&report, "a.3"));
	take_line(&report, "gone", "a.1", "a", noon + 2000, "signal");
	take_line(&report, "ended", "a.1", "a", noon + 3000, "signal 9");
	take_line(&report, "ended", "a.2", "b", noon + 4000, "host lost");
	CHECK(!report_follows(&report, "a.1"));
	text = report_text(&report);
	CHECK(strstr(text, "<title>a.1: ended: signal</title></rect>") && !strstr(text, "signal 9"));
	CHECK(strstr(text, "<title>a.2: ended: host lost</title></path>"));
	CHECK(strstr(text, ">dead</text>") && times(text, "class=\"veil\"") == 1);
	free(text);
	report_free(&report);

	/* More nodes than can be drawn, with long names that have no dot. */
	for (unsigned int i = 0; i < 70; i++) {
		snprintf(node, sizeof(node), "a-very-long-name-of-a-node-%02u", i);
		snprintf(gpid, sizeof(gpid), "%s.1", node);
		take_line(&report, "started", gpid, node, noon + i, "");
	}
	text = report_text(&report);
	CHECK(times(text, "class=\"node\"") == 64);
	CHECK(strstr(text, "Not drawn: 58 more processes") && strstr(text, "Not drawn: 6 more nodes"));
	CHECK(strstr(text, ">a-very-long-\u2026f-a-node-07<title>a-very-long-name-of-a-node-07</title>"));
	free(text);
	report_free(&report);
}

/* Print all metrics, with these counters, for selftests/tools/dashboard. */
static int print_metrics(char **counters)
{
	struct node node = { .up = true, .name = "alpha", .id = 1, .mode = "normal" };
	struct peer peer = { .name = "beta", .id = 2, .state = CTM_NL_PEER_ALIVE };
	struct ctm_info process = { .gpid = CTM_GPID(1, 1), .home = 1, .host = 1, .state = CTM_STATE_RUNNING };
	struct store store = { 0 };
	struct metrics metrics = {
		.node = &node, .peers = &peer, .peer_count = 1, .processes = &process, .process_count = 1,
		.store = &store, .each_process = true,
	};

	for (; *counters; counters++) {
		if (node.counter_count == CLUSTER_COUNTERS_MAX)
			return 1;
		snprintf(node.counters[node.counter_count++].name, sizeof(node.counters[0].name), "%s",
			 *counters);
	}
	metrics_print(stdout, &metrics);
	return 0;
}

struct relay relay;

static void store_node(uint64_t id, uint32_t type)
{
	const struct node_record node = { .type = type, .born_ns = 1 };

	records_store(&(struct frame_head){ .type = FRAME_NODE, .node = id, .size = sizeof(node) },
		      &node);
}

/* A job looks at more files than the relay keeps. Those that it has open must stay known. */
static void test_view_records(void)
{
	const uint64_t many = 1200000, every = 100000;

	for (uint64_t id = 1; id <= many; id++) {
		const struct file_record file = { .node = id };

		if (id % every == 0)
			records_store(&(struct frame_head){ .type = FRAME_FILE, .node = id,
							    .size = sizeof(file) }, &file);
		store_node(id, id % every == 1 ? S_IFDIR : S_IFREG);
	}
	for (uint64_t id = every; id <= many; id += every)
		CHECK(records_birth(id) && records_birth(id - every + 1));
	CHECK(!records_birth(2));
}

static const struct ktap_test tests[] = {
	{ "gpid", test_gpid },
	{ "base64", test_base64 },
	{ "config", test_config },
	{ "machine", test_machine },
	{ "order", test_start_request },
	{ "signals", test_signals },
	{ "filter", test_filter },
	{ "address", test_address },
	{ "blake2s", test_blake2s },
	{ "announcement", test_announcement },
	{ "nearest", test_nearest },
	{ "options after operands", test_arguments },
	{ "event", test_event },
	{ "metrics", test_metrics },
	{ "picture of top", test_top_picture },
	{ "sizes of top", test_top_sizes },
	{ "narrow top", test_top_narrow },
	{ "keys of top", test_top_keys },
	{ "events of top", test_top_events },
	{ "report", test_report },
	{ "names", test_clean },
	{ "long messages", test_shorten },
	{ "an event of a hostile name", test_hostile_event },
	{ "peers fit on a screen", test_peers_fit },
	{ "tree", test_tree },
	{ "records of a view", test_view_records },
	{ "image", test_image },
	{ "image of a tree", test_image_of_tree },
};

int main(int argc, char **argv)
{
	if (argc > 1 && !strcmp(argv[1], "metrics"))
		return print_metrics(argv + 2);
	return ktap_run(tests, sizeof(tests) / sizeof(tests[0]));
}
