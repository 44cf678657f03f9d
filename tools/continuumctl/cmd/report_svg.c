// SPDX-License-Identifier: GPL-2.0
/*
 * Draws a report as SVG. Each node has a band, with its load above and its processes below.
 *
 * A process has the same lane and colour on every node, so a migration is a line from one band to
 * the same position in another. The SVG has no scripts and no external resources.
 */
#include <string.h>
#include <time.h>

#include "report.h"

#define WIDTH		1200
#define LEFT		110		/* minimum; grows to fit the node names */
#define RIGHT		30
#define TOP		64
#define LOAD_HEIGHT	56
#define LANE_HEIGHT	14
#define LANES_PAD	12
#define BAND_GAP	14
#define LEGEND		66
#define LEGEND_LINE	22
#define PRESSURE_MAX	300.0
#define NODES_MAX	64		/* maximum number drawn */
#define LABEL_MAX	24		/* characters of a node's name */
#define LABEL_PX	9.2		/* typical width of a character in a node label */
#define NAME_PX		6.3		/* the same for a process name */

/* A colour-blind safe palette, after Okabe and Ito, without yellow. */
static const char *const colours[] = {
	"#0072b2", "#d55e00", "#009e73", "#cc79a7", "#56b4e9", "#e69f00", "#5b4a9c", "#7a5c1e",
};

struct view {
	const struct report *r;
	FILE *to;
	int order[NODES_MAX];		/* nodes by name; more are left out */
	int top[NODES_MAX], band[NODES_MAX];	/* position and height of each node's band */
	char label[NODES_MAX][LABEL_MAX + 4];
	int shown, left, height;
	int64_t span;
};

static double smaller(double a, double b)
{
	return a < b ? a : b;
}

static double larger(double a, double b)
{
	return a > b ? a : b;
}

static void put_text(FILE *to, const char *text)
{
	for (; *text; text++) {
		switch (*text) {
		case '<': fputs("&lt;", to); break;
		case '>': fputs("&gt;", to); break;
		case '&': fputs("&amp;", to); break;
		case '"': fputs("&quot;", to); break;
		default: fputc((unsigned char)*text < ' ' ? ' ' : *text, to);
		}
	}
}

static double x_of(const struct view *v, int64_t ms)
{
	return v->left + (double)(ms - v->r->from) * (WIDTH - v->left - RIGHT) / (double)v->span;
}

static double band_y(const struct view *v, int node)
{
	return v->top[node];
}

static double lane_y(const struct view *v, int node, int lane)
{
	return band_y(v, node) + LOAD_HEIGHT + LANES_PAD + (lane + 0.5) * LANE_HEIGHT;
}

static const char *colour_of(int process)
{
	return colours[(unsigned int)process % (sizeof(colours) / sizeof(colours[0]))];
}

static bool is_shown(const struct view *v, int node)
{
	return node >= 0 && node < v->shown;
}

/* ---- nodes ---- */

static void draw_gap(const struct view *v, const struct report_gap *gap)
{
	double x = x_of(v, gap->from), to = x_of(v, gap->until);

	if (!is_shown(v, gap->node))
		return;
	fprintf(v->to, "<rect x=\"%.1f\" y=\"%.1f\" width=\"%.1f\" height=\"%d\" fill=\"url(#gone)\"><title>",
		x, band_y(v, gap->node), larger(to - x, 1), v->band[gap->node]);
	put_text(v->to, v->r->nodes[gap->node].name);
	fputs(" is not there</title></rect>\n", v->to);
}

/* Grey out the processes of an absent node, because their state is unknown. */
static void draw_veil(const struct view *v, const struct report_gap *gap)
{
	double x = x_of(v, gap->from);

	if (is_shown(v, gap->node))
		fprintf(v->to, "<rect class=\"veil\" x=\"%.1f\" y=\"%.1f\" width=\"%.1f\" height=\"%d\"/>\n", x,
			band_y(v, gap->node) + LOAD_HEIGHT, larger(x_of(v, gap->until) - x, 1),
			v->band[gap->node] - LOAD_HEIGHT);
}

