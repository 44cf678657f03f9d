/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Probes on the kernel's tracepoints. The kernel exports few of them, so they are found by name.
 */
#ifndef CTM_BASE_PROBE_H
#define CTM_BASE_PROBE_H

struct tracepoint;

/**
 * struct ctm_probe - a function that runs at a tracepoint
 * @name: of the tracepoint
 * @function: takes a NULL pointer, followed by the arguments of the tracepoint
 * @point: the tracepoint, once it has been found
 */
struct ctm_probe {
	const char *name;
	void *function;
	struct tracepoint *point;
};

/**
 * ctm_probe_register() - attach a probe to its tracepoint
 * @probe: has @name and @function set
 *
 * Context: may sleep.
 * Return: 0, -EOPNOTSUPP if the kernel has no such tracepoint, or -ENOMEM.
 */
int ctm_probe_register(struct ctm_probe *probe);

/**
 * ctm_probe_unregister() - detach a probe, and wait until no CPU runs it
 * @probe: a registered probe
 *
 * Context: may sleep.
 */
void ctm_probe_unregister(struct ctm_probe *probe);

#endif /* CTM_BASE_PROBE_H */
