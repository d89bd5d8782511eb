import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Tf } from '@lockstep/shared';
import { LockstepError } from '@lockstep/shared';
import type { Backend, PhaseFunction } from './backend.ts';
import { backendFor } from './execution.ts';

const eager: PhaseFunction = () => assert.fail('no phase runs here');
const compiled: PhaseFunction = () => assert.fail('no phase runs here');

const plain: Backend = { name: 'wasm', device: '', tf: {} as Tf, compile: () => compiled };
const able: Backend = {
  ...plain,
  name: 'tensorflow',
  configure: (settings) => ({
    ...able,
    mode: Object.values(settings).join(' '),
    graphs: { hasStages: true },
  }),
};

describe('backendFor', () => {
  test('compiles nothing for an eager run', () => {
    const backend = backendFor({ execution: 'eager' }, able);
    assert.deepEqual([backend.compile(eager), backend.graphs], [eager, undefined]);
    assert.equal(backendFor({ execution: 'graph' }, able).compile(eager), compiled);
  });

  test("passes on the run's precision, XLA and threads", () => {
    assert.equal(backendFor({ execution: 'graph', threads: 3 }, able).mode, 'float32 false 3');
    assert.equal(backendFor({ execution: 'xla', precision: 'bf16' }, able).mode, 'bf16 true 1');
    assert.equal(backendFor({ execution: 'eager', precision: 'tf32' }, able).mode, 'tf32 false 1');
  });

  test('rejects only bfloat16 on a backend that has only float32', () => {
    // Without TF32, float32 is what a run with TF32 computes.
    assert.equal(backendFor({ execution: 'graph', precision: 'tf32' }, plain), plain);
    assert.throws(
      () => backendFor({ execution: 'graph', precision: 'bf16' }, plain),
      /^LockstepError: The run uses --precision bf16, .* wasm /,
    );
  });

  test('rejects only XLA runs on a backend without XLA', () => {
    assert.equal(backendFor({ execution: 'graph' }, plain), plain);
    assert.throws(
      () => backendFor({ execution: 'xla' }, plain),
      (error) =>
        error instanceof LockstepError &&
        error.code === 'backend-unavailable' &&
        /^The run uses --execution xla, .* wasm /.test(error.message),
    );
  });
});
