/** The switches of `--arithmetic` for TensorFlow on a CPU, and for the variables with which it is loaded. */
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { arithmeticVariable, formatArithmetic, resolveArithmetic } from '@lockstep/shared';
import { tfjsNodeBackend } from '../../packages/tensorflow/src/native/graph/backend.ts';
import { listSwitchTests } from '../compatibility/switches.ts';
import { root } from '../support/harness.ts';
import { loadNative } from '../support/tensorflow.ts';
import { observeOperations } from './switches.ts';

const tests = listSwitchTests(['tensorflow'], async (t, probe, run) => {
  const tf = await loadNative(t);
  // Without the padded products, which only some processors get, and which change no bits.
  return tf && observeOperations(t, tfjsNodeBackend('tensorflow', 'CPU', tf), probe, run);
});

const ofEnvironment = listSwitchTests(['environment'], async (_t, _probe, run) => {
  const script = `const loaded = await import('./packages/tensorflow/src/native/arithmetic.ts');
    console.log(JSON.stringify([loaded.kernelEnvironment, loaded.engineEnvironment]));`;
  const flags = ['--conditions=source', '--import', 'tsx', '--input-type=module', '--eval', script];
  const env = { ...process.env, [arithmeticVariable]: formatArithmetic(resolveArithmetic(run)) };
  return (await promisify(execFile)(process.execPath, flags, { cwd: root, env, timeout: 240_000 }))
    .stdout;
});

for (const [title, run] of [...tests, ...ofEnvironment]) test(title, run);
