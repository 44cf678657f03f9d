/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Load balancing policy: when a node sheds load, which process it sends, and where.
 *
 * Each node has one struct ctm_policy. This code does no I/O, and its caller (migrate/balance.c or
 * the simulator) serializes all calls. The caller invokes ctm_po_sample() for each load sample,
 * ctm_po_choose() whenever it could start a migration, and ctm_po_done() when that has ended. For
 * processes that other nodes send here, it invokes ctm_po_admit() and ctm_po_migration_ended().
 *
 * Times are in ns, from a monotonic clock. Percentages, pressures and task counts are in
 * thousandths, as in struct ctm_load.
 *
 * When: the pressure is above t_high for CTM_PO_SAMPLES samples in a row. Or the watchdog fires:
 * for as many samples, CPU usage is above 90 % and there are more runnable tasks than CPUs.
 *
 * Which process: the one with the best ratio of gain to migration cost. The CPU time that a
 * process has used serves as the estimate of what it will still use (M. Harchol-Balter, A. B.
 * Downey: Exploiting Process Lifetime Distributions for Dynamic Load Balancing, SIGMETRICS 1996).
 * The cost grows with the memory, and with the rate at which the process changes it.
 *
 * Where: for high pressure, to a node that is below t_low, and that with the process stays well
 * below both t_high and this node's pressure. For the watchdog, to a node that with the process
 * has no more runnable tasks per CPU than this node has without it, or half as many as with it.
 * Neither rule can send the process back, because that would be no improvement. A guest that takes
 * much of a node that is short of memory may go to its home, even if that is above t_low.
 *
 * Other nodes may be choosing at the same moment, so the destination is picked at random among
 * those that are nearly as good as the best. If two nodes pick the same one, it refuses the second,
 * which then tries another.
 */
#ifndef CTM_CORE_POLICY_H
#define CTM_CORE_POLICY_H

#include "abi.h"

#define CTM_PO_SAMPLES		3u
#define CTM_PO_PRESSURE_MAX	300000u
#define CTM_PO_PROMISES		32u
#define CTM_PO_MS		1000000ull	/* one millisecond, in ns */

/**
 * struct ctm_po_config - the tunables that "continuumctl set" changes
 * @t_high: pressure above which the node sheds load
 * @t_low: pressure below which a node is a candidate destination
 * @valve: enable the load balancer
 * @watchdog: also shed load when the CPUs are contended
 * @contention: the watchdog also requires more runnable tasks than CPUs. If false, CPU usage above
 *              90 % is enough, and destinations are chosen by pressure.
 */
struct ctm_po_config {
	u32 t_high;
	u32 t_low;
	bool valve;
	bool watchdog;
	bool contention;
};

extern const struct ctm_po_config ctm_po_default;

/**
 * ctm_po_config_wrong() - validate a configuration
 * @cfg: the configuration
 *
 * Return: NULL if it is valid, otherwise an error message for the user.
 */
const char *ctm_po_config_wrong(const struct ctm_po_config *cfg);

/**
 * struct ctm_po_load - the load of a node
 * @cpu: CPU usage
 * @mem: memory usage
 * @runnable: runnable tasks per CPU
 * @pressure: @cpu + 2 * @mem
 * @cpus: number of CPUs; 0 counts as 1
 * @free_mib: available memory, in MiB
 */
struct ctm_po_load {
	u32 cpu, mem, runnable, pressure;
	u32 cpus;
	u32 free_mib;
};

/**
 * struct ctm_po_peer - a candidate destination
 * @id: node id
 * @age_ms: age of @load
 * @usable: the node is alive and accepts processes
 * @load: its latest load report
 * @abi: its kernel and CPUs, or NULL if every process can run there
 */
struct ctm_po_peer {
	u32 id;
	u32 age_ms;
	bool usable;
	struct ctm_po_load load;
	const struct ctm_abi *abi;
};

/**
 * struct ctm_po_cooling - cooldown state of a process; zeroed when the process starts
 * @until: end of the cooldown
 * @failed: failed attempts since the last migration
 * @refused: refused attempts since the last migration
 */
struct ctm_po_cooling {
	u64 until;
	u32 failed;
	u32 refused;
};

