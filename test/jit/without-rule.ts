/** The kernels of `wasm` that the compiler has no rule for, each with the reason. */

const reasons = {
  'it reads no values, so it is never part of a plan':
    'BroadcastArgs ExpandDims Fill Identity LinSpace OnesLike Range Reshape',
  'compiled models use plain operations instead': 'CausalAttention CausalAttentionGradient',
  'it is refused, since its results are wrong on wasm':
    'Dilation2D Dilation2DBackpropFilter Dilation2DBackpropInput MaxPoolWithArgmax Transform',
  'the shape of its result depends on values, so its function runs uncompiled':
    'NonMaxSuppressionV3 NonMaxSuppressionV4 NonMaxSuppressionV5 SparseFillEmptyRows SparseReshape SparseSegmentMean SparseSegmentSum StringNGrams StringSplit StringToHashBucketFast Unique',
  'it sorts, searches or draws, which no nest of fixed loops can': 'Multinomial SearchSorted TopK',
  'it has no gradient in TF.js, so it only prepares inputs and metrics':
    'Bincount CropAndResize DenseBincount Diag RotateWithOffset SparseToDense',
  'it only moves elements, and checks each coordinate': 'GatherNd ScatterNd TensorScatterUpdate',
};

export const withoutRule: ReadonlyMap<string, string> = new Map(
  Object.entries(reasons).flatMap(([reason, names]) =>
    names.split(' ').map((name) => [name, reason] as const),
  ),
);
