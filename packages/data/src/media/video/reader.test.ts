import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { listFiles } from '../../common/file-list.ts';
import { loadDataset } from '../../plan-data.ts';
import { writeFiles } from '../../testing.ts';
import type { Source } from '../medium.ts';
import { chooseFormat } from './infer-format.ts';
import { reader } from './reader.ts';
import { colourAt, fixture, format, png, read, scene, sourceAt, times } from './testing.ts';
import { video } from './video.ts';
import { writeGif } from './write-gif.ts';

const root = mkdtempSync(join(tmpdir(), 'lockstep-video-'));
after(() => rmSync(root, { recursive: true }));

async function folderOf(files: Readonly<Record<string, Uint8Array | string>>): Promise<string> {
  const folder = mkdtempSync(join(root, 'data-'));
  await writeFiles(folder, files);
  return folder;
}

const sourcesIn = async (
  files: Readonly<Record<string, Uint8Array | string>>,
  isAsked: boolean,
): Promise<readonly Source[]> =>
  reader.sourcesAmong!((await listFiles(await folderOf(files))).files, isAsked);
const namesOf = (sources: readonly Source[]): string[] => sources.map(({ name }) => name);

const white = [255, 255, 255];
const [animation, still] = [fixture('kept.gif'), fixture('../formats/rgb.gif')].map((path) =>
  readFileSync(path),
) as [Buffer, Buffer];
const frame = (time: number): Buffer => png(24, 16, (x, y) => colourAt(time, x, y));

async function startOf(
  from: string,
  mask?: Uint8Array,
): Promise<{ sample: Buffer; marked: number[] }> {
  const request = { from, mask: mask && join(await folderOf({ mask }), 'mask') };
  const start = await reader.startFrom!(request, format, () => {});
  const marked = times(8).map((time) =>
    start.mask!.subarray(time * 384, (time + 1) * 384).reduce((sum, mark) => sum + mark, 0),
  );
  return { sample: Buffer.from(start.sample as Uint8Array), marked };
}

