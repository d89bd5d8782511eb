import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { version } from '@lockstep/shared';
import { migrateConfig } from './config.ts';
import { withoutFormerTf32 } from './device.ts';

type Values = Record<string, unknown>;

function migrate(backend: string, origin: string, options: Values = {}): unknown[] {
  const about = {
    lockstepVersion: '0.19.0',
    backend,
    plan: { precision: { value: 'tf32', origin } },
  };
  const file = migrateConfig({ precision: 'tf32', ...options, about }) as Values & {
    about: Values;
  };
  assert.equal(migrateConfig(file), file);
  return [file['precision'], file.about['deviceKind'], file['gpus']];
}

describe('the device and the precision of an earlier run', () => {
  test('are the CPU and float32 on jit, and stay on cuda', () => {
    assert.deepEqual(migrate('jit', 'default'), ['float32', 'cpu', undefined]);
    assert.deepEqual(migrate('cuda', 'default', { gpus: [1] }), ['tf32', 'gpu', [1]]);
  });

  test('keep a tf32 that was typed, and drop GPUs that jit did not use', () =>
    assert.deepEqual(migrate('jit', 'typed', { backend: 'jit', gpus: [1] }), [
      'tf32',
      'cpu',
      undefined,
    ]));

  test("are left to config.json by a checkpoint that is not cuda's", () => {
    const header = { lockstepVersion: '0.19.0', backend: 'jit', run: { precision: 'tf32' } };
    assert.deepEqual(withoutFormerTf32(header)['run'], {});
    for (const other of [{ backend: 'cuda' }, { lockstepVersion: version }])
      assert.equal(withoutFormerTf32({ ...header, ...other })['run'], header.run);
  });

  test('are not made up for a run of this release that awaits its workers', () => {
    const file = migrateConfig({ about: { lockstepVersion: version } }) as Values;
    assert.ok(!('precision' in file));
  });
});