static void draw_load(const struct view *v, int node)
{
	const struct report_node *n = &v->r->nodes[node];
	double bottom = band_y(v, node) + LOAD_HEIGHT, x = v->left;

	if (!n->count) {
		fprintf(v->to, "<text class=\"dim\" x=\"%d\" y=\"%.1f\">no samples of its load</text>\n",
			v->left + 6, bottom - 6);
		return;
	}
	if (n->count == 1) {
		fprintf(v->to, "<text class=\"dim\" x=\"%d\" y=\"%.1f\">one sample: pressure %.0f, CPU %.0f %%</text>\n",
			v->left + 6, bottom - 6, n->samples[0].pressure, n->samples[0].cpu);
		return;
	}
	fprintf(v->to, "<path class=\"load\" d=\"M%.1f %.1f", x_of(v, n->samples[0].ms), bottom);
	for (size_t i = 0; i < n->count; i++) {
		x = x_of(v, n->samples[i].ms);
		fprintf(v->to, "L%.1f %.1f", x,
			bottom - smaller(n->samples[i].pressure, PRESSURE_MAX) * LOAD_HEIGHT / PRESSURE_MAX);
	}
	fprintf(v->to, "L%.1f %.1fZ\"/>\n<path class=\"cpu\" d=\"", x, bottom);
	for (size_t i = 0; i < n->count; i++)
		fprintf(v->to, "%c%.1f %.1f", i ? 'L' : 'M', x_of(v, n->samples[i].ms),
			bottom - smaller(n->samples[i].cpu, 100) * LOAD_HEIGHT / 100);
	fputs("\"/>\n", v->to);
}

static void draw_node(const struct view *v, int node)
{
	double y = band_y(v, node);

	fprintf(v->to, "<rect class=\"band\" x=\"%d\" y=\"%.1f\" width=\"%d\" height=\"%d\"/>\n", v->left, y,
		WIDTH - v->left - RIGHT, v->band[node]);
	fprintf(v->to, "<text class=\"node\" x=\"%d\" y=\"%.1f\" text-anchor=\"end\">", v->left - 12, y + 18);
	put_text(v->to, v->label[node]);
	fputs("<title>", v->to);
	put_text(v->to, v->r->nodes[node].name);
	fputs("</title></text>\n", v->to);
	draw_load(v, node);
	fprintf(v->to, "<line class=\"grid\" x1=\"%d\" x2=\"%d\" y1=\"%.1f\" y2=\"%.1f\"/>\n", v->left,
		WIDTH - RIGHT, y + LOAD_HEIGHT, y + LOAD_HEIGHT);
}

/* ---- time ---- */

/* The label at midnight shows the date. */
static const char *time_format(int64_t at, int64_t step)
{
	if (at % 86400 == 0)
		return "%b %-d";
	return step < 60 ? "%H:%M:%S" : "%H:%M";
}

static void draw_axis(const struct view *v)
{
	static const int steps[] = { 1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 21600, 86400 };
	int64_t step = steps[sizeof(steps) / sizeof(steps[0]) - 1];
	char text[16];
	struct tm tm;

	for (size_t i = sizeof(steps) / sizeof(steps[0]); i--; )
		if (v->span / (steps[i] * 1000ll) <= 12)
			step = steps[i];
	while (v->span / (step * 1000) > 12)
		step *= 2;
	for (int64_t at = (v->r->from / 1000 / step + 1) * step; at * 1000 <= v->r->until; at += step) {
		double x = x_of(v, at * 1000);
		time_t seconds = (time_t)at;

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
		strftime(text, sizeof(text), time_format(at, step), gmtime_r(&seconds, &tm));
#pragma GCC diagnostic pop
		fprintf(v->to, "<line class=\"grid\" x1=\"%.1f\" x2=\"%.1f\" y1=\"%d\" y2=\"%d\"/>\n", x, x,
			TOP - 6, v->height);
		if (x > v->left + 24 && x < WIDTH - RIGHT - 24)
			fprintf(v->to, "<text class=\"dim\" x=\"%.1f\" y=\"%d\" text-anchor=\"middle\">%s</text>\n",
				x, TOP - 11, text);
	}
}