/**
 * struct ctm_po_process - a process that runs on this node
 * @gpid: the process
 * @cpu: recent CPU usage, in thousandths of one CPU
 * @tasks: recent number of runnable tasks, in thousandths; less than one counts as one
 * @rss_mib: resident memory, in MiB
 * @used_ms: total CPU time on all hosts
 * @here_ms: time since it started or arrived on this node
 * @pinned: the cluster must not migrate it
 * @busy: it cannot migrate now: it is suspended, migrating, being restored or out of TTL
 * @cooling: owned by the caller; ctm_po_arrived() and ctm_po_done() update it
 * @abi: this node's kernel and CPUs; needed if a peer has an ABI
 * @needs: what the process needs of them; see ctm_abi_check()
 * @dirty_mib: memory that it changes per second, in MiB; 0 if that is not known
 * @shared_mib: the part of @rss_mib that may count the same pages again, for other members
 * @home: the id of its home node
 * @can_be_saved: it is at home, where a shutdown can save it to disk
 */
struct ctm_po_process {
	u64 gpid;
	u32 cpu;
	u32 tasks;
	u32 rss_mib;
	u32 used_ms;
	u32 here_ms;
	bool pinned;
	bool busy;
	struct ctm_po_cooling *cooling;
	const struct ctm_abi *abi;
	u32 needs;
	u32 dirty_mib;
	u32 shared_mib;
	u32 home;
	bool can_be_saved;
};

enum ctm_po_mode { CTM_PO_NORMAL, CTM_PO_EJECTING, CTM_PO_DRAINING };
enum ctm_po_cause { CTM_PO_PRESSURE, CTM_PO_WATCHDOG, CTM_PO_DRAIN };

/**
 * enum ctm_po_result - how a migration ended
 * @CTM_PO_MOVED: the process runs on the destination
 * @CTM_PO_REFUSED: the destination refused it
 * @CTM_PO_FAILED: any other failure
 */
enum ctm_po_result { CTM_PO_MOVED, CTM_PO_REFUSED, CTM_PO_FAILED };

/**
 * struct ctm_po_promise - load sent to a peer that its reports may not show yet, or a refusal
 * @id: the peer
 * @refused: the peer refused the last process, or the attempt failed
 * @ended: the migration has completed
 * @at: time of the last change; 0 marks a free entry
 * @until: when the entry expires
 * @tasks: runnable tasks sent, in thousandths
 * @mib: memory sent, in MiB
 */
struct ctm_po_promise {
	u32 id;
	bool refused;
	bool ended;
	u64 at;
	u64 until;
	u32 tasks;
	u32 mib;
};

struct ctm_policy {
	struct ctm_po_config cfg;
	u64 random;
	u32 above, dog;		/* consecutive samples above t_high; with the watchdog firing */
	u32 calm;		/* consecutive samples with neither */
	bool ejecting;
	bool draining;
	bool force;		/* the drain includes pinned processes */

	u64 leaving;		/* gpid of the migration in progress, or 0 */
	struct ctm_po_cooling *leaving_cooling;
	u32 leaving_to;
	u64 pause;		/* wait until then, so that the load shows the last migration */
	struct ctm_po_promise promises[CTM_PO_PROMISES];

	u32 restoring_from;	/* source node of the last process admitted */
	u64 restoring_until;	/* refuse all other source nodes until then */
};

/**
 * ctm_po_init() - initialize the policy state
 * @po: the state
 * @cfg: tunables; copied
 * @seed: random seed; must differ between nodes
 */
void ctm_po_init(struct ctm_policy *po, const struct ctm_po_config *cfg, u64 seed);

/**
 * ctm_po_sample() - account for a new sample of this node's load
 * @po: the state
 * @self: the sample
 */
void ctm_po_sample(struct ctm_policy *po, const struct ctm_po_load *self);

/**
 * ctm_po_strained() - check whether this node sheds load, or will if the next samples are alike
 * @po: the state
 *
 * Return: true if the caller should measure the dirty rates of its processes now.
 */
bool ctm_po_strained(const struct ctm_policy *po);

enum ctm_po_mode ctm_po_mode(const struct ctm_policy *po);
const char *ctm_po_mode_name(enum ctm_po_mode mode);

/**
 * ctm_po_drain() - start or stop migrating all processes off this node
 * @po: the state
 * @on: true to start
 * @force: include pinned processes
 */
void ctm_po_drain(struct ctm_policy *po, bool on, bool force);

/**
 * struct ctm_po_move - a migration chosen by ctm_po_choose()
 * @process: index into the array of processes
 * @peer: index into the array of peers
 * @cause: the rule that triggered it
 */
struct ctm_po_move {
	u32 process;
	u32 peer;
	enum ctm_po_cause cause;
};

/**
 * ctm_po_choose() - decide whether to start a migration now
 * @po: the state
 * @now: current time
 * @self: this node's load
 * @peers: candidate destinations
 * @npeers: number of entries in @peers
 * @procs: processes on this node
 * @nprocs: number of entries in @procs
 * @out: receives the migration
 *
 * Return: true if the caller should start @out. It must then call ctm_po_done() when that ends.
 */
