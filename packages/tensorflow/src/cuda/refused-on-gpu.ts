/**
 * Operations that TensorFlow refuses on a GPU, where their bits would not repeat
 * (`TF_DETERMINISTIC_OPS`).
 */
import { type UserMessage, msg, option } from '@lockstep/shared';

/**
 * The feature of a recipe that uses the refused operation, by TensorFlow's message. A test
 * compares the messages with its library.
 */
export const refusals: Readonly<Record<string, string>> = {
  'A deterministic GPU implementation of ResizeNearestNeighborGrad is not currently available.':
    'the gradient of tf.image.resizeNearestNeighbor to a size that is no multiple of the old one',
  'Determinism is not yet supported for Dilation2DBackpropFilter.': 'the gradient of tf.dilation2d',
  'Determinism is not yet supported for Dilation2DBackpropInput.': 'the gradient of tf.dilation2d',
  'Determinism is not yet supported in GPU implementation of Bincount.':
    'the layer categoryEncoding, or tf.denseBincount',
  'Deterministic GPU implementation of unsorted segment reduction op not available.':
    'tf.unsortedSegmentSum, or the gradient of tf.gather',
};

/**
 * Says what in the recipe TensorFlow's message refuses on a GPU, and what to do. Undefined for
 * other messages.
 */
export function explainRefusal(message: string): UserMessage | undefined {
  const use = Object.entries(refusals).find(([sentence]) => message.includes(sentence))?.[1];
  if (use === undefined) return undefined;
  return msg`On a GPU, TensorFlow cannot compute ${use} deterministically. Use other operations, or ${option({ backend: 'tensorflow' })}.`;
}
