import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { GifReader, GifWriter } from 'omggif';
import { checkMutations } from '../../../../../test/support/mutations.ts';
import { video } from '../../../../outputs/src/video/index.ts';
import { collecting } from '../../common/unusable-files.ts';
import { isAnimated, wholeHeader } from '../../images/images.ts';
import { UnusableSource } from '../medium.ts';
import { paste } from './animation.ts';
import { fixture, format, meanError, read, scene, times } from './testing.ts';
import { writeGif } from './write-gif.ts';

const folder = mkdtempSync(join(tmpdir(), 'lockstep-animation-'));
after(() => rmSync(folder, { recursive: true }));

function saved(bytes: Uint8Array): string {
  writeFileSync(join(folder, 'clip.gif'), bytes);
  return join(folder, 'clip.gif');
}

const gifOf = (moments: readonly number[], frameMs: number): Uint8Array =>
  writeGif(
    moments.map((time) => ({ shape: [16, 24, 3], levels: scene([time]) })),
    frameMs,
  );

function seeded(state: number): (below: number) => number {
  return (below) => (state = (state * 48_271) % 2_147_483_647) % below;
}

describe('animations', () => {
  for (const name of readdirSync(fixture('')))
    test(`reads the frames of ${name} as displayed, and rejects it when truncated`, async () => {
      const moments = name === 'held.gif' ? [0, 1, 2, 2, 2, 3, 4, 5] : times(8);
      assert.deepEqual(await read(fixture(name)), { clips: [scene(moments)], remarks: [] });
      const bytes = readFileSync(fixture(name));
      for (const length of [0, 12, bytes.length - 5])
        await assert.rejects(read(saved(bytes.subarray(0, length))), UnusableSource);
    });

  test('a mutated animation is refused, or gives one result', () => {
    const valid = readdirSync(fixture(''))
      .toSorted()
      .map((name) => readFileSync(fixture(name)));
    return checkMutations(
      valid,
      (bytes) => {
        // Large canvases only take time.
        const { width = 0, height = 0 } = collecting(new Map(), () => wholeHeader('', bytes)) ?? {};
        return width * height > 10_000 ? undefined : read(saved(bytes));
      },
      { Refusal: UnusableSource, runs: 400 },
    );
  });

  test("honours a GIF frame's disposal method", async () => {
    const bytes = Buffer.alloc(1000);
    const gif = new GifWriter(bytes, 24, 16, { palette: [0xff_ff_ff, 0xff_00_00, 0x00_00_ff, 0] });
    gif.addFrame(
      0,
      0,
      24,
      16,
      times(384).map((at) => (at < 288 ? 0 : 2)),
      { disposal: 1 },
    );
    for (const time of times(7)) gif.addFrame(2 * time, 4, 4, 4, times(16, 1, 0), { disposal: 3 });
    // At that time the square has left the frame.
    assert.deepEqual((await read(saved(bytes.subarray(0, gif.end())))).clips, [
      scene([12, ...times(7)]),
    ]);
  });

  test('a corrupt file yields clips or a clear error, without printing', async (t) => {
    const random = seeded(1);
    const log = t.mock.method(console, 'log');
    let refused = 0;
    for (const name of ['kept.gif', 'cleared.gif', 'cleared.webp', 'cleared.png'])
      for (let trial = 0; trial < 25; trial += 1) {
        const bytes = readFileSync(fixture(name));
        // Behind the size of the canvas, since a large one only takes long.
        for (let count = 0; count < 2; count += 1)
          bytes[30 + random(bytes.length - 30)] = random(256);
        await read(saved(bytes)).catch((error: unknown) => {
          assert.ok(error instanceof UnusableSource, String(error));
          refused += 1;
        });
      }
    assert.ok(refused > 50, `${refused} were refused`);
    assert.equal(log.mock.callCount(), 0);
  });

  test('a small file that claims huge frames is refused before they are decoded', async () => {
    const bytes = Buffer.from(gifOf(times(100), 100));
    for (const at of [6, 8]) bytes.writeUInt16LE(8000, at);
    await assert.rejects(
      read(saved(bytes)),
      /100 frames of 8000 x 8000 pixels, which is over the limit/,
    );
  });

  test('long animations are cut, fast ones thinned out, and short ones repeated', async () => {
    assert.deepEqual(await read(saved(gifOf(times(11), 100)), { ...format, frames: 4 }), {
      clips: [0, 2, 4, 6, 7].map((first) => scene(times(4, first))),
      remarks: ['are cut into clips that begin every 2 frames'],
    });
    assert.deepEqual(await read(saved(gifOf(times(8), 50)), { ...format, frames: 4 }), {
      clips: [scene([0, 2, 4, 6])],
      remarks: ['have 20 frames a second, of which one in 2 is read'],
    });
    assert.deepEqual(
      (await read(saved(gifOf(times(8), 20)))).clips,
      [scene(times(8))],
      'no frame is skipped that the clip needs',
    );
    assert.deepEqual((await read(saved(gifOf(times(3), 100)))).clips, [
      scene([0, 1, 2, 0, 1, 2, 0, 1]),
    ]);
    assert.deepEqual(await read(saved(gifOf([0], 100))), {
      clips: [],
      remarks: ['have frames that stand alone, which are left out'],
    });
  });

  test('a translucent frame blends over the canvas or replaces it', () => {
    const pasted = (below: number[], isBlended: boolean): number[] => {
      const canvas = { width: 1, height: 1, rgba: Uint8Array.from(below) };
      paste(canvas, { width: 1, height: 1, rgba: Uint8Array.of(200, 0, 0, 51) }, 0, 0, isBlended);
      return [...canvas.rgba];
    };
    assert.deepEqual(pasted([0, 100, 0, 255], true), [40, 80, 0, 255]);
    assert.deepEqual(pasted([0, 100, 0, 0], true), [200, 0, 0, 51]);
    assert.deepEqual(pasted([0, 100, 0, 255], false), [200, 0, 0, 51]);
  });

  test('tells an animation from a still image by the file header', () => {
    for (const name of readdirSync(fixture('')))
      assert.ok(isAnimated(readFileSync(fixture(name)).subarray(0, 120)), name);
    for (const name of ['rgb.gif', 'alpha.webp', 'ref.png', 'rgb.bmp'])
      assert.ok(!isAnimated(readFileSync(fixture(`../formats/${name}`))), name);
    assert.ok(!isAnimated(gifOf([0], 100)), 'one frame that loops');
  });

  test('omggif decodes a written GIF exactly, for any LZW code length', () => {
    const random = seeded(2);
    for (const pixels of [1, 2, ...times(4, 254), ...times(6, 769), 6000]) {
      const levels = Uint8Array.from({ length: pixels }, () => random(256));
      const gif = new GifReader(writeGif([{ shape: [1, pixels, 1], levels }], 70));
      const rgba = new Uint8Array(4 * pixels);
      gif.decodeAndBlitFrameRGBA(0, rgba);
      assert.deepEqual(
        [gif.frameInfo(0).delay, gif.loopCount(), rgba.filter((_, at) => at % 4 === 1)],
        [7, 0, levels],
      );
    }
  });

  test('writes thousands of colours and out-of-range levels with little loss', async () => {
    const sample = times(8 * 24 * 16).flatMap((at) => [11.3 * (at % 24) - 4, at / 12, 128]);
    const { clips } = await read(saved((await video.encode(sample, format)).bytes));
    assert.ok(meanError(clips[0]!, new Uint8Array(Uint8ClampedArray.from(sample))) < 3);
  });
});
