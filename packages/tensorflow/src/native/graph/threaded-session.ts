/**
 * Runs a graph on the CPU with inter-op threads: independent operations run side by side, each on
 * one thread. Any number of threads gives the same bits, since only a graph with ordered sums gets
 * them, and TensorFlow runs it as it is given (docs/decisions/equal-bits.md).
 */
import type { Tensor, Tf } from '@lockstep/shared';
import { bindingOf } from '../binding/binding.ts';
import type { OpenFunction } from './functions.ts';
import { buildGraph } from './graph-builder.ts';
import type { Recording } from '../../recording/recording.ts';
import { findGradientParts } from '../stages/shard-graph.ts';
import { encodeGraph, encodeThreadPool } from './graph-def.ts';
import { withOrderedSums } from './ordered-sums.ts';
import {
  explainingRejection,
  type GraphSession,
  openSession,
  unoptimized,
  usedInputs,
} from './session.ts';
import { type SparseGraph, withSparseGradient } from './sparse-gradient.ts';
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
  const id = explainingRejection(() =>
    binding.loadGraphDef(encodeGraph(withOrderedSums(graph).nodes), config),
  );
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
  recording: Recording<unknown>,
  graph: Graph,
  threads: number,
  isOptimized: boolean,
): GraphSession {
  const open = (each: Graph): OpenFunction => openThreaded(tf, each, threads);
  /** Null once the gradient is known to have no sparse part. */
  let sparse: (SparseGraph & { readonly session: OpenFunction }) | null | undefined;
  let final = isOptimized ? undefined : graph;
  let session: OpenFunction | undefined;
  const optimized = (inputs: readonly Tensor[]): Graph => (final ??= optimize(tf, graph, inputs));
  return {
    optimized,
    run: (inputs) => (session ??= open(optimized(inputs))).run(inputs),
    runSparse(inputs, scalarCount) {
      if (sparse === undefined) {
        const parts = findGradientParts(recording, optimized(inputs), scalarCount);
        const found = withSparseGradient(optimized(inputs), parts, scalarCount);
        sparse =
          found && flushesDenormals(tf, threads) ? { ...found, session: open(found.graph) } : null;
      }
      return sparse?.nameOutputs(sparse.session.run(inputs));
    },
    close() {
      session?.close();
      sparse?.session.close();
    },
  };
}

/** Whether this build of TensorFlow adds as `openRowSums` does. */
function flushesDenormals(tf: Tf, threads: number): boolean {
  const graph = buildGraph([[1]], ({ op }, [x]) => [op('AddV2', [x!, x!])]);
  const session = openThreaded(tf, graph, threads);
  try {
    return tf.tidy(() => session.run([tf.tensor1d([2 ** -127])])[0]!.dataSync()[0] === 0);
  } finally {
    session.close();
  }
}

function optimize(tf: Tf, graph: Graph, inputs: readonly Tensor[]): Graph {
  const session = openSession(nodeBackendOf(tf), graph);
  try {
    return session.optimized(inputs);
  } finally {
    session.close();
  }
}
