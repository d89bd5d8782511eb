/**
 * The backends, for the worker and for programs: TensorFlow.js on the devices that it knows, with
 * its kernels repaired.
 */
export {
  type DeviceFlat,
  type Gather,
  type Gpu,
  sliceOnDevice,
} from './backends/accelerator/gpu.ts';
export { createRestart } from './backends/arithmetic.ts';
export type {
  Accelerator,
  Backend,
  Cut,
  PhaseFunction,
  PhaseInputs,
  PhaseOutputs,
  GradientSegment,
  SegmentedOutputs,
  ShardSum,
  Pixels,
  Replayed,
  StagedPass,
  StageOptions,
  Stages,
  Terms,
} from './backends/backend.ts';
export type { CopiedBytes } from './backends/accelerator/streams.ts';
export { backendFor } from './backends/execution.ts';
export { gpuFailure } from './backends/gpu-failure.ts';
export { loadBackend, ownLoaders, type LoadedBackend, type Skipped } from './backends/index.ts';
export { trainKnownStep } from './backends/known-step.ts';
export { loadTensorFlow, type TensorFlowOptions } from './backends/load-tensorflow.ts';
export { requireForScript } from './backends/native-library.ts';
export { explainRefusal } from './backends/refused-on-gpu.ts';
export { useArithmetic } from './backends/use-arithmetic.ts';
export { whyNoJit } from './machine-code/processor.ts';
export { repairKernels } from './wasm-kernels/index.ts';
export {
  dequantize,
  frozenTensor,
  isFrozen,
  keepsPacked,
  staysPacked,
  widen,
} from './backends/frozen.ts';
export {
  isInStore,
  isNativeInstalled,
  nativeCommand,
  type NativeKind,
  readRecord,
} from './store/installation.ts';
export type { Graph, Value } from './onnx/graph.ts';
export type { Port } from './onnx/model-file.ts';
export { type AxisSizes, lengthAxes, tracedSizes } from './onnx/sizes.ts';
export { type ModelInput, type ModelOutput, type OnnxModel, toOnnx } from './onnx/to-onnx.ts';
export { downloadBytes } from './installer/pins.ts';
export { storeDirectory } from './store/store-directory.ts';
export { ReadWhileRecorded, RecordingsDiffer } from './backends/recording/recording.ts';
