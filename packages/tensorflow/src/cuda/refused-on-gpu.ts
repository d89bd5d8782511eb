/**
 * Operations that TensorFlow refuses on a GPU, where their bits would not repeat
 * (`TF_DETERMINISTIC_OPS`).
 */
import { type UserMessage, msg, option } from '@lockstep/shared';

/**
 * The feature of a recipe that uses the refused operation, if any, by TensorFlow's message. A test
 * compares the messages with its library.
 */
export const refusals: Readonly<Record<string, string | undefined>> = {
  'A deterministic GPU implementation of AdjustContrast is not currently available.': undefined,
  'A deterministic GPU implementation of AdjustContrastv2 is not currently available.': undefined,
  'A deterministic GPU implementation of DepthwiseConvBackpropFilter is not available with this version of cuDNN. Please build with cuDNN version 7.6.3 or later.':
    undefined,
  'A deterministic GPU implementation of ResizeNearestNeighborGrad is not currently available.':
    'the gradient of tf.image.resizeNearestNeighbor to a size that is no multiple of the old one',
  'A deterministic GPU implementation of SparseTensorDenseMatmulOp is not currently available.':
    undefined,
  'A deterministic GPU implementation of fused batch-norm backprop, when training is disabled, is not currently available.':
    undefined,
  'Determinism is not yet supported for DebugNumericSummaryV2 when tensor_debug_mode is CONCISE_HEALTH.':
    undefined,
  'Determinism is not yet supported for DebugNumericSummaryV2 when tensor_debug_mode is FULL_HEALTH.':
    undefined,
  'Determinism is not yet supported for Dilation2DBackpropFilter.': 'the gradient of tf.dilation2d',
  'Determinism is not yet supported for Dilation2DBackpropInput.': 'the gradient of tf.dilation2d',
  'Determinism is not yet supported for MaxPoolGradWithArgmax.': undefined,
  'Determinism is not yet supported for SVD of matrices with 1 column.': undefined,
  'Determinism is not yet supported in GPU implementation of Bincount.':
    'the layer categoryEncoding, or tf.denseBincount',
  'Determinism is not yet supported in GPU implementation of DenseBincount.': undefined,
  'Determinism is not yet supported in GPU implementation of FakeQuantWithMinMaxVarsGradient.':
    undefined,
  'Determinism is not yet supported in GPU implementation of FakeQuantWithMinMaxVarsPerChannelGradient.':
    undefined,
  'Determinism is not yet supported in GPU implementation of Scatter ops with ref inputs. Consider using resource variables instead if you want to run Scatter when op determinism is enabled.':
    undefined,
  'Deterministic GPU implementation of CropAndResizeBackpropBoxes not available.': undefined,
  'Deterministic GPU implementation of CropAndResizeBackpropImage not available.': undefined,
  'Deterministic GPU implementation of sorted segment reduction op not available.': undefined,
  'Deterministic GPU implementation of unsorted segment reduction op not available.':
    'tf.unsortedSegmentSum, or the gradient of tf.gather',
  'The GPU implementation of SoftmaxCrossEntropyWithLogits that would have been executed is not deterministic. Note that the Python API uses an alternative, deterministic, GPU-accelerated path when determinism is enabled.':
    undefined,
  'The GPU implementation of SparseSoftmaxCrossEntropyWithLogits that would have been executed is not deterministic. Note that the Python API uses an alternative, deterministic, GPU-accelerated path when determinsim is enabled.':
    undefined,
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
