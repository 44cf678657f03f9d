// SPDX-License-Identifier: GPL-2.0
/*
 * Turns an errno into text for messages.
 */
#include <linux/err.h>
#include <linux/errno.h>
#include <linux/kernel.h>

#include "base/strerror.h"

static const struct {
	int err;
	const char *text;
} words[] = {
	{ E2BIG, "there are too many" },
	{ EACCES, "permission denied" },
	{ EADDRINUSE, "the address is in use" },
	{ EADDRNOTAVAIL, "the node does not have that address" },
	{ EAGAIN, "a resource is temporarily unavailable" },
	{ EBADF, "the file is not open" },
	{ EBADMSG, "a message is malformed" },
	{ EBUSY, "it is busy" },
	{ ECANCELED, "it was cancelled" },
	{ ECONNABORTED, "the connection was aborted" },
	{ ECONNREFUSED, "it refuses connections" },
	{ ECONNRESET, "the other side closed the connection" },
	{ EDQUOT, "the quota is used up" },
	{ EEXIST, "it exists already" },
	{ EFAULT, "the address is not valid" },
	{ EHOSTUNREACH, "it cannot be reached" },
	{ EINTR, "interrupted by a signal" },
	{ EINVAL, "an argument is not valid" },
	{ EIO, "input or output failed" },
	{ EMFILE, "too many open files" },
	{ ENETDOWN, "the node is not up" },
	{ ENETUNREACH, "the network is unreachable" },
	{ ENOBUFS, "no buffer has room" },
	{ ENOENT, "it does not exist" },
	{ ENOMEM, "out of memory" },
	{ ENOSPC, "no room" },
	{ EOPNOTSUPP, "it is not supported" },
	{ EPERM, "it is not permitted" },
	{ EPIPE, "the other side closed the connection" },
	{ EPROTO, "it uses another protocol version" },
	{ ESHUTDOWN, "the connection was closed" },
	{ ESRCH, "it does not know the process" },
	{ ESTALE, "it knows a later copy of the process" },
	{ ETIMEDOUT, "no answer in time" },
};

const char *ctm_error_text(int err, char buf[CTM_ERROR_TEXT])
{
	unsigned int i;

	err = abs(err);
	for (i = 0; i < ARRAY_SIZE(words); i++)
		if (words[i].err == err)
			return words[i].text;
	snprintf(buf, CTM_ERROR_TEXT, "%pe", ERR_PTR(-err));
	return buf + (buf[0] == '-');
}
