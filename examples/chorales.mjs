/** Converts Bach's chorales in four parts and 4/4 from the MusicXML of music21's corpus to MIDI files, without repeats. For data.mjs. */
import { crc32 } from 'node:zlib';
import { strFromU8, unzipSync } from 'fflate';
import { writeMidi } from 'midi-file';

const ticksPerBeat = 96;
const elements = (xml, name) => Array.from(xml.matchAll(new RegExp(`<${name}(?: [^>]*)?>(.*?)</${name}>`, 'gs')), (match) => match[1]);

/** Yields the path and the bytes of each file, from the bytes of music21's wheel. */
export function* choralesIn(wheel) {
  const scores = unzipSync(wheel, { filter: ({ name }) => /\/corpus\/bach\/.*\.mxl$/.test(name) });
  for (const [path, archive] of Object.entries(scores)) {
    const xml = strFromU8(Object.values(unzipSync(archive, { filter: ({ name }) => /^(?!META).*xml$/.test(name) }))[0]);
    const isCommonTime = [...elements(xml, 'beats'), ...elements(xml, 'beat-type')].every((number) => number === '4');
    if (elements(xml, 'part').length !== 4 || !isCommonTime || xml.includes('<backup')) continue;
    const voices = elements(xml, 'part').map(notesOf);
    if (voices.flat().some(({ start, end }) => start % (ticksPerBeat / 4) !== 0 || end % (ticksPerBeat / 4) !== 0)) continue;
    const bytes = writeMidi({ header: { format: 1, ticksPerBeat }, tracks: voices.map(trackOf) });
    yield [`${splitOf(voices[0])}/${/([^/]*)\.mxl$/.exec(path)[1]}.mid`, Uint8Array.from(bytes)];
  }
}

function notesOf(part) {
  const ticksOf = (note) => (ticksPerBeat * elements(note, 'duration')[0]) / elements(part, 'divisions')[0];
  const timed = (xml) => elements(xml, 'note').filter((note) => note.includes('<duration>') && !note.includes('<chord'));
  const [notes, bar] = [[], 4 * ticksPerBeat];
  // An upbeat ends its bar.
  let now = (bar - (timed(elements(part, 'measure')[0]).reduce((sum, note) => sum + ticksOf(note), 0) % bar)) % bar;
  for (const note of timed(part)) {
    const [start, end] = [now, (now += ticksOf(note))];
    if (!note.includes('<pitch>')) continue;
    const [step, octave, alter = 0] = ['step', 'octave', 'alter'].map((name) => elements(note, name)[0]);
    const pitch = 12 * (Number(octave) + 1) + 'C D EF G A B'.indexOf(step) + Number(alter);
    if (note.includes('<tie type="stop"') && notes.at(-1)?.pitch === pitch) notes.at(-1).end = end;
    else notes.push({ start, end, pitch });
  }
  return notes;
}

/** Bach set many tunes several times. The first intervals of the soprano decide, so that no tune is in both splits. */
function splitOf(soprano) {
  const intervals = soprano.slice(1).map(({ pitch }, index) => pitch - soprano[index].pitch);
  const opening = intervals.filter((interval) => interval !== 0).slice(0, 5);
  return crc32(`[${opening.join(', ')}]`) % 10 === 0 ? 'test' : 'train';
}

function trackOf(notes, channel) {
  const events = notes.flatMap(({ start, end, pitch: noteNumber }, index) => [
    { deltaTime: start - (notes[index - 1]?.end ?? 0), type: 'noteOn', channel, noteNumber, velocity: 80 },
    { deltaTime: end - start, type: 'noteOff', channel, noteNumber, velocity: 0 },
  ]);
  const tempo = channel === 0 ? [{ deltaTime: 0, type: 'setTempo', microsecondsPerBeat: 750_000 }] : [];
  return [...tempo, ...events, { deltaTime: 0, type: 'endOfTrack' }];
}
