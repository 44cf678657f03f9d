/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Names a process in messages and events.
 *
 * ctm_gpid_string() brings its own buffer, which lasts until the end of the enclosing block.
 */
#ifndef CTM_FORMAT_H
#define CTM_FORMAT_H

#include <linux/continuum.h>
#include <linux/continuum_netlink.h>

struct file;

#define CTM_GPID_TEXT	(CTM_NAME_MAX + 12)

/**
 * ctm_gpid_text() - format a GPID as continuumctl accepts it, for example "alpha.17"
 * @gpid: the process
 * @buf: receives the text
 *
 * Context: any.
 * Return: @buf.
 */
const char *ctm_gpid_text(u64 gpid, char buf[CTM_GPID_TEXT]);

#define ctm_gpid_string(gpid)	ctm_gpid_text(gpid, (char[CTM_GPID_TEXT]){ })

/* Is this the log of this process, which is named by its GPID? This does not sleep. */
bool ctm_is_log_of(u64 gpid, const struct dentry *dentry);

/**
 * ctm_event_process() - publish an event about a process
 * @type: CTM_NL_EV_PROCESS_* from enum ctm_nl_event
 * @gpid: the process
 * @node: node on which the process is now
 * @text: human-readable details, or NULL
 *
 * Context: Process context, may sleep. Does nothing while the family is not registered.
 */
void ctm_event_process(u32 type, u64 gpid, u32 node, const char *text);

#endif /* CTM_FORMAT_H */
