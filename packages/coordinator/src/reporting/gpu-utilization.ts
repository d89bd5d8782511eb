/**
 * Measures once how much of the time GPUs compute. For the rest they wait for the coordinator,
 * whose work does not shrink with their number.
 */
import type { Callback } from './callback.ts';
import { handleEvents } from './run-events.ts';

/**
 * Rounds that are left out, while graphs are built and memory is taken, and rounds that are
 * measured after them.
 */
const warmUpRounds = 20;
const measuredRounds = 100;

export function measureGpuUtilization(onMeasured: (gpus: number, share: number) => void): Callback {
  let gpus = 0;
  let rounds = 0;
  let computeSeconds = 0;
  let otherSeconds = 0;
  const onEvent = handleEvents({
    'change-state'({ state }) {
      if (rounds > warmUpRounds + measuredRounds) return;
      const onGpus = [...state.workers.values()].filter(
        ({ isReady, isOnGpu }) => isReady && isOnGpu,
      );
      gpus = Math.min(state.plan.run.shardCount, onGpus.length);
    },
    'time-round'({ seconds: { compute, wait, serialise, send, reduce, apply } }) {
      rounds += 1;
      if (rounds <= warmUpRounds) return;
      computeSeconds += compute;
      otherSeconds += wait + serialise + send + reduce + apply;
      if (rounds === warmUpRounds + measuredRounds)
        onMeasured(gpus, computeSeconds / (computeSeconds + otherSeconds));
    },
  });
  return { onEvent };
}
