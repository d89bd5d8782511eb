"""sprites.py SHEETS OUT: writes animated GIFs of 8 frames to OUT/train, and those of other characters to OUT/test. Needs numpy and pillow.

SHEETS is a clone of github.com/YingzhenLi/Sprites (Liberated Pixel Cup, CC BY-SA 3.0).
"""
import functools
import sys
from pathlib import Path

import numpy as np
from PIL import Image

sheets, out = map(Path, sys.argv[1:])
random = np.random.default_rng(0)


def save(folder, clips):
    (out / folder).mkdir(parents=True)
    for number, clip in enumerate(clips):
        first, *rest = map(Image.fromarray, clip)
        first.save(out / folder / f'{number:05}.gif', save_all=True, append_images=rest, duration=100, loop=0)


@functools.cache
def layer(part, number):
    return Image.open(sheets / part / f'{number}.png').convert('RGBA').crop((0, 0, 576, 768))


def animations(character):
    """Casting a spell, thrusting and walking, each in three directions, from a random frame on."""
    sheet = Image.new('RGBA', (576, 768), 'black')
    for part, number in [*zip(['body', 'bottomwear', 'topwear', 'hair'], character), ('shoes', 1)]:
        sheet.alpha_composite(layer(part, number))
    cells = np.array(sheet.convert('RGB')).reshape(12, 64, 9, 64, 3).swapaxes(1, 2)
    actions = {0: np.arange(8) % 7, 4: np.arange(8), 8: np.arange(1, 9)}
    return [cells[row + turn, np.roll(columns, random.integers(8))] for row, columns in actions.items() for turn in (1, 2, 3)]


characters = [np.unravel_index(each, (7, 7, 7, 10)) for each in random.permutation(3430)[:528]]
save('train', (clip for each in characters[:400] for clip in animations(each)))
save('test', (clip for index, each in enumerate(characters[400:]) for clip in animations(each)[index % 3 :: 3]))
