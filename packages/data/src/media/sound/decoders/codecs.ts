/**
 * FLAC, MP3, Vorbis and Opus, by their reference decoders in WebAssembly: native ones give other
 * bits on other machines. mpg123, and codec-parser, which those of FLAC and Vorbis use, are under
 * the LGPL. So all are optional dependencies, loaded as they are published.
 */
import type * as Flac from '@wasm-audio-decoders/flac';
import type * as Vorbis from '@wasm-audio-decoders/ogg-vorbis';
import type * as Mpeg from 'mpg123-decoder';
import type * as Opus from 'opus-decoder';
import { refuseData } from '../../../common/refuse-data.ts';
import { type Remark, UnusableSource } from '../../medium.ts';
import { type Audio, damaged, type Decoder, type OpenFile } from './audio.ts';
import { oggPackets } from './ogg-packets.ts';

/** Few bytes are decoded at a time, since silence unpacks to ten thousand times its size. */
const partBytes = 2 ** 13;
/** A file is given up after so many bytes without sound. An image of a cover may come first. */
const mostIdleBytes = 2 ** 23;
/** Or after so many errors in one part. */
const mostErrors = 1000;

interface DecodedAudio {
  readonly channelData: Float32Array[];
  readonly samplesDecoded: number;
  readonly sampleRate: number;
  readonly errors: readonly { readonly message: string }[];
}

interface Codec {
  readonly ready: Promise<unknown>;
  decode(bytes: Uint8Array): DecodedAudio | Promise<DecodedAudio>;
  flush?(): Promise<DecodedAudio>;
}

function load<Package>(name: string, format: string): Promise<Package> {
  return (import(name) as Promise<Package>).catch((cause: unknown) =>
    refuseData(
      `${format} files need the optional package ${name}, which is not installed. Install it (npm install --include=optional), or convert them: ffmpeg -i FILE NEW.wav`,
      cause,
    ),
  );
}

/**
 * Calls a decoder. They return their errors, and also print them, before they return even if they
 * are async. That is kept from the log, and ends a decoder that meets the same error without end.
 */
async function quietly(
  format: string,
  remark: Remark,
  decode: () => DecodedAudio | Promise<DecodedAudio> | undefined,
): Promise<Audio[]> {
  const { error, warn } = console;
  let count = 0;
  let decoding = undefined as ReturnType<typeof decode>;
  console.error = console.warn = (message: unknown) => {
    if ((count += 1) > mostErrors) throw new Error(String(message));
  };
  try {
    try {
      decoding = decode();
    } finally {
      Object.assign(console, { error, warn });
    }
    const decoded = await decoding;
    if (decoded?.errors[0] !== undefined) remark(damaged);
    return decoded === undefined || decoded.samplesDecoded <= 0
      ? []
      : [{ channels: decoded.channelData, rate: decoded.sampleRate }];
  } catch (cause) {
    throw new UnusableSource(`its ${format} data is damaged`, { cause });
  }
}

/**
 * Returns the number of samples in a channel. Each file has a codec of its own, whose memory is
 * freed with it.
 */
async function* decodeWith(
  codec: Codec,
  format: string,
  file: OpenFile,
  start: number,
  remark: Remark,
): AsyncGenerator<Audio, number> {
  await codec.ready;
  let count = 0;
  let soundAt = start;
  for (let position = start; position < file.size + partBytes; position += partBytes) {
    if (position - soundAt > mostIdleBytes)
      throw new UnusableSource(`its ${format} data is damaged: megabytes of it hold no sound`);
    const bytes = file.read(position, partBytes);
    for (const audio of await quietly(format, remark, () =>
      position < file.size ? codec.decode(bytes) : codec.flush?.(),
    )) {
      [count, soundAt] = [count + audio.channels[0]!.length, position];
      yield audio;
    }
  }
  return count;
}

export const decodeMp3: Decoder = async function* (file, start, remark) {
  const { MPEGDecoder } = await load<typeof Mpeg>('mpg123-decoder', 'MP3');
  yield* decodeWith(new MPEGDecoder(), 'MP3', file, start, remark);
};

/** Decodes bare frames, or FLAC in Ogg. */
export async function* decodeFlacFrames(
  file: OpenFile,
  start: number,
  remark: Remark,
): AsyncGenerator<Audio, number> {
  const { FLACDecoder } = await load<typeof Flac>('@wasm-audio-decoders/flac', 'FLAC');
  return yield* decodeWith(new FLACDecoder(), 'FLAC', file, start, remark);
}

export const decodeFlac: Decoder = async function* (file, start, remark) {
  // Skips the blocks of metadata, in whose images the decoder would search for frames.
  let position = start + 4;
  for (let [isLast, count] = [false, 0]; !isLast; count += 1) {
    const header = file.read(position, 4);
    if (header.length < 4 || count > 1000)
      throw new UnusableSource('it is a FLAC file that is damaged or cut off before its samples');
    [isLast, position] = [header[0]! >= 128, position + 4 + header.readUIntBE(1, 3)];
  }
  const count = yield* decodeFlacFrames(file, position, remark);
  // The first block states the number of samples, in 36 bits. The decoder drops a frame whose
  // checksum is wrong.
  if (count > 0 && count < file.read(start + 21, 5).readUIntBE(0, 5) % 0x10_0000_0000)
    remark(damaged);
};

export const decodeVorbis: Decoder = async function* (file, start, remark) {
  const { OggVorbisDecoder } = await load<typeof Vorbis>(
    '@wasm-audio-decoders/ogg-vorbis',
    'Ogg Vorbis',
  );
  yield* decodeWith(new OggVorbisDecoder(), 'Vorbis', file, start, remark);
};

/**
 * The package ogg-opus-decoder would read the container too. It has 18 MB, and its parser fails on
 * tags with a cover.
 */
export const decodeOpus: Decoder = async function* (file, start, remark) {
  const { OpusDecoder } = await load<typeof Opus>('opus-decoder', 'Opus');
  let decoder: Opus.OpusDecoder | undefined;
  for (const packet of oggPackets(file, start, remark)) {
    const name = packet.toString('latin1', 0, 8);
    if (name === 'OpusHead' || decoder === undefined) {
      decoder = new OpusDecoder(opusOptions(packet));
      await decoder.ready;
    } else if (name !== 'OpusTags' && packet.length > 0)
      yield* await quietly('Opus', remark, () => decoder!.decodeFrame(packet));
  }
};

/**
 * From the identification header (RFC 7845, section 5.1). More than two channels have a table of
 * their streams.
 */
function opusOptions(head: Buffer) {
  const [channels = 0, hasTable] = [head[9], head[18] !== 0];
  if (channels === 0 || (hasTable ? head.length < 21 + channels : channels > 2))
    throw new UnusableSource('its Opus header is damaged');
  const table = {
    streamCount: head[19]!,
    coupledStreamCount: head[20]!,
    channelMappingTable: [...head.subarray(21, 21 + channels)],
  };
  return { channels, preSkip: head.readUInt16LE(10), ...(hasTable && table) };
}
