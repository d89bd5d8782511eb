"""The network and the loss of Lockstep's recipe `pictures` in PyTorch: the same layers, sizes and initial values of zero, for square pictures in colour."""

import math

import torch
from torch import nn
from torch.nn.functional import avg_pool2d, scaled_dot_product_attention, silu

FREQUENCIES = 8
CLASSES = 9
"""Words of a caption, and different ones."""
WORDS, VOCABULARY = 11, 1792


class Norm(nn.LayerNorm):
    """Over the channels, which are last in memory."""

    def __init__(self, channels):
        super().__init__(channels, eps=1e-3)

    def forward(self, features):
        return super().forward(features.permute(0, 2, 3, 1)).permute(0, 3, 1, 2)


def zeroed(layer):
    nn.init.zeros_(layer.weight)
    return layer


class Block(nn.Module):
    def __init__(self, channels, heard):
        super().__init__()
        self.heard = nn.Linear(heard, channels)
        self.norm = Norm(channels)
        self.conv1 = nn.Conv2d(channels, channels, 3, padding=1, bias=False)
        self.conv2 = zeroed(nn.Conv2d(channels, channels, 3, padding=1, bias=False))

    def forward(self, features, heard):
        told = self.norm(features) + self.heard(heard)[:, :, None, None]
        return features + self.conv2(silu(self.conv1(silu(told))))


class Mix(nn.Module):
    def __init__(self, channels, points):
        super().__init__()
        self.norm = Norm(channels)
        self.hidden = nn.Linear(points, 2 * points)
        self.change = zeroed(nn.Linear(2 * points, points))

    def forward(self, features):
        change = self.change(silu(self.hidden(self.norm(features).flatten(2))))
        return features + change.view(features.shape).contiguous(memory_format=torch.channels_last)


class ReadBlock(nn.Module):
    def __init__(self, width, heads=4):
        super().__init__()
        self.heads = heads
        self.norm1, self.norm2 = (nn.LayerNorm(width, eps=1e-3) for _ in range(2))
        self.attention, self.projection = nn.Linear(width, 3 * width), nn.Linear(width, width)
        self.expand, self.contract = nn.Linear(width, 2 * width), nn.Linear(2 * width, width)

    def forward(self, words):
        parts = self.attention(self.norm1(words)).chunk(3, dim=-1)
        heads = (each.unflatten(-1, (self.heads, -1)).transpose(1, 2) for each in parts)
        words = words + self.projection(scaled_dot_product_attention(*heads, is_causal=True).transpose(1, 2).flatten(2))
        return words + self.contract(silu(self.expand(self.norm2(words))))


class Attend(nn.Module):
    """Each point takes what it needs from the words."""

    def __init__(self, channels, width):
        super().__init__()
        self.norm = Norm(channels)
        self.query, self.key, self.value = zeroed(nn.Linear(channels, width)), nn.Linear(2 * width, width), zeroed(nn.Linear(2 * width, channels))

    def forward(self, features, words):
        points = self.norm(features).flatten(2).transpose(1, 2)
        found = scaled_dot_product_attention(self.query(points), self.key(words), self.value(words), scale=1)
        return features + found.transpose(1, 2).reshape(features.shape).contiguous(memory_format=torch.channels_last)


class Network(nn.Module):
    """`reads`: captions, [n, WORDS], and no classes."""

    def __init__(self, side, reads=False, width=48):
        super().__init__()
        halvings = max(1, math.ceil(math.log2(side / 8)))
        channels = [3] + [2 * width // 2 ** min(2, halvings - halving) for halving in range(1, halvings + 1)]
        self.told = nn.Linear(2 * FREQUENCIES + (2 * width if reads else CLASSES), 4 * width)
        self.reader = nn.Sequential(nn.Embedding(VOCABULARY, 2 * width), ReadBlock(2 * width), ReadBlock(2 * width), nn.LayerNorm(2 * width, eps=1e-3)) if reads else None
        self.attend = nn.ModuleList(Attend(channels[-1], width) for _ in range(3 if reads else 0))
        pairs = list(zip(channels[:-1], channels[1:]))
        self.down = nn.ModuleList(nn.Conv2d(*pair, *((4, 2, 1) if index == 0 else (2, 2))) for index, pair in enumerate(pairs))
        self.up = nn.ModuleList(nn.ConvTranspose2d(*reversed(pair), *((4, 2, 1) if index == 0 else (2, 2))) for index, pair in enumerate(pairs))
        zeroed(self.up[0])
        self.gate = zeroed(nn.ConvTranspose2d(channels[1], 3, 4, 2, 1))
        self.fine_down, self.fine_up = (nn.ModuleList(Block(each, 4 * width) for each in channels[1:-1]) for _ in range(2))
        self.coarse = nn.ModuleList(Block(channels[-1], 4 * width) for _ in range(3))
        self.mix = nn.ModuleList(Mix(channels[-1], (side // 2**halvings) ** 2) for _ in range(3))
        self.last = Norm(channels[1])

    def forward(self, point, told, caption=None):
        words = None if caption is None else self.reader(caption)
        heard = silu(self.told(told if words is None else torch.cat([told, words.mean(1)], 1)))
        features = self.down[0](point)
        finer = []
        for block, down in zip(self.fine_down, self.down[1:]):
            finer.append(block(features, heard))
            features = down(finer[-1])
        for index, (block, mix) in enumerate(zip(self.coarse, self.mix)):
            features = mix(block(features, heard))
            if words is not None:
                features = self.attend[index](features, words)
        for block, up in zip(reversed(self.fine_up), reversed(self.up[1:])):
            features = block(finer.pop() + up(features), heard)
        features = silu(self.last(features))
        return self.up[0](features), self.gate(features)


def loss(network, picture, told):
    """The error of flow matching. `told` turns the waves of the angles into the network's other inputs."""
    noise = torch.randn_like(picture)
    angle = torch.rand(len(picture), 1, device=picture.device) * (math.pi / 2)
    multiples = angle * torch.arange(1, FREQUENCIES + 1, device=picture.device)
    cosine, sine = (each[:, :, None, None] for each in (angle.cos(), angle.sin()))
    length = (cosine.square() + (0.25 * sine).square()).sqrt()
    change = (cosine * picture - 0.25**2 * sine * noise) / length
    mixture = cosine * noise + sine * picture
    found, gate = network(mixture, *told([multiples.cos(), multiples.sin()]))
    fine = mixture - avg_pool2d(mixture, 3, 1, 1, count_include_pad=False)
    found = found - gate * (fine * (0.25**2 * sine / (length * cosine.clamp(min=0.03))))
    return ((found - change) / length).square().mean()
