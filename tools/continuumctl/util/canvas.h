/* SPDX-License-Identifier: GPL-2.0 */
/*
 * An off-screen grid of character cells. It does no I/O.
 *
 * Drawing is clipped to the canvas, so callers need not check coordinates.
 */
#ifndef CONTINUUMCTL_CANVAS_H
#define CONTINUUMCTL_CANVAS_H

#include <stdint.h>
#include <wchar.h>

/* The display style of a cell. It also selects the colour, if the terminal has colours. */
enum tone { TONE_PLAIN, TONE_BOLD, TONE_DIM, TONE_HEAD, TONE_GOOD, TONE_WARM, TONE_BAD, TONES };

struct cell {
	wchar_t ch;		/* printable, one column wide */
	uint8_t tone;
};

struct canvas {
	int rows, cols;
	struct cell *cells;	/* rows * cols */
};

/**
 * canvas_init() - allocate a blank canvas
 * @canvas: the canvas
 * @rows: height
 * @cols: width
 *
 * Return: 0 or -ENOMEM.
 */
int canvas_init(struct canvas *canvas, int rows, int cols);
void canvas_free(struct canvas *canvas);

void canvas_cell(struct canvas *canvas, int row, int col, enum tone tone, wchar_t ch);

/**
 * canvas_text() - draw a left-aligned string, padded with spaces
 * @canvas: the canvas
 * @row: row, from 0
 * @col: first column, from 0
 * @width: number of columns to fill
 * @tone: display style
 * @text: the string
 *
 * A string that is too long is truncated and ends in "~". Control characters and non-ASCII bytes
 * are shown as "?".
 */
void canvas_text(struct canvas *canvas, int row, int col, int width, enum tone tone, const char *text);

/**
 * canvas_right() - like canvas_text(), but right-aligned
 * @canvas: the canvas
 * @row: row, from 0
 * @col: first column, from 0
 * @width: number of columns to fill
 * @tone: display style
 * @text: the string
 */
void canvas_right(struct canvas *canvas, int row, int col, int width, enum tone tone, const char *text);

#endif /* CONTINUUMCTL_CANVAS_H */
