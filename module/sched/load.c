// SPDX-License-Identifier: GPL-2.0
/*
 * Measurement of this node's load.
 *
 * A kernel thread takes a sample every CTM_LOAD_MS. sample_lock protects the latest sample. All
 * other measurement state belongs to the thread.
 *
 * The number of runnable tasks comes from /proc/loadavg, because the kernel does not export its
 * counter, and walking all tasks ten times a second costs too much. A single reading is noisy,
 * since it includes whatever the last timer woke, so it is averaged. Tasks of Continuum processes,
 * which the load balancer acts on, are counted separately and not averaged.
 */
#include <linux/cpumask.h>
#include <linux/fs.h>
#include <linux/hrtimer.h>
#include <linux/kernel_stat.h>
#include <linux/kthread.h>
#include <linux/math64.h>
#include <linux/mm.h>
#include <linux/mutex.h>
#include <linux/random.h>
#include <linux/spinlock.h>
#include <linux/tick.h>
#include "net/peers.h"
#include "process/registry.h"
#include "process/usage.h"
#include "sched/load.h"

#define PERCENT		1000u
#define FULL		(90u * PERCENT)
#define OTHERS_WEIGHT	16u		/* samples over which other tasks are averaged */
#define JITTER_US	4096u

static DEFINE_SPINLOCK(sample_lock);
static struct ctm_load sample;

static DEFINE_MUTEX(listener_lock);
static void (*listener)(const struct ctm_load *now);

static struct task_struct *measurer;
static struct file *loadavg;		/* used only by the thread; NULL until it can be opened */

u64 ctm_load_busy_ns(void)
{
	struct kernel_cpustat k;
	u64 busy = 0;
	int cpu, i;

	for_each_online_cpu(cpu) {
		kcpustat_cpu_fetch(&k, cpu);
		/* Guest time is already included in user and nice. */
		for (i = 0; i < NR_STATS; i++)
			if (i != CPUTIME_IDLE && i != CPUTIME_IOWAIT &&
			    i != CPUTIME_GUEST && i != CPUTIME_GUEST_NICE)
				busy += k.cpustat[i];
	}
	return busy;
}

/* Idle time of all CPUs since boot in ns, or U64_MAX if the kernel does not track it precisely. */
static u64 idle_time(void)
{
	u64 idle = 0, us;
	int cpu;

	for_each_online_cpu(cpu) {
		us = get_cpu_idle_time_us(cpu, NULL);
		if (us == U64_MAX)
			return us;
		idle += us;
		us = get_cpu_iowait_time_us(cpu, NULL);
		idle += us == U64_MAX ? 0 : us;
	}
	return idle * NSEC_PER_USEC;
}

/*
 * Compute CPU use as wall time minus idle time. The kernel's busy time is only a fallback: it
 * counts whole ticks, which is too coarse for 100 ms, and misses ticks that a hypervisor drops.
 */
static u32 measure_cpu(void)
{
	static u64 last_busy, last_ns, last_cpus;
	u64 now = ktime_get_ns(), cpus = num_online_cpus(), idle = idle_time();
	u64 busy = idle == U64_MAX ? ctm_load_busy_ns() : now * cpus - idle;
	u64 span = (now - last_ns) * cpus;
	u64 ran = last_cpus == cpus && busy > last_busy ? busy - last_busy : 0;

	last_busy = busy;
	last_ns = now;
	last_cpus = cpus;
	if (!span)
		return 0;
	return min_t(u64, div64_u64(ran * 100 * PERCENT, span), 100 * PERCENT);
}

/* Count the machine's runnable tasks, including current. Returns -errno without /proc. */
static int read_nr_running(void)
{
	unsigned int n;
	char buf[64];
	loff_t pos = 0;
	ssize_t len;

	if (!loadavg) {
		loadavg = filp_open("/proc/loadavg", O_RDONLY, 0);
		if (IS_ERR(loadavg)) {
			loadavg = NULL;
			return -ENOENT;
		}
	}
	len = kernel_read(loadavg, buf, sizeof(buf) - 1, &pos);
	if (len <= 0)
		return -EIO;
	buf[len] = 0;
	return sscanf(buf, "%*s %*s %*s %u/", &n) == 1 ? n : -EIO;
}

/*
 * Returns runnable tasks per CPU, in thousandths. Without the kernel's count, other tasks are
 * estimated from the part of the CPU use @cpu that Continuum processes cannot account for.
 */
