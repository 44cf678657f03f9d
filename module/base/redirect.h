/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Runs a function of the module in place of a kernel function that has no hook.
 *
 * A kprobe at the function's entry changes the instruction pointer, as error injection does. The
 * replacement has the arguments and the context of the original, and returns to its caller. The
 * probe sees every call on the machine, so its handler must be quick to say no.
 */
#ifndef CTM_BASE_REDIRECT_H
#define CTM_BASE_REDIRECT_H

#include <linux/kprobes.h>

/*
 * A replacement that calls the original passes this in the upper half of an int argument, or in one
 * more argument. The handler then lets the call through. The value is secret, because a register
 * without an argument can hold a user's data.
 */
extern u64 ctm_pass;
#define CTM_PASS	ctm_pass

int ctm_redirect_init(void);

static inline bool ctm_take_pass(unsigned long *reg)
{
	if (*reg >> 32 != CTM_PASS >> 32)
		return false;
	*reg = (u32)*reg;
	return true;
}

/* Test a field of struct pt_regs for CTM_PASS, and remove that, or the next call might find it. */
#define ctm_passes(reg)	ctm_take_pass(&(reg))

/**
 * struct ctm_redirects - probes that are registered together
 * @probes: the probes, each with a symbol and a pre_handler
 * @count: their number
 * @armed: they are registered
 * @failure: see ctm_redirects_once()
 */
struct ctm_redirects {
	struct kprobe **probes;
	unsigned int count;
	bool armed;
	int failure;
};

#define CTM_PROBE(symbol, handler) \
	(&(struct kprobe){ .symbol_name = symbol, .pre_handler = handler })

/* Define a struct ctm_redirects from a list of CTM_PROBE(). */
#define CTM_DEFINE_REDIRECTS(name, ...)					\
	static struct kprobe *name##_probes[] = { __VA_ARGS__ };	\
	static struct ctm_redirects name = { name##_probes, ARRAY_SIZE(name##_probes) }

/**
 * ctm_redirects_register() - register all probes of a set, or none
 * @set: the probes. Nothing happens if they are registered already.
 *
 * Context: The caller serializes the calls for @set.
 * Return: 0 or -errno.
 */
int ctm_redirects_register(struct ctm_redirects *set);

/* The same, but a set that has failed is not tried again: a failure takes a grace period. */
static inline int ctm_redirects_once(struct ctm_redirects *set)
{
	set->failure = set->failure ?: ctm_redirects_register(set);
	return set->failure;
}

/**
 * ctm_redirects_try() - register probes that the module can do without
 * @set: the probes
 * @what: names what they probe, for the kernel log
 * @loss: says what follows if that fails
 */
void ctm_redirects_try(struct ctm_redirects *set, const char *what, const char *loss);

/* Does nothing if @set is not registered. */
void ctm_redirects_unregister(struct ctm_redirects *set);

/**
 * ctm_redirect() - have the probed call run another function
 * @regs: the registers at the probe
 * @to: the replacement. It must end with "return ctm_redirect_end(...)".
 *
 * Context: a pre_handler, which returns the result.
 * Return: 1, or 0 if the module is being unloaded.
 */
int ctm_redirect(struct pt_regs *regs, void *to);

/**
 * ctm_redirect_end() - release the module at the end of a replacement
 * @ret: the result of the call
 *
 * Return: @ret.
 */
long ctm_redirect_end(long ret);

#endif /* CTM_BASE_REDIRECT_H */
