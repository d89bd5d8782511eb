/**
 * TF.js on the TensorFlow that `npm run native` built, one thread, for tests in this folder.
 *
 * Responsible for: skipping by name where it was not built, and failing instead where
 * LOCKSTEP_REQUIRE_NATIVE=1 demands it (CI). Not responsible for: loading it
 * (packages/tensorflow/src/native).
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import type { TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import type { Tf } from '@lockstep/shared';
import { loadTensorflow } from '../../packages/tensorflow/src/native/tensorflow.ts';

export const repository = fileURLToPath(new URL('../..', import.meta.url));
export const nativeStore = process.env['LOCKSTEP_NATIVE_DIR'] || `${repository}/.native`;

/** Whether the native TensorFlow is built; skips or fails the test if it is not. */
export function requireBuild(context: TestContext): boolean {
  if (existsSync(`${nativeStore}/tensorflow/build.json`)) return true;
  assert.notEqual(
    process.env['LOCKSTEP_REQUIRE_NATIVE'],
    '1',
    'LOCKSTEP_REQUIRE_NATIVE=1 and there is no native addon: run npm run native',
  );
  context.skip('no native addon: run npm run native');
  return false;
}

/**
 * Loads TF.js on native TensorFlow as the backend does, kernels tuned, or returns undefined after
 * skipping the test.
 */
export async function loadNative(context: TestContext): Promise<Tf | undefined> {
  return requireBuild(context) ? await loadBuilt() : undefined;
}

/**
 * Loads TF.js on native TensorFlow without looking whether it is built: for programs that a test
 * starts after `requireBuild`.
 */
export async function loadBuilt(): Promise<Tf> {
  const { tf } = await loadTensorflow();
  return tf;
}

/**
 * For tests that compare a graph with eager execution bit for bit. With AVX-512, oneDNN's fused kernels
 * round otherwise than its single ones. Call it before TensorFlow is loaded.
 */
export function limitToAvx2(): void {
  if (process.arch === 'x64') process.env['ONEDNN_MAX_CPU_ISA'] = 'AVX2';
}
