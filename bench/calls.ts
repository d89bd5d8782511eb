/** `calls`: where the time of a step on `jit` goes, nest by nest. It computes in this process, without the update. */
import type { OpSummary } from '@lockstep/compiler';
import {
  chooseGpu,
  dataInputsOf,
  type DeviceKind,
  initialFlat,
  listGpus,
  LockstepError,
  type RunSettings,
  sampleBlocks,
  sampleBytes,
  silentLogger,
} from '@lockstep/shared';
import { parseCommandLine } from '../packages/coordinator/src/options/command-line.ts';
import { resolveOptions } from '../packages/coordinator/src/options/resolve-options.ts';
import { resolveInitFrom } from '../packages/coordinator/src/planning/initial-weights/source.ts';
import { planRun } from '../packages/coordinator/src/planning/plan-run.ts';
import { type Backend, backendFor } from '../packages/tensorflow/src/index.ts';
import { loadJitOnGpu } from '../packages/tensorflow/src/cuda/jit-on-gpu.ts';
import type { TimedLaunch } from '../packages/tensorflow/src/jit/runtime/executable.ts';
import { loadJit } from '../packages/tensorflow/src/jit/backend.ts';
import { createCompute } from '../packages/worker/src/compute/compute.ts';
import type { LocalCompute } from '../packages/worker/src/compute/compute-interface.ts';
import { unitSamples } from '../packages/worker/src/compute/inputs/fixed-rows.ts';
import { temporaryDirectory } from './coordinator.ts';
import type { Options } from './options.ts';
import { flagsOf } from './processes.ts';
import type { Report, Table } from './report.ts';
import { median } from './statistics.ts';
import { flagsFor, type SubjectName, subjects } from './subjects.ts';
import { findModel, writeModel } from './tutorial-models.ts';

/** By then, a worker has compiled the plans that it keeps. */
const warmUpSteps = 4;
const shownCalls = 25;

const ofWasm = (origin = ''): OpSummary => ({ name: 'wasm', origin, tile: '', flops: 0, bytes: 0 });

/** Equal calls of one layer. */
interface Timed {
  readonly summary: OpSummary;
  readonly samplesMs: number[];
}

const noteIn =
  (timed: Map<string, Timed>) =>
  (launch: TimedLaunch, ms: number): void => {
    const summary = 'id' in launch ? ofWasm(launch.origin) : launch.summary!;
    const key = `${summary.origin} ${summary.name}`;
    (timed.get(key) ?? timed.set(key, { summary, samplesMs: [] }).get(key)!).samplesMs.push(ms);
  };

/** The slowest kernels of a step on the first GPU, with the recipe's defaults for GPUs. Each is timed alone. */
export async function profileOnGpu(
  name: SubjectName,
  precision: 'float32' | 'tf32',
  shown = shownCalls,
): Promise<Table> {
  const timed = new Map<string, Timed>();
  const { gpus, problem } = await listGpus(process.env);
  const backend = await loadJitOnGpu(chooseGpu(gpus, '0', problem), noteIn(timed));
  const { step, compute, close } = await openStep(
    flagsOf(await flagsFor(name)),
    backendFor({ execution: 'graph', precision }, backend),
    'gpu',
  );
  await compute.checkReplica!(() => {});
  for (let round = 0; round <= warmUpSteps; round += 1) {
    timed.clear();
    await step(round);
  }
  close();
  return tabulate(`${subjects[name].about} in ${precision}`, [...timed.values()], 1, shown);
}

