/**
 * Says once if a model is too small for its GPUs: they wait for the coordinator, whose work does
 * not shrink with their number.
 */
import { deviceKindOf, type Logger, type RunSettings } from '@lockstep/shared';
import { type RunSink, sinkOf } from './fact.ts';

/**
 * Rounds that are left out, while graphs are built and memory is taken, and rounds that are
 * measured after them.
 */
const warmUpRounds = 20;
const measuredRounds = 100;
/** Least share of the time in which GPUs should compute. */
const leastShare = 2 / 3;
const largestFactor = 16;

export function createGpuAdvice(
  { batchSize, shardCount }: Pick<RunSettings, 'batchSize' | 'shardCount'>,
  log: Pick<Logger, 'info'>,
): RunSink {
  let gpus = 0;
  let rounds = 0;
  let computeSeconds = 0;
  let otherSeconds = 0;
  return sinkOf({
    'change-state'({ state }) {
      if (rounds > warmUpRounds + measuredRounds) return;
      const onGpus = [...state.workers.values()].filter(
        ({ isReady, backend }) => isReady && deviceKindOf(backend) === 'gpu',
      );
      gpus = Math.min(shardCount, onGpus.length);
    },
    'time-round'({ seconds: { compute, wait, serialise, send, reduce, apply } }) {
      rounds += 1;
      if (rounds <= warmUpRounds) return;
      computeSeconds += compute;
      otherSeconds += wait + serialise + send + reduce + apply;
      const share = computeSeconds / (computeSeconds + otherSeconds);
      if (rounds !== warmUpRounds + measuredRounds || gpus < 2 || !(share < leastShare)) return;
      const factor = Math.min(
        largestFactor,
        2 ** Math.ceil(Math.log2(leastShare / (1 - leastShare) / (share / (1 - share)))),
      );
      log.info(
        `The model is small for ${gpus} GPUs: they compute ${Math.round(100 * share)} % of the time, and are at most ${(1 + (gpus - 1) * share).toFixed(1)} times as fast as one. ` +
          `A new run with --batch-size ${factor * batchSize} --shards ${gpus} gives them more work for each update.`,
      );
    },
  });
}
