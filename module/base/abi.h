/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Probes this node's struct ctm_abi; node.h declares the functions that use it.
 */
#ifndef CTM_ABI_H
#define CTM_ABI_H

#include "base/node.h"
#include "core/image.h"

/**
 * ctm_abi_probe() - fill in the value that ctm_abi_self() returns
 *
 * Context: a 64-bit process, because its vDSO is examined.
 * Return: 0 or -ENOEXEC.
 */
int ctm_abi_probe(void);

/**
 * ctm_abi_xstate() - get the layout of this CPU's extended state
 *
 * Return: CTM_XFEATURES entries.
 */
const struct ctm_xfeature *ctm_abi_xstate(void);

#endif /* CTM_ABI_H */