describe('video reader', () => {
  test('detects a folder as video if most of its files are animated', async () => {
    assert.deepEqual(
      namesOf(
        await sourcesIn(
          { 'a.gif': animation, 'b.gif': animation, 'a.png': frame(0), 'c.MP4': '' },
          false,
        ),
      ),
      ['a.gif', 'b.gif', 'c.MP4'],
    );
    assert.deepEqual(
      await sourcesIn({ 'a.gif': animation, 'b.gif': still, 'c.gif': still }, false),
      [],
    );
    assert.deepEqual(await sourcesIn({ '1.png': frame(0), '2.png': frame(1) }, false), []);
    assert.deepEqual(
      await sourcesIn(
        { 'IMG_1.heic': '', 'IMG_1.mov': '', 'IMG_2.heic': '', 'IMG_2.mov': '' },
        false,
      ),
      [],
      'live photos',
    );
  });

  test('an image recipe reads only first frames, and logs that', async () => {
    const dataset = await loadDataset({
      path: await folderOf({ 'a.gif': animation, 'b.gif': animation, 'c.png': frame(0) }),
      split: 'train',
    });
    assert.deepEqual(dataset.notes, [
      '2 of 3 images are animated: only the first frame is read. --recipe video learns the motion.',
    ]);
    dataset.close();
  });

  test('reads numbered images as frames in numeric order', async () => {
    const named = (prefix: string) =>
      Object.fromEntries(times(8).map((time) => [`${prefix}${time + 7}.png`, frame(time)]));
    const sources = await sourcesIn(
      { ...named('cats/take2/'), ...named('dogs/run_'), ...named('dogs/walk_') },
      true,
    );
    assert.deepEqual(namesOf(sources), ['cats/take2', 'dogs/run_7.png', 'dogs/walk_7.png']);
    for (const source of sources) assert.deepEqual((await read(source)).clips, [scene(times(8))]);
    const [photos] = await sourcesIn({ '1.png': frame(0), '2.png': still }, true);
    await assert.rejects(read(photos!), /the frames of one video, since 2\.png differs in size/);
  });

  test('splits a sprite sheet at its gaps, one animation per row', async () => {
    const sprite = (time: number, x: number, y: number): number[] =>
      x < 2 || x > 21 || y < 2 || y > 13 ? white : colourAt(time + 1, x, y).with(2, 0);
    const sheet = png(4 * 24, 2 * 16, (x, y) =>
      x >= 72 && y >= 16
        ? white
        : sprite(Math.floor(x / 24) + 4 * Math.floor(y / 16), x % 24, y % 16),
    );
    const sources = await sourcesIn({ '1.png': sheet, '2.png': sheet }, true);
    assert.deepEqual(namesOf(sources), ['1.png', '2.png']);
    const clipOf = (moments: number[]): Buffer =>
      Buffer.from(
        moments.flatMap((time) =>
          times(24 * 16).flatMap((at) => sprite(time, at % 24, Math.floor(at / 24))),
        ),
      );
    assert.deepEqual(await read(sources[0]!, { ...format, frames: 4 }), {
      clips: [clipOf([0, 1, 2, 3]), clipOf([4, 5, 6, 4])],
      remarks: [
        'are sprite sheets with cells of 24 x 16 pixels',
        'have sequences of fewer than 4 frames, which are repeated',
      ],
    });
  });

  test('a sprite sheet without gaps requires a cell size', async () => {
    const sources = await sourcesIn(
      { 'strip.png': png(8 * 24, 16, (x, y) => colourAt(Math.floor(x / 24), x % 24, y)) },
      true,
    );
    await assert.rejects(chooseFormat(sources, video.settings), /--set cell=64x64/);
    await assert.rejects(
      chooseFormat(sources, { ...video.settings, cell: '25x16' }),
      /do not divide into cells of 25 x 16/,
    );
    const chosen = await chooseFormat(sources, { ...video.settings, cell: '24x16' });
    assert.deepEqual((await read(sources[0]!, chosen.format)).clips, [scene(times(8))]);
  });

  test('infers aspect ratio, colours and frame rate, and rejects invalid settings', async () => {
    const sources = [sourceAt(fixture('kept.webp'))];
    assert.deepEqual(await chooseFormat(sources, video.settings), {
      format,
      summary: 'Clips have 8 frames of 24 x 16 pixels, in colour, 100 ms apart.',
    });
    const grey = times(40).map((level) => ({
      shape: [60, 30, 1] as const,
      levels: new Uint8Array(1800).fill(level),
    }));
    const chosen = await chooseFormat(
      await sourcesIn({ 'a.gif': writeGif(grey, 40) }, false),
      video.settings,
    );
    assert.deepEqual(chosen.format, {
      ...format,
      width: 16,
      height: 32,
      channels: 1,
      frameMs: 120,
    });
    assert.deepEqual((await read(sources[0]!, chosen.format)).remarks, [
      'have colours, and are read in grey like the others',
      'have other proportions, and are cropped in the middle',
    ]);
    for (const wrong of [
      { frames: 1 },
      { side: 2.5 },
      { fps: 0 },
      { cell: '64,64' },
      { follow: 'yes' },
    ])
      await assert.rejects(chooseFormat(sources, { ...video.settings, ...wrong }), {
        code: 'usage',
      });
  });

  test('tracks a subject that moves over a plain background', async () => {
    const followed = async (
      hasInk: (time: number, x: number, y: number) => boolean,
      follow = 'auto',
    ): Promise<boolean> => {
      const levelsAt = (time: number) =>
        Uint8Array.from(times(1024), (at) => (hasInk(time, at % 32, at >> 5) ? 40 : 220));
      const gif = writeGif(
        times(8).map((time) => ({ shape: [32, 32, 1], levels: levelsAt(time) })),
        100,
      );
      return (
        await chooseFormat(await sourcesIn({ 'a.gif': gif }, false), {
          ...video.settings,
          follow,
        })
      ).format.follows;
    };
    const ball = (time: number, x: number, y: number): boolean =>
      Math.hypot(x - 6 - 2 * time, y - 9 - time) < 4;
    assert.equal(await followed(ball), true);
    assert.equal(await followed(ball, 'false'), false);
    assert.equal(
      await followed((time, x, y) => ball(time, x, y) || ball(7 - time, y, x)),
      false,
      'two subjects',
    );
    assert.equal(
      await followed((time, x, y) => Math.hypot(x - 16, y - 16) < 4 + time),
      false,
      'one that grows on the spot',
    );
    assert.equal(await followed((time, x) => (x + time) % 8 < 4), false, 'a scene that passes by');
  });

  test('--from continues the end of an animation, or a still image', async () => {
    assert.deepEqual(await startOf(fixture('kept.gif')), {
      sample: scene([4, 5, 6, 7, 7, 7, 7, 7]),
      marked: [0, 0, 0, 0, 384, 384, 384, 384],
    });
    assert.deepEqual((await startOf(join(await folderOf({ 'a.png': frame(2) }), 'a.png'))).marked, [
      0,
      ...times(7, 384, 0),
    ]);
    await assert.rejects(startOf(join(root, 'missing.gif')), {
      code: 'data-invalid',
      message: /missing\.gif cannot be used/,
    });
  });

  test('a still mask marks a hole in every frame, and an animated one marks frames', async () => {
    const from = fixture('kept.gif');
    const hole = png(48, 32, (x, y) => (x < 8 && y < 6 ? white : [0, 0, 0]));
    assert.deepEqual(await startOf(from, hole), {
      sample: scene(times(8)),
      marked: times(8, 12, 0),
    });
    const frames = [0, 255, 255, 0].map((level) => ({
      shape: [16, 24, 1] as const,
      levels: new Uint8Array(384).fill(level),
    }));
    assert.deepEqual(
      (await startOf(from, writeGif(frames, 30))).marked,
      [0, 0, 384, 384, 384, 384, 0, 0],
    );
    const plain = (width: number): Buffer => png(width, 16, () => white);
    await assert.rejects(startOf(from, plain(24)), /marks all of the clip/);
    await assert.rejects(startOf(from, plain(16)), /their proportions differ/);
  });
});
