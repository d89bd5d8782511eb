import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { LockstepError } from '@lockstep/shared';
import { loadDataset } from '../plan-data.ts';

const directory = await mkdtemp(join(tmpdir(), 'lockstep-module-'));
after(() => rm(directory, { recursive: true, force: true }));

const fields = "fields: { x: { shape: [2], dtype: 'float32' } }";
let written = 0;
/** A module of its own name, since Node keeps what it has loaded. */
async function moduleOf(text: string): Promise<string> {
  const path = join(directory, `data-${(written += 1)}.mjs`);
  await writeFile(path, text);
  return path;
}

describe('data modules', () => {
  test('validates the type and length that read returns, and reports its errors', async () => {
    const cases: readonly [read: string, says: RegExp][] = [
      [
        '() => ({ x: new Float64Array(2) })',
        /did not return a Float32Array of 2 elements for field 'x' of 1 samples/,
      ],
      ['() => ({ x: new Float32Array(3) })', /did not return a Float32Array of 2 elements/],
      ['() => {}', /did not return a Float32Array of 2 elements/],
      ["() => { throw new Error('the tape is torn') }", /failed in read: the tape is torn/],
    ];
    for (const [read, says] of cases) {
      const path = await moduleOf(
        `export default { ${fields}, splits: { train: { length: 5, read: ${read} } } }`,
      );
      const dataset = await loadDataset({ path, split: 'train' });
      assert.throws(
        () => dataset.read('x', Uint32Array.of(0), new Uint8Array(8)),
        (error) =>
          error instanceof LockstepError &&
          error.message.startsWith(`The data module ${path} `) &&
          says.test(error.message),
      );
    }
  });

  test('rejects an invalid module, naming the module and the field', async () => {
    const cases: readonly [text: string, says: RegExp][] = [
      ['export default {', /cannot be loaded: Unexpected end of input/],
      ['export const data = 1;', /has a bad default export: the export itself/],
      [
        `export default { ${fields}, splits: { train: { length: 0, read() {} } } }`,
        /splits\.train\.length/,
      ],
      [
        `export default { ${fields}, splits: { train: { length: 3 } } }`,
        /splits\.train\.read: must be a function/,
      ],
      [
        `export default { ${fields}, splits: { test: { length: 3, read() {} } } }`,
        /has no train split: add splits\.train/,
      ],
      [
        `export default { ${fields}, splits: { train: { length: 3, read() {}, size: 1 } } }`,
        /splits\.train: .*size/,
      ],
    ];
    for (const [text, says] of cases) {
      const path = await moduleOf(text);
      await assert.rejects(
        loadDataset({ path, split: 'train' }),
        (error) =>
          error instanceof LockstepError &&
          error.message.includes(path) &&
          says.test(error.message),
      );
    }
  });

  test("uses a module's own SHA-256 without reading the data", async () => {
    const sha256 = 'a'.repeat(64);
    const read = "() => { throw new Error('read') }";
    const path = await moduleOf(
      `export default { ${fields}, splits: { train: { length: 5, read: ${read}, sha256: '${sha256}' } } }`,
    );
    assert.equal((await loadDataset({ path, split: 'train' })).computeSha256(), sha256);
  });
});
