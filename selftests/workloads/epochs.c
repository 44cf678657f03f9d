// SPDX-License-Identifier: GPL-2.0
/*
 * epochs STOP MARKS: count on standard output, and keep appending "EPOCH NODE TIME" to the file
 * MARKS. All copies of the process append to that file, so it shows the order in which they ran.
 *
 * A copy may have been made after a mark was prepared. It then follows the mark with "retract".
 */
#include "workload.h"
#include <fcntl.h>
#include <linux/continuum.h>
#include <sys/ioctl.h>

static struct ctm_info ask(int device)
{
	struct ctm_info info = { .size = sizeof(info) };

	MUST(!ioctl(device, CTM_IOC_INFO, &info));
	return info;
}

int main(int argc, char **argv)
{
	int device = open("/dev/continuum", O_RDWR);

	work_begin(argc, argv);
	MUST(argc == 3);
	work_ready();
	for (unsigned int i = 1; working(); i++) {
		struct ctm_info info = ask(device);
		int marks = open(argv[2], O_WRONLY | O_APPEND | O_CREAT, 0644);

		MUST(dprintf(marks, "%u %s %.3f\n", info.epoch, info.host_name,
			     clock_ns(CLOCK_REALTIME) / 1e9) > 0);
		if (ask(device).epoch != info.epoch)
			dprintf(marks, "retract\n");
		close(marks);
		printf("%u\n", i);
		fflush(stdout);
		pause_ms(200);
	}
	return work_end();
}