/* ---- processes ---- */

static void draw_stay(const struct view *v, const struct report_stay *stay, const struct report_stay *next)
{
	const struct report_process *p = &v->r->processes[stay->process];
	double y, x = x_of(v, stay->from), to = x_of(v, stay->until);

	if (p->lane < 0 || !is_shown(v, stay->node))
		return;
	y = lane_y(v, stay->node, p->lane);
	fprintf(v->to, "<path class=\"process\" stroke=\"%s\" d=\"M%.1f %.1fH%.1f", colour_of(stay->process),
		x, y, larger(to, x + 1));
	if (next && is_shown(v, next->node))
		fprintf(v->to, "L%.1f %.1f", x_of(v, next->from), lane_y(v, next->node, p->lane));
	fputs("\"><title>", v->to);
	put_text(v->to, p->gpid);
	fputc(' ', v->to);
	put_text(v->to, p->comm);
	fputs(" on ", v->to);
	put_text(v->to, v->r->nodes[stay->node].name);
	fprintf(v->to, ", %.1f s</title></path>\n", (double)(stay->until - stay->from) / 1000);
}

/* Shorten a long string by replacing its middle with an ellipsis, at UTF-8 boundaries. */
static void shorten(char *to, size_t size, const char *text)
{
	size_t length = strlen(text), half = (LABEL_MAX - 1) / 2, last = length - half, first = half + 1;

	if (length <= LABEL_MAX) {
		snprintf(to, size, "%s", text);
		return;
	}
	while (first && ((unsigned char)text[first] & 0xc0) == 0x80)
		first--;
	while (last < length && ((unsigned char)text[last] & 0xc0) == 0x80)
		last++;
	snprintf(to, size, "%.*s\u2026%s", (int)first, text, text + last);
}

/* Format the name of a process. Node names can be long, so use the home node's label if any. */
static void name_of(const struct view *v, const struct report_process *p, char *to, size_t size)
{
	const char *dot = strrchr(p->gpid, '.');
	size_t length = dot ? (size_t)(dot - p->gpid) : 0;
	char node[LABEL_MAX + 4];

	for (int i = 0; i < v->shown; i++)
		if (length && strlen(v->r->nodes[i].name) == length &&
		    !memcmp(v->r->nodes[i].name, p->gpid, length)) {
			snprintf(to, size, "%s%s %s", v->label[i], dot, p->comm);
			return;
		}
	shorten(node, sizeof(node), p->gpid);
	snprintf(to, size, "%s %s", node, p->comm);
}

/* Label the line of a process at its first stay, and at each stay that is wide enough. */
static void draw_name(const struct view *v, int process, const struct report_stay *stay, bool first)
{
	const struct report_process *p = &v->r->processes[process];
	double x = x_of(v, stay->from), y, width;
	char text[128];

	if (p->lane < 0 || !is_shown(v, stay->node))
		return;
	name_of(v, p, text, sizeof(text));
	width = 13 + NAME_PX * (double)strlen(text);
	if (!first && x_of(v, stay->until) - x < width)
		return;
	x = smaller(x, WIDTH - width);
	y = lane_y(v, stay->node, p->lane);
	fprintf(v->to, "<text class=\"name\" x=\"%.1f\" y=\"%.1f\" style=\"fill:%s\">", x + 9, y - 4.5,
		colour_of(process));
	put_text(v->to, text);
	fputs("</text>\n", v->to);
}

static void draw_lines(const struct view *v)
{
	const struct report *r = v->r;

	for (size_t p = 0; p < r->process_count; p++) {
		const struct report_stay *last = NULL;

		for (size_t i = 0; i < r->stay_count; i++) {
			if (r->stays[i].process != (int)p)
				continue;
			if (last)
				draw_stay(v, last, &r->stays[i]);
			last = &r->stays[i];
		}
		if (last)
			draw_stay(v, last, NULL);
	}
}

