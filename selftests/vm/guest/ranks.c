// SPDX-License-Identifier: GPL-2.0
/*
 * An MPI program. In each of 100 rounds, the ranks add their numbers, counted from 1, in an array
 * that is too large for one message. Each rank prints the total. If there is an argument, a
 * file of that name is created after the first round.
 */
#include <mpi.h>
#include <stdio.h>
#include <unistd.h>

#define COUNT	20000

int main(int argc, char **argv)
{
	static int own[COUNT], sum[COUNT];
	int rank, total = 0;

	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	for (int round = 0; round < 100; round++) {
		for (int i = 0; i < COUNT; i++)
			own[i] = rank + 1 + round * i;
		MPI_Allreduce(own, sum, COUNT, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
		total += sum[COUNT - 1] - 2 * round * (COUNT - 1);
		if (!round && argc > 1)
			fclose(fopen(argv[1], "w"));
		usleep(100000);
	}
	printf("%d: %d\n", rank, total);
	return MPI_Finalize();
}
