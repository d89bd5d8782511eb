/**
 * Runs a graph on the CPU with inter-op threads: independent operations run side by side, each on
 * one thread. Any number of threads gives the same bits, since only a graph with ordered sums gets
 * them, and TensorFlow runs it as it is given (docs/decisions/equal-bits.md).
 */
import type { Tensor, Tf } from '@lockstep/shared';
import { bindingOf } from '../../binding/binding.ts';
import type { OpenFunction } from '../accelerator/functions.ts';
import { encodeGraph, encodeThreadPool } from './graph-def.ts';
import { withOrderedSums } from './ordered-sums.ts';
import {
  type GraphSession,
  openSession,
  type Optimization,
  rejectedGraph,
  unoptimized,
  usedInputs,
} from './session.ts';
import { nodeBackendOf } from './tfjs-node.ts';
import type { Graph } from './trace.ts';

/**
 * Opens a graph without optimizing it. Throws LockstepError 'recipe-invalid' if TensorFlow rejects
 * it.
 */
export function openThreaded(tf: Tf, graph: Graph, threads: number): OpenFunction {
  const binding = bindingOf(tf)!;
  const backend = nodeBackendOf(tf);
  const used = usedInputs(graph);
  const names = [used.map(({ name }) => name).join(), graph.outputs.join()] as const;
  // Even one thread is a pool's. Its threads flush denormal numbers to zero, and the caller's does
  // not.
  const config = Buffer.concat([unoptimized, encodeThreadPool(threads)]);
  let id: number;
  try {
    id = binding.loadGraphDef(encodeGraph(withOrderedSums(graph).nodes), config);
  } catch (cause) {
    throw rejectedGraph(cause);
  }
  return {
    prepare(given, more) {
      const handles = used.map(({ index }) => given[index]?.handle ?? more[index - given.length]!);
      return binding.prepareRun(id, handles, ...names);
    },
    run(given) {
      const ids = backend.getInputTensorIds(used.map(({ index }) => given[index]!));
      return binding
        .runSavedModel(id, ids, ...names)
        .map((each) => backend.createOutputTensor(each));
    },
    close: () => binding.deleteSavedModel(id),
  };
}

/**
 * Opens the graph of a phase. Grappler makes AddN nodes of its own, so the sums are ordered in what
 * it has made. TensorFlow shows that only after a run: the first inputs are computed twice.
 */
export function openThreadedPhase(
  tf: Tf,
  graph: Graph,
  threads: number,
  optimization: Optimization,
): GraphSession {
  let final = optimization ? undefined : graph;
  let session: OpenFunction | undefined;
  const optimized = (inputs: readonly Tensor[]): Graph =>
    (final ??= optimize(tf, graph, optimization, inputs));
  return {
    optimized,
    run: (inputs) => (session ??= openThreaded(tf, optimized(inputs), threads)).run(inputs),
    close: () => session?.close(),
  };
}

function optimize(
  tf: Tf,
  graph: Graph,
  optimization: Optimization,
  inputs: readonly Tensor[],
): Graph {
  const session = openSession(nodeBackendOf(tf), graph, optimization);
  try {
    return session.optimized(inputs);
  } finally {
    session.close();
  }
}
