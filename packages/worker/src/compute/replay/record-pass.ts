/**
 * Records the forward and backward pass of a shard: each operation, where it was called, and its
 * results. These stay tensors, since WebGPU cannot read one during the pass.
 */
import type { Layer } from '@lockstep/models/core';
import type { Tensor, Tf } from '@lockstep/shared';
import {
  aroundGradient,
  currentLayer,
  type TapeNode,
  watchLayers,
} from '../../networks/layer-errors.ts';
import { type KernelCall, reshaping, watchKernels } from '../sample-flow/watch-kernels.ts';

/** Where the forward pass has called a kernel. */
export interface Site {
  readonly kernel: string;
  /** The functions of TF.js that were running, the outermost first. */
  readonly functions: readonly string[];
  readonly layer: Layer | undefined;
  /** Has the stack trace. */
  readonly call: Error;
}

/** A tensor of the pass, in all of its shapes. */
export interface Value {
  readonly tensor: Tensor;
  /** Whether its elements are those of one sample after the other. */
  readonly isBySample: boolean;
  readonly dependsOnWeights: boolean;
  readonly source?: { readonly kind: 'input' | 'weight'; readonly name: string };
  /** Absent for a source, and for a constant. */
  readonly operation?: Operation;
}

export interface Operation {
  /** In a backward pass, that of the kernel whose gradient is computed. */
  readonly site: Site;
  readonly isInGradient: boolean;
  readonly inputs: readonly Value[];
}

/** The most elements of a shard's results that are kept: 1 GB. */
const mostElements = 2 ** 28;

export function findSite(tf: Tf, kernel: string): Site {
  const scopes = tf.engine().state.scopeStack.map(({ name }) => name);
  const functions = scopes.flatMap((name) => /^(.+)__op$/.exec(name)?.[1] ?? []);
  return { kernel, functions, layer: currentLayer(), call: new Error() };
}

/** `count`: the samples of the shard. `checkTime` is called after each kernel, and may throw. */
export function createRecording(tf: Tf, count: number, checkTime: () => void) {
  const values = new WeakMap<object, Value>();
  const kept: Tensor[] = [];
  const taped = new WeakSet<TapeNode>();
  const outputs: { layer: Layer; units: number; value: Value }[] = [];
  const inputs: Value[] = [];
  let elements = 0;
  let differentiated: Site | undefined;

  function keep(tensor: Tensor, facts: Omit<Value, 'tensor'>): Value {
    elements += tensor.size;
    if (elements > mostElements) throw new Error('the results of a shard take more than 1 GB');
    const value = { ...facts, tensor: tf.keep(tensor.clone()) };
    kept.push(value.tensor);
    values.set(tensor.dataId, value);
    return value;
  }

  const valueOf = (tensor: Tensor): Value =>
    values.get(tensor.dataId) ?? keep(tensor, { isBySample: false, dependsOnWeights: false });

  /** Has the gradients of the tape's new nodes computed in the name of this site. */
  function markTape(site: Site): void {
    const tape = (tf.engine().state.activeTape ?? []) as TapeNode[];
    for (let at = tape.length - 1; at >= 0 && !taped.has(tape[at]!); at -= 1) {
      taped.add(tape[at]!);
      aroundGradient(tape[at]!, (run) => {
        const outer = differentiated;
        differentiated = site;
        try {
          return run();
        } finally {
          differentiated = outer;
        }
      });
    }
  }

  function ran(call: KernelCall): void {
    checkTime();
    const given = Object.values(call.inputs);
    const site = differentiated ?? findSite(tf, call.name);
    const isInGradient = differentiated !== undefined;
    const operation = { site, isInGradient, inputs: given.map(valueOf) };
    const dependsOnWeights = operation.inputs.some((each) => each.dependsOnWeights);
    const bySample = given.filter((each) => valueOf(each).isBySample);
    for (const output of call.outputs.filter(({ dataId }) => !values.has(dataId))) {
      const isBySample = bySample.some((input) => keepsSamples(call, input, output, count));
      if (reshaping.has(call.name)) values.set(output.dataId, operation.inputs[0]!);
      else keep(output, { isBySample, dependsOnWeights, operation });
    }
    markTape(site);
  }

  function noteLayer(layer: Layer, result: unknown): void {
    const [output] = [result].flat();
    // A copy would be told as a kernel, so only known results are taken.
    const value = output instanceof tf.Tensor ? values.get(output.dataId) : undefined;
    if (value !== undefined)
      outputs.push({ layer, units: (output as Tensor).shape.at(-1) ?? 1, value });
  }

  return {
    inputs,
    /** The result of each call of a layer. */
    outputs,
    valueOf,
    /** Whether a tensor is known to depend on the weights or the samples. */
    varies: ({ dataId }: Pick<Tensor, 'dataId'>): boolean => {
      const value = values.get(dataId);
      return value !== undefined && (value.dependsOnWeights || value.isBySample);
    },
    addInput(name: string, tensor: Tensor): void {
      const source = { kind: 'input', name } as const;
      inputs.push(keep(tensor, { isBySample: tensor.rank > 0, dependsOnWeights: false, source }));
    },
    /** The tensor must outlive the recording. */
    addWeight(name: string, tensor: Tensor): void {
      const source = { kind: 'weight', name } as const;
      values.set(tensor.dataId, { tensor, isBySample: false, dependsOnWeights: true, source });
    },
    record<Result>(run: () => Result): Result {
      const ranCustom = (): void => markTape(differentiated ?? findSite(tf, 'customGrad'));
      return watchLayers(noteLayer, () => watchKernels(tf, { ran, ranCustom }, run));
    },
    dispose: (): void => tf.dispose(kept),
  };
}

export type Recording = ReturnType<typeof createRecording>;

/** Whether a kernel's output begins with the same axis as an input which has `count` samples. */
function keepsSamples(
  { name, inputs, attributes }: KernelCall,
  input: Tensor,
  output: Tensor,
  count: number,
): boolean {
  if (count === 1) return true;
  // A product of matrices gets an axis of 1 in front.
  const [axis, outputAxis] = [input, output].map(({ shape }) =>
    shape.findIndex((size) => size > 1),
  );
  const rows = input.shape[axis!];
  if (rows === undefined || rows % count !== 0 || output.shape[outputAxis!] !== rows) return false;
  if (name === 'Transpose') return (attributes['perm'] as number[])[outputAxis!] === axis;
  if (name.endsWith('MatMul'))
    return axis! < input.rank - 2 || (input === inputs['a'] && attributes['transposeA'] !== true);
  return name === 'GatherV2' || ![attributes['axis']].flat().includes(axis);
}