bool ctm_po_choose(struct ctm_policy *po, u64 now, const struct ctm_po_load *self,
		   const struct ctm_po_peer *peers, u32 npeers,
		   const struct ctm_po_process *procs, u32 nprocs, struct ctm_po_move *out);

/**
 * ctm_po_open() - check whether this node is currently shedding load or draining
 * @po: the state
 * @cause: receives the reason. It is set even on false, for ctm_po_stays() and ctm_po_spares().
 *
 * Return: true if the node wants to send processes away.
 */
bool ctm_po_open(const struct ctm_policy *po, enum ctm_po_cause *cause);

/**
 * ctm_po_stays() - explain why a process would not be migrated, whatever the destination
 * @po: the state
 * @now: current time
 * @self: this node's load
 * @proc: the process
 * @cause: the rule to apply
 *
 * Return: a message for the user, or NULL if the process is eligible.
 */
const char *ctm_po_stays(const struct ctm_policy *po, u64 now, const struct ctm_po_load *self,
			 const struct ctm_po_process *proc, enum ctm_po_cause cause);

/**
 * ctm_po_spares() - explain why a peer would not be chosen for a process
 * @po: the state
 * @now: current time
 * @self: this node's load
 * @peer: the peer
 * @proc: the process
 * @cause: the rule to apply
 *
 * Return: a message for the user, or NULL if the peer is eligible.
 */
const char *ctm_po_spares(struct ctm_policy *po, u64 now, const struct ctm_po_load *self,
			  const struct ctm_po_peer *peer, const struct ctm_po_process *proc,
			  enum ctm_po_cause cause);

/**
 * ctm_po_done() - report the end of the migration that ctm_po_choose() started
 * @po: the state
 * @now: current time
 * @result: how it ended
 */
void ctm_po_done(struct ctm_policy *po, u64 now, enum ctm_po_result result);

/**
 * ctm_po_best() - choose the destination for a migration to "any" node
 * @po: the state
 * @now: current time
 * @peers: candidate destinations
 * @npeers: number of entries in @peers
 * @proc: the process
 *
 * Return: the index of a least loaded peer that has enough memory, or -1.
 */
int ctm_po_best(struct ctm_policy *po, u64 now, const struct ctm_po_peer *peers, u32 npeers,
		const struct ctm_po_process *proc);

/**
 * ctm_po_spread() - order the usable peers for the round-robin placement of forked children
 * @peers: candidate destinations
 * @npeers: number of entries in @peers and @order
 * @order: receives indices into @peers, sorted by ascending pressure and then by node id
 *
 * Return: the number of indices stored.
 */
u32 ctm_po_spread(const struct ctm_po_peer *peers, u32 npeers, u32 *order);

/**
 * ctm_po_left() - count the processes that a drain cannot migrate
 * @po: the state
 * @procs: processes on this node
 * @nprocs: number of entries in @procs
 * @tries: the attempts that each process gets
 *
 * A process counts if it is pinned, those attempts have failed, or it has been refused repeatedly.
 *
 * Return: the count. If it equals @nprocs, the drain has done all that it can.
 */
u32 ctm_po_left(const struct ctm_policy *po, const struct ctm_po_process *procs, u32 nprocs,
		u32 tries);

/**
 * ctm_po_admit() - decide whether to accept a process from another node's load balancer
 * @po: the state
 * @now: current time
 * @self: this node's load
 * @from: the source node
 * @rss_mib: the process's resident memory, in MiB
 *
 * Return: the reason for refusing, or NULL if the process is admitted. The caller then reports
 * the result with ctm_po_migration_ended().
 */
const char *ctm_po_admit(struct ctm_policy *po, u64 now, const struct ctm_po_load *self, u32 from,
			 u32 rss_mib);

/**
 * ctm_po_migration_ended() - report the result for the process that was admitted last
 * @po: the state
 * @now: current time
 * @here: true if it has arrived, false if it will not come
 */
void ctm_po_migration_ended(struct ctm_policy *po, u64 now, bool here);

/**
 * ctm_po_arrived() - start the cooldown of a process that has migrated here
 * @c: the process's cooldown state
 * @now: current time
 * @hops: number of its completed migrations
 * @rss_mib: its resident memory, in MiB
 */
void ctm_po_arrived(struct ctm_po_cooling *c, u64 now, u32 hops, u32 rss_mib);

#endif /* CTM_CORE_POLICY_H */
