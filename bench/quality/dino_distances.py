"""Compares generated images with training images in the features of DINOv2-small, which no recipe is trained against.

    python3 bench/quality/dino_distances.py DATA FIGURE.png NAME=SAMPLES...

SAMPLES is a folder that `coordinator sample` wrote. Prints a row of a table for each, and one for half of the training images against the other
half. The figure has the first images of each, and below those of the first the nearest training images. Needs torch, transformers and pillow.
"""

import sys
from pathlib import Path

import numpy
import torch
from PIL import Image, ImageDraw
from transformers import AutoModel

SIDE, MODEL_SIDE, COLUMNS, CAPTION_PIXELS = 64, 112, 14, 16
torch.set_num_threads(1)
torch.set_grad_enabled(False)
model = AutoModel.from_pretrained("facebook/dinov2-small").eval()


def read(paths):
    images = (Image.open(path).convert("RGBA") for path in sorted(paths))
    return [Image.alpha_composite(Image.new("RGBA", each.size, "white"), each).convert("RGB").resize((SIDE, SIDE), Image.BICUBIC) for each in images]


def pixels_of(images):
    return torch.from_numpy(numpy.stack(images)) / 255


def features_of(images):
    """The class token."""
    pixels = pixels_of([each.resize((MODEL_SIDE, MODEL_SIDE), Image.BICUBIC) for each in images])
    pixels = ((pixels - torch.tensor([0.485, 0.456, 0.406])) / torch.tensor([0.229, 0.224, 0.225])).permute(0, 3, 1, 2)
    return torch.cat([model(pixel_values=part).pooler_output for part in pixels.split(16)]).double()


def frechet(one, other):
    centered = [(each - each.mean(0)) / (len(each) - 1) ** 0.5 for each in (one, other)]
    # The trace of the root of the product of both covariances.
    shared = torch.linalg.svdvals(centered[0] @ centered[1].T).sum()
    return (one.mean(0) - other.mean(0)).square().sum() + sum(each.square().sum() for each in centered) - 2 * shared


def kernel_distance(one, other):
    """The unbiased estimate of Binkowski et al. 2018."""
    kernel = lambda left, right: (left @ right.T / left.shape[1] + 1) ** 3
    within = lambda rows: (kernel(rows, rows).sum() - kernel(rows, rows).trace()) / (len(rows) * (len(rows) - 1))
    return within(one) + within(other) - 2 * kernel(one, other).mean()


def report(name, generated, real):
    nearest = torch.cdist(generated, real).min(1).values.median()
    print(f"| {name} | {frechet(generated, real):.0f} | {kernel_distance(generated, real):.0f} | {nearest:.1f} |", flush=True)


data, figure, *named = sys.argv[1:]
training = read(Path(data).rglob("*.png"))
real = features_of(training)
print("| | Frechet distance | kernel distance | median distance to the nearest |\n|---|---:|---:|---:|")
parts = []
for name, folder in (each.rsplit("=", 1) for each in named):
    images = read(Path(folder).glob("[0-9]*.png"))
    report(name, features_of(images), real)
    if parts:
        parts.append((name, images[: 3 * COLUMNS]))
        continue
    # By pixels: in features, a few plain images are the nearest to everything blurred.
    nearest = torch.cdist(pixels_of(images[2 * COLUMNS : 3 * COLUMNS]).flatten(1), pixels_of(training).flatten(1)).argmin(1)
    parts += [(name, images[: 3 * COLUMNS]), ("the training images that are nearest to the row above", [training[index] for index in nearest])]
report("half of the training images", *real[torch.randperm(len(real), generator=torch.Generator().manual_seed(1))].chunk(2))

sheet = Image.new("RGB", (COLUMNS * SIDE, sum(CAPTION_PIXELS + len(images) // COLUMNS * SIDE for _, images in parts)), "white")
top = 0
for name, images in parts:
    ImageDraw.Draw(sheet).text((2, top + 2), name, fill="black")
    for index, image in enumerate(images):
        sheet.paste(image, (index % COLUMNS * SIDE, top + CAPTION_PIXELS + index // COLUMNS * SIDE))
    top += CAPTION_PIXELS + len(images) // COLUMNS * SIDE
sheet.save(figure, optimize=True)
