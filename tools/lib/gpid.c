// SPDX-License-Identifier: GPL-2.0
/*
 * Converts GPIDs to and from their printed form, NODE.SEQ.
 *
 * Node names may contain dots, so the last dot is the separator. A node that the cluster no longer
 * knows is written as "#" followed by its id in hexadecimal.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "continuum.h"
#include "cluster.h"

static int parse_sequence(const char *text, uint32_t *sequence)
{
	unsigned long long value;
	char *end;

	if (*text < '1' || *text > '9')
		return -EINVAL;
	errno = 0;
	value = strtoull(text, &end, 10);
	if (errno || *end || value > UINT32_MAX)
		return -EINVAL;
	*sequence = (uint32_t)value;
	return 0;
}

int continuum_gpid_split(const char *text, char node[CTM_NAME_MAX], uint32_t *sequence)
{
	const char *dot = strrchr(text, '.');
	size_t length = dot ? (size_t)(dot - text) : 0;

	if (!length || length >= CTM_NAME_MAX)
		return -EINVAL;
	memcpy(node, text, length);
	node[length] = '\0';
	return parse_sequence(dot + 1, sequence);
}

/* Parse the digits of a node id such as "#1a2b3c4d". */
static int parse_id(const char *text, uint32_t *id)
{
	size_t digits = strspn(text, "0123456789abcdefABCDEF");

	if (!digits || digits > 8 || text[digits])
		return -EINVAL;
	*id = (uint32_t)strtoul(text, NULL, 16);
	return *id ? 0 : -EINVAL;
}

static int ask_where(struct ctm_forward *forward)
{
	struct ctm_where where = { .size = sizeof(where), .forward = *forward };
	int device = continuum_open();
	int error = device < 0 ? device : ioctl(device, CTM_IOC_WHERE, &where) ? -errno : 0;

	if (device >= 0)
		close(device);
	if (!error)
		*forward = where.forward;
	return error;
}

uint32_t continuum_where(uint64_t gpid, struct ctm_forward *forward)
{
	*forward = (struct ctm_forward){ .gpid = gpid, .home = CTM_GPID_NODE(gpid) };
	ask_where(forward);
	return forward->home;
}

/* The cluster may have forgotten the issuer of a process that has another home. */
static int find_issuer(const char *name, uint32_t sequence, uint32_t *id)
{
	struct ctm_forward forward = { .gpid = sequence };
	int error = names_find_id(name, id);

	strcpy(forward.issuer, name);
	if (error != -ESRCH || ask_where(&forward))
		return error;
	*id = CTM_GPID_NODE(forward.gpid);
	return 0;
}

int continuum_gpid_parse(const char *text, uint64_t *gpid)
{
	char node[CTM_NAME_MAX];
	uint32_t sequence;
	uint32_t id;
	int error;

	error = continuum_gpid_split(text, node, &sequence);
	if (error)
		return error;
	if (node[0] == '#')
		error = parse_id(node + 1, &id);
	else
		error = find_issuer(node, sequence, &id);
	if (error)
		return error;
	*gpid = CTM_GPID(id, sequence);
	return 0;
}

const char *continuum_gpid_print(uint64_t gpid, char text[CONTINUUM_GPID_MAX])
{
	struct ctm_forward forward;
	char node[CTM_NAME_MAX];
	uint32_t id;
	bool named;

	continuum_where(gpid, &forward);
	strcpy(node, forward.issuer);
	/* A new node may have taken the name of a retired one. */
	named = forward.tenure ? names_find_id(node, &id) || id == CTM_GPID_NODE(gpid) :
				 !names_find_name(CTM_GPID_NODE(gpid), node);
	if (!named)
		snprintf(node, sizeof(node), "#%08x", CTM_GPID_NODE(gpid));
	snprintf(text, CONTINUUM_GPID_MAX, "%s.%u", node, CTM_GPID_SEQ(gpid));
	return text;
}
