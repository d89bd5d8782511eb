import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { sha256 } from '@lockstep/shared';
import { checkMutations } from '../../../../test/support/mutations.ts';
import { scratchDirectory } from '../../../shared/src/disk/testing.ts';
import { ggufFile } from '../export/gguf-file.ts';
import { blockTypes } from '../formats/ggml-blocks.ts';
import { readGguf } from '../formats/gguf.ts';
import { listTensors } from '../formats/safetensors.ts';
import { writeSafetensors } from '../formats/testing.ts';
import { quantizationOf, readValues } from './base-tensors.ts';

const known = JSON.parse(
  readFileSync(new URL('../../../../test/fixtures/ggml-blocks.json', import.meta.url), 'utf8'),
) as Record<string, { type: number; blocks: string; count: number; sha256: string }>;

/** A GGUF file with one row of this type. */
function writeRow(t: TestContext, type: number, count: number, bytes: Buffer): string {
  const { header } = ggufFile(
    {},
    [{ name: 'row', shape: [1, count], dtype: 'float32', pieces: () => [] }],
    'float32',
  );
  const whole = Buffer.concat([header, bytes]);
  // Behind the name: the rank, and two axes.
  whole.writeUInt32LE(type, whole.indexOf('row') + 3 + 4 + 16);
  const path = join(scratchDirectory(t), 'sha256-0123');
  writeFileSync(path, whole);
  return path;
}

async function matrixOf(t: TestContext, values: Float32Array, columns: number, dtype = 'F32') {
  const path = join(scratchDirectory(t), 'model.safetensors');
  const { buffer } =
    dtype === 'F32'
      ? values
      : Uint16Array.from(new Uint32Array(values.buffer), (bits) => bits >>> 16);
  writeSafetensors(path, {
    matrix: { dtype, shape: [values.length / columns, columns], bytes: new Uint8Array(buffer) },
  });
  return (await listTensors(path))[0]!;
}

describe('base model tensors', () => {
  test("dequantizes each type bit-identically to llama.cpp's gguf package", async (t) => {
    assert.deepEqual(Object.keys(blockTypes), Object.keys(known));
    for (const [name, { type, blocks, count, sha256: wanted }] of Object.entries(known)) {
      const [row] = (await readGguf(writeRow(t, type, count, Buffer.from(blocks, 'base64'))))
        .tensors;
      assert.equal(row!.dtype, name);
      assert.equal(
        sha256(new Uint8Array((await readValues(row!)).map((value) => value + 0).buffer)),
        wanted,
        name,
      );
    }
  });

  test('rejects a truncated GGUF file or an unsupported type', async (t) => {
    const { type, blocks, count } = known['Q4_0']!;
    const path = writeRow(t, type, count, Buffer.from(blocks, 'base64'));
    const whole = readFileSync(path);
    for (let length = 4; length < whole.length; length += 5) {
      writeFileSync(path, whole.subarray(0, length));
      await assert.rejects(
        readGguf(path),
        { code: 'init-invalid', message: /truncated or damaged/ },
        `${length} bytes`,
      );
    }
    await assert.rejects(
      readGguf(writeRow(t, 16, 256, Buffer.alloc(66))),
      /'row' has the dtype IQ2_XXS.* Q4_K_M or Q8_0/,
    );
  });

  test('a mutated GGUF file is refused, or gives one result', (t) => {
    const { type, blocks, count } = known['Q4_0']!;
    const path = writeRow(t, type, count, Buffer.from(blocks, 'base64'));
    const read = async (bytes: Buffer): Promise<unknown> => {
      writeFileSync(path, bytes);
      return (await readGguf(path)).tensors;
    };
    return checkMutations([readFileSync(path)], read, { runs: 400 });
  });

  test('quantization error stays within one step, for any scale and row range', async (t) => {
    const rows = 3;
    const columns = 8192 + 64;
    const values = Float32Array.from(
      { length: rows * columns },
      (_, index) => Math.sin(index * index) * 10 ** (((index >> 5) % 13) - 9),
    );
    const matrix = await matrixOf(t, values, columns, 'BF16');
    const published = await readValues(matrix);
    for (const bits of [4, 8] as const) {
      const rounded = await readValues(matrix, bits);
      assert.notDeepEqual(rounded, published);
      for (const [index, value] of rounded.entries()) {
        const step = (2 * 10 ** (((index >> 5) % 13) - 9)) / (2 ** bits - 2);
        if (Math.abs(value - published[index]!) > 0.75 * step)
          assert.fail(`${bits} bits: ${value} for ${published[index]} at ${index}`);
      }
      assert.deepEqual(
        await readValues(matrix, bits, { first: 1, count: 2 }),
        rounded.subarray(columns),
      );
      assert.deepEqual(
        await readValues(await matrixOf(t, published, columns), bits),
        rounded,
        'the same from float32',
      );
    }
  });

  test('quantization keeps constants and NaN, and skips rows with partial groups', async (t) => {
    const values = Float32Array.from({ length: 96 }, (_, index) =>
      index < 32 ? 0 : index === 70 ? NaN : 127 / 256,
    );
    for (const bits of [4, 8] as const) {
      const rounded = await readValues(await matrixOf(t, values, 96), bits);
      assert.deepEqual(rounded.subarray(0, 64), values.subarray(0, 64));
      assert.ok(Number.isNaN(rounded[70]));
      assert.equal(quantizationOf(await matrixOf(t, values, 48), bits), undefined);
    }
  });
});
