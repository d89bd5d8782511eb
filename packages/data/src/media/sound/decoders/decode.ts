/** Decodes a sound file part by part. Its first bytes tell its format, whatever its name. */
import { closeSync, openSync, readSync } from 'node:fs';
import type { ListedFile } from '../../../common/file-list.ts';
import { readingFrom } from '../../../common/refuse-data.ts';
import { sized } from '../../../common/wording.ts';
import { EmptySource, type Remark, UnusableSource } from '../../medium.ts';
import { type Audio, convertAdvice, type Decoder, type OpenFile } from './audio.ts';
import { decodeFlac, decodeFlacFrames, decodeMp3, decodeOpus, decodeVorbis } from './codecs.ts';
import { decodeWav } from './wav-decoder.ts';

/**
 * Three hours of a CD. A larger file would keep a run from starting for minutes, without a sign of
 * progress.
 */
const mostBytes = 2e9;
const leastRate = 1000;
/**
 * Samples per second in all channels together, which bounds the memory of some seconds: 64 channels
 * at 48 kHz, or 8 at 384 kHz.
 */
const mostTotalRate = 3_072_000;

/**
 * By the first 64 bytes, as Latin-1. The first packet of an Ogg file follows 28 bytes of its page.
 */
const decoders: readonly (readonly [signature: RegExp, decode: Decoder])[] = [
  [/^(RIFF|RIFX|RF64|BW64).{4}WAVE/s, decodeWav],
  [/^fLaC/, decodeFlac],
  [/^OggS.{25}vorbis/s, decodeVorbis],
  [/^OggS.{24}OpusHead/s, decodeOpus],
  [/^OggS.{25}FLAC/s, decodeFlacFrames],
  // The header of a frame of layer 1, 2 or 3. AAC has the same first bits, and layer 0.
  [/^\xFF[\xE2-\xE7\xF2-\xF7\xFA-\xFF]/, decodeMp3],
];

/** Yields at least one part, and all with the same rate and channels. Throws `UnusableSource`. */
export async function* decodeSound(
  { path, size }: ListedFile,
  remark: Remark,
): AsyncGenerator<Audio> {
  if (size > mostBytes)
    throw new UnusableSource(
      `it has ${sized(size)}, and the limit is ${sized(mostBytes)}; 'ffmpeg -i FILE -f segment -segment_time 600 part%03d.wav' splits it`,
    );
  const descriptor = readingFrom(path, () => openSync(path, 'r'));
  const read = (position: number, length: number): Buffer => {
    const bytes = Buffer.alloc(length);
    const count = readingFrom(path, () => readSync(descriptor, bytes, 0, length, position));
    return bytes.subarray(0, count);
  };
  try {
    let first: Audio | undefined;
    for await (const audio of decodeFile({ size, read }, remark)) {
      if (audio.channels[0]!.length === 0) continue;
      check(audio, (first ??= audio));
      yield audio;
    }
    if (first !== undefined) return;
    // A recorder that is stopped at once leaves a WAV file that is complete, and has no samples.
    const start = read(0, 8);
    const isComplete =
      start.toString('latin1', 0, 4) === 'RIFF' && start.readUInt32LE(4) + 8 === size;
    throw new (isComplete ? EmptySource : UnusableSource)(
      'it has a header, and no samples that can be read',
    );
  } finally {
    closeSync(descriptor);
  }
}

function decodeFile(file: OpenFile, remark: Remark): ReturnType<Decoder> {
  if (file.size === 0) throw new UnusableSource('it is empty');
  const start = afterTags(file);
  const head = file.read(start, 64).toString('latin1');
  const decode = decoders.find(([signature]) => signature.test(head))?.[1];
  if (decode !== undefined)
    return decode(decode === decodeWav ? file : withoutLastTags(file), start, remark);
  if (head.startsWith('version https://git-lfs'))
    throw new UnusableSource("it is a Git LFS pointer; 'git lfs pull' gets the file");
  throw new UnusableSource(`it is not WAV, FLAC, MP3, Ogg Vorbis or Opus; ${convertAdvice}`);
}

/** The position after the ID3 tags with which a file may begin, and after zeros that pad them. */
function afterTags(file: OpenFile): number {
  let position = 0;
  for (let count = 0; count < 16; count += 1) {
    const zeros = file.read(position, 2 ** 12).findIndex((byte) => byte !== 0);
    position += Math.max(0, zeros);
    const header = file.read(position, 10);
    if (header.length < 10 || header.toString('latin1', 0, 3) !== 'ID3') break;
    const footerBytes = header[5]! & 0x10 ? 10 : 0;
    position +=
      10 + footerBytes + header.subarray(6).reduce((size, byte) => size * 128 + (byte & 127), 0);
  }
  return position;
}

/**
 * Leaves out the tags of ID3v1 and APEv2 with which a file may end. Decoders take them for damage,
 * and lose the frame before.
 */
function withoutLastTags(file: OpenFile): OpenFile {
  let { size } = file;
  if (size > 128 && file.read(size - 128, 3).toString('latin1') === 'TAG') size -= 128;
  const footer = file.read(Math.max(0, size - 32), 32);
  // The size that the footer states lacks the header, which a flag announces.
  if (size > 32 && footer.toString('latin1', 0, 8) === 'APETAGEX')
    size -= footer.readUInt32LE(12) + (footer[23]! & 0x80 ? 32 : 0);
  return {
    size,
    read: (position, length) => file.read(position, Math.max(0, Math.min(length, size - position))),
  };
}

function check({ channels, rate }: Audio, first: Audio): void {
  if (rate < leastRate || rate * channels.length > mostTotalRate)
    throw new UnusableSource(
      `its header states ${channels.length} channels at ${rate} Hz, which is damaged or beyond the limits`,
    );
  if (rate !== first.rate || channels.length !== first.channels.length)
    throw new UnusableSource(
      `its sample rate or its number of channels changes midway, which may be damage; ${convertAdvice}`,
    );
  // Floats may be on the scale of integers, but no larger.
  for (const samples of channels)
    for (let at = 0; at < samples.length; at += 1)
      if (!(Math.abs(samples[at]!) <= 0x1_0000_0000))
        throw new UnusableSource('it has samples that are NaN or far out of range');
}
