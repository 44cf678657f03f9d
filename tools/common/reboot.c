// SPDX-License-Identifier: GPL-2.0
/*
 * Reads the "reboot:" findings of CTM_IOC_EXPLAIN.
 */
#include <errno.h>
#include <stdint.h>
#include <string.h>
#include <sys/ioctl.h>

#include "lib/text.h"
#include "reboot.h"

#define PREFIX	"reboot: "

unsigned int reboot_losses(int device, const struct ctm_info *p,
			   void (*each)(const struct ctm_info *p, const char *what))
{
	static char text[60000];
	struct ctm_explain explain = {
		.size = sizeof(explain), .flags = CTM_EXPLAIN_REBOOT, .gpid = p->gpid,
		.buf = (uintptr_t)text, .buf_len = sizeof(text) - 1,
	};
	char *line, *state = NULL;
	unsigned int count = 0;
	int error;

	memset(text, 0, sizeof(text));
	error = ioctl(device, CTM_IOC_EXPLAIN, &explain) ? errno : 0;
	if (error == ESRCH)
		return 0;
	text_clean_lines(text);
	for (line = strtok_r(text, "\n", &state); line; line = strtok_r(NULL, "\n", &state)) {
		if (strncmp(line, PREFIX, strlen(PREFIX)))
			continue;
		count++;
		if (each)
			each(p, line + strlen(PREFIX));
	}
	if (!error && explain.needed <= explain.buf_len)
		return count;
	if (each)
		each(p, "perhaps more: not all of its files can be examined");
	return count + 1;
}
