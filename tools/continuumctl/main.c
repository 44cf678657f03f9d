// SPDX-License-Identifier: GPL-2.0
/*
 * The entry point of continuumctl: the command table and the help texts.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>

#include "continuumctl/util/ctl.h"
#include "continuumctl/util/outcome.h"
#include "continuumctl/util/suggest.h"

#define SELECTION_HELP \
	"  -u, --user USER  all processes of a user\n" \
	"  --family GPID    that process and all its descendants\n" \
	"  --all            all processes (for root), or all of your own\n"

#define ACTS	true	/* -j prints an outcome object; see outcome.h */
#define SHOWS	false	/* the command has its own output format */

static const struct command commands[] = {
	{ "up", "[-j] [--module FILE] [ADDR[:PORT]...]",
	  "load the module, start the daemon and join the configured seeds",
	  "  --module FILE   load FILE instead of the installed module\n"
	  "                  (default: $CONTINUUM_MODULE)\n"
	  "  ADDR[:PORT]     also join the cluster through these nodes\n",
	  command_up, ACTS },
	{ "down", "[-j] [--keep] [--force]",
	  "leave the cluster, stop the daemon and unload the module",
	  "  --keep          leave the module loaded\n"
	  "  --force         go down even if processes on other nodes lose something here\n"
	  "\n"
	  "If processes are still running on this node, it lists them and fails.\n",
	  command_down, ACTS },
	{ "join", "[-j] ADDR[:PORT]...", "join the cluster through these nodes", NULL, command_join, ACTS },
	{ "leave", "[-j] [NODE]",
	  "leave the cluster but keep the node up",
	  "With NODE, forget that peer instead. It must be dead or have left.\n",
	  command_leave, ACTS },
	{ "reload", "[-j]",
	  "reload continuum.conf and the keys",
	  NULL, command_reload, ACTS },
	{ "drain", "[-j] [--force] [--check] [--retire] | off",
	  "migrate all processes off this node and accept no new ones",
	  "  --force         also migrate pinned processes; with --retire, disregard files\n"
	  "                  on this node's disk that a process has closed\n"
	  "  --check         only say whether this node can reboot without losing work\n"
	  "  --retire        also give the processes that were started here another home, so\n"
	  "                  that this node can go away for good\n"
	  "  off             stop draining and accept processes again\n"
	  "\n"
	  "Prints where each process went and which descriptors stay on this node.\n"
	  "If some processes cannot leave, it lists them and fails. It also fails if a process\n"
	  "that was started here would lose something in this node's reboot: a terminal, a pipe\n"
	  "to a program outside, a connection or a lock.\n",
	  command_drain, ACTS },
	{ "set", "[-j] KEY VALUE... | GPID pin|ttl|lease VALUE",
	  "change settings of this node or of a process",
	  "Node settings last until the next \"up\" or \"reload\":\n"
	  "  accept on|off       accept incoming processes\n"
	  "  allow_root on|off   accept incoming processes of root\n"
	  "  blocks_node_mib N   block store quota of this node in MiB (0: the module\n"
	  "                      parameter, or else 3/8 of the memory)\n"
	  "  blocks_owner_mib N  quota for each family and each user in MiB (0: the module\n"
	  "                      parameter, or else a third of the node quota)\n"
	  "  encrypt on|off      encrypt connections; must be the same on all nodes\n"
	  "  family_budget N     cluster-wide process limit of a family started here (4096)\n"
	  "  home_timeout T      how long processes here wait for an absent home (1h)\n"
	  "  max_downtime T      the downtime that migrations from here aim for (300ms)\n"
	  "  t_high P, t_low P   pressure thresholds, 0 to 300: a node above t_high (180)\n"
	  "                      migrates a process to a node below t_low (100)\n"
	  "  valve on|off        balance the load automatically (thresholds and watchdog)\n"
	  "  watchdog on|off     also migrate when the CPUs are more than 90 % busy\n"
	  "  watchdog_contention on|off\n"
	  "                      the watchdog also requires more runnable tasks than CPUs\n"
	  "\n"
	  "Process settings:\n"
	  "  GPID pin on|off     exclude the process from automatic migration\n"
	  "  GPID ttl N          hops allowed without useful work\n"
	  "  GPID lease T|off    CPU time allowed without useful work\n",
	  command_set, ACTS },
	{ "get", "[-j] [KEY] | NAME...",
	  "show the settings of this node, or the content of blocks",
	  "With block names, it does the same as \"cat\".\n",
	  command_get, SHOWS },
	{ "genkey", "", "print a new cluster key", NULL, command_genkey, SHOWS },
	{ "status", "[-j]",
	  "show the state of this node",
	  NULL, command_status, SHOWS },
	{ "peers", "[-j]",
	  "list the other nodes of the cluster",
	  NULL, command_peers, SHOWS },
	{ "ps", "[-a] [--tree] [-j] [GPID...]",
	  "list the processes of the cluster",
	  "  -a      include processes that have ended\n"
	  "  --tree  show the members of each: its first process and the descendants;\n"
	  "          PID is the pid on the host, NSPID the pid that a member sees itself\n",
	  command_ps, SHOWS },
	{ "whereami", "[-j]",
	  "print the GPID and the host of the calling process",
	  "Run this inside a process, where hostname(1) names its home on every node.\n",
	  command_whereami, SHOWS },
	{ "top", "",
	  "show nodes, processes and events on a live screen",
	  "  q, Ctrl-C          quit\n"
	  "  c m t g h o        sort by CPU, memory, CPU time, GPID, host or hops\n"
	  "  r                  reverse the sort order\n"
	  "  arrows, page keys  scroll through the processes\n",
	  command_top, SHOWS },
	{ "events", "[-j] [--since [STREAM:]N]",
	  "print cluster events as they happen",
	  "  -s, --since N  first replay the events after number N from the module's history\n"
	  "                 (the last 1,024); 0 replays all of it. With STREAM, as printed\n"
	  "                 by -j, a reload of the module since then is reported\n"
	  "\n"
	  "Prints one line per event until Ctrl-C: migrations from this node, exits of\n"
	  "processes whose home is this node, and state changes of peers. With -j, each line\n"
	  "is a JSON object. A \"missed\" event reports that events were lost.\n",
	  command_events, SHOWS },
	{ "trace", "[-j] [-d TIME] [-n MOVES] [GPID]",
	  "measure migrations, signals and ticks, and print histograms",
	  "  -d, --duration TIME  stop after TIME, such as 10s or 5m (default: at Ctrl-C)\n"
	  "  -n, --moves N        stop after N migrations from or to this node\n"
	  "  GPID                 trace only this process\n"
	  "\n"
	  "Prints the duration of each phase of each migration on this node, and histograms\n"
	  "at the end. Requires root and a kernel with BTF.\n",
	  command_trace, SHOWS },
	{ "metrics", "[-p] [-o FILE]",
	  "print Prometheus metrics of this node and its peers",
	  "  -p, --processes    include metrics for each process on this node\n"
	  "  -o, --output FILE  replace FILE atomically instead of printing\n"
	  "\n"
	  "Uses the text exposition format. A node that is down is not an error: it is\n"
	  "reported as continuum_up 0.\n",
	  command_metrics, SHOWS },
	{ "report", "[-d TIME] [-o FILE] [-r FILE] [RECORD...]",
	  "draw a timeline of the cluster as SVG",
	  "  -d, --duration TIME  watch for TIME, such as 10s or 5m (default: until Ctrl-C)\n"
	  "  -o, --output FILE    write the SVG to FILE instead of standard output\n"
	  "  -r, --record FILE    also save the data to FILE as JSON lines\n"
	  "  RECORD               draw saved data instead of watching: a file from --record,\n"
	  "                       or from \"events -j\" (no load graphs); - is standard input\n"
	  "\n"
	  "Shows the load of each node, and each process as a line from node to node. This\n"
	  "node is not notified of everything: other migrations appear within a second, and\n"
	  "other signals may be missing.\n",
	  command_report, SHOWS },
	{ "run", "[--to NODE|any] [--queue] [--pin] [--ttl N] [--lease T] [--linger]\n                           [--fs home|host] [--cpu LEVEL] [--protect T] [-d [-j]]\n                           [--] COMMAND...",
	  "start a command as a Continuum process",
	  "  --to NODE     start it on NODE; \"any\" is the node with the fewest tasks per CPU\n"
	  "  --queue       first wait for a free CPU, on any node or on that of --to\n"
	  "  --pin         exclude it from automatic migration\n"
	  "  --cpu LEVEL   promise that it uses only the features of x86-64-v2, x86-64-v3 or\n"
	  "                x86-64-v4, so that it can move between different CPUs; or native\n"
	  "  --ttl N       hops allowed without useful work (32)\n"
	  "  --lease T     CPU time allowed without useful work: 500ms, 10s, 5m, 1h\n"
	  "  --protect T   make a checkpoint every T, and restart it from the last one if its\n"
	  "                node is lost; the work since then is done again\n"
	  "  --linger      let its descendants keep running after the command exits\n"
	  "  --fs host     let it use the files of whichever node it runs on; by default\n"
	  "                (--fs home) it sees this node's files everywhere\n"
	  "  -d, --detach  print the GPID and do not wait; input is /dev/null, and output to\n"
	  "                a terminal or pipe goes to a log (see \"logs\")\n"
	  "  -j, --json    with -d, print the GPID as JSON\n"
	  "\n"
	  "The exit status is that of the command, or 128+N if signal N killed it. It is 125\n"
	  "if Continuum failed, 126 if the command cannot be executed, 127 if it is not found.\n",
	  command_run, SHOWS },
	{ "migrate", "[-j] [OPTION...] GPID [NODE|any|home]",
	  "migrate a process to another node",
	  "  --max-downtime T  the downtime to aim for (the source's max_downtime, 300ms)\n"
	  "  --stop-and-copy   send no memory while the process runs\n"
	  "  --throttle        slow the process down if it writes faster than the network\n"
	  "  --strict          give up rather than exceed the downtime\n"
	  "  --bandwidth RATE  send at most RATE bytes per second, such as 50M\n"
	  "  --verify          compare hashes of the memory on both nodes first\n"
	  "  --force           allow an older kernel, a wrong clock, or fewer CPUs for\n"
	  "                    bound threads\n"
	  "  --cluster         count it as an automatic hop (for schedulers; root only)\n"
	  "\n"
	  "Memory that would not cross within the downtime is sent in rounds while the\n"
	  "process runs. Ctrl-C cancels, and the process stays where it is.\n"
	  "When the process is running on the destination, it prints\n"
	  "GPID NODE downtime_us=N total_us=N bytes=N rounds=N.\n",
	  command_migrate, SHOWS },
	{ "kill", "[-j] [-s SIG] [-u USER] [--family GPID] [--all] [GPID...]",
	  "send a signal to processes on any node",
	  "  -s SIG           signal name or number (TERM); 0 only checks that they exist\n"
	  SELECTION_HELP
	  "\n"
	  "Fails with \"unconfirmed\" if no acknowledgement arrives within 10 s. The signal may\n"
	  "or may not have been delivered in that case.\n",
	  command_kill, ACTS },
	{ "wait", "[-j] GPID",
	  "wait for a process to end",
	  "Exits with the status of the process, in the same way as \"run\". It works on any\n"
	  "node, and goes on waiting while the home of the process reboots.\n",
	  command_wait, SHOWS },
	{ "explain", "[-j] GPID [NODE]",
	  "show what would prevent or slow down a migration",
	  NULL, command_explain, SHOWS },
	{ "suspend", "[-j] [-u USER] [--family GPID] [--all] [GPID...]", "freeze processes",
	  SELECTION_HELP, command_suspend, ACTS },
	{ "resume", "[-j] [-u USER] [--family GPID] [--all] [GPID...]",
	  "resume suspended processes",
	  SELECTION_HELP, command_resume, ACTS },
	{ "recover", "[-j] GPID",
	  "resolve a process that is in limbo",
	  "A process is in limbo if its host was lost during a migration or does not answer.\n"
	  "The copy on the source resumes where it was frozen. If the source does not answer,\n"
	  "the copy on the destination runs instead. If there is none, the process ends as\n"
	  "\"host lost\". Work done elsewhere in the meantime may be repeated, so first try to\n"
	  "bring back the node that does not answer.\n",
	  command_recover, ACTS },
	{ "checkpoint", "[-j] [--kill] [--skip-temporary] [--unless-terminated]\n                           GPID FILE | GPID --blocks",
	  "save a process to a file or to the block store",
	  "  --kill    end the process, at the saved state, once the checkpoint is complete\n"
	  "  --blocks  save it in the block store and print an id for restore --blocks,\n"
	  "            image --blocks and drop --checkpoint; the blocks stay pinned for the\n"
	  "            calling user until they are dropped\n"
	  "  --skip-temporary\n"
	  "            leave out the files that it has written in /tmp and /dev/shm\n"
	  "  --unless-terminated\n"
	  "            keep FILE as it is if the process has just got SIGTERM\n"
	  "\n"
	  "This works on any node. Without --kill, the process keeps running. FILE is\n"
	  "replaced atomically, and anyone who can read it can read the memory of the process.\n"
	  "Open files are saved by path and must exist at restore time. Deleted files and\n"
	  "mapped ones, such as libraries, are saved with their contents, and so are its\n"
	  "temporary files.\n",
	  command_checkpoint, ACTS },
	{ "restore", "[--as-new] [--force] [--keep-output] [--protect T|off]\n                           [--suspended] [-d [-j]] FILE | --blocks ID",
	  "start a process from a checkpoint",
	  "  --blocks ID   restore a checkpoint made with checkpoint --blocks on any node\n"
	  "  --force       allow an older kernel, or fewer CPUs although threads are bound\n"
	  "  --as-new      give it a new GPID; this works while the original still runs\n"
	  "  --keep-output do not put files back as they were at the checkpoint\n"
	  "  --protect T   as for run, or \"off\"; by default, a protected process stays protected\n"
	  "  --suspended   do not let it run until \"continuumctl resume\"\n"
	  "  -d, --detach  print the GPID and do not wait; input is /dev/null, and output to\n"
	  "                a terminal or pipe goes to a log (see \"logs\")\n"
	  "  -j, --json    with -d, print the GPID as JSON\n"
	  "\n"
	  "This node becomes its home. Standard streams that were pipes or terminals are\n"
	  "connected to those of this command. The exit status is that of the process, or 125\n"
	  "if Continuum failed.\n",
	  command_restore, SHOWS },
	{ "batch", "--state DIR [--every T] [--cpu LEVEL] [--force]\n                           [--keep-output] [--skip-temporary] [--] COMMAND...",
	  "run a command that outlives time limits and reboots",
	  "  --state DIR    keep the job's checkpoint in DIR; if there is one, resume it\n"
	  "  --every T      also make a checkpoint after each T, such as 30s, 10m or 1h\n"
	  "  --cpu LEVEL    as for run: it can then be resumed on other kinds of CPU\n"
	  "  --force        as for restore\n"
	  "  --keep-output  as for restore\n"
	  "  --skip-temporary\n"
	  "                 as for checkpoint\n"
	  "\n"
	  "On SIGUSR1 or SIGTERM, it saves the job, ends it and exits with 85: run the same\n"
	  "command again to go on. Under Slurm it requeues itself. When the job ends, the\n"
	  "state is removed, and the exit status is as for run.\n",
	  command_batch, SHOWS },
	{ "image", "[-j] FILE | --blocks ID",
	  "verify a checkpoint and show its contents",
	  NULL, command_image, SHOWS },
	{ "logs", "[-f] GPID",
	  "print the output of a process started with run -d",
	  "  -f, --follow  go on printing until the process has ended\n"
	  "\n"
	  "This works on any node. The log is kept on the home of the process.\n",
	  command_logs, SHOWS },
	{ "put", "[-j] [--copies N] [--chunk SIZE] [--family] FILE...",
	  "store files as blocks in the cluster and print their names",
	  "  --copies N     number of nodes that hold each block (2)\n"
	  "  --chunk SIZE   split files into blocks of SIZE, such as 64K or 1M; by default\n"
	  "                 each file is one block of up to 4 MiB\n"
	  "  --family       make the calling process's family the owner, so that the blocks\n"
	  "                 end with it; by default they are pinned for the user until \"drop\"\n"
	  "\n"
	  "FILE - is standard input. The name of a block is the BLAKE2s hash of its content.\n",
	  command_put, SHOWS },
	{ "cat", "NAME...",
	  "print the content of blocks",
	  NULL, command_cat, SHOWS },
	{ "pin", "[-j] [--copies N] NAME...",
	  "keep blocks for this user until they are dropped",
	  NULL, command_pin, ACTS },
	{ "drop", "[-j] [--family | --all] [--checkpoint] NAME...",
	  "release blocks that this user has stored or pinned",
	  "  --family       release them for the calling process's family instead\n"
	  "  --all          release them for all owners (root only)\n"
	  "  --checkpoint   each NAME is a checkpoint id; release all of its blocks\n"
	  "\n"
	  "A block is deleted when it has no owner left.\n",
	  command_drop, ACTS },
	{ "locate", "[-j] NAME",
	  "list the nodes that hold a block",
	  NULL, command_locate, SHOWS },
	{ "blocks", "[-j] [--list [--node NODE]]",
	  "show block store usage, or list blocks",
	  "  -l, --list     list the blocks that the caller may read (root: all)\n"
	  "  --node NODE    list only the blocks that have a copy on NODE\n"
	  "\n"
	  "The list shows the size of each block, the NODES that hold it, and its owners:\n"
	  "families (FAMILY) and users (PINNED). Each owner can drop it.\n"
	  "\n"
	  "In the usage table, USED counts whole pages. QUOTA is the limit of the node, and\n"
	  "OWNER the limit for each family and each user. UNDER counts blocks that still lack\n"
	  "a copy, and MOVING counts blocks that are being sent or received.\n",
	  command_blocks, SHOWS },
	{ "wordcount", "[-v] [-j] [--chunk SIZE] [--workers N] [--timeout T] FILE",
	  "count the words of a file in parallel on the cluster",
	  "  --chunk SIZE   size of the blocks that the file is split into (1M), up to 4M\n"
	  "  --workers N    number of worker processes (1000), up to 4096\n"
	  "  --timeout T    destroy a worker that takes longer and give its job to another\n"
	  "                 (5m): 500ms, 10s, 5m, 1h\n"
	  "  -v, --verbose  print statistics per phase and per node on standard error\n"
	  "\n"
	  "The output is that of \"wc -w FILE\" in the C locale. FILE - is standard input.\n",
	  command_wordcount, SHOWS },
	{ "map", "[-v] --command CMD [--chunk SIZE] [--workers N] [--timeout T] FILE",
	  "run a command on the chunks of a file in parallel on the cluster",
	  "  --command CMD  shell command to run with each chunk as its standard input\n"
	  "  --chunk SIZE   chunk size (1M), up to 4M; chunks end at a newline and can grow\n"
	  "                 to 4 MiB for a long line\n"
	  "  --workers N    number of worker processes (100), up to 4096\n"
	  "  --timeout T    destroy a worker that takes longer and give its job to another\n"
	  "                 (default: no limit): 500ms, 10s, 5m, 1h\n"
	  "  -v, --verbose  print statistics per phase and per node on standard error\n"
	  "\n"
	  "Prints the output of the commands in file order. Their standard error follows a line\n"
	  "that names the chunk. $CONTINUUM_CHUNK is the number of the chunk. A command runs\n"
	  "again if its node dies. The exit status is 125 if Continuum failed, else the highest\n"
	  "status of the commands (so 1 if grep finds nothing in one chunk).\n",
	  command_map, SHOWS },
	{ "check", "[-j]",
	  "check that this machine can be a node",
	  NULL, command_check, SHOWS },
	{ "version", "[-j]",
	  "show the versions of this program and of the module",
	  NULL, command_version, SHOWS },
};

#define COMMANDS	(sizeof(commands) / sizeof(commands[0]))

static void print_usage(FILE *to)
{
	fputs("usage: continuumctl COMMAND [ARGUMENT...]\n\n", to);
	for (size_t i = 0; i < COMMANDS; i++)
		fprintf(to, "  %-10s %s\n", commands[i].name, commands[i].summary);
	fputs("\n\"continuumctl COMMAND --help\" describes a command. -j, --json prints JSON.\n"
	      "Options may follow operands, except in run and batch. \"--\" ends them.\n", to);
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
	struct suggestion suggestion = { .word = name };

	for (size_t i = 0; i < COMMANDS; i++)
		suggestion_try(&suggestion, commands[i].name);
	fprintf(stderr, "continuumctl: unknown command \"%s\"", name);
	if (suggestion.best)
		fprintf(stderr, "; did you mean \"%s\"?", suggestion.best);
	fputs("\n\"continuumctl --help\" lists the commands.\n", stderr);
	return USAGE;
}

int main(int argc, char **argv)
{
	int status;

	if (!strcmp(program_invocation_short_name, "continuum-sh"))
		return command_shell(argc, argv);
	prctl(PR_SET_NAME, "continuumctl");	/* inside a job, this name gets real inode numbers */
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
