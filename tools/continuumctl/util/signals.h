/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Parses signal names, and catches the signals that end a monitoring command.
 */
#ifndef CONTINUUMCTL_SIGNALS_H
#define CONTINUUMCTL_SIGNALS_H

/**
 * signal_parse() - parse a signal name or number
 * @text: such as "TERM", "SIGTERM", "15", "RTMIN+2", "RTMAX-1" or "0"
 *
 * Return: the number, 0 to 64, or -1.
 */
int signal_parse(const char *text);

/**
 * end_signals() - block SIGINT and SIGTERM and create a signalfd for them
 *
 * Return: the descriptor, or -1 with errno set.
 */
int end_signals(void);

#endif /* CONTINUUMCTL_SIGNALS_H */
