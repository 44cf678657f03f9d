// SPDX-License-Identifier: GPL-2.0
/* Test the vDSO proxy with this machine's vDSO. */
#include <time.h>
#include "../lib/ktap.h"
#include "own_proxy.h"

static const __u8 id[PROXY_ID];
static char why[PROXY_WHY];

/* The copy has no vvar area, so its own code could not read the clock. */
static void calls(void)
{
	struct vdso_proxy *p = own_copy();
	time_t (*proxied)(time_t *) = own_function(p, "__vdso_time");
	time_t before = time(NULL), now;

	REQUIRE(proxy_make(p, own_vdso_len(), id, why) && proxy_aim(p, own_vdso(), own_vdso_len(), why));
	now = proxied(NULL);
	CHECK(before <= now && now <= time(NULL) && !p->stubs_used);
}

static void missing_function(void)
{
	struct vdso_proxy *p = own_copy();

	REQUIRE(proxy_make(p, own_vdso_len(), id, why));
	p->function[0] = (struct proxy_function){ .name = "of_the_future" };
	CHECK(!proxy_aim(p, own_vdso(), own_vdso_len(), why) && strstr(why, "lacks the function of_the_future"));
}

/* Whatever byte of the tables is damaged, nothing outside the proxy is touched. */
static void damaged_tables(void)
{
	static const unsigned char changes[] = { 0x01, 0x08, 0x10, 0x80, 0xff };
	struct vdso_proxy *p = own_copy();
	char *text = (char *)p + PROXY_PAGE;
	unsigned int refused = 0;

	for (size_t at = 0; at < PROXY_PAGE; at++)
		for (size_t i = 0; i < sizeof(changes); i++) {
			memset(p, 0, PROXY_PAGE);
			memcpy(text, own_vdso(), own_vdso_len());
			text[at] ^= changes[i];
			CHECK(!vdso_has_id(text, own_vdso_len(), (const __u8 *)"no kernel has this id"));
			refused += !proxy_make(p, own_vdso_len(), id, why) ||
				   !proxy_aim(p, own_vdso(), own_vdso_len(), why);
		}
	CHECK(refused > 100);
}

static const struct ktap_test tests[] = {
	{ "proxy: a call reaches the real vDSO", calls },
	{ "proxy: a function that the kernel lacks", missing_function },
	{ "proxy: damaged symbol tables", damaged_tables },
};
KTAP_MAIN(tests)