export async function calls({ rows, recipe, repeats }: Options): Promise<Report> {
  const timed = new Map<string, Timed>();
  const backend = await loadJit(undefined, noteIn(timed));
  const tables: Table[] = [];
  const results: object[] = [];
  for (const name of rows ?? [recipe]) {
    const directory = await temporaryDirectory();
    const flags = rows
      ? writeModel(findModel(name), directory.path)
      : flagsOf(await flagsFor(recipe));
    const { step, close } = await openStep(flags, backend);
    for (let round = 0; round < warmUpSteps + repeats; round += 1) {
      if (round === warmUpSteps) timed.clear();
      await step(round);
    }
    close();
    await directory.remove();
    tables.push(tabulate(rows ? name : subjects[recipe].about, [...timed.values()], repeats));
    results.push({ name, calls: [...timed.values()] });
  }
  return {
    name: 'calls',
    title: `The slowest calls of generated code in a step of one worker, on one thread of the ${backend.device}.`,
    tables,
    notes: [
      'A call is named by the loops of its result and what it computes, with the length of each sum. In a tile, v marks the loop along which the lanes lie. A call belongs to a kernel of TensorFlow.js, with the shapes of its operands and its result.',
      `Times are medians over ${repeats} steps, and include some microseconds for each launch. GB/s counts each element once.`,
    ],
    results,
  };
}

interface OpenStep {
  readonly run: RunSettings;
  readonly compute: LocalCompute;
  /** Computes all shards of each phase, or the first `count`. */
  readonly step: (index: number, count?: number) => Promise<void>;
  readonly close: () => void;
}

/** Plans a run as the coordinator would. */
export async function openStep(
  flags: readonly string[],
  backend: Backend,
  devices: DeviceKind = 'cpu',
): Promise<OpenStep> {
  const options = resolveOptions(await parseCommandLine([...flags]), undefined);
  const source = await resolveInitFrom(options, undefined, silentLogger);
  const { recipe, plan, close } = await planRun(options, {
    devices,
    source,
    log: silentLogger,
  });
  await close();
  const { run } = plan;
  const compute = await createCompute({ backend, recipe, run });
  Object.entries(compute.manifests).forEach(([network, manifest], index) => {
    const state = manifest.state && initialFlat(manifest.state, run.seed, index);
    compute.setWeights(network, 0, initialFlat(manifest, run.seed, index), state);
  });
  const shards = [...Array(run.shardCount).keys()];
  const batches = recipe.phases.map((phase) => {
    const blocks = sampleBlocks(dataInputsOf(recipe, phase), run.batchSize);
    const samples = new Uint8Array(sampleBytes(blocks));
    for (const block of blocks) samples.set(unitSamples(block.input, run.batchSize), block.start);
    return samples;
  });
  return {
    run,
    compute,
    async step(index: number, count = shards.length): Promise<void> {
      for (const [phase, samples] of batches.entries())
        await compute.gradient({
          phase,
          round: index * batches.length + phase,
          shards: shards.slice(0, count),
          sampled: shards,
          samples,
        });
    },
    close: compute.dispose,
  };
}

function tabulate(
  about: string,
  timed: readonly Timed[],
  steps: number,
  shown = shownCalls,
): Table {
  if (timed.length === 0) throw new LockstepError('usage', `No phase of ${about} is compiled.`);
  const all = timed
    .map(({ summary, samplesMs }) => {
      const [count, eachMs] = [samplesMs.length / steps, median(samplesMs)];
      return { ...summary, count, eachMs, ms: count * eachMs };
    })
    .toSorted((left, right) => right.ms - left.ms);
  const totalMs = all.reduce((sum, { ms }) => sum + ms, 0);
  const gigaflops = all.reduce((sum, { flops, count }) => sum + flops * count, 0) / 1e9;
  const rate = (amount: number, ms: number): string =>
    amount ? (amount / ms / 1e6).toFixed(0) : '';
  return {
    caption: `${about}: ${totalMs.toFixed(1)} ms and ${gigaflops.toFixed(2)} GFLOP a step`,
    columns: ['call', 'belongs to', 'tile', 'calls', 'ms', 'share', 'GFLOP/s', 'GB/s'],
    rows: all
      .slice(0, shown)
      .map(({ name, origin, tile, count, ms, eachMs, flops, bytes }) => [
        name,
        origin,
        tile,
        String(Number(count.toFixed(1))),
        ms.toFixed(2),
        `${Math.round((100 * ms) / totalMs)} %`,
        rate(flops, eachMs),
        rate(bytes, eachMs),
      ]),
  };
}
