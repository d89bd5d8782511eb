"""The networks of Lockstep's `conv-gan` with its default depth and ten classes.

As is usual in PyTorch, they take the label as an input. That is a little less work than Lockstep's generator has, which reads it from its noise.
"""

import torch
from torch import nn

NOISE = 100
CLASSES = 10
STRIDED = {"kernel_size": 4, "stride": 2, "padding": 1}


def leaky(*layers):
    return nn.Sequential(*(each for layer in layers for each in (layer, nn.LeakyReLU(0.3))))


class Generator(nn.Module):
    """`side` and `channels` are those of the grid next to the dense layers."""

    def __init__(self, width=16, units=128, side=7, channels=16):
        super().__init__()
        self.side = side
        self.register_buffer("codes", torch.randn(CLASSES, NOISE).sign())
        self.mapping = leaky(nn.Linear(NOISE, units), nn.Linear(units, units))
        self.seed = leaky(nn.Linear(units + NOISE, side * side * channels))
        self.up = nn.Sequential(
            leaky(nn.Conv2d(channels, 2 * width, 3, padding=1), nn.ConvTranspose2d(2 * width, width, **STRIDED)),
            nn.ConvTranspose2d(width, 1, **STRIDED),
            nn.Tanh(),
        )

    def forward(self, noise, label):
        latent = noise + self.codes[label]
        grid = self.seed(torch.cat([self.mapping(latent), latent], 1))
        # The permuted view has its channels last, without a copy.
        return self.up(grid.view(len(noise), self.side, self.side, -1).permute(0, 3, 1, 2))


class Discriminator(nn.Module):
    def __init__(self, width=16, units=128, side=7, channels=16):
        super().__init__()
        self.down = leaky(nn.Conv2d(1, width, **STRIDED), nn.Conv2d(width, 2 * width, **STRIDED), nn.Conv2d(2 * width, channels, 3, padding=1))
        self.head = nn.Sequential(leaky(nn.Linear(side * side * channels, units), nn.Linear(units, units)), nn.Linear(units, 1 + CLASSES))
        self.register_buffer("projection", torch.cat([torch.ones(CLASSES, 1), torch.eye(CLASSES)], 1))

    def forward(self, images, label):
        logits = self.head(self.down(images).permute(0, 2, 3, 1).flatten(1))
        return (logits * self.projection[label]).sum(1)
