/**
 * Runs a graph as one call of TensorFlow. tfjs-node's addon loads graphs from folders only: this
 * one is in TensorFlow's in-memory file system (`ram://`), so nothing is left on the disk, however
 * the process ends.
 */
import { LockstepError, msg, option, sha256, type Tensor } from '@lockstep/shared';
import type { Session } from '../../recording/session.ts';
import type { Binding } from '../binding/binding.ts';
import { encodeSavedModel, graphTag } from './graph-def.ts';
import { ofSession, optimizedGraph } from './optimized-graph.ts';
import type { NodeBackend } from './tfjs-node.ts';
import type { Graph } from './trace.ts';

/**
 * The folders of the graphs written so far: TensorFlow appends to a file that is written again, and
 * keeps it until the process ends.
 */
const written = new Set<string>();

/**
 * An encoded ConfigProto with which TensorFlow runs a graph as it is given:
 * graph_options { optimizer_options { opt_level: L0 } rewrite_options { disable_meta_optimizer } }
 */
export const unoptimized = Buffer.from('52121a0b18ffffffffffffffffff015203980101', 'hex');

export interface GraphSession extends Session {
  /**
   * Runs the graph once on these inputs, and returns it as TensorFlow has optimized it. Only on
   * Lockstep's own binding.
   */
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
  const binding = backend.binding as Binding;
  const bytes = encodeSavedModel(graph.nodes);
  const directory = `ram://lockstep/${sha256(bytes)}`;
  if (!written.has(directory)) writeFile(backend, `${directory}/saved_model.pb`, bytes);
  written.add(directory);
  const optimized = binding.isUsingGpuDevice() ? undefined : optimizedForCpu;
  const config = isOptimized ? optimized : unoptimized;
  const model = explainingRejection(() => binding.loadSavedModel(directory, graphTag, config));
  const used = usedInputs(graph);
  const listed = (nodes: readonly string[]): string => nodes.map((name) => `${name}:0`).join();
  const names = [listed(used.map(({ name }) => name)), listed(graph.outputs)] as const;
  const idsOf = (inputs: readonly Tensor[]): number[] =>
    backend.getInputTensorIds(used.map(({ index }) => inputs[index]!));
  return {
    run: (inputs) =>
      binding
        .runSavedModel(model, idsOf(inputs), ...names)
        .map((each) => backend.createOutputTensor(each)),
    optimized: (inputs) =>
      optimizedGraph(binding.inspectSavedModel(model, idsOf(inputs), ...names), graph, ofSession),
    close: () => binding.deleteSavedModel(model),
  };
}

/**
 * The inputs that the graph uses: the name of each placeholder, and its index in the list of
 * inputs.
 */
export function usedInputs({ inputs }: Graph): { readonly name: string; readonly index: number }[] {
  return inputs.flatMap((name, index) => (name === undefined ? [] : [{ name, index }]));
}

/** Has `load` give TensorFlow a graph. Throws 'recipe-invalid' if TensorFlow does not take it. */
export function explainingRejection<Result>(load: () => Result): Result {
  try {
    return load();
  } catch (cause) {
    const reason = (cause instanceof Error ? cause.message : String(cause))
      .replace(/^Failed to load SavedModel: /, '')
      .split('\n')[0]!;
    const sentence = msg`TensorFlow cannot compile this phase (${reason.slice(0, 200)}); run with ${option({ execution: 'eager' })}.`;
    throw new LockstepError('recipe-invalid', sentence, { cause });
  }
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
