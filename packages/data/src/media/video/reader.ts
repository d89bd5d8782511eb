/** Reads videos as clips. */
import type { MediumReader, Remark, Source } from '../medium.ts';
import { type Footage, hasColour, scaled, stepOf } from './footage.ts';
import type { VideoFormat } from './format.ts';
import { footageOf } from './open-footage.ts';
import { sourcesAmong } from './sources.ts';
import { startFrom } from './start-from.ts';

export const reader: MediumReader<VideoFormat> = {
  version: 2,
  sourcesAmong,
  records,
  startFrom,
};

async function* records(
  source: Source,
  format: VideoFormat,
  remark: Remark,
): AsyncGenerator<Uint8Array> {
  for await (const footage of footageOf(source, format.cell, remark))
    yield* clipsOf(footage, format, remark);
}

/**
 * Clips begin every half of a clip, and the last one ends with the footage. So each movement is
 * whole in some clip.
 */
async function* clipsOf(
  footage: Footage,
  format: VideoFormat,
  remark: Remark,
): AsyncGenerator<Uint8Array> {
  const { frames, width, height } = format;
  const hop = Math.floor(frames / 2);
  const step = stepOf(footage, format);
  const recent: Uint8Array[] = [];
  let count = 0;
  for await (const image of footage.frames(step, format)) {
    if (format.channels === 1 && footage.isGrey !== true && hasColour(image))
      remark('have colours, and are read in grey like the others');
    if (recent.push(scaled(image, format)) > frames) recent.shift();
    if ((count += 1) >= frames && (count - frames) % hop === 0) yield Buffer.concat(recent);
  }
  if (count < 2) return remark('have frames that stand alone, which are left out');
  if (count < frames) remark(`have sequences of fewer than ${frames} frames, which are repeated`);
  if (count > frames)
    remark(`are cut into clips that begin every ${hop === 1 ? 'frame' : `${hop} frames`}`);
  if (step > 1)
    remark(
      `have ${Math.round(1000 / footage.frameMs!)} frames a second, of which one in ${step} is read`,
    );
  if (
    Math.abs(footage.width * height - footage.height * width) >
    Math.max(footage.width, footage.height)
  )
    remark('have other proportions, and are cropped in the middle');
  if (count < frames || (count - frames) % hop !== 0)
    yield Buffer.concat(Array.from({ length: frames }, (_, at) => recent[at % recent.length]!));
}