static void draw_names(const struct view *v)
{
	const struct report *r = v->r;

	for (size_t p = 0; p < r->process_count; p++) {
		bool first = true;

		for (size_t i = 0; i < r->stay_count; i++) {
			if (r->stays[i].process != (int)p)
				continue;
			draw_name(v, (int)p, &r->stays[i], first);
			first = false;
		}
	}
}

/* ---- marks ---- */

static void draw_shape(const struct view *v, enum report_mark mark, double x, double y, const char *colour)
{
	switch (mark) {
	case MARK_START:
		fprintf(v->to, "<circle cx=\"%.1f\" cy=\"%.1f\" r=\"3.5\" fill=\"#fff\" stroke=\"%s\" stroke-width=\"2\">",
			x, y, colour);
		break;
	case MARK_END:
		fprintf(v->to, "<rect x=\"%.1f\" y=\"%.1f\" width=\"7\" height=\"7\" fill=\"%s\">", x - 3.5,
			y - 3.5, colour);
		break;
	case MARK_SIGNAL:
		fprintf(v->to, "<path class=\"signal\" d=\"M%.1f %.1fl4.5 -8h-9z\">", x, y + 4);
		break;
	case MARK_ROUND:
		fprintf(v->to, "<path stroke=\"%s\" stroke-width=\"2\" d=\"M%.1f %.1fv10\">", colour, x, y - 5);
		break;
	case MARK_FAILED:
		fprintf(v->to, "<path class=\"failed\" d=\"M%.1f %.1fl8 8m0 -8l-8 8\">", x - 4, y - 4);
		break;
	default:
		fprintf(v->to, "<path class=\"change\" d=\"M%.1f %.1fl5 5l-5 5l-5 -5z\">", x, y);
	}
}

static const char *const shape_ends[] = {
	[MARK_START] = "circle", [MARK_END] = "rect", [MARK_SIGNAL] = "path", [MARK_FAILED] = "path",
	[MARK_NODE] = "path", [MARK_MISSED] = "line", [MARK_ROUND] = "path",
};

static void draw_mark(const struct view *v, const struct report_event *e)
{
	const char *colour = e->process >= 0 ? colour_of(e->process) : "#444";
	int lane = e->process >= 0 ? v->r->processes[e->process].lane : -1;
	double x = x_of(v, e->ms);

	if (e->mark == MARK_MISSED)
		fprintf(v->to, "<line class=\"missed\" x1=\"%.1f\" x2=\"%.1f\" y1=\"%d\" y2=\"%d\">", x, x, TOP,
			v->height);
	else if (!is_shown(v, e->node) || (e->process >= 0 && lane < 0))
		return;
	else
		draw_shape(v, e->mark, x, e->process >= 0 ? lane_y(v, e->node, lane) :
			   band_y(v, e->node) + 3, colour);
	fputs("<title>", v->to);
	if (e->process >= 0)
		put_text(v->to, v->r->processes[e->process].gpid);
	else if (e->node >= 0)
		put_text(v->to, v->r->nodes[e->node].name);
	fputs(": ", v->to);
	put_text(v->to, e->text);
	fprintf(v->to, "</title></%s>\n", shape_ends[e->mark]);
}

/* Label a change of node state, if the label fits before the next change. */
static void draw_change(const struct view *v, const struct report_event *e)
{
	const struct report_event *next = e + 1, *end = v->r->events + v->r->event_count;
	double x = x_of(v, e->ms) + 8, width = 6.2 * (double)strlen(e->text);

	while (next < end && (next->mark != MARK_NODE || next->node != e->node))
		next++;
	if (is_shown(v, e->node) && x + width < (next < end ? x_of(v, next->ms) - 5 : WIDTH - RIGHT))
		fprintf(v->to, "<text class=\"word\" x=\"%.1f\" y=\"%.1f\">%s</text>\n", x, band_y(v, e->node) + 11.5,
			e->text);
}

