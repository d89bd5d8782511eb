/** The switches of `--arithmetic` for `cuda`, whose code runs on the CPU here. */
import { test } from 'node:test';
import { openAccelerator } from '../../packages/tensorflow/src/cuda/accelerator.ts';
import { tfjsNodeBackend } from '../../packages/tensorflow/src/native/graph/backend.ts';
import { loadNativePackage } from '../../packages/tensorflow/src/native/native-library.ts';
import { listSwitchTests } from '../compatibility/switches.ts';
import { requireBuild } from '../support/tensorflow.ts';
import { observeOperations } from './switches.ts';

const tests = listSwitchTests(['cuda'], async (t, probe, run) => {
  if (!requireBuild(t)) return undefined;
  const hidden = { CUDA_VISIBLE_DEVICES: '-1' };
  const tf = await loadNativePackage('tensorflow', '@tensorflow/tfjs-node', hidden, 'cuda');
  const accelerator = openAccelerator(tf, (length) => new Float32Array(length));
  const backend = tfjsNodeBackend('cuda', '', tf, { accelerator, computeCapability: 8 });
  return observeOperations(t, backend.withPrecision!('tf32'), probe, run);
});

for (const [title, run] of tests) test(title, run);
