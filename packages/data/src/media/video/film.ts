/**
 * Films. ffmpeg only decodes them and turns them upright, since the standards of codecs fix every
 * bit of that. Its conversion to RGB and its scaling differ between processors, so these are ours
 * (`yuv.ts`).
 */
import { json } from 'node:stream/consumers';
import { z } from 'zod';
import { EmptySource, type Remark, UnusableSource } from '../medium.ts';
import { inputOf, outputOf } from './ffmpeg.ts';
import type { Footage } from './footage.ts';
import { imagesIn } from './yuv.ts';

/** The first stream of video that is no cover. */
const firstVideo = 'V:0';
/** The most pixels of a frame: a little more than 8K has. */
const mostPixels = 2 ** 26;
/** The kinds of pixels that ffmpeg passes on as they are. */
const plainPixels = ['yuv420p', 'yuvj420p'];

const text = z.string().default('');
const probeSchema = z.object({
  streams: z.array(
    z.object({
      width: z.number().default(0),
      height: z.number().default(0),
      sample_aspect_ratio: text,
      pix_fmt: text,
      color_space: text,
      color_transfer: text,
      avg_frame_rate: text,
      r_frame_rate: text,
      duration: text,
      side_data_list: z.array(z.object({ rotation: z.number().optional() })).default([]),
    }),
  ),
  format: z.object({ duration: text }),
});

/** Reads `30000/1001` or `16:9`. Undefined for what ffprobe does not know. */
function fraction(written: string): readonly [number, number] | undefined {
  const [above = 0, below = 0] = written.split(/[/:]/).map(Number);
  return above > 0 && below > 0 ? [above, below] : undefined;
}

/** Throws `UnusableSource`, or `data-invalid` without ffmpeg. */
export async function openFilm(path: string, remark: Remark): Promise<Footage> {
  const { streams, format } = await probe(path);
  const stream = streams[0];
  const rate = stream && (fraction(stream.avg_frame_rate) ?? fraction(stream.r_frame_rate));
  if (stream === undefined || rate === undefined || stream.width * stream.height === 0)
    throw new EmptySource('it has no video stream');
  if (stream.width * stream.height > mostPixels)
    throw new UnusableSource(
      `its ${stream.width} x ${stream.height} pixels exceed the limit of 8K`,
    );
  if (!plainPixels.includes(stream.pix_fmt))
    remark('are converted to 8-bit 4:2:0 by ffmpeg, whose versions may differ in the last bits');
  if (['smpte2084', 'arib-std-b67'].includes(stream.color_transfer))
    remark('are HDR, and look pale, since no tone mapping is done');
  const [wide, high] = fraction(stream.sample_aspect_ratio) ?? [1, 1];
  const sides = [Math.max(1, Math.round((stream.width * wide) / high)), stream.height] as const;
  const isTurned = stream.side_data_list.some(
    ({ rotation = 0 }) => Math.abs(rotation) % 180 === 90,
  );
  const size = { width: sides[isTurned ? 1 : 0], height: sides[isTurned ? 0 : 1] };
  const frameMs = (1000 * rate[1]) / rate[0];
  return {
    ...size,
    length: Math.round(
      (1000 * (Number(stream.duration) || Number(format.duration) || Infinity)) / frameMs,
    ),
    frameMs,
    isGrey: stream.pix_fmt.startsWith('gray'),
    frames(step, least) {
      // `fps` evens out a variable rate.
      const filters = `fps=${rate.join('/')},framestep=${Math.max(1, Math.round(step))},format=${plainPixels.join('|')}`;
      const args = [
        ...'-nostdin -xerror -flags +bitexact -idct simple'.split(' '),
        ...inputOf(path),
        ...`-map 0:${firstVideo} -sws_flags bicubic+bitexact+accurate_rnd -vf ${filters} -f yuv4mpegpipe pipe:1`.split(
          ' ',
        ),
      ];
      return imagesIn(outputOf('ffmpeg', args, remark), {
        size,
        least,
        colourSpace: stream.color_space,
      });
    },
  };
}

async function probe(path: string): Promise<z.infer<typeof probeSchema>> {
  const entries = `stream=${Object.keys(probeSchema.shape.streams.element.shape).join()}:stream_side_data=rotation:format=duration`;
  const args = [
    ...inputOf(path),
    '-select_streams',
    firstVideo,
    '-show_entries',
    entries,
    '-of',
    'json',
  ];
  return probeSchema.parse(await json(outputOf('ffprobe', args, () => {})));
}
