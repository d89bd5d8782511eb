import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { GifReader } from 'omggif';
import { format, scene, times } from '../../../data/src/media/video/testing.ts';
import { video } from './index.ts';
import { baseline, measure, warnOfCopies } from './scores.ts';

describe('video output', () => {
  test('previews clips side by side and draws frames in a row', async () => {
    const gif = new GifReader(
      (await video.preview([scene(times(8)), scene(times(8, 1)), scene(times(8, 2))], format, 2))
        .bytes,
    );
    assert.deepEqual([gif.width, gif.height, gif.numFrames()], [49, 33, 8]);
    const rgba = new Uint8Array(4 * 49 * 33);
    gif.decodeAndBlitFrameRGBA(3, rgba);
    const firstRed = (left: number, y: number): number =>
      times(24, left).findIndex((x) => rgba[4 * (49 * y + x) + 1] === 0);
    assert.deepEqual([firstRed(0, 4), firstRed(25, 4), firstRed(0, 21)], [6, 8, 10]);
    const { shape, levels } = video.draw(scene(times(8)), format);
    assert.deepEqual(
      [shape, levels.indexOf(0, 3 * (4 * 192 + 72))],
      [[16, 192, 3], 3 * (4 * 192 + 72 + 6) + 1],
    );
  });

  test('each video metric detects the flaw that it measures', () => {
    const real = { samples: times(4).map((first) => scene(times(8, first))), labels: [0, 0, 0, 0] };
    const references = { training: real, heldOut: real };
    const measured = (samples: readonly ArrayLike<number>[]): Record<string, number> =>
      Object.fromEntries(
        measure({ ...real, samples }, references, format).map(({ name, value }) => [name, value]),
      );
    const good = measured(real.samples);
    // 16 of 384 pixels change in two of three colours.
    assert.ok(Math.abs(good['motion']! - (255 * 16 * 2) / (384 * 3)) < 1e-9);
    assert.deepEqual([good['familiar motion'], good['nearest frame']], [100, 0]);
    assert.equal(measured(times(4).map((time) => scene(times(8, time, 0))))['motion'], 0);
    assert.ok(
      measured(real.samples.map(() => scene([0, 7, 2, 9, 4, 0, 6, 1])))['familiar motion']! < 50,
    );
    const grainy = measured(
      real.samples.map((clip) => Array.from(clip, (level, at) => level + ((at * at) % 61) - 30)),
    );
    assert.ok(grainy['detail']! > 1.2 * good['detail']! && grainy['nearest frame']! > 5);
    assert.equal(measured(real.samples.map(() => scene(times(8, 0, 0))))['variety'], 0);
    assert.ok(measured(baseline(references, format).samples)['motion']! > 1.2 * good['motion']!);
  });

  test('flags a clip that nearly equals a training clip as a copy', () => {
    const copy = scene(times(8)).map((level) => Math.max(3, level));
    const other = scene(times(8, 1));
    assert.match(warnOfCopies([copy, other], [scene(times(8))])!, /^1 of 2 clips is nearly a copy/);
    assert.equal(warnOfCopies([other], [scene(times(8))]), undefined);
  });
});