static u32 measure_runnable(u32 cpu)
{
	static u64 others;		/* thousandths of a task, for the whole machine */
	unsigned int cpus = num_online_cpus();
	int running = read_nr_running();
	u64 own = ctm_process_runnable() * 1000ull, used = div_u64((u64)cpu * cpus, 100), all, more;

	all = running < 0 ? used : max(running - 1, 0) * 1000ull;
	others += div_u64(all > own ? all - own : 0, OTHERS_WEIGHT);
	others -= div_u64(others, OTHERS_WEIGHT);
	/* While CPUs have idle time, no task waits long, so demand equals use. */
	more = cpu < FULL ? min(others, used) : others;
	return min_t(u64, div_u64(own + more, cpus), U32_MAX);
}

static u32 measure_steady(u32 runnable)
{
	static u32 earlier, recent, samples;

	if (!(samples++ % (CTM_LOAD_STEADY_MS / CTM_LOAD_MS / 2))) {
		earlier = recent;
		recent = runnable;
	}
	recent = min(recent, runnable);
	return min(earlier, recent);
}

static void take_sample(void)
{
	struct ctm_load s = { };
	struct sysinfo si;
	u64 free = max(si_mem_available(), 0l);

	si_meminfo(&si);
	s.cpu = measure_cpu();
	if (si.totalram)
		s.mem = 100 * PERCENT -
			min_t(u64, div64_u64(free * 100 * PERCENT, si.totalram), 100 * PERCENT);
	s.free_mib = min_t(u64, free >> (20 - PAGE_SHIFT), U32_MAX);
	s.runnable = measure_runnable(s.cpu);
	s.steady = measure_steady(s.runnable);
	s.pressure = s.cpu + 2 * s.mem;
	s.load = s.pressure / max(ctm_peers_live(), 1u);
	spin_lock(&sample_lock);
	sample = s;
	spin_unlock(&sample_lock);
}

/*
 * Sleep until a random time shortly after @due. Waking on a tick would also wake other tasks that
 * wait for that tick, and they would count as runnable.
 */
static void sleep_past(ktime_t due)
{
	ktime_t until = ktime_add_us(due, get_random_u32() % JITTER_US);

	set_current_state(TASK_IDLE);
	schedule_hrtimeout(&until, HRTIMER_MODE_ABS);
}

static int load_thread(void *unused)
{
	ktime_t due = ktime_get();
	struct ctm_load now;

	for (;;) {
		/* Keep a fixed period without drift, but do not make up for missed samples. */
		due = max(ktime_add_ms(due, CTM_LOAD_MS), ktime_add_us(ktime_get(), JITTER_US));
		sleep_past(due);
		if (kthread_should_stop())
			return 0;
		take_sample();
		ctm_load_get(&now);
		mutex_lock(&listener_lock);
		if (listener)
			listener(&now);
		mutex_unlock(&listener_lock);
	}
}

void ctm_load_get(struct ctm_load *out)
{
	spin_lock(&sample_lock);
	*out = sample;
	spin_unlock(&sample_lock);
}

void ctm_load_on_sample(void (*fn)(const struct ctm_load *now))
{
	mutex_lock(&listener_lock);
	listener = fn;
	mutex_unlock(&listener_lock);
}

void ctm_node_refresh(void)
{
	unsigned int processes = ctm_process_count_here();
	unsigned int cpus = min(num_online_cpus(),
				CTM_WIRE_REPORT_CPUS >> CTM_WIRE_REPORT_CPUS_SHIFT);
	struct ctm_wire_report report = { };
	struct ctm_load l;

	ctm_load_get(&l);
	report.processes = cpu_to_le32(processes);
	report.free_mib = cpu_to_le32(l.free_mib);
	report.load = cpu_to_le32(l.load);
	report.pressure = cpu_to_le32(l.pressure);
	report.cpu = cpu_to_le32(l.cpu);
	report.mem = cpu_to_le32(l.mem);
	report.runnable = cpu_to_le32(l.runnable);
	report.abi = ctm_abi_self();
	report.flags = cpu_to_le32(cpus << CTM_WIRE_REPORT_CPUS_SHIFT);
	ctm_node_set_report(&report);
}

int ctm_load_init(void)
{
	struct task_struct *t = kthread_create(load_thread, NULL, "ctm_load");

	if (IS_ERR(t))
		return PTR_ERR(t);
	take_sample();			/* so that readers never see an empty sample */
	measurer = t;
	wake_up_process(t);
	ctm_peers_on_heartbeat(ctm_node_refresh);
	return 0;
}

void ctm_load_exit(void)
{
	kthread_stop(measurer);
	if (loadavg)
		filp_close(loadavg, NULL);
}
