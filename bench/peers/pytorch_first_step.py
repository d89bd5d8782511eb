"""Trains a model of bench/first-step-models.mjs for two steps in eager PyTorch on one thread.

Prints the processor time since Python started, and the peak memory.
"""
import json
import os
import resource
import sys
import time

os.environ["OMP_NUM_THREADS"] = "1"
import torch
from torch import nn
from torch.nn import functional as F


def conv(inputs, filters, size, stride=1, groups=1):
    return [nn.Conv2d(inputs, filters, size, stride, size // 2, groups=groups, bias=False), nn.BatchNorm2d(filters)]


def classify_images(layers, width, batch):
    model = nn.Sequential(*layers, nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(width, 1000))
    return model, torch.rand(batch, 3, 224, 224), torch.randint(1000, (batch,)), F.cross_entropy


def mobilenet():
    layers, width = [*conv(3, 32, 3, 2), nn.ReLU6(True)], 32
    for filters in [64, 128, 128, 256, 256, 512, 512, 512, 512, 512, 512, 1024, 1024]:
        stride = 2 if 32 < width < filters else 1
        layers += [*conv(width, width, 3, stride, width), nn.ReLU6(True), *conv(width, filters, 1), nn.ReLU6(True)]
        width = filters
    return classify_images(layers, width, 8)


class Bottleneck(nn.Module):
    def __init__(self, inputs, width, stride):
        super().__init__()
        narrow = [*conv(inputs, width, 1), nn.ReLU(True), *conv(width, width, 3, stride), nn.ReLU(True)]
        self.main = nn.Sequential(*narrow, *conv(width, 4 * width, 1))
        self.skip = nn.Identity() if inputs == 4 * width else nn.Sequential(*conv(inputs, 4 * width, 1, stride))

    def forward(self, x):
        return F.relu(self.main(x) + self.skip(x), True)


def resnet50():
    layers, inputs = [*conv(3, 64, 7, 2), nn.ReLU(True), nn.MaxPool2d(3, 2, 1)], 64
    for stage, blocks in enumerate([3, 4, 6, 3]):
        for block in range(blocks):
            layers.append(Bottleneck(inputs, 64 << stage, 2 if stage > 0 and block == 0 else 1))
            inputs = 256 << stage
    return classify_images(layers, inputs, 4)


class Recurrent(nn.Module):
    def __init__(self):
        super().__init__()
        self.lstm, self.dense = nn.LSTM(8, 64, batch_first=True), nn.Linear(64, 1)

    def forward(self, x):
        return self.dense(self.lstm(x)[0][:, -1])


def lstm():
    return Recurrent(), torch.rand(32, 1000, 8), torch.rand(32, 1), F.mse_loss


class Block(nn.TransformerEncoderLayer):
    def __init__(self):
        super().__init__(256, 4, 1024, 0, "gelu", batch_first=True, norm_first=True)

    def forward(self, x):
        return super().forward(x, nn.Transformer.generate_square_subsequent_mask(128), is_causal=True)


def transformer():
    blocks = [Block() for _ in range(12)]
    model = nn.Sequential(nn.Embedding(8000, 256), *blocks, nn.LayerNorm(256), nn.Linear(256, 8000), nn.Flatten(0, 1))
    return model, torch.randint(8000, (4, 128)), torch.randint(8000, (4 * 128,)), F.cross_entropy


torch.set_num_threads(1)
MODELS = {"mobilenet": mobilenet, "resnet-50": resnet50, "lstm": lstm, "transformer": transformer}
model, x, y, loss = MODELS[sys.argv[1]]()
optimizer = torch.optim.SGD(model.parameters(), 1e-3)
for _ in range(2):
    optimizer.zero_grad()
    loss(model(x), y).backward()
    optimizer.step()
peak = 1024 * resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
print(json.dumps({"seconds": time.process_time(), "bytes": peak}))
