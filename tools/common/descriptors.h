/* SPDX-License-Identifier: GPL-2.0 */
/* The descriptors of a newly forked child. */
#ifndef COMMON_DESCRIPTORS_H
#define COMMON_DESCRIPTORS_H

/* Close all descriptors above standard error, except the @count in @keep, which may be -1. */
void close_all_but(const int *keep, unsigned int count);

#endif /* COMMON_DESCRIPTORS_H */
