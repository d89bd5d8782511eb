/**
 * Writes a piece as a Standard MIDI File of format 1: a track of tempos and time signatures, and
 * one for each channel.
 */
import { type Change, isPitched, type Note, type Piece } from './piece.ts';

interface Message {
  readonly tick: number;
  readonly bytes: readonly number[];
}

interface Channel {
  readonly number: number;
  readonly messages: Message[];
  program: number | undefined;
  /** The tick at which the last note of each pitch ends, and that at which all have ended. */
  readonly ends: Map<number, number>;
  end: number;
}

const drumChannel = 9;
const noteOff = 0x80;
const noteOn = 0x90;
const programChange = 0xc0;

/** Times that are whole steps stay exact. */
export function writeMidi({ notes, tempos, meters }: Piece, stepsPerBeat: number): Uint8Array {
  const ticksPerBeat = stepsPerBeat * Math.ceil(480 / stepsPerBeat);
  const tickOf = (beat: number): number => Math.round(beat * ticksPerBeat);
  const channels = Array.from({ length: 16 }, (_, number): Channel => ({
    number,
    messages: [],
    program: undefined,
    ends: new Map(),
    end: 0,
  }));
  const melodic = channels.filter(({ number }) => number !== drumChannel);
  for (const note of notes) {
    const tick = tickOf(note.start);
    const end = tickOf(note.start + note.length);
    const channel = isPitched(note) ? channelFor(note, tick, melodic) : channels[drumChannel]!;
    const { number, messages } = channel;
    if (isPitched(note) && channel.program !== note.instrument)
      messages.push({ tick, bytes: [programChange + number, note.instrument] });
    messages.push(
      { tick, bytes: [noteOn + number, note.pitch, note.velocity] },
      { tick: end, bytes: [noteOff + number, note.pitch, 64] },
    );
    channel.ends.set(note.pitch, end);
    [channel.program, channel.end] = [note.instrument, Math.max(channel.end, end)];
  }
  const conductor = [
    ...meters.flatMap((meter) =>
      timeSignatureOf(meter).map((bytes) => ({ tick: tickOf(meter.start), bytes })),
    ),
    ...tempos.map(({ start, value }) => ({
      tick: tickOf(start),
      bytes: [0xff, 0x51, 3, ...bigEndian(Math.round(60e6 / value), 3)],
    })),
  ];
  const tracks = [
    conductor,
    ...channels.map(({ messages }) => messages).filter((messages) => messages.length > 0),
  ];
  const header = chunk(
    'MThd',
    [1, tracks.length, ticksPerBeat].flatMap((value) => bigEndian(value, 2)),
  );
  return Uint8Array.from([header, ...tracks.map(trackOf)].flat());
}

/**
 * A channel plays one instrument at a time, and each pitch once. So a note takes a channel of its
 * instrument on which its pitch is free, or else the one that has been silent longest. A change of
 * program leaves sounding notes as they are.
 */
function channelFor(
  { pitch, instrument }: Note,
  tick: number,
  channels: readonly Channel[],
): Channel {
  const free = channels.filter(({ ends }) => (ends.get(pitch) ?? 0) <= tick);
  const own = free.find(({ program }) => program === instrument);
  return (
    own ??
    (free.length > 0 ? free : channels).reduce((best, channel) =>
      channel.end < best.end ? channel : best,
    )
  );
}

/**
 * The message for a meter, in the longest of quarter to 32nd notes that fit. None if its numerator
 * does not fit a byte.
 */
function timeSignatureOf({ value: beats }: Change): number[][] {
  const halvings = [0, 1, 2, 3].find((each) => Number.isInteger(beats * (1 << each))) ?? 3;
  const numerator = Math.round(beats * (1 << halvings));
  return numerator > 255 ? [] : [[0xff, 0x58, 4, numerator, 2 + halvings, 24, 8]];
}

/**
 * The sort is stable, and notes come in order: so at one tick, a note ends before the next begins.
 */
function trackOf(messages: readonly Message[]): number[] {
  const sorted = messages.toSorted((a, b) => a.tick - b.tick);
  const events = sorted.flatMap(({ tick, bytes }, index) => [
    ...variableLength(tick - (sorted[index - 1]?.tick ?? 0)),
    ...bytes,
  ]);
  return chunk('MTrk', [...events, 0, 0xff, 0x2f, 0]);
}

const chunk = (name: string, bytes: readonly number[]): number[] => [
  ...new TextEncoder().encode(name),
  ...bigEndian(bytes.length, 4),
  ...bytes,
];

const bigEndian = (value: number, length: number): number[] =>
  Array.from({ length }, (_, index) => (value >>> (8 * (length - 1 - index))) & 0xff);

/** Seven bits a byte, with the high bit set in all but the last. */
function variableLength(value: number): number[] {
  const bytes = [value & 0x7f];
  for (let rest = value >>> 7; rest > 0; rest >>>= 7) bytes.unshift(0x80 | (rest & 0x7f));
  return bytes;
}