static void draw_legend(const struct view *v)
{
	static const struct {
		enum report_mark mark;
		const char *text;
	} shapes[] = {
		{ MARK_START, "started" }, { MARK_END, "ended" }, { MARK_SIGNAL, "signal" }, { MARK_ROUND, "round" },
		{ MARK_FAILED, "failed, lost, or over a limit" }, { MARK_NODE, "a node is alive, suspect, dead, or has left" },
	};
	double x = v->left + 6, y = v->height + 28;

	for (size_t i = 0; i < sizeof(shapes) / sizeof(shapes[0]); i++) {
		draw_shape(v, shapes[i].mark, x, shapes[i].mark == MARK_NODE ? y - 5 : y,
			   "#444");
		fprintf(v->to, "</%s><text x=\"%.1f\" y=\"%.1f\">%s</text>\n", shape_ends[shapes[i].mark],
			x + 10, y + 4, shapes[i].text);
		x += 40 + 6.6 * (double)strlen(shapes[i].text);
	}
	y += LEGEND_LINE;
	x = v->left;
	fprintf(v->to, "<rect class=\"load\" x=\"%.1f\" y=\"%.1f\" width=\"14\" height=\"10\"/>"
		"<text x=\"%.1f\" y=\"%.1f\">pressure, 0 to 300</text>\n", x, y - 5, x + 20, y + 4);
	fprintf(v->to, "<path class=\"cpu\" d=\"M%.1f %.1fh16\"/><text x=\"%.1f\" y=\"%.1f\">CPU, 0 to 100 %%</text>\n",
		x + 170, y, x + 192, y + 4);
	fprintf(v->to, "<rect fill=\"url(#gone)\" x=\"%.1f\" y=\"%.1f\" width=\"14\" height=\"10\"/>"
		"<text x=\"%.1f\" y=\"%.1f\">node is not there</text>\n", x + 330, y - 5, x + 350, y + 4);
	fprintf(v->to, "<path class=\"missed\" d=\"M%.1f %.1fv12\"/><text x=\"%.1f\" y=\"%.1f\">events before this are lost</text>\n",
		x + 500, y - 6, x + 512, y + 4);
	y += LEGEND_LINE + 4;
	if (v->r->laneless)
		fprintf(v->to, "<text x=\"%.1f\" y=\"%.1f\">Not drawn: %u more processes (%d at a time are).</text>\n",
			x, y, v->r->laneless, REPORT_LANES);
	if (v->r->node_count > NODES_MAX)
		fprintf(v->to, "<text x=\"%.1f\" y=\"%.1f\">Not drawn: %zu more nodes (at most %d are).</text>\n",
			x + (v->r->laneless ? 360 : 0), y, v->r->node_count - NODES_MAX, NODES_MAX);
}

/* ---- layout ---- */

/* Cut the name at its first dot if the result is still unique. */
static void label_node(struct view *v, int node)
{
	const char *name = v->r->nodes[node].name;
	size_t length = strcspn(name, ".");
	char text[CTM_NAME_MAX];

	for (size_t i = 0; i < v->r->node_count && length; i++) {
		const char *other = v->r->nodes[i].name;

		if ((int)i != node && strcspn(other, ".") == length && !strncmp(name, other, length))
			length = 0;
	}
	snprintf(text, sizeof(text), "%.*s", length ? (int)length : (int)sizeof(text) - 1, name);
	shorten(v->label[node], sizeof(v->label[node]), text);
}

/* Stack the bands in name order, each tall enough for the lanes that it uses. */
static void arrange_bands(struct view *v)
{
	const struct report *r = v->r;
	int lanes[NODES_MAX] = { 0 }, y = TOP;

	for (size_t i = 0; i < r->node_count && i < NODES_MAX; i++) {
		int at = v->shown++;

		for (; at && strverscmp(r->nodes[i].name, r->nodes[v->order[at - 1]].name) < 0; at--)
			v->order[at] = v->order[at - 1];
		v->order[at] = (int)i;
	}
	for (size_t i = 0; i < r->stay_count; i++) {
		const struct report_stay *s = &r->stays[i];

		if (is_shown(v, s->node) && r->processes[s->process].lane >= lanes[s->node])
			lanes[s->node] = r->processes[s->process].lane + 1;
	}
	v->left = LEFT;
	for (int i = 0; i < v->shown; i++) {
		int node = v->order[i], width;

		v->top[node] = y;
		v->band[node] = LOAD_HEIGHT + 2 * LANES_PAD + (lanes[node] ? lanes[node] : 1) * LANE_HEIGHT;
		y += v->band[node] + BAND_GAP;
		label_node(v, node);
		width = 24 + (int)(LABEL_PX * (double)strlen(v->label[node]));
		if (width > v->left)
			v->left = width;
	}
	v->height = y;
	v->span = r->until > r->from ? r->until - r->from : 1;
}

