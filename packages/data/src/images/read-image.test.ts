import assert from 'node:assert/strict';
import { copyFile, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { realRows } from '@lockstep/shared';
import { fieldBytes } from '../common/dataset.ts';
import { loadDataset } from '../plan-data.ts';
import { readPicture } from './read-image.ts';

const fixtures = fileURLToPath(new URL('../../../../test/fixtures/data', import.meta.url));

describe('readPicture', () => {
  test('orients, resizes and scales an image as training does', async (t) => {
    const folder = await mkdtemp(join(tmpdir(), 'lockstep-image-'));
    t.after(() => rm(folder, { recursive: true }));
    await copyFile(join(fixtures, 'colour.jpg'), join(folder, 'a.jpg'));
    const dataset = await loadDataset({ path: folder, split: 'train', pictureSize: '7x5' });
    const pixels = new Uint8Array(fieldBytes(dataset.fields[0]!));
    dataset.read('image', Uint32Array.of(0), pixels);
    const spec = { shape: [5, 7, 3], range: [-1, 1] } as const;
    assert.deepEqual(await readPicture(join(folder, 'a.jpg'), spec), realRows(spec, pixels));
  });

  test('reports an unreadable image with a clear error', async () => {
    const spec = { shape: [5, 7, 3], range: [0, 1] } as const;
    await assert.rejects(readPicture(join(fixtures, 'nowhere.jpg'), spec), {
      code: 'data-invalid',
      message: /nowhere\.jpg.*no such file/i,
    });
    await assert.rejects(readPicture(join(fixtures, 'i4.npy'), spec), { code: 'data-invalid' });
    await assert.rejects(readPicture(join(fixtures, 'colour.jpg'), { ...spec, shape: [35] }), {
      code: 'usage',
      message: /not \[35\]/,
    });
  });
});
