// SPDX-License-Identifier: GPL-2.0
/*
 * Lanes, on the source: further connections that carry the data of EARLY records.
 *
 * Each lane has a worker that compresses and encrypts one run of pages at a time, so several CPUs
 * share that work. The records themselves stay on the first connection, in order, and each names
 * its lane. core/precopy.c chooses the number of lanes, and whether they compress.
 */
#include <linux/module.h>
#include <linux/slab.h>

#include "migrate/lz4.h"
#include "migrate/source_internal.h"

#define CONNECT_MS	2000
#define LANE_MS		60000	/* a lane may have to wait for the records before its own */
#define WAIT_MS		25
#define RUN_MIN		SZ_32K	/* for a shorter run, a lane costs more than it saves */
#define ONE_LANE_BELOW	SZ_64M	/* a limit in bytes per second, which more lanes would overshoot */

static int lanes = -1;
module_param(lanes, int, 0644);
MODULE_PARM_DESC(lanes, "further connections for pre-copy (0-8, default -1: by measurement)");

static bool lz4;
module_param(lz4, bool, 0644);
MODULE_PARM_DESC(lz4, "with a fixed number of lanes: whether they compress");

static struct workqueue_struct *workers;

/**
 * struct ctm_lane - one connection
 * @work: sends the run
 * @all: the attempt's lanes
 * @conn: the connection
 * @lz4: NULL unless both nodes have LZ4
 * @busy: the worker owns the fields below
 * @compress: for this run
 * @err: the first error
 * @n: number of pages in the run
 * @bv: those pages; referenced
 */
struct ctm_lane {
	struct work_struct work;
	struct ctm_lanes *all;
	struct ctm_conn *conn;
	struct ctm_lz4 *lz4;
	bool busy;
	bool compress;
	int err;
	unsigned int n;
	struct bio_vec bv[CTM_PAGES_MAX];
};

/* ---- the worker ---- */

static int send_length(struct ctm_lane *lane, u32 packed)
{
	__le32 head = cpu_to_le32(packed);

	return ctm_conn_send(lane->conn, &head, sizeof(head), true);
}

/*
 * The pages are copied first. If one changed under the compressor, a match could carry the change
 * into another page, which the tracker would not send again.
 */
static u32 pack_block(struct ctm_lane *lane, unsigned int from, unsigned int n)
{
	unsigned int i;

	for (i = 0; i < n; i++)
		memcpy(lane->lz4->plain + i * PAGE_SIZE, page_address(lane->bv[from + i].bv_page),
		       PAGE_SIZE);
	return ctm_lz4_pack(lane->lz4, n * PAGE_SIZE);
}

static int send_run(struct ctm_lane *lane)
{
	unsigned int at, n;
	u32 packed;
	int err = 0;

	for (at = 0; !err && at < lane->n; at += n) {
		n = min_t(unsigned int, lane->n - at, CTM_LANE_BLOCK / PAGE_SIZE);
		packed = lane->compress ? pack_block(lane, at, n) : 0;
		if (!packed)
			n = lane->n - at;
		err = send_length(lane, packed) ?:
		      packed ? ctm_conn_send(lane->conn, lane->lz4->packed, packed,
					     at + n < lane->n) :
			       ctm_conn_send_bvec(lane->conn, lane->bv + at, n, n * PAGE_SIZE,
						  false);
		cond_resched();
	}
	return err;
}

static void lane_work(struct work_struct *work)
{
	struct ctm_lane *lane = container_of(work, struct ctm_lane, work);

	lane->err = send_run(lane);
	if (lane->err)
		ctm_conn_abort(lane->conn);	/* the destination must not wait for the rest */
	while (lane->n)
		put_page(lane->bv[--lane->n].bv_page);
	smp_store_release(&lane->busy, false);		/* pairs with idle_lane() */
	wake_up(&lane->all->wait);
}

/* ---- opening and closing ---- */

static void free_lane(struct ctm_lane *lane)
{
	ctm_conn_close(lane->conn);
	ctm_lz4_free(lane->lz4);
	kvfree(lane);
}

static int send_hello(struct ctm_mig_src *j, struct ctm_lane *lane)
{
	struct ctm_ho_lane hello = { .number = cpu_to_le32(j->lanes.n + 1) };
	struct ctm_pc_tuner *tuner = &j->lanes.tuner;
	const struct ctm_ho_lane *answer;
	struct ctm_ho_frame *f;
	int err;

	hello.lz4 = cpu_to_le32(!!lane->lz4);
	ctm_conn_set_timeout(lane->conn, IO_MS);
	err = ctm_ho_send(lane->conn, CTM_HO_FRAME_LANE, &j->m.id, &hello, sizeof(hello), NULL, 0);
	f = err ? ERR_PTR(err) : ctm_ho_recv(lane->conn);
	if (IS_ERR(f))
		return PTR_ERR(f);
	answer = (const void *)(f + 1);
	if (le16_to_cpu(f->type) != CTM_HO_FRAME_LANE || answer->number != hello.number) {
		err = -EPROTO;
	} else if (!answer->lz4 || !lane->lz4) {
		ctm_lz4_free(lane->lz4);
		lane->lz4 = NULL;
		tuner->may_compress = false;
	}
	kvfree(f);
	ctm_conn_set_timeout(lane->conn, LANE_MS);
	return err;
}

