// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps the device numbers that a job sees; see devices.h.
 */
#include "devices.h"

/* The kernel counts anonymous devices from 1 upwards. The view can send this number. */
#define SPARE_TOP	((1u << CTM_VIEW_MINOR_BITS) - 1)

#define for_each_device(d, t)	for (d = (t)->entry; d < (t)->entry + (t)->count; d++)

static const struct ctm_device *by_key(const struct ctm_devices *t, u64 key)
{
	const struct ctm_device *d;

	for_each_device(d, t)
		if (d->key == key)
			return d;
	return NULL;
}

static const struct ctm_device *by_real(const struct ctm_devices *t, u32 real)
{
	const struct ctm_device *d;

	for_each_device(d, t)
		if (d->real == real)
			return d;
	return NULL;
}

static const struct ctm_device *by_seen(const struct ctm_devices *t, u32 seen)
{
	const struct ctm_device *d;

	for_each_device(d, t)
		if (d->real && d->seen == seen)
			return d;
	return NULL;
}

bool ctm_devices_valid(const struct ctm_devices *t, size_t size)
{
	const struct ctm_device *d;

	if (size < sizeof(*t) || t->count > CTM_DEVICES_MAX || size != ctm_devices_size(t->count))
		return false;
	for_each_device(d, t)
		if (!d->seen || (d->real && by_real(t, d->real) != by_seen(t, d->seen)))
			return false;
	return true;
}

bool ctm_devices_differ(const struct ctm_devices *t)
{
	const struct ctm_device *d;

	for_each_device(d, t)
		if (d->real && d->real != d->seen)
			return true;
	return false;
}

u32 ctm_devices_translate(const struct ctm_devices *t, u32 real)
{
	const struct ctm_device *d = by_real(t, real);

	if (d)
		return d->seen;
	/* If another file system has taken this number, take the one that has become free. */
	while ((d = by_seen(t, real)))
		real = d->real;
	return real;
}

static void add(struct ctm_devices *t, u64 key, u32 real, u32 seen)
{
	if (t->count < CTM_DEVICES_MAX)
		t->entry[t->count++] = (struct ctm_device){ key, real, seen };
}

static bool is_known_disk(const struct ctm_devices *t, u32 seen)
{
	const struct ctm_device *d;

	for_each_device(d, t)
		if (d->key & CTM_DEVICE_DISK && d->seen == seen)
			return true;
	return false;
}

static void extend(struct ctm_devices *out, const struct ctm_devices *old,
		   const struct ctm_devices *now)
{
	const struct ctm_device *d;

	for_each_device(d, now)
		if (d->real)
			add(out, d->key, d->real, ctm_devices_translate(old, d->real));
	/* A mount that has gone may come back, and its number may be in use elsewhere. */
	for_each_device(d, old)
		if (!by_key(out, d->key) ||
		    (d->real && d->real != d->seen && !by_real(out, d->real)))
			add(out, d->key, d->real, d->seen);
}

static void renumber(struct ctm_devices *out, const struct ctm_devices *old,
		     const struct ctm_devices *now)
{
	const struct ctm_device *d, *known;
	u32 seen, spare = SPARE_TOP;

	/* Several mounts may have had one number. The latest comes first, and gets it. */
	for_each_device(known, old) {
		d = by_key(now, known->key);
		if (d && d->real && !by_key(out, d->key) &&
		    by_real(out, d->real) == by_seen(out, known->seen))
			add(out, d->key, d->real, known->seen);
	}
	for_each_device(d, now) {
		if (!d->real || by_key(out, d->key))
			continue;
		seen = ctm_devices_translate(out, d->real);
		while (!by_real(out, d->real) && (is_known_disk(old, seen) || by_seen(out, seen)))
			seen = spare--;
		add(out, d->key, d->real, seen);
	}
	for_each_device(d, old)
		if (!by_key(out, d->key))
			add(out, d->key, 0, d->seen);
}

void ctm_devices_leave_tmpfs(struct ctm_devices *t)
{
	u32 i, count = t->count;

	t->count = 0;
	for (i = 0; i < count; i++)
		if (~t->entry[i].key & CTM_DEVICE_TMPFS)
			t->entry[t->count++] = t->entry[i];
}

void ctm_devices_merge(struct ctm_devices *out, const struct ctm_devices *old,
		       const struct ctm_devices *now)
{
	*out = (struct ctm_devices){ .boot = now->boot };
	if (old->boot == now->boot)
		extend(out, old, now);
	else
		renumber(out, old, now);
}
