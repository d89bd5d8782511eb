/** Operations that some backends lack, or have without a gradient, written in other operations. */
import type { Tensor, Tf } from '@lockstep/shared';
import { computeComplex } from './complex.ts';
import { convolveSubgrids } from './dilated-gradient.ts';
import { einsum } from './einsum.ts';

/** Undefined for a call that is left to its kernel. */
export function composeOperation(
  tf: Tf,
  name: string,
  inputs: Readonly<Record<string, Tensor>>,
  attributes: { readonly equation?: string; readonly dtype?: string } = {},
): Tensor | Tensor[] | undefined {
  const complex = computeComplex(tf, name, inputs, attributes);
  if (complex !== undefined) return complex;
  if (name === 'Einsum') return einsum(tf, attributes.equation!, Object.values(inputs));
  // On a CPU, TensorFlow does not dilate the depth.
  if (name === 'Conv3D' && tf.getBackend() === 'tensorflow')
    return convolveSubgrids(tf, inputs, attributes);
  return undefined;
}
