/** Finds the shards, the samples and the random inputs of a job. */
import {
  cover,
  dataInputsOf,
  locateRound,
  type Rounded,
  shardSizes,
  updatedNetworks,
} from '@lockstep/shared';
import type { ComputeContext } from '../compute-context.ts';
import type { GradientJob } from '../gradient-job.ts';
import {
  createDataRows,
  createDeclaredInputs,
  cutSamples,
  type DeclaredInputs,
} from '../inputs/rows.ts';
import { createTableReader } from '../inputs/sample-table.ts';
import type { Round } from './round-device.ts';

export type ReadJob = (job: GradientJob) => Round;

/** `regular` draws the random inputs of batches that have the run's size. */
export function createJobReader(
  { recipe, run, clipping }: ComputeContext,
  regular: DeclaredInputs,
  roundedIn: readonly Rounded[],
): ReadJob {
  const { shardCount } = run;
  const tableReader = createTableReader(recipe, run);
  const dataByPhase = recipe.phases.map((phase) => dataInputsOf(recipe, phase));

  const updatedByPhase = recipe.phases.map((phase) => updatedNetworks(phase));

  /** `previous`: the phase of the round before, if the worker waits for its update. */
  function read(job: GradientJob, previous: number | undefined): Round {
    const { phase, round, poisson } = job;
    if ((poisson !== undefined) !== (clipping?.covers(phase) === true))
      throw new Error(
        `the batch of round ${round} does not match the run's setting for differential privacy`,
      );
    const batchSize = poisson?.samples ?? job.batchSize ?? run.batchSize;
    const isRegular = poisson === undefined && batchSize === run.batchSize;
    const sizes = shardSizes(batchSize, shardCount);
    const shards = ascending(job.shards);
    const fieldsOf =
      tableReader.fieldsOf(job) ??
      cutSamples(dataByPhase[phase]!, sizes, job.sampled ?? shards, job.samples);
    const random = isRegular
      ? regular
      : createDeclaredInputs(recipe, { seed: poisson?.seed ?? run.seed, batchSize, shardCount });
    return {
      phase,
      round,
      shards,
      nodes: cover(shards, shardCount),
      sizes,
      isRegular,
      rounded: roundedIn[phase]!,
      late: previous === undefined ? [] : updatedByPhase[previous]!,
      samplePosition: job.samplePosition,
      table: job.table,
      inBuckets: job.inBuckets,
      takesSparse: job.takesSparse,
      shardDone: job.shardDone,
      fieldsOf,
      random,
      readRows(shard, dataRows = createDataRows()) {
        const drawn = random.take(round, shard, recipe.phases[phase]!.inputs);
        return { rows: { ...drawn, ...dataRows(fieldsOf(shard)) }, drawn: Object.values(drawn) };
      },
      findNext: () => readNext(job),
    };
  }

  function readNext({ next, phase, round, shards, table }: GradientJob): Round | undefined {
    if (next === undefined || clipping?.covers(next.phase) === true) return undefined;
    const job = { round: round + 1, shards, table, samples: new Uint8Array(0), ...next };
    const lacksSamples =
      dataByPhase[next.phase]!.length > 0 && tableReader.fieldsOf(job) === undefined;
    return lacksSamples ? undefined : read(job, phase);
  }

  return (job) => {
    const isInStar = job.next !== undefined && job.round > 0;
    return read(job, isInStar ? locateRound(recipe.phases, job.round - 1).phase : undefined);
  };
}

export function ascending(shards: readonly number[]): readonly number[] {
  return shards.toSorted((left, right) => left - right);
}
