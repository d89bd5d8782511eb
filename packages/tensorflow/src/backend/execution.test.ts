import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Tf } from '@lockstep/shared';
import { LockstepError } from '@lockstep/shared';
import type { Backend, PhaseFunction } from './backend.ts';
import { backendFor } from './execution.ts';

const eager: PhaseFunction = () => assert.fail('no phase runs here');
const compiled: PhaseFunction = () => assert.fail('no phase runs here');
const fused: PhaseFunction = () => assert.fail('no phase runs here');

const plain: Backend = { name: 'plain', device: '', tf: {} as Tf, compile: () => compiled };
const able: Backend = {
  ...plain,
  name: 'able',
  withXla: () => ({ ...plain, mode: 'xla', compile: () => fused }),
};

describe('backendFor', () => {
  test("selects eager, graph or XLA execution from the run's settings", () => {
    assert.equal(backendFor({ execution: 'eager' }, able).compile(eager), eager);
    assert.equal(backendFor({ execution: 'graph' }, able).compile(eager), compiled);
    const xla = backendFor({ execution: 'xla' }, able);
    assert.deepEqual([xla.compile(eager), xla.mode], [fused, 'xla']);
    assert.equal(backendFor({ execution: 'graph' }, able).mode, undefined);
  });

  test("selects the precision from the run's settings", () => {
    const precise: Backend = {
      ...plain,
      withPrecision: (precision) => ({ ...able, name: precision }),
    };
    assert.equal(backendFor({ execution: 'graph' }, precise).name, 'float32');
    assert.equal(
      backendFor({ execution: 'xla', precision: 'bf16' }, { ...precise, withPrecision: () => able })
        .mode,
      'xla',
    );
    // Without TF32, float32 is what a run with TF32 computes.
    assert.equal(backendFor({ execution: 'graph', precision: 'tf32' }, plain), plain);
    assert.throws(
      () => backendFor({ execution: 'graph', precision: 'bf16' }, plain),
      /^LockstepError: The run uses --precision bf16, .* plain /,
    );
  });

  test('rejects only XLA runs on a backend without XLA', () => {
    assert.equal(backendFor({ execution: 'graph' }, plain), plain);
    assert.throws(
      () => backendFor({ execution: 'xla' }, plain),
      (error) =>
        error instanceof LockstepError &&
        error.code === 'backend-unavailable' &&
        /^The run uses --execution xla, .* plain /.test(error.message),
    );
  });
});
