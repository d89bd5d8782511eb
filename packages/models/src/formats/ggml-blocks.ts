/**
 * The quantized types of GGUF files (ggml's `block_q4_0` and so on), and how a row of each becomes
 * one of a `Quantized`, exactly. Pure.
 */
import { float16Table, type QuantizedRow } from '@lockstep/shared';
import type { QuantizedLayout } from './quantized.ts';

/**
 * Some bits of each code of a block, laid out for SIMD: `span` bytes from `at` on hold `width` bits
 * of that many neighbours in their lowest bits, and those of the next neighbours above them. When
 * these bytes are full, the next `span` follow.
 */
type Plane = readonly [at: number, width: number, span: number];

/** Reads a value of a group, in the block that begins at `bytes[at]`. */
type OfGroup = (bytes: Uint8Array, at: number, group: number) => number;

export interface BlockType extends Omit<QuantizedLayout, 'hasOffsets'> {
  /** The numbers in a block, and its size in the file. */
  readonly blockLength: number;
  readonly blockBytes: number;
  /** The lowest bits first. */
  readonly planes: readonly Plane[];
  /** The codes that these bits stand for, if not for themselves. */
  readonly codes?: Int8Array;
  readonly scale: OfGroup;
  readonly offset?: OfGroup;
}

const everyByte = 0x01_01_01_01;
const half = (bytes: Uint8Array, at: number): number =>
  float16Table()[bytes[at]! | (bytes[at + 1]! << 8)]!;
const signed = (byte: number): number => (byte << 24) >> 24;
const centred = (count: number): Int8Array =>
  Int8Array.from({ length: count }, (_, bits) => bits - count / 2);
const nonlinear = Int8Array.of(
  -127,
  -104,
  -83,
  -65,
  -49,
  -35,
  -22,
  -10,
  1,
  13,
  25,
  38,
  53,
  69,
  89,
  113,
);

/** One field of a plane. */
function fieldOf(bytes: Uint8Array, index: number, ...[at, width, span]: Plane): number {
  const layer = Math.floor(index / span);
  const layers = 8 / width;
  return (
    (bytes[at + Math.floor(layer / layers) * span + (index % span)]! >>
      (width * (layer % layers))) &
    ((1 << width) - 1)
  );
}

/**
 * Q4_K and Q5_K have twelve bytes from `at` on for eight scales and eight minimums of six bits.
 * `shift`: 0 for a scale, 4 for a minimum.
 */
const sixBits = (bytes: Uint8Array, at: number, group: number, shift: number): number =>
  group < 4
    ? bytes[at + shift + group]! & 63
    : ((bytes[at + 4 + group]! >> shift) & 15) | ((bytes[at + shift + group - 4]! >> 6) << 4);

const short = { blockLength: 32, groupLength: 32, scale: half } as const;
const withMinimum = {
  ...short,
  offset: (bytes, at) => -half(bytes, at + 2),
} as const satisfies Partial<BlockType>;
const withSixBits = {
  blockLength: 256,
  groupLength: 32,
  scale: (bytes, at, group) => half(bytes, at) * sixBits(bytes, at + 4, group, 0),
  offset: (bytes, at, group) => half(bytes, at + 2) * sixBits(bytes, at + 4, group, 4),
} as const satisfies Partial<BlockType>;
const inSixteens = { blockLength: 256, groupLength: 16 } as const;
const scaleOfQ3: OfGroup = (bytes, at, group) =>
  half(bytes, at + 108) *
  (fieldOf(bytes, group, at + 96, 4, 8) + 16 * fieldOf(bytes, group, at + 104, 2, 4) - 32);
const plane = (...fields: Plane): Plane => fields;

