/** `gpu-traffic`: what `jit` asks of a GPU for one shard. It compiles, and computes nothing. */
import { compileForGpu, type GpuPlan, type KernelCall } from '@lockstep/compiler';
import { jitBackend } from '../packages/tensorflow/src/jit/backend.ts';
import { findProcessor } from '../packages/tensorflow/src/jit/runtime/processor.ts';
import { loadWasm } from '../packages/tensorflow/src/wasm/wasm.ts';
import { openStep } from './calls.ts';
import type { Options } from './options.ts';
import { flagsOf } from './processes.ts';
import type { Report } from './report.ts';
import { flagsFor, type SubjectName, subjects } from './subjects.ts';

/** No count depends on the card. */
const card = { capability: 9, multiprocessors: 132, sharedBytes: 227 * 1024 };
const shownKernels = 15;

/** The plan of each phase for one shard, with the recipe's defaults for GPUs. */
export async function planShard(
  recipe: SubjectName,
  usesTf32 = false,
): Promise<{ plans: GpuPlan[]; samples: number }> {
  const { tf } = await loadWasm();
  const plans: GpuPlan[] = [];
  const skip = (): void => {};
  const backend = jitBackend(tf, findProcessor(), undefined, {
    usesTf32,
    tensorOver: (values, shape) => tf.tensor(values, [...shape]),
    members: {},
    onEagerPhase(obstacle) {
      throw new Error(obstacle);
    },
    engine: {
      allocate: (length) => tf.zeros([length]),
      freeBytes: () => 0,
      load(graph) {
        plans.push(compileForGpu(graph, { card }));
        const begin = () => ({ compute: skip, computeEarly: skip, close: skip });
        return { begin, close: skip, hasEarlyStage: false, order: [] };
      },
    },
  });
  const { run, step, close } = await openStep(flagsOf(await flagsFor(recipe)), backend, 'gpu');
  await step(0, 1);
  close();
  return { plans, samples: run.batchSize / run.shardCount };
}

export const callsOf = ({ launches }: GpuPlan): KernelCall[] =>
  launches.flatMap((launch) => ('calls' in launch ? launch.calls : []));

export async function gpuTraffic({ recipe }: Options): Promise<Report> {
  const { plans, samples } = await planShard(recipe);
  const all = plans.flatMap(callsOf);
  const count = (calls: readonly KernelCall[]): string[] => [
    String(calls.length),
    (calls.reduce((sum, { nest }) => sum + nest.flops, 0) / 1e9).toFixed(1),
    (calls.reduce((sum, { nest }) => sum + nest.bytes, 0) / 1e6).toFixed(0),
  ];
  const largest = all
    .toSorted((left, right) => right.nest.bytes - left.nest.bytes)
    .slice(0, shownKernels);
  return {
    name: 'gpu-traffic',
    title: `A shard of ${samples} samples of ${subjects[recipe].about} on a GPU, in float32.`,
    tables: [
      {
        caption: 'Its passes',
        columns: ['phase', 'kernels', 'GFLOP', 'MB moved', 'MB of scratch memory'],
        rows: [
          ...plans.map((plan, phase) => [
            String(phase + 1),
            ...count(callsOf(plan)),
            (plan.scratchBytes / 1e6).toFixed(0),
          ]),
          ['all', ...count(all), ''],
        ],
      },
      {
        caption: 'The kernels that move most',
        columns: ['kernel', 'belongs to', 'GFLOP', 'MB moved'],
        rows: largest.map((call) => [call.nest.name, call.origin, ...count([call]).slice(1)]),
      },
    ],
    notes: ['Each element that a kernel reads or writes counts once.'],
    results: [],
  };
}
