/** Runs graphs as functions of TensorFlow's eager context (native/functions.cc): their inputs and outputs stay on the device. */
import { loadKoffi, LockstepError, type Tensor } from '@lockstep/shared';
import { encodeGraph } from '../compile/graph-def.ts';
import { usedInputs } from '../compile/session.ts';
import type { NodeBackend } from '../compile/tfjs-node.ts';
import type { Graph } from '../compile/trace.ts';
import type { Session } from '../recording/compile.ts';

export interface Functions {
  /** Gives TensorFlow a graph to run. `isOptimized`: whether Grappler rewrites it first, which takes time and may change last bits. */
  open(graph: Graph, isOptimized?: boolean): Session;
  /** Runs a small graph that is needed again and again. `key` must name all that `graphOf` depends on. */
  call(key: string, inputs: readonly Tensor[], graphOf: () => Graph): Tensor[];
}

/** Most small graphs that are kept. A run needs a few for each phase, and others when a worker's shards change. */
const mostKept = 256;

/** Number of functions made so far: their names must differ within the process. */
let made = 0;

/** Returns undefined for an addon without native/functions.cc: tfjs-node's own, or one that an earlier Lockstep built. */
export function openFunctions(backend: NodeBackend, addonPath: string): Functions | undefined {
  const addon = bindAddon(addonPath);
  if (addon === undefined) return undefined;
  const { binding } = backend;
  const open: Functions['open'] = (graph, isOptimized = false) => {
    const name = `lockstep_${(made += 1)}`;
    const used = usedInputs(graph);
    const bytes = encodeGraph(graph.nodes);
    const error = addon.add(name, bytes, bytes.length, used.map(({ name }) => name).join(), graph.outputs.join());
    if (error !== null)
      throw new LockstepError(
        'recipe-invalid',
        `TensorFlow cannot compile this phase (${error.split('\n')[0]!.slice(0, 200)}); run with --execution eager.`,
      );
    // TensorFlow runs Grappler on a function that is called with a configuration, even an empty one.
    const attributes = isOptimized ? [{ name: 'config_proto', type: binding.TF_ATTR_STRING, value: '' }] : [];
    return {
      run(inputs) {
        const ids = backend.getInputTensorIds(used.map(({ index }) => inputs[index]!));
        return binding.executeOp(name, attributes, ids, graph.outputs.length).map((output) => backend.createOutputTensor(output));
      },
      close: () => void addon.remove(name),
    };
  };
  const kept = new Map<string, Session>();
  return {
    open,
    call(key, inputs, graphOf) {
      if (!kept.has(key) && kept.size === mostKept) {
        for (const { close } of kept.values()) close();
        kept.clear();
      }
      const session = kept.get(key) ?? open(graphOf());
      kept.set(key, session);
      return session.run(inputs);
    },
  };
}

/** The functions of native/functions.cc. They return TensorFlow's error, or null. */
interface Addon {
  readonly add: (name: string, graph: Uint8Array, length: number, inputs: string, outputs: string) => string | null;
  readonly remove: (name: string) => string | null;
}

function bindAddon(path: string): Addon | undefined {
  const library = loadKoffi()?.load(path);
  try {
    return (
      library && {
        add: library.func('const char *lockstep_add_function(const char *, const void *, size_t, const char *, const char *)'),
        remove: library.func('const char *lockstep_remove_function(const char *)'),
      }
    );
  } catch {
    return undefined;
  }
}
