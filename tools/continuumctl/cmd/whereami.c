// SPDX-License-Identifier: GPL-2.0
/*
 * continuumctl whereami.
 */
#include <errno.h>
#include <string.h>
#include <sys/ioctl.h>

#include <json-c/json.h>

#include "continuumctl/util/ctl.h"
#include "continuumctl/util/output.h"

int command_whereami(int argc, char **argv)
{
	struct ctm_info self = { .size = sizeof(self) };
	char gpid[CONTINUUM_GPID_MAX];
	struct json_object *object;
	bool json = false;
	int fd, status = only_json(argc, argv, &json);

	if (status)
		return status;
	fd = open_device();
	if (fd < 0)
		return exit_status_of(fd);
	if (ioctl(fd, CTM_IOC_INFO, &self))
		return fail(-errno, "%s", errno != ESRCH ? strerror(errno) :
			    "the caller is not a Continuum process (see continuumctl run)");
	gpid_text(&self, gpid);
	if (!json) {
		printf("%s %s\n", gpid, self.host_name);
		return DONE;
	}
	object = json_object_new_object();
	json_add_text(object, "gpid", gpid);
	json_add_text(object, "home", self.home_name);
	json_add_text(object, "host", self.host_name);
	json_print(object);
	return DONE;
}
