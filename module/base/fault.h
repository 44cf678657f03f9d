/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Named points at which a test can inject faults. See fault.c.
 *
 * They exist only in a module built with CTM_FAULTS=y. Otherwise these functions are empty.
 */
#ifndef CTM_FAULT_H
#define CTM_FAULT_H

#include <linux/types.h>

/* The faults that the caller must simulate itself. */
enum ctm_fault {
	CTM_FAULT_NONE,
	CTM_FAULT_DROP,		/* act as if the message had been lost */
	CTM_FAULT_DUP,		/* duplicate the message */
};

#ifdef CTM_FAULTS
/**
 * ctm_fault() - pass a fault injection point
 * @way: the first word of the point's name, such as "send"
 * @name: the second word, such as "COMMIT"
 *
 * This function itself performs the delay, hold, crash and kill actions.
 *
 * Context: may sleep.
 * Return: the fault that the caller must simulate.
 */
enum ctm_fault ctm_fault(const char *way, const char *name);
/* Like ctm_fault(), for a handoff frame or an RPC that is given by its number. */
enum ctm_fault ctm_fault_frame(const char *way, unsigned int type);
enum ctm_fault ctm_fault_call(const char *way, unsigned int type);
/**
 * ctm_fault_alloc() - pass the "alloc any" point
 *
 * Context: any.
 * Return: true if the allocation must fail.
 */
bool ctm_fault_alloc(void);
#else
static inline enum ctm_fault ctm_fault(const char *way, const char *name)
{
	return CTM_FAULT_NONE;
}

static inline enum ctm_fault ctm_fault_frame(const char *way, unsigned int type)
{
	return CTM_FAULT_NONE;
}

static inline enum ctm_fault ctm_fault_call(const char *way, unsigned int type)
{
	return CTM_FAULT_NONE;
}
#endif

#endif /* CTM_FAULT_H */