static void draw_head(const struct view *v, int height)
{
	char text[64], end[64];
	time_t from = (time_t)(v->r->from / 1000), until = (time_t)(v->r->until / 1000);
	struct tm tm;

	fprintf(v->to, "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%d\" height=\"%d\" viewBox=\"0 0 %d %d\">\n",
		WIDTH, height, WIDTH, height);
	fputs("<style>text{font:12px sans-serif;fill:#222}.title{font-size:17px}.dim{fill:#767676;font-size:11px}"
	      ".node{font-weight:bold;font-size:13px}.name{font-size:10px;font-weight:bold;paint-order:stroke;stroke:#fafafa;stroke-width:2.5px}"
	      ".band{fill:#fafafa;stroke:#bbb}.load{fill:#c9d7e6}.cpu{fill:none;stroke:#5a7da3;stroke-width:1.2}"
	      ".grid{stroke:#e0e0e0}.process{fill:none;stroke-width:2.4;stroke-linejoin:round}"
	      ".word{font-size:10px;paint-order:stroke;stroke:#fafafa;stroke-width:2.5px}.veil{fill:#eee;fill-opacity:.6}.signal{fill:#222;stroke:#fff;stroke-width:.8}.failed{fill:none;stroke:#c00000;stroke-width:2.6}"
	      ".change{fill:#fff;stroke:#222;stroke-width:1.5}.missed{stroke:#c00000;stroke-dasharray:4 4}</style>\n"
	      "<defs><pattern id=\"gone\" width=\"8\" height=\"8\" patternUnits=\"userSpaceOnUse\" patternTransform=\"rotate(45)\">"
	      "<rect width=\"8\" height=\"8\" fill=\"#eee\"/><rect width=\"3\" height=\"8\" fill=\"#c8c8c8\"/></pattern></defs>\n", v->to);
	fprintf(v->to, "<rect width=\"%d\" height=\"%d\" fill=\"#fff\"/>\n", WIDTH, height);
	strftime(text, sizeof(text), "%F %T", gmtime_r(&from, &tm));
	strftime(end, sizeof(end), from / 86400 == until / 86400 ? "%T" : "%F %T", gmtime_r(&until, &tm));
	fprintf(v->to, "<text class=\"title\" x=\"%d\" y=\"26\">Continuum: %zu node%s, %zu process%s</text>\n", v->left,
		v->r->node_count, v->r->node_count == 1 ? "" : "s", v->r->process_count,
		v->r->process_count == 1 ? "" : "es");
	fprintf(v->to, "<text class=\"dim\" x=\"%d\" y=\"26\" text-anchor=\"end\">%s to %s UTC</text>\n",
		WIDTH - RIGHT, text, end);
}

void report_draw(const struct report *report, FILE *to)
{
	struct view v = { .r = report, .to = to };
	int height;

	arrange_bands(&v);
	height = v.height + LEGEND + (report->laneless || report->node_count > NODES_MAX ? LEGEND_LINE : 0);
	draw_head(&v, height);
	for (int i = 0; i < v.shown; i++)
		draw_node(&v, v.order[i]);
	for (size_t i = 0; i < report->gap_count; i++)
		draw_gap(&v, &report->gaps[i]);
	draw_axis(&v);
	draw_lines(&v);
	for (size_t i = 0; i < report->gap_count; i++)
		draw_veil(&v, &report->gaps[i]);
	draw_names(&v);
	for (size_t i = 0; i < report->event_count; i++) {
		draw_mark(&v, &report->events[i]);
		if (report->events[i].mark == MARK_NODE)
			draw_change(&v, &report->events[i]);
	}
	draw_legend(&v);
	fputs("</svg>\n", to);
}
