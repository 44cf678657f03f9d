// SPDX-License-Identifier: GPL-2.0
/*
 * The scheduler tick hook.
 *
 * handle_tick() is the only code that runs on each tick, in hard interrupt context with interrupts
 * disabled. Normally an ftrace hook on the scheduler's tick function calls it, which costs nothing
 * on idle CPUs. Without ftrace, a pinned hrtimer on each CPU calls it. ctm_process_under() maps
 * the current task to a Continuum process by its cgroup.
 *
 * A watchdog removes the ftrace hook if it is called in the wrong context or too often, or if it
 * stays silent while CPUs are busy (kernel.ftrace_enabled=0). The timers then take over, unless
 * the module parameter is tick=ftrace.
 *
 * tick_mutex protects source, mode and why, and serializes attaching and detaching.
 */
#include <linux/cpuhotplug.h>
#include <linux/ftrace.h>
#include <linux/jiffies.h>
#include <linux/module.h>
#include <linux/mutex.h>
#include <linux/percpu.h>
#include <linux/sched.h>

#include "base/strerror.h"
#include "base/trace.h"
#include "compat/compat.h"
#include "sched/load.h"
#include "sched/tick.h"

#define WATCH		HZ
#define SILENT_TICKS	(HZ / 4)	/* this much CPU time without a tick is a fault */
#define TICKS_MAX	4		/* more calls per tick period and CPU are a fault */
#define IDLE_TICKS	16		/* tick periods between timer interrupts on an idle CPU */

enum mode { MODE_AUTO, MODE_FTRACE, MODE_HRTIMER };
static const char * const mode_names[] = {
	[MODE_AUTO] = "auto", [MODE_FTRACE] = "ftrace", [MODE_HRTIMER] = "hrtimer",
};

/* A machine has one scheduler, so this state has file scope. */
static DEFINE_MUTEX(tick_mutex);
static enum mode mode;
static enum ctm_tick_source source;
static char why[CTM_REASON_MAX];
static bool running;			/* between init and exit */
static const char *misused;		/* set by the hook, without a lock, on a bad call */
static ctm_tick_fn slots[CTM_TICK_SLOTS];

struct tick_counts {
	u64 ticks;
	u64 hits;
};

static DEFINE_PER_CPU(struct tick_counts, seen);

static void check_hook(struct work_struct *work);
static DECLARE_DELAYED_WORK(watch_work, check_hook);
static u64 watched_ticks, watched_busy, watched_ns;	/* used only by watch_work */

/* ---- the tick ---- */

static notrace void charge_tick(struct ctm_process *p)
{
	ctm_tick_fn fn;
	unsigned int i;

	this_cpu_inc(seen.hits);
	atomic64_add(TICK_NSEC, &p->charged_ns);
	for (i = 0; i < CTM_TICK_SLOTS; i++) {
		fn = READ_ONCE(slots[i]);
		if (fn)
			fn(p);
	}
}

/* Runs in a hard interrupt with interrupts disabled, which is also an RCU read-side section. */
static notrace void handle_tick(void)
{
	u64 began = trace_tick_hook_enabled() ? ktime_get_ns() : 0;
	struct task_struct *t = current;
	struct ctm_process *p;

	this_cpu_inc(seen.ticks);
	if (t->flags & PF_KTHREAD)	/* includes the idle task */
		return;
	p = ctm_process_under(t);
	if (p)
		charge_tick(p);
	if (began)
		trace_tick_hook(p ? p->gpid : 0, ktime_get_ns() - began);
}

void ctm_tick_register(enum ctm_tick_slot slot, ctm_tick_fn fn)
{
	WRITE_ONCE(slots[slot], fn);
	if (!fn)
		synchronize_rcu();
}

/* ---- ftrace source ---- */

#ifdef CONFIG_DYNAMIC_FTRACE

/* No recursion or RCU protection flags are needed, because nothing called here is hooked. */
static notrace void on_sched_tick(unsigned long ip, unsigned long parent_ip, struct ftrace_ops *op,
				  struct ftrace_regs *fregs)
{
	if (likely(in_hardirq() && irqs_disabled()))
		handle_tick();
	else
		WRITE_ONCE(misused, "its hook was called outside of an interrupt");
}

