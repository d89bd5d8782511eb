/** Runs a recorded phase in pieces (`cut-backward.ts`), on a CPU or a GPU. */
import { elementCount, type Tensor, type Tf } from '@lockstep/shared';
import { bindingOf } from '../../binding/binding.ts';
import type { Pointer } from '../../binding/c-api.ts';
import { openFunctions } from '../accelerator/functions.ts';
import { nodeBackendOf } from '../compile/tfjs-node.ts';
import { isOrdering } from '../compile/graph-walks.ts';
import type { Graph } from '../compile/trace.ts';
import type { BucketSession } from '../recording/session.ts';
import type { Operation, Recording, Use } from '../recording/recording.ts';
import { cutBackward } from './cut-backward.ts';

/**
 * Compiles the pieces of a phase. `optimized`: the graph of its recording, as TensorFlow runs it. Its
 * outputs are those of `compileRecorded`, with so many scalars: the loss and the metrics.
 */
export function openBuckets<Call>(
  tf: Tf,
  recording: Recording<Call>,
  optimized: Graph,
  scalarCount: number,
): BucketSession {
  const { runtime, tensors } = bindingOf(tf)!;
  const backend = nodeBackendOf(tf);
  const functions = openFunctions(tf)!;
  const { outputs, sizes } = withParts(recording, optimized, scalarCount);
  const pieces = cutBackward({ ...optimized, outputs }, sizes, functions.typesOf).map(
    ({ graph, ...piece }, index, all) => ({
      ...piece,
      compiled: functions.open(graph),
      outputCount: graph.outputs.length,
      /** The tensors that no later piece takes. */
      frees: piece.takes.filter(
        (name) => !all.slice(index + 1).some(({ takes }) => takes.includes(name)),
      ),
    }),
  );
  return {
    order: pieces.map(({ bucket }) => bucket),
    begin(inputs) {
      const held = backend.getInputTensorIds(inputs).map(tensors.get);
      // As TensorFlow's own handles, since TF.js lacks some of their types.
      const handed = new Map<string, Pointer>();
      const free = (name: string): void => {
        runtime.c.TFE_DeleteTensorHandle(handed.get(name));
        handed.delete(name);
      };
      const waiting = [...pieces];
      return {
        next(): Tensor[] {
          const { compiled, takes, gives, frees, outputCount } = waiting.shift()!;
          const taken = takes.map((name) => ({ handle: handed.get(name)! }));
          const { run, close } = compiled.prepare([...held, ...taken]);
          try {
            frees.forEach(free);
            const handles = run(outputCount);
            const passed = handles.splice(outputCount - gives.length);
            gives.forEach((name, index) => handed.set(name, passed[index]!));
            return handles.map((handle) => backend.createOutputTensor(tensors.adopt(handle, held)));
          } finally {
            close();
          }
        },
        close: () => [...handed.keys()].forEach(free),
      };
    },
    close: () => pieces.forEach(({ compiled }) => compiled.close()),
  };
}

/** The outputs of a phase with the gradient last, and not joined: its parts, and their sizes. */
function withParts<Call>(
  recording: Recording<Call>,
  { nodes, outputs }: Graph,
  scalarCount: number,
) {
  const scalars = outputs.slice(1, 1 + scalarCount);
  const sizesOf = (uses: readonly Use[]): number[] => uses.map(({ shape }) => elementCount(shape));
  const [gradient] = recording.outputs as [Use];
  const recorded = recording.steps.findLast(
    (step): step is Operation<Call> => 'call' in step && step.results.includes(gradient.slot),
  );
  let joining = nodes.find(({ name }) => name === outputs[0]);
  while (joining?.op === 'Identity') joining = nodes.find(({ name }) => name === joining!.input[0]);
  // The last input of a concatenation is its axis.
  const parts =
    joining?.op === 'ConcatV2'
      ? joining.input.filter((each) => !isOrdering(each)).slice(0, -1)
      : [];
  const uses = recorded?.name === 'ConcatV2' ? (recorded.inputs.slice(0, -1) as Use[]) : [];
  const isJoined =
    outputs.length === 1 + scalarCount &&
    uses[0]?.shape.length === 1 &&
    uses.length === parts.length;
  return isJoined
    ? { outputs: [...scalars, ...parts], sizes: sizesOf(uses) }
    : {
        outputs: [...scalars, ...outputs.toSpliced(1, scalarCount)],
        sizes: sizesOf(recording.outputs.toSpliced(1, scalarCount)),
      };
}
