/** Records the kernels that a function calls on samples and weights. In a dry run, nothing is computed. */
import type { Tensor, Tf } from '@lockstep/shared';
import {
  type CustomCall,
  isWithin,
  type KernelCall,
  reshaping,
  watchKernels,
} from './watch-kernels.ts';
import { withoutPlaces } from './own-rows.ts';
import type { Step, Trace, Use } from './trace.ts';

/** What a traced function says about its tensors. */
export interface Recorder {
  /** `classes`: for whole numbers from 0, how many there are. `Count` is the number of samples. */
  source(
    kind: 'Samples' | 'Weights' | 'StepNumber' | 'Count',
    tensor: Tensor,
    classes?: number,
  ): void;
  noise(tensor: Tensor): void;
  statistic(tensor: Tensor): void;
  isOfSamples(tensor: Tensor): boolean;
}

export interface TraceOptions extends Pick<Trace, 'count' | 'isDifferentiated' | 'trustsIndices'> {
  /** Whether to trace custom gradients. That of a kernel treats samples as the kernel does. */
  readonly hasGradients: boolean;
  /** Called after each step is recorded, from within the function's own call of it. */
  readonly onStep: ((index: number) => void) | undefined;
}

export function recordTrace(
  tf: Tf,
  { hasGradients, onStep, ...described }: TraceOptions,
  run: (recorder: Recorder) => Readonly<Record<string, Tensor>>,
): Trace {
  const slots = new WeakMap<object, number>();
  const { useOf, usesOf } = createUses(slots);
  const noises = new WeakSet<object>();
  const steps: Step[] = [];
  const makers: Step[] = [];
  const gradients: Trace['gradients'][number][] = [];
  const learned = new Set<number | undefined>();
  const ofSamples = new Set<number | undefined>();
  const statistics = new Set<number | undefined>();
  let isInGradient = false;
  let readError: Error | undefined;

  function addStep({ name, attributes, inputs, outputs }: KernelCall): void {
    const given = usesOf(inputs);
    const isLearned = name === 'Weights' || usesAny(given, learned);
    const isOfSamples = name === 'Samples' || usesAny(given, ofSamples);
    outputs.forEach(({ dataId, dtype }, index) => {
      slots.set(dataId, makers.length + index);
      if (isLearned && dtype !== 'bool' && dtype !== 'int32') learned.add(makers.length + index);
      if (isOfSamples) ofSamples.add(makers.length + index);
    });
    const isOfDivNoNan = isWithin(tf, 'divNoNan');
    const made = { name, attributes, inputs: given, outputs: outputs.map(useOf), isOfDivNoNan };
    const step = withoutPlaces(made, makers);
    makers.push(...outputs.map(() => step));
    steps.push(step);
    onStep?.(steps.length - 1);
  }

  function ran(call: KernelCall): void {
    // Noise of any shape is cut from a larger draw, so it becomes a source only once it is used.
    for (const input of Object.values(call.inputs)) {
      if (!noises.has(input.dataId) || slots.has(input.dataId)) continue;
      if (call.name === 'Slice' || reshaping.has(call.name)) noises.add(call.outputs[0]!.dataId);
      else addStep({ name: 'Noise', attributes: {}, inputs: {}, outputs: [input] });
    }
    const recorded = Object.values(call.inputs).find(({ dataId }) => slots.has(dataId));
    if (recorded === undefined) return;
    const { dataId } = call.outputs[0]!;
    if (reshaping.has(call.name)) slots.set(dataId, slots.get(recorded.dataId)!);
    else if (call.outputs.length > 1 || dataId !== recorded.dataId) addStep(call);
  }

  /** A correction computes a gather in batches with indices that depend on a sample's place. */
  function answered(call: KernelCall): void {
    const isInBatches = call.name === 'GatherV2' && Boolean(call.attributes['batchDims']);
    if (isInBatches && slots.has(call.outputs[0]!.dataId)) addStep(call);
  }

  function ranCustom({ inputs, output, backward }: CustomCall): void {
    const needed = Object.entries(inputs).filter(([, { dataId }]) =>
      learned.has(slots.get(dataId)),
    );
    if (isInGradient || needed.length === 0) return;
    isInGradient = true;
    tf.tidy(() => {
      // Any tensor of the output's shape can stand for its gradient.
      const dy = tf.neg(output);
      addStep({ name: 'OutputGradient', attributes: {}, inputs: { output }, outputs: [dy] });
      const found = backward(dy);
      for (const [name, x] of needed) gradients.push({ x: useOf(x), dx: useOf(found[name]!()) });
    });
    isInGradient = false;
  }

  function read(dataId: object): void {
    if (slots.has(dataId)) throw (readError = new Error('it reads the values of a tensor'));
  }

  const recorder: Recorder = {
    source: (name, tensor, classes) =>
      addStep({ name, attributes: { classes }, inputs: {}, outputs: [tensor] }),
    noise: ({ dataId }) => void noises.add(dataId),
    statistic: ({ dataId }) => void statistics.add(slots.get(dataId)),
    isOfSamples: ({ dataId }) => ofSamples.has(slots.get(dataId)),
  };
  const watcher = { ran, answered, read, ...(hasGradients && { ranCustom }) };
  const results = usesOf(watchKernels(tf, watcher, () => run(recorder)));
  // The function may have caught it.
  if (readError !== undefined) throw readError;
  return { ...described, steps, makers, results, gradients, learned, statistics };
}

function createUses(slots: WeakMap<object, number>): {
  useOf: (tensor: Tensor) => Use;
  usesOf: (tensors: KernelCall['inputs']) => Record<string, Use>;
} {
  const constants = new WeakMap<object, ArrayLike<number>>();
  const useOf = (tensor: Tensor): Use =>
    slots.has(tensor.dataId)
      ? { shape: tensor.shape, slot: slots.get(tensor.dataId)! }
      : { shape: tensor.shape, values: valuesOf(tensor, constants) };
  const usesOf = (tensors: KernelCall['inputs']): Record<string, Use> =>
    Object.fromEntries(Object.entries(tensors).map(([name, each]) => [name, useOf(each)]));
  return { useOf, usesOf };
}

function usesAny(inputs: Step['inputs'], slots: ReadonlySet<number | undefined>): boolean {
  return Object.values(inputs).some(({ slot }) => slots.has(slot));
}

/** Reads a constant once, and keeps only one element if all are equal. */
function valuesOf(tensor: Tensor, known: WeakMap<object, ArrayLike<number>>): ArrayLike<number> {
  if (!known.has(tensor.dataId)) {
    const values = tensor.dataSync<'float32'>();
    const isUniform = values.every((value) => Object.is(value, values[0]));
    known.set(tensor.dataId, values.slice(0, isUniform ? 1 : undefined));
  }
  return known.get(tensor.dataId)!;
}
