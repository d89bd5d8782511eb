"""Reads folders of MIDI files with mido, and measures them without Lockstep's code: music_judge.py FOLDER..."""
import itertools
import sys
from pathlib import Path

import mido

CONSONANT = {0, 3, 4, 5, 7, 8, 9}
DRUMS = 9


def read(path):
    """Returns the notes as (start, end, pitch, channel), in beats, and the programs."""
    file, notes, programs = mido.MidiFile(path), [], set()
    for track in file.tracks:
        tick, sounding = 0, {}
        for message in track:
            tick += message.time
            if message.type == 'program_change':
                programs.add(message.program)
            if message.type not in ('note_on', 'note_off'):
                continue
            key, beat = (message.note, message.channel), tick / file.ticks_per_beat
            if key in sounding:
                notes.append((sounding.pop(key), beat, *key))
            if message.type == 'note_on' and message.velocity > 0:
                sounding[key] = beat
    return notes, programs


for folder in sys.argv[1:]:
    pieces = [read(path) for path in sorted(Path(folder).glob('*.mid'))]
    chords = [
        [pitch for start, end, pitch, channel in notes if start <= beat < end and channel != DRUMS]
        for notes, _ in pieces
        for beat in range(int(max((end for _, end, _, _ in notes), default=0)))
    ]
    chords = [chord for chord in chords if chord]
    intervals = [abs(a - b) % 12 for chord in chords for a, b in itertools.combinations(chord, 2)]
    print(
        f'{folder}: {len(pieces)} files, {sum(len(notes) for notes, _ in pieces)} notes,',
        f'{sum(any(note[3] == DRUMS for note in notes) for notes, _ in pieces)} files with drums,',
        f'{sum(len(programs) for _, programs in pieces) / len(pieces):.1f} programs a file.',
        f'On beats: {100 * sum(each in CONSONANT for each in intervals) / len(intervals):.1f} % consonant,',
        f'{100 * sum(len(chord) == 4 for chord in chords) / len(chords):.1f} % in four voices.',
    )