/** By their names in llama.cpp. Codes of more than four bits take a byte. */
export const blockTypes: Readonly<Record<string, BlockType>> = {
  Q4_0: {
    ...short,
    bits: 4,
    blockBytes: 18,
    planes: [plane(2, 4, 16)],
    offset: (bytes, at) => 8 * half(bytes, at),
  },
  Q4_1: { ...withMinimum, bits: 4, blockBytes: 20, planes: [plane(4, 4, 16)] },
  Q5_0: {
    ...short,
    bits: 8,
    blockBytes: 22,
    planes: [plane(6, 4, 16), plane(2, 1, 1)],
    codes: centred(32),
  },
  Q5_1: { ...withMinimum, bits: 8, blockBytes: 24, planes: [plane(8, 4, 16), plane(4, 1, 1)] },
  Q8_0: { ...short, bits: 8, blockBytes: 34, planes: [plane(2, 8, 32)] },
  Q2_K: {
    ...inSixteens,
    bits: 4,
    blockBytes: 84,
    planes: [plane(16, 2, 32)],
    scale: (bytes, at, group) => half(bytes, at + 80) * (bytes[at + group]! & 15),
    offset: (bytes, at, group) => half(bytes, at + 82) * (bytes[at + group]! >> 4),
  },
  Q3_K: {
    ...inSixteens,
    bits: 4,
    blockBytes: 110,
    planes: [plane(32, 2, 32), plane(0, 1, 32)],
    scale: scaleOfQ3,
    offset: (bytes, at, group) => 4 * scaleOfQ3(bytes, at, group),
  },
  Q4_K: { ...withSixBits, bits: 4, blockBytes: 144, planes: [plane(16, 4, 32)] },
  Q5_K: { ...withSixBits, bits: 8, blockBytes: 176, planes: [plane(48, 4, 32), plane(16, 1, 32)] },
  Q6_K: {
    ...inSixteens,
    bits: 8,
    blockBytes: 210,
    planes: [plane(0, 4, 64), plane(128, 2, 32)],
    codes: centred(64),
    scale: (bytes, at, group) => half(bytes, at + 208) * signed(bytes[at + 192 + group]!),
  },
  IQ4_NL: { ...short, bits: 8, blockBytes: 18, planes: [plane(2, 4, 16)], codes: nonlinear },
  IQ4_XS: {
    bits: 8,
    blockLength: 256,
    groupLength: 32,
    blockBytes: 136,
    planes: [plane(8, 4, 16)],
    codes: nonlinear,
    scale: (bytes, at, group) =>
      half(bytes, at) *
      (fieldOf(bytes, group, at + 4, 4, 1) + 16 * fieldOf(bytes, group, at + 2, 2, 1) - 32),
  },
};

export function layoutOf({ bits, groupLength, offset }: BlockType): QuantizedLayout {
  return { bits, groupLength, hasOffsets: offset !== undefined };
}

/** Unpacks the blocks of a row. */
export function unpackRow(
  type: BlockType,
  bytes: Uint8Array,
  { codes, scales, offsets }: QuantizedRow,
): void {
  const { blockLength, blockBytes, groupLength, planes, codes: table, scale, offset } = type;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const words = new Int32Array(codes.buffer).fill(0);
  planes.forEach((each, index) =>
    addPlane(type, each, index === 0 ? 0 : planes[0]![1], view, words),
  );
  if (table !== undefined)
    for (let index = 0; index < codes.length; index += 1) codes[index] = table[codes[index]!]!;
  for (let at = 0, index = 0; at < bytes.length; at += blockBytes)
    for (let group = 0; group < blockLength / groupLength; group += 1, index += 1) {
      scales[index] = scale(bytes, at, group);
      if (offset !== undefined) offsets[index] = offset(bytes, at, group);
    }
}

/**
 * Puts a plane's bits into the codes of a row, above the `lower` ones that they have. It takes four
 * codes at a time, a word of each.
 */
function addPlane(
  { blockLength, blockBytes }: BlockType,
  [first, width, span]: Plane,
  lower: number,
  bytes: DataView,
  words: Int32Array,
): void {
  const mask = ((1 << width) - 1) * everyByte;
  for (let at = first, word = 0; word < words.length; at += blockBytes) {
    const end = word + blockLength / 4;
    // Single bits, one after the other: the product moves four of them into a byte each.
    if (span === 1)
      for (let bits = bytes.getInt32(at, true); word < end; bits >>>= 4)
        words[word++]! |= (((bits & 15) * 0x20_40_81) & mask) << lower;
    for (let from = at; word < end; from += span)
      for (let shift = 0; shift < 8; shift += width)
        for (let byte = from; byte < from + span; byte += 4)
          words[word++]! |= ((bytes.getInt32(byte, true) >>> shift) & mask) << lower;
  }
}