static struct ftrace_ops tick_ops = { .func = on_sched_tick };
static bool filtered;			/* the filter is set only once; see ftrace_free() */

static int ftrace_attach(void)
{
	static unsigned char function[] = CTM_SCHED_TICK;
	int err;

	if (!filtered) {
		err = ftrace_set_filter(&tick_ops, function, sizeof(function) - 1, 1);
		if (err)		/* without a filter, every function would be hooked */
			return err;
		filtered = true;
	}
	return register_ftrace_function(&tick_ops);
}

/* Returns once no CPU is running the hook. */
static void ftrace_detach(void)
{
	unregister_ftrace_function(&tick_ops);
}

/* Call only at module exit: this leaves dangling pointers in tick_ops. */
static void ftrace_free(void)
{
	if (filtered)
		ftrace_free_filter(&tick_ops);
}

#else

static int ftrace_attach(void)
{
	return -EOPNOTSUPP;
}

static void ftrace_detach(void)
{
}

static void ftrace_free(void)
{
}

#endif

/* ---- hrtimer source ---- */

static DEFINE_PER_CPU(struct hrtimer, timers);
static int hotplug_state;

static enum hrtimer_restart on_timer(struct hrtimer *timer)
{
	handle_tick();
	hrtimer_forward_now(timer, ns_to_ktime(is_idle_task(current) ? IDLE_TICKS * TICK_NSEC :
					       TICK_NSEC));
	return HRTIMER_RESTART;
}

/* Both hotplug callbacks run on the CPU that is going online or offline. */
static int timer_start(unsigned int cpu)
{
	struct hrtimer *timer = this_cpu_ptr(&timers);

	hrtimer_setup(timer, on_timer, CLOCK_MONOTONIC, HRTIMER_MODE_REL_PINNED_HARD);
	hrtimer_start(timer, ns_to_ktime(TICK_NSEC), HRTIMER_MODE_REL_PINNED_HARD);
	return 0;
}

static int timer_stop(unsigned int cpu)
{
	hrtimer_cancel(this_cpu_ptr(&timers));
	return 0;
}

static int timers_attach(void)
{
	hotplug_state = cpuhp_setup_state(CPUHP_AP_ONLINE_DYN, "continuum/tick:online",
					  timer_start, timer_stop);
	return min(hotplug_state, 0);
}

static void timers_detach(void)
{
	cpuhp_remove_state(hotplug_state);
}

/* ---- choosing a source ---- */

static void detach_source(void)
{
	lockdep_assert_held(&tick_mutex);
	if (source == CTM_TICK_FTRACE)
		ftrace_detach();
	else if (source == CTM_TICK_HRTIMER)
		timers_detach();
	source = CTM_TICK_NONE;
	WRITE_ONCE(misused, NULL);
}

static int attach_ftrace(void)
{
	int err = ftrace_attach();

	if (!err)
		source = CTM_TICK_FTRACE;
	else
		snprintf(why, sizeof(why), "ftrace: cannot hook " CTM_SCHED_TICK ": %s",
			 ctm_error_string(err));
	return err;
}

static int attach_timers(void)
{
	int err = timers_attach();

	if (!err)
		source = CTM_TICK_HRTIMER;
	else
		snprintf(why, sizeof(why), "hrtimer: cannot be set up: %s", ctm_error_string(err));
	return err;
}

/* Returns 0 or -errno. Sets `why` if the ftrace hook is not in use. */
static int attach_source(void)
{
	int err;

	lockdep_assert_held(&tick_mutex);
	why[0] = 0;
	switch (mode) {
	case MODE_AUTO:
		err = attach_ftrace();
		return err ? attach_timers() : 0;
	case MODE_FTRACE:
		return attach_ftrace();
	case MODE_HRTIMER:
		err = attach_timers();
		if (!err)
			strscpy(why, "tick=hrtimer", sizeof(why));
		return err;
	}
	return -EINVAL;
}

/* ---- watchdog ---- */

