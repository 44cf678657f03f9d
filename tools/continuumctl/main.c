// SPDX-License-Identifier: GPL-2.0
/*
 * The entry point of continuumctl: the command table and the help texts.
 */
#include <stdio.h>
#include <string.h>

#include "continuumctl/util/ctl.h"
#include "continuumctl/util/outcome.h"
#include "continuumctl/util/suggest.h"

#define SELECTION_HELP \
	"  -u, --user USER  all processes of a user\n" \
	"  --family GPID    that process and all that descend from it\n" \
	"  --all            all processes; without being root: all of one's own\n"

#define ACTS	true	/* -j prints an outcome object; see outcome.h */
#define SHOWS	false	/* the command has its own output format */

static const struct command commands[] = {
	{ "up", "[-j] [--module FILE] [ADDR[:PORT]...]", "load the module, start the daemon, join the configured seeds",
	  "  --module FILE   load this file instead of the installed module;\n"
	  "                  also CONTINUUM_MODULE in the environment\n"
	  "  ADDR[:PORT]     join the cluster through these nodes, too\n", command_up, ACTS },
	{ "down", "[-j] [--keep]", "leave the cluster, stop the daemon, unload the module",
	  "  --keep          leave the module loaded\n"
	  "\n"
	  "Refuses with a list while processes live here.\n", command_down, ACTS },
	{ "join", "[-j] ADDR[:PORT]...", "join the cluster through these nodes", NULL, command_join, ACTS },
	{ "leave", "[-j] [NODE]", "leave the cluster; the node stays up, alone",
	  "With NODE: forget this peer, which must be dead or have left.\n", command_leave, ACTS },
	{ "reload", "[-j]", "read continuum.conf and the keys again", NULL, command_reload, ACTS },
	{ "drain", "[-j] [--force] [off]", "move away what runs here, accept nothing",
	  "  --force         also processes that are pinned\n"
	  "  off             no more of that\n"
	  "\n"
	  "Names descriptors that stay behind here, says where the processes went, and\n"
	  "fails with a list when some are left.\n", command_drain, ACTS },
	{ "set", "[-j] KEY VALUE... | GPID pin|ttl|lease VALUE", "change settings of this node until the next up or reload, or of a process",
	  "  accept on|off      may processes land here\n"
	  "  allow_root on|off  may processes of root land here\n"
	  "  blocks_node_mib N  MiB of blocks that it holds (0: as the module was told, else a\n"
	  "                     quarter of its memory), and of these ...\n"
	  "  blocks_owner_mib N   ... for each family and each user (0: the same, else half)\n"
	  "  encrypt on|off     must be the same in the whole cluster\n"
	  "  family_budget N    processes of a family that began here, in the cluster (4096)\n"
	  "  t_high P, t_low P  pressures, 0 to 300: above t_high (180) the node sends a\n"
	  "                     process away, to one that is below t_low (100)\n"
	  "  valve on|off       may it do that, or what the watchdog says, by itself\n"
	  "  watchdog on|off    also when its CPUs are more than 90 % busy, and ...\n"
	  "  watchdog_contention on|off   ... more tasks are runnable than it has CPUs\n"
	  "\n"
	  "  GPID pin on|off    the cluster does not move it by itself\n"
	  "  GPID ttl N         hops without useful work\n"
	  "  GPID lease T|off   CPU time without useful work\n", command_set, ACTS },
	{ "get", "[-j] [KEY] | NAME...", "show the settings of this node, or the content of blocks",
	  "Of blocks, as cat.\n", command_get, SHOWS },
	{ "genkey", "", "print a new cluster key", NULL, command_genkey, SHOWS },
	{ "status", "[-j]", "this node", NULL, command_status, SHOWS },
	{ "peers", "[-j]", "the other nodes of the cluster", NULL, command_peers, SHOWS },
	{ "ps", "[-a] [--tree] [-j] [GPID...]", "the processes of the cluster",
	  "  -a      with those that have ended\n"
	  "  --tree  with what each consists of: its first process, and what that has forked;\n"
	  "          PID is on the host, NSPID what they see themselves\n", command_ps, SHOWS },
	{ "top", "", "nodes, processes and what happens, on a screen",
	  "  q, Ctrl-C          the end\n"
	  "  c m t g h o        sort by CPU, memory, CPU time, GPID, host, hops\n"
	  "  r                  the other way round\n"
	  "  arrows, page keys  through the processes\n", command_top, SHOWS },
	{ "events", "[-j] [--since [STREAM:]N]", "what happens, as it happens",
	  "  -s, --since N  first those behind number N, as far as the module keeps them\n"
	  "                 (1,024); 0: all of these. STREAM, as -j has it: if the module was\n"
	  "                 loaded anew since then, that is told\n"
	  "\n"
	  "A line an event, until Ctrl-C: moves that begin here, ends of processes that are\n"
	  "at home here, changes of peers, as this node learns of them.  -j: a JSON object a\n"
	  "line.  \"missed\" says which are lost.\n",
	  command_events, SHOWS },
	{ "trace", "[-j] [-d TIME] [-n MOVES] [GPID]", "what moves, signals and ticks cost, in histograms",
	  "  -d, --duration TIME  so long: 10s, 5m; else until Ctrl-C\n"
	  "  -n, --moves N        until so many moves were done, that leave or land here\n"
	  "  GPID                 only of this process\n"
	  "\n"
	  "Of what happens on this node: a line for each move, with the time of each of its\n"
	  "phases, and at the end histograms of them all.  Needs root, and a kernel with BTF.\n",
	  command_trace, SHOWS },
	{ "metrics", "[-p] [-o FILE]", "this node and its peers, for Prometheus",
	  "  -p, --processes    a line, too, for each process that is here\n"
	  "  -o, --output FILE  into this file, which is replaced as a whole\n"
	  "\n"
	  "The text exposition format.  A node that is down is continuum_up 0, no failure.\n",
	  command_metrics, SHOWS },
	{ "report", "[-d TIME] [-o FILE] [-r FILE] [RECORD...]", "a picture of what happened (SVG)",
	  "  -d, --duration TIME  watch so long: 10s, 5m; else until Ctrl-C\n"
	  "  -o, --output FILE    the picture; else on standard output\n"
	  "  -r, --record FILE    what it was made of, too, as JSON lines\n"
	  "  RECORD               do not watch, draw this: of --record, or of events -j, which\n"
	  "                       has no loads; -: standard input\n"
	  "\n"
	  "The load of each node, and processes as lines that go from node to node.  Moves\n"
	  "and signals that this node is not told of show within a second, or not.\n", command_report, SHOWS },
	{ "run", "[--to NODE] [--pin] [--ttl N] [--lease T] [--linger] [--ipc] [--home-fs]\n                           [--own-sockets] [-d [-j]] [--] COMMAND...",
	  "start a process",
	  "  --to NODE     move it there at once (a node, any)\n"
	  "  --pin         the cluster does not move it by itself\n"
	  "  --ttl N       hops without useful work (32)\n"
	  "  --lease T     CPU time without useful work: 500ms, 10s, 5m, 1h\n"
	  "  --linger      what the command leaves behind lives on after it\n"
	  "  --ipc         it has System V shared memory and semaphores, and a /dev/shm, of its\n"
	  "                own, which move\n"
	  "  --own-sockets unix sockets that it binds are for itself, and move; else they\n"
	  "                stay here, for the programs of this node\n"
	  "  --home-fs     paths are those of this node, wherever it is moved\n"
	  "  -d, --detach  do not wait: print the GPID; input is /dev/null, output that\n"
	  "                would go to the terminal or a pipe goes to \"logs\"\n"
	  "  -j, --json    with -d: the GPID as JSON\n"
	  "\n"
	  "The exit status is the command's, 128+N for signal N, 125 when Continuum\n"
	  "failed, 126 and 127 when the command could not be executed or found.\n", command_run, SHOWS },
	{ "migrate", "[-j] [--cluster] GPID [NODE|any|home]", "move a process",
	  "  --cluster   count it as a hop that the cluster decided: for schedulers (root)\n"
	  "\n"
	  "Prints GPID NODE downtime_us=N total_us=N bytes=N when it runs at its new host.\n",
	  command_migrate, SHOWS },
	{ "kill", "[-j] [-s SIG] [-u USER] [--family GPID] [--all] [GPID...]",
	  "send a signal to processes, wherever they are",
	  "  -s SIG           name or number (TERM); 0 only checks\n"
	  SELECTION_HELP
	  "\n"
	  "Fails with \"unconfirmed\" when no acknowledgement comes within 10 s: it may or\n"
	  "may not have arrived.\n", command_kill, ACTS },
	{ "wait", "[-j] GPID", "wait for the end of a process",
	  "The exit status is the process's, as that of run.\n", command_wait, SHOWS },
	{ "explain", "[-j] GPID [NODE]", "what would stop or slow a move", NULL, command_explain, SHOWS },
	{ "suspend", "[-j] [-u USER] [--family GPID] [--all] [GPID...]", "freeze processes",
	  SELECTION_HELP, command_suspend, ACTS },
	{ "resume", "[-j] [-u USER] [--family GPID] [--all] [GPID...]", "let suspended processes go on",
	  SELECTION_HELP, command_resume, ACTS },
	{ "recover", "[-j] GPID", "end a limbo: this copy is the one that counts",
	  "For a process that ps shows in limbo: its host was lost in the middle of a move,\n"
	  "or does not answer. The copy at the source runs on from where it was stopped; if\n"
	  "the source does not answer, the one that has landed does; if there is none, the\n"
	  "process ends as \"host lost\". Work done elsewhere since then may be done twice:\n"
	  "first try to bring back the node that does not answer.\n", command_recover, ACTS },
	{ "checkpoint", "[-j] GPID FILE | GPID --blocks", "keep a process in a file, or in the cluster",
	  "  --blocks  in blocks of the cluster: prints an id for restore --blocks, image --blocks\n"
	  "            and drop --checkpoint. They are pinned by the caller's user until then\n"
	  "\n"
	  "The process runs on. FILE is written whole or not at all; who can read it can read\n"
	  "the memory of the process. Open files are named in it, not kept (but for removed ones): they have to be\n"
	  "there when it is restored. Run it on the node that has the process.\n", command_checkpoint, ACTS },
	{ "restore", "[--as-new] [-d [-j]] FILE | --blocks ID", "a process of a checkpoint runs on",
	  "  --blocks ID   of one that checkpoint --blocks has made, on any node\n"
	  "  --as-new      another process, with a GPID of its own, even if the first one lives\n"
	  "  -d, --detach  do not wait: print the GPID; input is /dev/null, output that went to\n"
	  "                a terminal or a pipe goes to \"logs\"\n"
	  "  -j, --json    with -d: the GPID as JSON\n"
	  "\n"
	  "Its home is this node, its streams are those of this command where they were a\n"
	  "pipe or a terminal. The exit status is that of the process, 125 when Continuum failed.\n",
	  command_restore, SHOWS },
	{ "image", "[-j] FILE | --blocks ID", "is a checkpoint whole, and what is in it", NULL, command_image, SHOWS },
	{ "logs", "GPID", "what a process that was started with run -d has written", NULL,
	  command_logs, SHOWS },
	{ "put", "[-j] [--copies N] [--chunk SIZE] [--family] FILE...",
	  "store files as blocks in the cluster, and print their names",
	  "  --copies N     nodes that hold each block (2)\n"
	  "  --chunk SIZE   cut files into blocks of that size: 64K, 1M; without it a file is\n"
	  "                 one block, of up to 4 MiB\n"
	  "  --family       they belong to the process in which this runs, and go with it;\n"
	  "                 else they are pinned by the caller's user until drop\n"
	  "\n"
	  "FILE - is standard input. The name of a block is the BLAKE2s hash of its content.\n",
	  command_put, SHOWS },
	{ "cat", "NAME...", "the content of blocks, one after another", NULL, command_cat, SHOWS },
	{ "pin", "[-j] [--copies N] NAME...", "keep blocks until drop, whoever else owns them", NULL, command_pin, ACTS },
	{ "drop", "[-j] [--family | --all] [--checkpoint] NAME...", "give up what put and pin keep for this user",
	  "  --family       what the process in which this runs owns\n"
	  "  --all          whoever owns it (root)\n"
	  "  --checkpoint   each NAME is the id of one: all of its blocks\n"
	  "\n"
	  "A block is gone when nobody owns it any more.\n", command_drop, ACTS },
	{ "locate", "[-j] NAME", "the nodes that hold a block", NULL, command_locate, SHOWS },
	{ "blocks", "[-j] [--list [--node NODE]]", "what the nodes hold of blocks, or which blocks there are",
	  "  -l, --list     the blocks that the caller may read, root: all\n"
	  "  --node NODE    those of which this node has a copy\n"
	  "\n"
	  "A block of the list has its size, the NODES that hold it, the processes that it goes\n"
	  "with (FAMILY), and the users that have PINNED it: each of these may drop it.\n"
	  "\n"
	  "USED counts whole pages, QUOTA is for all blocks of a node, OWNER of that for each\n"
	  "family and each user. UNDER: blocks that a node which should hold them does not,\n"
	  "yet. MOVING: being sent or received. COPIED, DROPPED: by repair and rebalancing.\n",
	  command_blocks, SHOWS },
	{ "wordcount", "[-v] [-j] [--chunk SIZE] [--workers N] [--timeout T] FILE",
	  "count the words of a file, all over the cluster",
	  "  --chunk SIZE   of the blocks into which the file is cut (1M), up to 4M\n"
	  "  --workers N    processes that count them (1000), up to 4096\n"
	  "  --timeout T    a worker that takes longer is destroyed, and its work done by\n"
	  "                 another (5m): 500ms, 10s, 5m, 1h\n"
	  "  -v, --verbose  on standard error, the time of each phase and each node's share\n"
	  "\n"
	  "Prints what \"wc -w FILE\" prints in the C locale. FILE - is standard input.\n",
	  command_wordcount, SHOWS },
	{ "map", "[-v] --command CMD [--chunk SIZE] [--workers N] [--timeout T] FILE",
	  "run a command over the pieces of a file, all over the cluster",
	  "  --command CMD  run by a shell for each piece, which is its standard input\n"
	  "  --chunk SIZE   of a piece (1M), up to 4M; it ends with a line, and is longer\n"
	  "                 where a line is, up to 4 MiB\n"
	  "  --workers N    processes that share the pieces (100), up to 4096\n"
	  "  --timeout T    a worker that takes longer is destroyed, and its work done by\n"
	  "                 another (never): 500ms, 10s, 5m, 1h\n"
	  "  -v, --verbose  on standard error, the time of each phase and each node's share\n"
	  "\n"
	  "Prints what the commands put out, in the order of the file. What they write to\n"
	  "standard error follows a line that names the piece; CONTINUUM_CHUNK is its number.\n"
	  "The exit status is the highest of the commands (a grep that finds nothing in one of\n"
	  "the pieces: 1), 125 when Continuum failed. A command whose node dies runs again.\n",
	  command_map, SHOWS },
	{ "check", "[-j]", "is this machine fit to be a node", NULL, command_check, SHOWS },
	{ "version", "[-j]", "of this program and of the module", NULL, command_version, SHOWS },
};