static bool open_lane(struct ctm_mig_src *j)
{
	struct ctm_lane *lane = kvzalloc(sizeof(*lane), GFP_KERNEL);

	if (!lane)
		return false;
	INIT_WORK(&lane->work, lane_work);
	lane->all = &j->lanes;
	lane->lz4 = j->lanes.tuner.may_compress ? ctm_lz4_new() : NULL;
	lane->conn = ctm_conn_open(j->target.id, CTM_CHANNEL_HANDOFF, CONNECT_MS, NULL);
	if (IS_ERR(lane->conn) || send_hello(j, lane)) {
		free_lane(lane);
		return false;
	}
	j->lanes.lane[j->lanes.n++] = lane;
	return true;
}

void ctm_lanes_begin(struct ctm_mig_src *j)
{
	u32 most = min3(num_online_cpus(), max(j->target.cpus, 1u), CTM_LANES_MAX);
	int fixed = READ_ONCE(lanes);

	if (j->bandwidth && j->bandwidth < ONE_LANE_BELOW)
		most = 1;
	init_waitqueue_head(&j->lanes.wait);
	ctm_pc_tuner_init(&j->lanes.tuner, most);
	if (fixed >= 0)
		ctm_pc_tuner_fix(&j->lanes.tuner, min_t(u32, fixed, CTM_LANES_MAX), READ_ONCE(lz4));
}

void ctm_lanes_end(struct ctm_mig_src *j)
{
	struct ctm_lane *lane;

	while (j->lanes.n) {
		lane = j->lanes.lane[--j->lanes.n];
		ctm_conn_abort(lane->conn);
		flush_work(&lane->work);
		free_lane(lane);
	}
}

u64 ctm_source_sent(const struct ctm_mig_src *j)
{
	u64 bytes = j->conn ? ctm_conn_bytes_sent(j->conn) : 0;
	unsigned int i;

	for (i = 0; i < j->lanes.n; i++)
		bytes += ctm_conn_bytes_sent(j->lanes.lane[i]->conn);
	return bytes;
}

/* ---- sending ---- */

/* Only a process that runs at full speed has the time for trials, and for opening lanes. */
static struct ctm_pc_way choose_way(struct ctm_mig_src *j, u64 bytes)
{
	struct ctm_lanes *all = &j->lanes;
	struct ctm_pc_way way = all->tuner.best;
	ktime_t now = ktime_get();

	if (j->pre.running && j->pre.pc.speed == CTM_PC_FULL_SPEED) {
		if (ktime_after(all->last, j->pre.frozen_at))
			ctm_pc_tune(&all->tuner, all->last_bytes, ktime_us_delta(now, all->last));
		all->last = now;
		all->last_bytes = bytes;
		way = all->tuner.now;
		while (all->n < min(way.lanes, all->tuner.lanes_max))
			if (!open_lane(j))
				all->tuner.lanes_max = all->n;
	}
	way.lanes = min(way.lanes, all->n);
	return way;
}

/* Return the number of an idle lane among the first @n, or 0. They take turns. */
static unsigned int idle_lane(const struct ctm_lanes *all, unsigned int n)
{
	unsigned int i, k;

	for (i = 0; i < n; i++) {
		k = (all->turn + i) % n;
		if (!smp_load_acquire(&all->lane[k]->busy))	/* pairs with lane_work() */
			return k + 1;
	}
	return 0;
}

int ctm_lanes_choose(struct ctm_mig_src *j, u64 bytes)
{
	struct ctm_pc_way way = choose_way(j, bytes);
	struct ctm_lanes *all = &j->lanes;
	struct ctm_lane *lane;
	unsigned int number;
	int err;

	if (!way.lanes || bytes < RUN_MIN)
		return 0;
	while (!(number = idle_lane(all, way.lanes))) {
		wait_event_timeout(all->wait, idle_lane(all, way.lanes), msecs_to_jiffies(WAIT_MS));
		err = ctm_source_go_on(j);
		if (err)
			return err;
	}
	lane = all->lane[number - 1];
	if (lane->err) {
		j->stream_broken = true;
		return lane->err;
	}
	lane->compress = way.lz4 && lane->lz4;
	all->turn = number;
	all->chosen = lane;
	return number;
}

void ctm_lanes_send(struct ctm_mig_src *j, const struct bio_vec *bv, unsigned int n)
{
	struct ctm_lane *lane = j->lanes.chosen;

	for (lane->n = 0; lane->n < n; lane->n++) {
		lane->bv[lane->n] = bv[lane->n];
		get_page(bv[lane->n].bv_page);
	}
	lane->busy = true;
	j->lanes.chosen = NULL;
	j->lanes.page_bytes += (u64)n * PAGE_SIZE;
	ctm_count_add(CTM_CNT_LANE_BYTES, (u64)n * PAGE_SIZE);
	queue_work(workers, &lane->work);
}

int ctm_lanes_init(void)
{
	workers = alloc_workqueue("ctm_lanes", WQ_UNBOUND, 0);
	return workers ? 0 : -ENOMEM;
}

void ctm_lanes_exit(void)
{
	destroy_workqueue(workers);
}