static u64 count_ticks(u64 *hits)
{
	u64 ticks = 0;
	int cpu;

	*hits = 0;
	for_each_possible_cpu(cpu) {
		ticks += READ_ONCE(per_cpu(seen.ticks, cpu));
		*hits += READ_ONCE(per_cpu(seen.hits, cpu));
	}
	return ticks;
}

/*
 * Describe what is wrong with the hook, or return NULL. The kernel accounts busy time on the same
 * ticks, so busy time without hook calls means that the hook is not running.
 */
static const char *find_fault(void)
{
	u64 hits, ticks = count_ticks(&hits), busy = ctm_load_busy_ns(), now = ktime_get_ns();
	u64 more = ticks - watched_ticks;
	s64 ran = busy - watched_busy;
	u64 time = div_u64(now - watched_ns, TICK_NSEC) + 1;

	watched_ticks = ticks;
	watched_busy = busy;
	watched_ns = now;
	if (misused)
		return misused;
	if (!more && ran > (s64)SILENT_TICKS * TICK_NSEC)
		return "its hook is not called (sysctl kernel.ftrace_enabled?)";
	if (more > TICKS_MAX * time * num_online_cpus())
		return "its hook is called too often";
	return NULL;
}

static void check_hook(struct work_struct *work)
{
	const char *fault;

	mutex_lock(&tick_mutex);
	fault = find_fault();
	if (fault && source == CTM_TICK_FTRACE) {
		detach_source();
		if (mode == MODE_AUTO)
			attach_timers();
		snprintf(why, sizeof(why), "ftrace: %s", fault);
		pr_warn("continuum: tick: %s; source is now %s\n", why,
			ctm_tick_source_name(source));
	}
	mutex_unlock(&tick_mutex);
	schedule_delayed_work(&watch_work, WATCH);
}

void ctm_tick_status(struct ctm_tick_status *out)
{
	mutex_lock(&tick_mutex);
	out->source = source;
	strscpy(out->why, why, sizeof(out->why));
	mutex_unlock(&tick_mutex);
	out->ticks = count_ticks(&out->hits);
}

const char *ctm_tick_source_name(enum ctm_tick_source s)
{
	static const char * const names[] = {
		[CTM_TICK_NONE] = "none",
		[CTM_TICK_FTRACE] = "ftrace",
		[CTM_TICK_HRTIMER] = "hrtimer",
	};

	return names[s];
}

/* ---- module parameter ---- */

static int mode_set(const char *val, const struct kernel_param *kp)
{
	int want = sysfs_match_string(mode_names, val), err = 0;
	enum mode old;

	if (want < 0)
		return want;
	mutex_lock(&tick_mutex);
	old = mode;
	mode = want;
	if (running) {
		detach_source();
		err = attach_source();
		if (err) {
			mode = old;
			attach_source();
		}
		pr_info("continuum: tick: source: %s%s%s\n", ctm_tick_source_name(source),
			why[0] ? ": " : "", why);
	}
	mutex_unlock(&tick_mutex);
	return err;
}

static int mode_get(char *buffer, const struct kernel_param *kp)
{
	return scnprintf(buffer, PAGE_SIZE, "%s\n", mode_names[mode]);
}

static const struct kernel_param_ops mode_ops = { .set = mode_set, .get = mode_get };
module_param_cb(tick, &mode_ops, NULL, 0644);
MODULE_PARM_DESC(tick, "Tick source: auto (ftrace, falling back to hrtimer), ftrace or hrtimer");

/* ---- init and exit ---- */

int ctm_tick_init(void)
{
	int err;

	mutex_lock(&tick_mutex);
	err = attach_source();
	running = !err;
	if (err)
		pr_err("continuum: tick: %s\n", why);
	mutex_unlock(&tick_mutex);
	if (err) {
		ftrace_free();
		return err;
	}
	watched_ns = ktime_get_ns();
	watched_busy = ctm_load_busy_ns();
	schedule_delayed_work(&watch_work, WATCH);
	return 0;
}

/* The parameter remains writable in sysfs, but has no effect once `running` is false. */
void ctm_tick_exit(void)
{
	cancel_delayed_work_sync(&watch_work);
	mutex_lock(&tick_mutex);
	running = false;
	detach_source();
	mutex_unlock(&tick_mutex);
	ftrace_free();
}
