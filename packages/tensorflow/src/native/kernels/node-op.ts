/** Runs TensorFlow's own ops, of which the kernels for tfjs-node are made. */
import type { Tf } from '@lockstep/shared';
import type { TensorInfo } from '@tensorflow/tfjs';
import { replaceKernels, type Result, type TableOfKernels } from '../../repairs/replace-kernel.ts';
import type { Addon } from '../binding/binding.ts';
import type { NodeBackend } from '../graph/tfjs-node.ts';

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

interface KernelHost {
  readonly tf: Tf;
  readonly node: NodeBackend;
}

export type KernelTable = TableOfKernels<KernelHost>;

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

export const replaceNodeKernels = (tf: Tf, ...tables: readonly KernelTable[]): void =>
  replaceKernels(tf, backendName, (backend) => ({ tf, node: backend as NodeBackend }), tables);
