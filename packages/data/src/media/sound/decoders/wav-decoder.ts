/**
 * Reads WAV files part by part: integers, floats, A-law and mu-law, also with the headers of
 * WAVE_FORMAT_EXTENSIBLE, RF64 and RIFX.
 */
import { type Remark, UnusableSource } from '../../medium.ts';
import { type Audio, convertAdvice, damaged, type OpenFile } from './audio.ts';

const partBytes = 2 ** 18;
/**
 * The most chunks before the samples. Zeros after a header would otherwise be read as millions of
 * empty ones.
 */
const mostChunks = 1000;
/**
 * Programs that write to a pipe cannot know the size of the samples, and state 0, or about 2 or 4
 * GiB.
 */
const isUnknownSize = (size: number): boolean => size === 0 || size >= 0x7fff_0000;

type ReadSample = (view: DataView, at: number, isLittleEndian: boolean) => number;

/**
 * By format tag and bytes of a sample. Samples with fewer bits than their bytes hold fill the
 * highest ones.
 */
const encodings: Readonly<Record<string, ReadSample>> = {
  '1 1': (view, at) => (view.getUint8(at) - 128) / 128,
  '1 2': (view, at, isLittle) => view.getInt16(at, isLittle) / 0x8000,
  '1 3': (view, at, isLittle) =>
    (view.getInt16(isLittle ? at + 1 : at, isLittle) * 256 +
      view.getUint8(isLittle ? at : at + 2)) /
    0x80_0000,
  '1 4': (view, at, isLittle) => view.getInt32(at, isLittle) / 0x8000_0000,
  '3 4': (view, at, isLittle) => view.getFloat32(at, isLittle),
  '3 8': (view, at, isLittle) => view.getFloat64(at, isLittle),
  '6 1': (view, at) => fromALaw(view.getUint8(at) ^ 0x55) / 0x8000,
  '7 1': (view, at) => fromMuLaw(view.getUint8(at) ^ 0xff) / 0x8000,
};

/** The codes of ITU-T G.711 have a sign, three bits of exponent and four of mantissa. */
function fromALaw(code: number): number {
  const exponent = (code >> 4) & 7;
  const mantissa = ((code & 15) << 4) + 8;
  return (code & 128 ? 1 : -1) * (exponent === 0 ? mantissa : (mantissa + 256) << (exponent - 1));
}

function fromMuLaw(code: number): number {
  return (code & 128 ? -1 : 1) * (((((code & 15) << 3) + 132) << ((code >> 4) & 7)) - 132);
}

const viewOf = (bytes: Buffer): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

export function* decodeWav(file: OpenFile, start: number, remark: Remark): Generator<Audio> {
  const isLittle = file.read(start, 4).toString('latin1') !== 'RIFX';
  const { format, data } = chunksOf(file, start + 12, isLittle);
  const { channelCount, rate, sampleBytes, readSample } = layoutOf(
    viewOf(file.read(format.at, Math.min(format.size, 40))),
    isLittle,
  );
  if (!isUnknownSize(data.size) && data.at + data.size > file.size) remark(damaged);
  const end = isUnknownSize(data.size) ? file.size : Math.min(file.size, data.at + data.size);
  const frameBytes = channelCount * sampleBytes;
  const step = Math.ceil(partBytes / frameBytes) * frameBytes;
  for (let position = data.at; position < end; position += step) {
    const view = viewOf(file.read(position, Math.min(step, end - position)));
    const channels = Array.from(
      { length: channelCount },
      () => new Float32Array(Math.floor(view.byteLength / frameBytes)),
    );
    for (const [channel, samples] of channels.entries())
      for (let frame = 0; frame < samples.length; frame += 1)
        samples[frame] = readSample(view, frame * frameBytes + channel * sampleBytes, isLittle);
    yield { channels, rate };
  }
}

interface Chunk {
  readonly at: number;
  readonly size: number;
}

function chunksOf(
  file: OpenFile,
  first: number,
  isLittle: boolean,
): Record<'format' | 'data', Chunk> {
  const chunks = new Map<string, Chunk>();
  for (let [at, count] = [first, 0]; at + 8 <= file.size && count < mostChunks; count += 1) {
    const header = file.read(at, 8);
    const name = header.toString('latin1', 0, 4);
    const size = viewOf(header).getUint32(4, isLittle);
    chunks.set(name, { at: at + 8, size });
    const [format, data, sizes] = ['fmt ', 'data', 'ds64'].map((each) => chunks.get(each));
    // RF64 has the size of the samples in a chunk of its own, in 64 bits.
    if (format && data)
      return {
        format,
        data: sizes ? { ...data, size: file.read(sizes.at + 8, 6).readUIntLE(0, 6) } : data,
      };
    at += 8 + size + (size % 2);
  }
  throw new UnusableSource('it is a WAV file that is damaged or cut off before its samples');
}

function layoutOf(format: DataView, isLittle: boolean) {
  if (format.byteLength < 16) throw new UnusableSource('it is a WAV file with a damaged header');
  const word = (at: number): number => format.getUint16(at, isLittle);
  const isExtensible = word(0) === 0xfffe && format.byteLength >= 28;
  const tag = isExtensible ? format.getUint32(24, isLittle) : word(0);
  const channelCount = word(2);
  const bits = word(14);
  if (channelCount === 0) throw new UnusableSource('its header says that it has no channels');
  // Some programs keep 24 bits in 4 bytes, which only the size of a frame tells. Others state a
  // size that is too small.
  const sampleBytes = Math.max(Math.ceil(bits / 8), Math.floor(word(12) / channelCount));
  const readSample = encodings[`${tag} ${sampleBytes}`];
  if (readSample === undefined)
    throw new UnusableSource(
      `it is a WAV file in an encoding that is not read, such as ADPCM (format ${tag}, ${bits} bits); ${convertAdvice}`,
    );
  return { channelCount, rate: format.getUint32(4, isLittle), sampleBytes, readSample };
}
