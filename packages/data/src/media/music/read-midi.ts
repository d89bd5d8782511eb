/** Plays the events of a MIDI file as a synthesizer would, and notes what sounds when. */
import type { MidiEvent } from 'midi-file';
import { EmptySource, type Remark } from '../medium.ts';
import { midiEvents, type TimedEvent } from './midi-events.ts';
import { type Change, drums, type Note, type Piece, defaultBpm } from './piece.ts';

interface SoundingNote extends Omit<Note, 'length'> {
  length: number;
  readonly track: number;
  /** Its key is up, and the pedal holds it. */
  isReleased: boolean;
}

interface Channel {
  program: number;
  bank: number;
  /** It plays drums, whatever its bank. */
  isDrums: boolean;
  isPedalDown: boolean;
  sounding: SoundingNote[];
}

const controllers = {
  bank: 0,
  volume: 7,
  pan: 10,
  expression: 11,
  modulation: 1,
  pedal: 64,
  soundOff: 120,
  reset: 121,
  notesOff: 123,
};
const audibleControllers = new Set([
  controllers.volume,
  controllers.pan,
  controllers.expression,
  controllers.modulation,
]);
const drumChannel = 9;
/**
 * No synthesizer plays more notes at once on a channel: it ends the oldest. This also bounds the
 * time that a file takes.
 */
const mostVoices = 128;

/**
 * The sustain pedal becomes longer notes. `remark` hears, once each, of what is left out. Throws
 * `UnusableSource`.
 */
export function readMidi(file: Buffer, remark: Remark): Piece {
  const remarks = new Set<string>();
  const noteOnce: Remark = (predicate) => void remarks.add(predicate);
  const events = midiEvents(file, noteOnce);
  const notes = play(events, noteOnce);
  if (notes.length === 0) throw new EmptySource('it has no notes');
  for (const { event } of events) {
    if (event.type === 'pitchBend' && event.value !== 0) noteOnce('bend notes, which is left out');
    if (event.type === 'controller' && audibleControllers.has(event.controllerType))
      noteOnce('set the volume, pan or vibrato of channels, which is left out');
    if (event.type === 'lyrics') noteOnce('have lyrics, which are left out');
  }
  for (const predicate of remarks) remark(predicate);
  return {
    notes,
    tempos: changesOf(events, defaultBpm, bpmOf),
    meters: changesOf(events, 4, beatsPerBarOf),
  };
}

const bpmOf = (event: MidiEvent): number | undefined =>
  event.type === 'setTempo' && event.microsecondsPerBeat > 0
    ? 60e6 / event.microsecondsPerBeat
    : undefined;

function beatsPerBarOf(event: MidiEvent): number | undefined {
  const beats = event.type === 'timeSignature' ? (4 * event.numerator) / event.denominator : 0;
  return beats >= 0.25 && beats <= 32 ? beats : undefined;
}

function changesOf(
  events: readonly TimedEvent[],
  first: number,
  valueOf: (event: MidiEvent) => number | undefined,
): Change[] {
  const values = new Map([[0, first]]);
  for (const { beat, event } of events) {
    const value = valueOf(event);
    if (value !== undefined) values.set(beat, value);
  }
  return Array.from(values, ([start, value]) => ({ start, value }));
}

function play(events: readonly TimedEvent[], remark: Remark): Note[] {
  const notes: SoundingNote[] = [];
  const channels = new Map<number, Channel>();
  const channelAt = (port: number, number: number): Channel => {
    const key = 16 * port + number;
    if (!channels.has(key))
      channels.set(key, {
        program: 0,
        bank: 0,
        isDrums: number === drumChannel,
        isPedalDown: false,
        sounding: [],
      });
    return channels.get(key)!;
  };
  // General MIDI 2 has its drums in bank 120. Yamaha's XG has them in 126 and 127, where others
  // have melodic instruments.
  const drumBanks = events.some(({ event }) => /^431.4c00007e00/.test(sysExOf(event)))
    ? [120, 126, 127]
    : [120];
  for (const { beat, track, port, event } of events) {
    // Roland's GS makes a part play drums. Its part 0 is channel 10, and the others follow in
    // order.
    const [, part, map] = /^41..4212401(.)150(.)/.exec(sysExOf(event)) ?? [];
    if (part !== undefined) channelAt(port, '1234567890abcdef'.indexOf(part)).isDrums = map !== '0';
    if (!('channel' in event)) continue;
    const channel = channelAt(port, event.channel);
    if (event.type === 'noteOn') {
      const { noteNumber: pitch, velocity } = event;
      const instrument =
        channel.isDrums || drumBanks.includes(channel.bank) ? drums : channel.program;
      stop(
        channel,
        beat,
        (note, index) =>
          (note.isReleased && note.pitch === pitch) ||
          index === channel.sounding.length - mostVoices,
      );
      notes.push({ start: beat, length: 0, pitch, velocity, instrument, track, isReleased: false });
      if (instrument !== drums) channel.sounding.push(notes.at(-1)!);
    } else if (event.type === 'noteOff')
      release(channel, beat, keysLifted(channel, event.noteNumber, track, beat));
    else if (event.type === 'programChange') channel.program = event.programNumber;
    else if (event.type === 'controller' && event.controllerType === controllers.bank)
      channel.bank = event.value;
    else if (event.type === 'controller') control(channel, beat, event.controllerType, event.value);
  }
  for (const channel of channels.values()) {
    if (channel.sounding.some(({ isReleased }) => !isReleased))
      remark('have notes that never end, which last to the end of the piece');
    stop(channel, events.at(-1)!.beat, () => true);
  }
  return notes.map(({ start, length, pitch, velocity, instrument }) => ({
    start,
    length,
    pitch,
    velocity,
    instrument,
  }));
}

const sysExOf = (event: MidiEvent): string =>
  event.type === 'sysEx' ? Buffer.from(event.data as Uint8Array).toString('hex', 0, 16) : '';

/**
 * The notes that a note-off ends. Two tracks may play one pitch on one channel, so it ends those of
 * its own track if there are any. A note that begins at this very moment goes on if an earlier one
 * can end: many files strike a key again before they release it.
 */
function keysLifted(
  { sounding }: Channel,
  pitch: number,
  track: number,
  beat: number,
): SoundingNote[] {
  const preferring = (
    notes: SoundingNote[],
    isPreferred: (note: SoundingNote) => boolean,
  ): SoundingNote[] => (notes.some(isPreferred) ? notes.filter(isPreferred) : notes);
  const down = sounding.filter((note) => note.pitch === pitch && !note.isReleased);
  const own = preferring(down, (note) => note.track === track);
  return preferring(own, (note) => note.start < beat);
}

function control(channel: Channel, beat: number, controller: number, value: number): void {
  if (controller === controllers.soundOff) stop(channel, beat, () => true);
  if (controller === controllers.notesOff) release(channel, beat, channel.sounding);
  if (controller !== controllers.pedal && controller !== controllers.reset) return;
  channel.isPedalDown = controller === controllers.pedal && value >= 64;
  release(channel, beat, []);
}

function release(channel: Channel, beat: number, notes: readonly SoundingNote[]): void {
  for (const note of notes) note.isReleased = true;
  if (!channel.isPedalDown) stop(channel, beat, ({ isReleased }) => isReleased);
}

function stop(
  channel: Channel,
  beat: number,
  ends: (note: SoundingNote, index: number) => boolean,
): void {
  channel.sounding = channel.sounding.filter((note, index) => {
    if (!ends(note, index)) return true;
    note.length = beat - note.start;
    return false;
  });
}
