#!/bin/bash
# One run as one job: a worker for each node, with all of its GPUs, and the coordinator on the first. Submit it from a directory that has
# Lockstep installed, on a disk that all nodes share; what follows the script's name are options of the coordinator (docs/guides/schedulers.md):
#
#   sbatch --nodes=2 --ntasks-per-node=1 --gpus-per-node=8 --cpus-per-task=32 lockstep.sbatch --batch-size 1024 --shards 16 --keys keys --run-dir runs/mine
#
# A batch has work for one GPU for each 64 samples.
#
# Two minutes before its time is up, or when it is preempted, the run writes a checkpoint, and the job is queued again and resumes it.
# After scancel the run writes a checkpoint too, and the job is over.
#SBATCH --job-name=lockstep
#SBATCH --time=24:00:00
#SBATCH --requeue
#SBATCH --open-mode=append
#SBATCH --signal=B:USR2@120
set -u
lockstep=node_modules/.bin/coordinator
stopped=21
# Of the 120 seconds above, this many are for replicas to return the model, and the rest for its checkpoint.
defaults=(--resume --stop-timeout 90)
# Slurm says the number of tasks only where it was asked for one; else each node has one.
tasks=${SLURM_NTASKS:-$((SLURM_JOB_NUM_NODES * ${SLURM_NTASKS_PER_NODE:-1}))}

# The coordinator's step runs on the first node, where workers look for it. It reserves nothing, so either step may start first: --mem=0
# shares the job's memory. srun would read the job's requests for GPUs from these variables, and try to meet them on this one node.
(
  unset "${!SLURM_GPU@}" "${!SLURM_TRES_@}" SLURM_{CPUS,MEM,NTASKS}_PER_GPU
  exec srun --job-name=coordinator --overlap --relative=0 --nodes=1 --ntasks=1 --mem=0 --gres=none \
    "$lockstep" slurm coordinator "${defaults[@]}" --workers "$tasks" "$@"
) &
coordinator=$!
# srun passes it on. Not SIGTERM, which may come from Slurm as well: the second one would end the coordinator at once.
signal=none
trap 'signal=USR2; kill -USR2 "$coordinator" 2> /dev/null' USR2
trap 'signal=TERM; kill -USR2 "$coordinator" 2> /dev/null' TERM

# A worker that dies is done without; when all of them have, they are started again for as long as there is a coordinator.
while kill -0 "$coordinator" 2> /dev/null; do
  # srun does not take over how many processors a task of the job has. Workers end with 0 once the run is over: new ones would wait in vain.
  # No --overlap here: in a job with --gpus, Slurm would give such a step only some of them.
  srun --job-name=workers --kill-on-bad-exit=0 ${SLURM_CPUS_PER_TASK:+--cpus-per-task="$SLURM_CPUS_PER_TASK"} "$lockstep" slurm worker "${defaults[@]}" "$@" && break
  sleep 1
done &
workers=$!

# A signal to this script interrupts wait; once the coordinator has ended, wait says how, each time.
while kill -0 "$coordinator" 2> /dev/null; do wait "$coordinator"; done
wait "$coordinator"
status=$?
# The workers have been told then. Otherwise they look for another coordinator, until the end of this script ends them.
case $status in 0 | "$stopped") wait "$workers" ;; esac
# scancel, the time limit and a preemption all send SIGTERM, and Slurm would queue even a cancelled job again: so ask it what has happened.
if [ "$status" = "$stopped" ]; then
  case "$signal $(scontrol show job "$SLURM_JOB_ID")" in
    USR2*JobState=RUNNING* | USR2*JobState=SIGNALING* | *JobState=RUNNING*\ PreemptTime=[0-9]* | *Reason=TimeLimit*) scontrol requeue "$SLURM_JOB_ID" ;;
  esac
fi
exit "$status"
