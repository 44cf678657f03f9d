#!/bin/sh
# SPDX-License-Identifier: GPL-2.0
#
# A Slurm job that outlasts its time limit: sbatch job.sbatch COMMAND...
#
# Two minutes before the limit, Slurm sends SIGUSR1. The job is saved and requeued, and its next run
# goes on from there. A preemption saves it too, if that takes less than Slurm's KillWait. Otherwise,
# and after the loss of the node, it goes on from the last periodic checkpoint. All nodes have to see
# the working directory.
#
# The job must run on one node, and is not saved while it runs srun. If the nodes have different
# CPUs, add --cpu to the command below, or submit with --constraint.
#
# A new submission has a new id. To resume an old one: CONTINUUM_STATE=continuum-ID sbatch ...
#
#SBATCH --time=1:00:00
#SBATCH --signal=B:USR1@120
#SBATCH --requeue
#SBATCH --open-mode=append

# The next run may get other cores, and a job with bound threads would be refused there.
export OMP_PROC_BIND=false

exec continuumctl batch --state "${CONTINUUM_STATE:-continuum-$SLURM_JOB_ID}" --every 15m -- "$@"
