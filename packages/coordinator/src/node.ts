/**
 * `import 'lockstep/node'` loads tfjs-node on the TensorFlow that `lockstep-native` has installed.
 * TF.js then has that backend, faster gradients and `file://`, and `@tensorflow/tfjs-node` can be
 * imported.
 */
import type { Tensor } from '@lockstep/shared';
import { requireForScript } from '@lockstep/tensorflow';

/** The functions of tfjs-node's `tf.node` that decode images. */
export interface ImageDecoders {
  decodeImage(bytes: Uint8Array, channels?: number): Tensor;
  decodeJpeg(bytes: Uint8Array, channels?: number): Tensor;
  decodePng(bytes: Uint8Array, channels?: number): Tensor;
}

/** tfjs-node's `tf.node`, also for a project in which npm has left that package out. */
export const { node } = requireForScript() as { readonly node: ImageDecoders };
