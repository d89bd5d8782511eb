/**
 * The events of a Standard MIDI File, in the order in which they are played. This file finds the
 * tracks, and midi-file parses each.
 */
import { type MidiEvent, parseMidi } from 'midi-file';
import { type Remark, UnusableSource } from '../medium.ts';
import { defaultBpm } from './piece.ts';

export interface TimedEvent {
  readonly beat: number;
  readonly track: number;
  /** Each port has 16 channels of its own. */
  readonly port: number;
  readonly event: MidiEvent;
}

const headerBytes = 14;
/**
 * How far into a file its header is looked for. RIFF and MacBinary put one of their own before it.
 */
const longestWrapper = 4096;
const mostTracks = 1024;

/**
 * Each track ends with an `endOfTrack`. In a file that is timed in SMPTE frames, beats are those of
 * `defaultBpm`. Throws `UnusableSource`.
 */
export function midiEvents(file: Buffer, remark: Remark): TimedEvent[] {
  const at = file.subarray(0, longestWrapper).indexOf('MThd');
  if (at < 0) throw new UnusableSource(file.length === 0 ? 'it is empty' : 'it is not a MIDI file');
  if (file.length < at + headerBytes) throw new UnusableSource('its header is truncated');
  const [layout, announced, division] = [8, 10, 12].map((offset) =>
    file.readUInt16BE(at + offset),
  ) as [number, number, number];
  const isInFrames = division >= 0x8000;
  const frames = 256 - (division >> 8);
  const ticksPerBeat = isInFrames
    ? ((frames === 29 ? 30_000 / 1001 : frames) * (division & 0xff) * 60) / defaultBpm
    : division;
  if (ticksPerBeat === 0) throw new UnusableSource('its header has no valid time division');
  const { tracks, isWhole } = tracksOf(file.subarray(at));
  if (!isWhole || tracks.length < announced) remark('are cut off, and are read as far as they go');
  const all: TimedEvent[] = [];
  let tick = 0;
  for (const [track, bytes] of tracks.entries()) {
    // The tracks of format 2 are patterns, which follow each other.
    if (layout !== 2) tick = 0;
    let port = 0;
    for (const event of eventsOf(bytes, track)) {
      tick += event.deltaTime;
      if (event.type === 'portPrefix') port = event.port;
      if (!(isInFrames && event.type === 'setTempo'))
        all.push({ beat: tick / ticksPerBeat, track, port, event });
    }
  }
  return all.toSorted((a, b) => a.beat - b.beat);
}

/**
 * The contents of the track chunks. Chunks of other kinds are skipped, as the standard asks, and so
 * is padding.
 */
function tracksOf(file: Buffer): { readonly tracks: Buffer[]; readonly isWhole: boolean } {
  const tracks: Buffer[] = [];
  let end = headerBytes;
  for (
    let at = file.indexOf('MTrk', end);
    at >= 0 && at + 8 <= file.length;
    at = file.indexOf('MTrk', end)
  ) {
    const stated = at + 8 + file.readUInt32BE(at + 4);
    const isRight = isEnded(file.subarray(at + 8, stated)) && stated <= file.length;
    // Some programs state wrong lengths. The mark of the track's end decides then.
    const marked =
      isRight || file.toString('latin1', stated, stated + 4) === 'MTrk'
        ? -1
        : file.indexOf(endOfTrack, at + 8);
    end = marked < 0 ? stated : marked + endOfTrack.length;
    if (tracks.push(file.subarray(at + 8, end)) > mostTracks)
      throw new UnusableSource(`it has more than ${mostTracks} tracks, which is the limit`);
  }
  return { tracks, isWhole: end <= file.length };
}

const endOfTrack = Buffer.of(0xff, 0x2f, 0);
const isEnded = (track: Buffer): boolean => track.subarray(-endOfTrack.length).equals(endOfTrack);
const oneTrack = Buffer.from('MThd\0\0\0\x06\0\0\0\x01\0\x60MTrk', 'latin1');

/**
 * The longest event that is dropped from the end of a track that is cut off, if the parser fails at
 * it.
 */
const longestCutEvent = 8;

function eventsOf(bytes: Buffer, track: number): MidiEvent[] {
  const mostDropped = isEnded(bytes) ? 0 : longestCutEvent;
  let events = parsed(bytes);
  for (let dropped = 1; events === undefined && dropped <= mostDropped; dropped += 1)
    events = parsed(bytes.subarray(0, -dropped));
  if (events === undefined) throw new UnusableSource(`its track ${track + 1} is damaged`);
  const end = events.findIndex(({ type }) => type === 'endOfTrack');
  return end < 0 ? [...events, { type: 'endOfTrack', deltaTime: 0 }] : events.slice(0, end + 1);
}

/**
 * Undefined for a damaged track. The parser reads on behind the end of its bytes, and takes any
 * byte for a value, so its result is checked.
 */
function parsed(bytes: Buffer): MidiEvent[] | undefined {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(bytes.length);
  try {
    const events = parseMidi(Buffer.concat([oneTrack, length, bytes])).tracks[0]!;
    return events.every(isSound) ? events : undefined;
  } catch {
    return undefined;
  }
}

function isSound(event: MidiEvent): boolean {
  if (event.deltaTime < 0) return false;
  if (event.type === 'noteOn' || event.type === 'noteOff')
    return event.noteNumber < 128 && event.velocity < 128;
  if (event.type === 'programChange') return event.programNumber < 128;
  return event.type !== 'setTempo' || Number.isFinite(event.microsecondsPerBeat);
}
