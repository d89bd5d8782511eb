import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { PNG } from 'pngjs';
import { imageFiles } from './files.ts';

describe('image files', () => {
  test('writes exactly the pixels that the model generated', async () => {
    const levels = Array.from({ length: 2 * 2 * 3 * 3 }, (_, index) => index * 7);
    const images = Float32Array.from(levels, (level) => level / 127.5 - 1);
    const files = new Map<string, string | Uint8Array>();
    for await (const [name, content] of imageFiles(images, {
      count: 2,
      shape: [2, 3, 3],
      range: [-1, 1],
      gridCount: 64,
    }))
      files.set(name, content);
    const { width, height, data } = PNG.sync.read(Buffer.from(files.get('1.png')!));
    assert.deepEqual(
      [width, height, [...data].filter((_, index) => index % 4 < 3)],
      [3, 2, levels.slice(18)],
    );
    assert.ok(PNG.sync.read(Buffer.from(files.get('all.png')!)).width > 2 * 2 * 3);
  });
});
