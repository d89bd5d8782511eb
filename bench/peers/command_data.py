"""`python command_data.py KIND PATH COUNT` writes random data for the benchmark `commands`."""
import os
import sys

import numpy
from PIL import Image

random = numpy.random.default_rng(0)


def table(path, count):
    """A CSV file with eight columns of numbers, a category and a class."""
    columns = {f"x{index}": random.normal(10 * index, 3 + index, count).round(2) for index in range(8)}
    columns["city"] = random.choice([f"city{index}" for index in range(30)], count)
    columns["churn"] = numpy.where(columns["x0"] + random.normal(0, 2, count) > 1, "yes", "no")
    with open(path, "w") as file:
        print(*columns, sep=",", file=file)
        file.writelines(",".join(map(str, row)) + "\n" for row in zip(*(each.tolist() for each in columns.values())))


def write_photo(folder, index, width, height):
    """Smooth colours with grain, which compress about as a photograph does."""
    colours = Image.fromarray(random.integers(0, 256, (12, 16, 3), dtype="u1")).resize((width, height))
    pixels = numpy.asarray(colours) + random.integers(-12, 13, (height, width, 1), dtype="i2")
    os.makedirs(folder, exist_ok=True)
    Image.fromarray(pixels.clip(0, 255).astype("u1")).save(f"{folder}/{index}.jpg", quality=85)


def photos(path, count):
    for index in range(count):
        write_photo(f"{path}/class{index % 5}", index, 500, 375)


def pairs(path, count):
    for index in range(count):
        for side in "AB":
            write_photo(f"{path}/train{side}", index, 64, 64)


kind, path, count = sys.argv[1:]
{"table": table, "photos": photos, "pairs": pairs}[kind](path, int(count))
