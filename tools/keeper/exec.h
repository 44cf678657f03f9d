/* SPDX-License-Identifier: GPL-2.0 */
#ifndef KEEPER_EXEC_H
#define KEEPER_EXEC_H

/**
 * exec_search() - search PATH for a command and execute it, as execvpe(3) does
 * @argv: the command
 * @envp: its environment, which also gives PATH
 *
 * Return: only on failure, with -errno.
 */
long exec_search(char **argv, char **envp);

#endif /* KEEPER_EXEC_H */
