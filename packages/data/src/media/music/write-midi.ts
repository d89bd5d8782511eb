/**
 * Writes a piece as a Standard MIDI File of format 1: a track of tempos and time signatures, and
 * one for each channel.
 */
import { type MidiEvent, writeMidi as encodeMidi } from 'midi-file';
import { type Change, isPitched, type Note, type Piece } from './piece.ts';

/** An event whose `deltaTime` still counts from the start of the piece. */
type Message = MidiEvent;

interface Channel {
  readonly number: number;
  readonly messages: Message[];
  program: number | undefined;
  /** The tick at which the last note of each pitch ends, and that at which all have ended. */
  readonly ends: Map<number, number>;
  end: number;
}

const drumChannel = 9;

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
    const key = { channel: channel.number, noteNumber: note.pitch };
    if (isPitched(note) && channel.program !== note.instrument)
      channel.messages.push({
        deltaTime: tick,
        type: 'programChange',
        channel: channel.number,
        programNumber: note.instrument,
      });
    channel.messages.push(
      { deltaTime: tick, type: 'noteOn', ...key, velocity: note.velocity },
      { deltaTime: end, type: 'noteOff', ...key, velocity: 64 },
    );
    channel.ends.set(note.pitch, end);
    [channel.program, channel.end] = [note.instrument, Math.max(channel.end, end)];
  }
  const conductor = [
    ...meters.flatMap((meter) => timeSignatureOf(meter, tickOf(meter.start))),
    ...tempos.map(({ start, value }): Message => ({
      deltaTime: tickOf(start),
      type: 'setTempo',
      microsecondsPerBeat: Math.round(60e6 / value),
    })),
  ];
  const tracks = [
    conductor,
    ...channels.map(({ messages }) => messages).filter((messages) => messages.length > 0),
  ];
  const header = { format: 1, numTracks: tracks.length, ticksPerBeat } as const;
  /*! midi-file: (c) 2016 Carter Thaxton, MIT licence, https://github.com/carter-thaxton/midi-file */
  return Uint8Array.from(encodeMidi({ header, tracks: tracks.map(trackOf) }));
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
function timeSignatureOf({ value: beats }: Change, deltaTime: number): Message[] {
  const halvings = [0, 1, 2, 3].find((each) => Number.isInteger(beats * (1 << each))) ?? 3;
  const numerator = Math.round(beats * (1 << halvings));
  const signature = { numerator, denominator: 4 << halvings, metronome: 24, thirtyseconds: 8 };
  return numerator > 255 ? [] : [{ deltaTime, type: 'timeSignature', ...signature }];
}

/**
 * The sort is stable, and notes come in order: so at one tick, a note ends before the next begins.
 */
function trackOf(messages: readonly Message[]): MidiEvent[] {
  const sorted = messages.toSorted((a, b) => a.deltaTime - b.deltaTime);
  const events = sorted.map((message, index) => ({
    ...message,
    deltaTime: message.deltaTime - (sorted[index - 1]?.deltaTime ?? 0),
  }));
  return [...events, { deltaTime: 0, type: 'endOfTrack' }];
}
