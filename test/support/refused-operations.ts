/**
 * The operations that TensorFlow refuses on a GPU, by the message with which it does. None for a
 * message that Lockstep's TensorFlow and cuDNN never come to.
 */
export const refusedOperations: Readonly<Record<string, readonly string[]>> = {
  'A deterministic GPU implementation of AdjustContrast is not currently available.': [
    'AdjustContrast',
  ],
  'A deterministic GPU implementation of AdjustContrastv2 is not currently available.': [
    'AdjustContrastv2',
  ],
  'A deterministic GPU implementation of DepthwiseConvBackpropFilter is not available with this version of cuDNN. Please build with cuDNN version 7.6.3 or later.':
    [],
  'A deterministic GPU implementation of ResizeNearestNeighborGrad is not currently available.': [
    'ResizeNearestNeighborGrad',
  ],
  'A deterministic GPU implementation of SparseTensorDenseMatmulOp is not currently available.': [
    'SparseTensorDenseMatMul',
  ],
  // Lockstep asks for this operation in training alone.
  'A deterministic GPU implementation of fused batch-norm backprop, when training is disabled, is not currently available.':
    [],
  'Determinism is not yet supported for DebugNumericSummaryV2 when tensor_debug_mode is CONCISE_HEALTH.':
    ['DebugNumericSummaryV2'],
  'Determinism is not yet supported for DebugNumericSummaryV2 when tensor_debug_mode is FULL_HEALTH.':
    ['DebugNumericSummaryV2'],
  'Determinism is not yet supported for Dilation2DBackpropFilter.': ['Dilation2DBackpropFilter'],
  'Determinism is not yet supported for Dilation2DBackpropInput.': ['Dilation2DBackpropInput'],
  'Determinism is not yet supported for MaxPoolGradWithArgmax.': ['MaxPoolGradWithArgmax'],
  'Determinism is not yet supported for SVD of matrices with 1 column.': ['Svd'],
  'Determinism is not yet supported in GPU implementation of Bincount.': ['Bincount'],
  'Determinism is not yet supported in GPU implementation of DenseBincount.': ['DenseBincount'],
  'Determinism is not yet supported in GPU implementation of FakeQuantWithMinMaxVarsGradient.': [
    'FakeQuantWithMinMaxVarsGradient',
  ],
  'Determinism is not yet supported in GPU implementation of FakeQuantWithMinMaxVarsPerChannelGradient.':
    ['FakeQuantWithMinMaxVarsPerChannelGradient'],
  'Determinism is not yet supported in GPU implementation of Scatter ops with ref inputs. Consider using resource variables instead if you want to run Scatter when op determinism is enabled.':
    [
      'ScatterAdd',
      'ScatterSub',
      'ScatterMul',
      'ScatterDiv',
      'ScatterMin',
      'ScatterMax',
      'ScatterUpdate',
    ],
  'Deterministic GPU implementation of CropAndResizeBackpropBoxes not available.': [
    'CropAndResizeGradBoxes',
  ],
  'Deterministic GPU implementation of CropAndResizeBackpropImage not available.': [
    'CropAndResizeGradImage',
  ],
  'Deterministic GPU implementation of sorted segment reduction op not available.': [
    'SegmentSum',
    'SegmentMean',
    'SegmentProd',
    'SegmentMin',
    'SegmentMax',
  ],
  // A current TensorFlow has deterministic kernels for these, and takes them when it is asked to.
  'Deterministic GPU implementation of unsorted segment reduction op not available.': [],
  'The GPU implementation of SoftmaxCrossEntropyWithLogits that would have been executed is not deterministic. Note that the Python API uses an alternative, deterministic, GPU-accelerated path when determinism is enabled.':
    ['SoftmaxCrossEntropyWithLogits'],
  'The GPU implementation of SparseSoftmaxCrossEntropyWithLogits that would have been executed is not deterministic. Note that the Python API uses an alternative, deterministic, GPU-accelerated path when determinsim is enabled.':
    ['SparseSoftmaxCrossEntropyWithLogits'],
};
