/** Runs TensorFlow's own ops, of which the kernels for tfjs-node are made. */
import type { Tensor, Tf } from '@lockstep/shared';
import type { TensorInfo } from '@tensorflow/tfjs';
import { type Compute, replaceKernelOn, type Result } from '../../repairs/replace-kernel.ts';
import type { Addon, NodeBackend } from '../graph/tfjs-node.ts';

/** TF.js's name for the backend of tfjs-node and tfjs-node-gpu. */
export const backendName = 'tensorflow';

/**
 * Type and value of each attribute of a TensorFlow op. Types are members of the addon, and so are
 * values that are types.
 */
type Attributes = Readonly<
  Record<
    string,
    | readonly [`TF_ATTR_${'BOOL' | 'FLOAT' | 'INT' | 'STRING'}`, unknown]
    | readonly ['TF_ATTR_TYPE', keyof Addon]
  >
>;

export const float32 = ['TF_ATTR_TYPE', 'TF_FLOAT'] as const;
export const int32 = ['TF_ATTR_TYPE', 'TF_INT32'] as const;

export function runOp(
  node: NodeBackend,
  name: string,
  inputs: readonly TensorInfo[],
  attributes: Attributes,
  outputCount = 1,
): Result {
  const { binding } = node;
  const all = Object.entries(attributes).map(([attribute, [type, value]]) => ({
    name: attribute,
    type: binding[type],
    value: type === 'TF_ATTR_TYPE' ? binding[value] : value,
  }));
  return outputCount === 1
    ? node.executeSingleOutput(name, all, inputs)
    : node.executeMultipleOutputs(name, all, inputs, outputCount);
}

/** Registers `compute` as the kernel `kernelName` of tfjs-node. */
export function replaceKernel<
  In extends Readonly<Record<string, Tensor>>,
  Attributes extends object,
>(tf: Tf, kernelName: string, compute: Compute<NodeBackend, In, Attributes>): void {
  replaceKernelOn(tf, backendName, kernelName, (backend) => backend as NodeBackend, compute);
}
