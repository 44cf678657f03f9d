/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Probes this node's struct ctm_abi (see node.h), and converts to and from its wire format.
 */
#ifndef CTM_ABI_H
#define CTM_ABI_H

#include "base/node.h"
#include "core/wire.h"

/**
 * ctm_abi_probe() - fill in the value that ctm_abi_self() returns
 *
 * Context: a 64-bit process, because its vDSO is examined.
 * Return: 0 or -ENOEXEC.
 */
int ctm_abi_probe(void);

void ctm_abi_to_wire(struct ctm_wire_abi *w, const struct ctm_abi *a);
void ctm_abi_from_wire(struct ctm_abi *a, const struct ctm_wire_abi *w);

#endif /* CTM_ABI_H */