#define COMMANDS	(sizeof(commands) / sizeof(commands[0]))

static void print_usage(FILE *to)
{
	fputs("usage: continuumctl COMMAND [ARGUMENT...]\n\n", to);
	for (size_t i = 0; i < COMMANDS; i++)
		fprintf(to, "  %-10s %s\n", commands[i].name, commands[i].summary);
	fputs("\n\"continuumctl COMMAND --help\" says more. -j, --json gives JSON.\n"
	      "Options may follow operands, except in run. \"--\" ends the options.\n", to);
}

static const struct command *find_command(const char *name)
{
	for (size_t i = 0; i < COMMANDS; i++)
		if (!strcmp(commands[i].name, name))
			return &commands[i];
	return NULL;
}

static int unknown_command(const char *name)
{
	struct nearest nearest = { .word = name };

	for (size_t i = 0; i < COMMANDS; i++)
		nearest_try(&nearest, commands[i].name);
	fprintf(stderr, "continuumctl: no command \"%s\"", name);
	if (nearest.best)
		fprintf(stderr, "; did you mean \"%s\"?", nearest.best);
	fputs("\n\"continuumctl --help\" lists them.\n", stderr);
	return USAGE;
}

int main(int argc, char **argv)
{
	int status;

	if (argc < 2) {
		print_usage(stderr);
		return USAGE;
	}
	if (!strcmp(argv[1], "--help") || !strcmp(argv[1], "-h") || !strcmp(argv[1], "help")) {
		print_usage(stdout);
		return DONE;
	}
	current_command = find_command(!strcmp(argv[1], "--version") ? "version" : argv[1]);
	if (!current_command)
		return unknown_command(argv[1]);
	if (argc > 2 && (!strcmp(argv[2], "--help") || !strcmp(argv[2], "-h"))) {
		print_help(current_command);
		return DONE;
	}
	status = current_command->run(argc - 1, argv + 1);
	outcome_end(status);
	if (fflush(stdout) || ferror(stdout)) {
		perror("continuumctl: standard output");
		return status ? status : FAILED;
	}
	return status;
}
