/** Films that ffmpeg has written, against the frames that they were made of. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { video as output } from '../../packages/outputs/src/video/index.ts';
import { refused } from '../../packages/data/src/testing.ts';
import { UnusableSource } from '../../packages/data/src/media/medium.ts';
import { outputOf } from '../../packages/data/src/media/video/ffmpeg.ts';
import { chooseFormat } from '../../packages/data/src/media/video/infer-format.ts';
import {
  ffmpeg,
  format,
  meanError,
  read,
  scene,
  sourceAt,
  times,
  withoutFfmpeg as skip,
} from '../../packages/data/src/media/video/testing.ts';
import { video } from '../../packages/data/src/media/video/video.ts';

const folder = mkdtempSync(join(tmpdir(), 'lockstep-film-'));
after(() => rmSync(folder, { recursive: true }));

function film(name: string, options: string, moments = times(8), rate = 10): string {
  ffmpeg(
    `-f rawvideo -pix_fmt rgb24 -s 24x16 -r ${rate}`,
    'pipe:0',
    options,
    join(folder, name),
    scene(moments),
  );
  return join(folder, name);
}

const enlarged = '-sws_flags neighbor -vf scale=192:128';

describe('video files', () => {
  for (const [name, options] of Object.entries({
    'bt709 film.mp4': `${enlarged}:out_color_matrix=bt709 -colorspace bt709 -pix_fmt yuv420p -qp 0`,
    'full-range.avi': `${enlarged} -c:v mjpeg -q:v 1 -pix_fmt yuvj420p`,
    'narrow-pixels.webm':
      '-sws_flags neighbor -vf scale=96:128,setsar=2 -pix_fmt yuv420p -lossless 1 -deadline realtime',
  }))
    test(`reads ${name} with correct colours and aspect ratio`, { skip }, async () => {
      const { clips, remarks } = await read(film(name, options));
      assert.deepEqual([clips.length, remarks], [1, []]);
      assert.ok(
        meanError(clips[0]!, scene(times(8))) < 1.5,
        `${meanError(clips[0]!, scene(times(8)))}`,
      );
    });

  test('reads a rotated 30 fps phone video upright, at 10 fps', { skip }, async () => {
    const moments = times(8).flatMap((time) => [time, 10, 10]);
    const stored = film(
      'side.mp4',
      `${enlarged},transpose=clock -pix_fmt yuv420p -qp 0`,
      moments,
      30,
    );
    // The matrix of the track's header, which here turns it counterclockwise. The flags of ffmpeg
    // for it differ by version.
    const bytes = readFileSync(stored);
    [0, -1, 0, 1, 0].forEach((value, index) =>
      bytes.writeInt32BE(value * 2 ** 16, bytes.lastIndexOf('tkhd') + 44 + 4 * index),
    );
    writeFileSync(stored, bytes);
    assert.deepEqual((await chooseFormat([sourceAt(stored)], video.settings)).format, {
      ...format,
      width: 32,
      height: 21,
    });
    const { clips, remarks } = await read(stored);
    assert.deepEqual(
      [clips.length, remarks],
      [1, ['have 30 frames a second, of which one in 3 is read']],
    );
    assert.ok(meanError(clips[0]!, scene(times(8))) < 1.5);
  });

  test('rejects a truncated video and a playlist disguised as one', { skip }, async () => {
    const whole = film('whole.mp4', `${enlarged} -pix_fmt yuv420p -movflags faststart`);
    writeFileSync(join(folder, 'cut.mp4'), readFileSync(whole).subarray(0, -60));
    writeFileSync(join(folder, 'list.mp4'), 'ffconcat version 1.0\nfile whole.mp4\n');
    for (const name of ['cut.mp4', 'list.mp4'])
      await assert.rejects(
        read(join(folder, name)),
        (error) =>
          error instanceof UnusableSource && /damaged, or not a video \(ff/.test(error.message),
      );
  });

  test('ffprobe and ffmpeg read a written sample', { skip }, async () => {
    const path = join(folder, 'sample.gif');
    writeFileSync(path, (await output.encode(scene(times(8)), format)).bytes);
    const args = [
      '-v',
      'error',
      '-show_entries',
      'stream=codec_name,width,height,duration,nb_frames',
      '-of',
      'csv=p=0',
      path,
    ];
    assert.equal(
      execFileSync('ffprobe', args, { encoding: 'utf8', timeout: 60_000 }).trim(),
      'gif,24,16,0.800000,8',
    );
    assert.deepEqual(ffmpeg('', path, '-f rawvideo -pix_fmt rgb24', 'pipe:1'), scene(times(8)));
  });

  test('without ffmpeg, the error says how to install it', async (t) => {
    const path = process.env['PATH'];
    t.after(() => (process.env['PATH'] = path));
    process.env['PATH'] = folder;
    await assert.rejects(
      read(join(folder, 'any.mp4')),
      refused(/ffprobe is not on the PATH\. Install it/),
    );
  });

  test('kills a decoder process that hangs', async () => {
    const output = outputOf(process.execPath, ['-e', 'setInterval(() => {}, 1000)'], () => {}, 20);
    await assert.rejects(output.next(), /produced no output for 0.02 s/);
  });
});
