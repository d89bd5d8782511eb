/**
 * Runs a graph as one call of TensorFlow. tfjs-node's addon loads graphs from folders only: this
 * one is in TensorFlow's in-memory file system (`ram://`), so nothing is left on the disk, however
 * the process ends.
 */
import { LockstepError, msg, option, sha256, type Tensor } from '@lockstep/shared';
import type { Session } from '../../recording/session.ts';
import { encodeSavedModel, type GraphNode, graphTag } from './graph-def.ts';
import { ofSession, optimizedGraph } from './optimized-graph.ts';
import type { NodeBackend } from './tfjs-node.ts';
import type { Graph } from './trace.ts';

/**
 * Hashes of the graphs written so far: TensorFlow appends to a file that is written again, and
 * keeps it until the process ends.
 */
const written = new Set<string>();

/**
 * An encoded ConfigProto with which TensorFlow runs a graph as it is given:
 * graph_options { optimizer_options { opt_level: L0 } rewrite_options { disable_meta_optimizer } }
 */
export const unoptimized = Buffer.from('52121a0b18ffffffffffffffffff015203980101', 'hex');

export interface GraphSession extends Session {
  /** Runs the graph once on these inputs, and returns it as TensorFlow has optimized it. */
  optimized(inputs: readonly Tensor[]): Graph;
}

/**
 * An encoded ConfigProto that leaves out the passes of Grappler which change nothing in a recorded
 * graph on a CPU, since it has no functions and no loops. They would delay each first step, as would
 * a second iteration of the others.
 * graph_options { rewrite_options { layout_optimizer: OFF memory_optimization: NO_MEM_OPT
 * loop_optimization: OFF function_optimization: OFF implementation_selector: OFF
 * disable_tfg_optimizer meta_optimizer_iterations: ONE } }
 */
const optimizedForCpu = Buffer.from('5212521008022001480250026001b00102800201', 'hex');

/**
 * Loads a graph to be run on the CPU. Throws LockstepError 'recipe-invalid' if TensorFlow rejects
 * the graph.
 */
export function openSession(backend: NodeBackend, graph: Graph, isOptimized = true): GraphSession {
  const loaded = loadGraph(backend, graph.nodes, isOptimized);
  const used = usedInputs(graph);
  const names = used.map(({ name }) => name);
  const idsOf = (inputs: readonly Tensor[]): number[] =>
    backend.getInputTensorIds(used.map(({ index }) => inputs[index]!));
  return {
    run: (inputs) => loaded.call(names, idsOf(inputs), graph.outputs),
    optimized: (inputs) =>
      optimizedGraph(loaded.inspect(names, idsOf(inputs), graph.outputs), graph, ofSession),
    close: loaded.close,
  };
}

/**
 * The inputs that the graph uses: the name of each placeholder, and its index in the list of
 * inputs.
 */
export function usedInputs({ inputs }: Graph): { readonly name: string; readonly index: number }[] {
  return inputs.flatMap((name, index) => (name === undefined ? [] : [{ name, index }]));
}

export interface LoadedGraph {
  /**
   * Returns the results of the nodes `outputs`. `ids` are the addon's numbers of the tensors for
   * the nodes `inputs`.
   */
  call(inputs: readonly string[], ids: readonly number[], outputs: readonly string[]): Tensor[];
  /** Runs it likewise, and returns an encoded RunMetadata. Only on Lockstep's own binding. */
  inspect(...call: Parameters<LoadedGraph['call']>): Uint8Array;
  close(): void;
}

/**
 * Gives TensorFlow a graph to compile. Throws LockstepError 'recipe-invalid' if TensorFlow rejects
 * it.
 */
function loadGraph(
  backend: NodeBackend,
  nodes: readonly GraphNode[],
  isOptimized: boolean,
): LoadedGraph {
  const { binding } = backend;
  const bytes = encodeSavedModel(nodes);
  const hash = sha256(bytes);
  const directory = `ram://lockstep/${hash}`;
  if (!written.has(hash)) writeFile(backend, `${directory}/saved_model.pb`, bytes);
  written.add(hash);
  const optimized = binding.isUsingGpuDevice() ? undefined : optimizedForCpu;
  let model: number;
  try {
    model = binding.loadSavedModel(directory, graphTag, isOptimized ? optimized : unoptimized);
  } catch (cause) {
    throw rejectedGraph(cause);
  }
  const listed = (names: readonly string[]): string => names.map((name) => `${name}:0`).join(',');
  return {
    call: (inputs, ids, outputs) =>
      binding
        .runSavedModel(model, ids, listed(inputs), listed(outputs))
        .map((description) => backend.createOutputTensor(description)),
    inspect: (inputs, ids, outputs) =>
      binding.inspectSavedModel!(model, ids, listed(inputs), listed(outputs)),
    close: () => binding.deleteSavedModel(model),
  };
}

/** The error for a graph that TensorFlow does not take. */
export function rejectedGraph(cause: unknown): LockstepError {
  const reason = (cause instanceof Error ? cause.message : String(cause))
    .replace(/^Failed to load SavedModel: /, '')
    .split('\n')[0]!;
  const sentence = msg`TensorFlow cannot compile this phase (${reason.slice(0, 200)}); run with ${option({ execution: 'eager' })}.`;
  return new LockstepError('recipe-invalid', sentence, { cause });
}

/** Writes a file through TensorFlow, whose op WriteFile also makes missing folders. */
function writeFile({ binding }: NodeBackend, path: string, content: Uint8Array): void {
  const ids = [new TextEncoder().encode(path), content].map((bytes) =>
    binding.createTensor([], binding.TF_STRING, [bytes]),
  );
  try {
    binding.executeOp('WriteFile', [], ids, 0);
  } finally {
    for (const id of ids) binding.deleteTensor(id);
  }
}
