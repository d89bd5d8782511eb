/**
 * Runs combined calls in two stages. The early one needs none of the inputs that come late, such as
 * the weights that the coordinator is updating, so the GPU computes it meanwhile.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import { bindingOf } from '../../binding/binding.ts';
import type { BegunCalls, CallResults } from '../backend.ts';
import { nodeBackendOf } from '../compile/tfjs-node.ts';
import { cutGraph } from './cut-graph.ts';
import type { Functions, OpenFunction } from './functions.ts';
import { type Call, graphOfCalls } from './graph-of-calls.ts';

export interface Stages {
  /** Launches the early stage. */
  readonly begin: (inputs: readonly Tensor[]) => BegunCalls;
  readonly close: () => void;
}

export interface TracedCalls {
  readonly inputs: readonly Tensor[];
  readonly calls: readonly Call[];
  readonly results: CallResults;
}

/**
 * Compiles traced calls in stages, so that the first can run before the late inputs are there.
 * `late`: some of the `inputs`. If it has them all, there is only one stage.
 */
export function openStages(
  tf: Tf,
  functions: Functions,
  { inputs, calls, results }: TracedCalls,
  late: readonly Tensor[],
): Stages {
  const { runtime, tensors } = bindingOf(tf)!;
  const backend = nodeBackendOf(tf);
  const opened: OpenFunction[] = [];
  const open: Functions['open'] = (graph, isOptimized) => {
    opened.push(functions.open(graph, isOptimized));
    return opened.at(-1)!;
  };
  const lateIds = new Set<object>(late.map(({ dataId }) => dataId));
  const cut = cutGraph(
    graphOfCalls(inputs, withFirstPhaseCut({ ...functions, open }, calls, lateIds), results),
    (index) => lateIds.has(inputs[index]!.dataId),
    functions.typesOf,
  );
  const first = cut.types.length === 0 ? undefined : open(cut.early);
  const second = open(cut.late);
  return {
    begin(given) {
      const held = backend.getInputTensorIds(given).map(tensors.get);
      const early = first?.prepare(held);
      let handed: readonly bigint[] = [];
      try {
        handed = early?.run(cut.types.length) ?? [];
        // Now, since the host has time: the call keeps what the early stage hands over.
        const { run, close } = second.prepare([...held, ...handed.map((handle) => ({ handle }))]);
        return {
          launch() {
            const [values, ...kept] = run(cut.late.outputs.length).map((handle) =>
              backend.createOutputTensor(tensors.adopt(handle, held)),
            );
            return { kept, read: [values!] };
          },
          close,
        };
      } finally {
        early?.close();
        for (const handle of handed) runtime.c.TFE_DeleteTensorHandle(handle);
      }
    },
    close: () => opened.forEach(({ close }) => close()),
  };
}

/**
 * Replaces the first call of a phase by two. Those of further shards stay whole, since the GPU
 * would have to hold the early activations of them all.
 */
function withFirstPhaseCut(
  { open, typesOf }: Functions,
  calls: readonly Call[],
  lateIds: ReadonlySet<object>,
): readonly Call[] {
  const at = calls.findIndex(({ isOptimized }) => isOptimized);
  const waiting = new Set(lateIds);
  for (const { inputs, results } of calls.slice(0, Math.max(0, at)))
    if (inputs.some(({ dataId }) => waiting.has(dataId)))
      for (const { dataId } of results) waiting.add(dataId);
  if (at < 0) return calls;
  const { graph, inputs, results } = calls[at]!;
  const { early, late, types } = cutGraph(
    graph,
    (index) => waiting.has(inputs[index]!.dataId),
    typesOf,
  );
  if (types.length === 0) return calls;
  const handed = types.map(({ type }) => ({ dataId: {}, type }));
  const parts = [
    { graph: early, inputs, results: handed },
    { graph: late, inputs: [...inputs, ...handed], results },
  ].map((part) => ({ ...part, name: open(part.graph, true).name, isOptimized: true }));
  return calls.toSpliced(at, 1, ...parts);
}
