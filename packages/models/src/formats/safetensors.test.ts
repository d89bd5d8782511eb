/**
 * Files of safetensors: every type of number that weights have, and everything that can be wrong
 * with one.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, truncateSync, writeFileSync } from 'node:fs';
import Module from 'node:module';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { checkMutations } from '../../../../test/support/mutations.ts';
import { scratchDirectory } from '../../../shared/src/disk/testing.ts';
import { readSafetensors } from './safetensors.ts';
import { float32, type TestTensor, writeSafetensors } from './testing.ts';

const all = (name: string): string => name;
const halves = (dtype: string, ...bits: number[]): TestTensor => ({
  dtype,
  shape: [bits.length],
  bytes: new Uint8Array(Uint16Array.from(bits).buffer),
});

function pathIn(t: TestContext): string {
  return join(scratchDirectory(t), 'model.safetensors');
}

describe('safetensors reader', () => {
  test('reads float32, float16 and bfloat16, and other dtypes only on request', async (t) => {
    const path = pathIn(t);
    const tensors = {
      plain: float32([2, 1], 1.5, -0),
      nothing: float32([0, 3]),
      mask: { dtype: 'BOOL', shape: [3], bytes: Uint8Array.of(1, 0, 1) },
      // 1, -2, 65504, the smallest normal number, the largest and the smallest below it, -0.
      half: halves('F16', 0x3c00, 0xc000, 0x7bff, 0x0400, 0x03ff, 0x8001, 0x8000),
      brain: halves('BF16', 0x3f80, 0xc040, 0x0001),
    };
    writeSafetensors(path, tensors, (header) =>
      Object.fromEntries(Object.entries(header).toReversed()),
    );
    const read = await readSafetensors(path, (name) =>
      name === 'mask' ? undefined : `the/${name}`,
    );
    assert.deepEqual(
      Object.fromEntries(read.map(({ name, shape, values }) => [name, [shape, [...values]]])),
      {
        'the/plain': [
          [2, 1],
          [1.5, -0],
        ],
        'the/nothing': [[0, 3], []],
        'the/half': [[7], [1, -2, 65504, 2 ** -14, 1023 * 2 ** -24, -(2 ** -24), -0]],
        'the/brain': [[3], [1, -3, 2 ** -133]],
      },
    );
    await assert.rejects(readSafetensors(path, all), {
      code: 'init-invalid',
      message: /'mask' has the dtype BOOL, and only F32/,
    });
  });

  test('preserves non-finite float16 values', async (t) => {
    const path = pathIn(t);
    writeSafetensors(path, { half: halves('F16', 0x7c00, 0xfc00, 0x7e00) });
    assert.deepEqual(
      [...(await readSafetensors(path, all))[0]!.values],
      [Infinity, -Infinity, NaN],
    );
  });

  test('reads every float dtype without loading TensorFlow.js', async (t) => {
    const path = pathIn(t);
    writeSafetensors(path, {
      plain: float32([1], 1),
      half: halves('F16', 0x3c00),
      brain: halves('BF16', 0x3f80),
    });
    // What `require` calls, also for modules that another test has loaded.
    const { mock } = t.mock.method(Module as unknown as { _load: () => unknown }, '_load');
    assert.equal((await readSafetensors(path, all)).length, 3);
    assert.equal(mock.callCount(), 0);
  });
});

describe('invalid safetensors files', () => {
  const two = { one: float32([2], 1, 2), other: float32([1], 3) };
  const location =
    (name: string, ...offsets: number[]) =>
    (header: Record<string, Record<string, unknown>>) => ({
      ...header,
      [name]: { ...header[name], data_offsets: offsets },
    });
  for (const [name, change, says] of [
    [
      'tensors that overlap',
      location('other', 4, 8),
      /'other' takes the bytes 4 to 8, but the previous tensor ends at 8/,
    ],
    [
      'a gap',
      location('one', 0, 4),
      /'other' takes the bytes 8 to 12, but the previous tensor ends at 4/,
    ],
    [
      'a tensor that leaves the file',
      location('other', 8, 16),
      /has \d+ bytes, but its header says \d+: it is truncated or damaged/,
    ],
    [
      'a tensor that ends before it begins',
      location('other', 8, 4),
      /'other' takes the bytes 8 to 4/,
    ],
    ['negative offsets', location('one', -4, 8), /its header is damaged: one\.data_offsets\.0/],
    [
      'a type of another size',
      (header: object) => ({ ...header, one: { dtype: 'F16', shape: [2], data_offsets: [0, 8] } }),
      /'one' has 8 bytes, which does not match the dtype F16 and the shape \[2\]/,
    ],
    ['no JSON object', () => [], /its header is damaged: all of it/],
  ] as const)
    test(`rejects a header with ${name}`, async (t) => {
      const path = pathIn(t);
      writeSafetensors(path, two, change);
      await assert.rejects(readSafetensors(path, all), { code: 'init-invalid', message: says });
    });

  test('rejects a file truncated at any byte', async (t) => {
    const path = pathIn(t);
    writeSafetensors(path, two);
    const { length } = readFileSync(path);
    for (let size = length - 1; size >= 0; size -= 1) {
      truncateSync(path, size);
      await assert.rejects(readSafetensors(path, all), {
        code: 'init-invalid',
        message: /too few for|truncated/,
      });
    }
  });

  test('rejects files of other formats, naming the file and the problem', async (t) => {
    const path = pathIn(t);
    writeFileSync(path, 'version https://git-lfs.github.com/spec/v1\noid sha256:\n');
    await assert.rejects(readSafetensors(path, all), {
      message: /it is truncated, or not a safetensors file/,
    });
    writeFileSync(
      path,
      Buffer.concat([Uint8Array.of(4, 0, 0, 0, 0, 0, 0, 0), Buffer.from('text')]),
    );
    await assert.rejects(readSafetensors(path, all), { message: /its header is not JSON/ });
    await assert.rejects(readSafetensors(join(path, '..'), all), {
      message: /it is not a regular file/,
    });
    await assert.rejects(readSafetensors(`${path}.none`, all), {
      message: /there is no such file/,
    });
    if (process.platform === 'win32') return;
    execFileSync('mkfifo', [`${path}.pipe`]);
    await assert.rejects(readSafetensors(`${path}.pipe`, all), {
      message: /it is not a regular file/,
    });
  });

  test('a mutated file is refused, or gives one result', (t) => {
    const path = pathIn(t);
    writeSafetensors(path, { plain: float32([2, 1], 1.5, -0), half: halves('F16', 0x3c00) });
    return checkMutations(
      [readFileSync(path)],
      (bytes) => {
        writeFileSync(path, bytes);
        return readSafetensors(path, all);
      },
      { runs: 400 },
    );
  });
});
