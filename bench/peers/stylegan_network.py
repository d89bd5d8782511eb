"""The networks and losses of Lockstep's recipe `stylegan` in PyTorch, for 64 x 64 pictures in colour, after the warm start.

The ResNet-18 has random weights, with batch normalization folded into them. In PyTorch's favour, pictures are shifted by indexing and not by
products, and the features are computed without their first normalization.
"""

import math

import torch
from torch import nn
from torch.nn import functional as F

CODE, STYLE, CLASSES, SIDE = 32, 128, 9, 64
PRIOR_STEPS, POINTS_PER_CODE = 4, 8


def leaky(features):
    return F.leaky_relu(features, 0.2)


def doubled(features):
    return F.interpolate(features, scale_factor=2, mode="bilinear")


def on_sphere(rows):
    return rows * torch.rsqrt(rows.square().mean(1, keepdim=True) + 1e-8)


class EqualizedDense(nn.Linear):
    def __init__(self, inputs, outputs, gain=1):
        super().__init__(inputs, outputs)
        nn.init.normal_(self.weight)
        self.scale = gain / math.sqrt(inputs)

    def forward(self, rows):
        return super().forward(rows) * self.scale


class Modulated(nn.Module):
    def __init__(self, inputs, outputs, size=3, noisy=False):
        super().__init__()
        self.style = EqualizedDense(STYLE, inputs, 0.5)
        self.kernel, self.bias = nn.Parameter(torch.randn(outputs, inputs, size, size)), nn.Parameter(torch.zeros(outputs))
        self.strength = nn.Parameter(torch.zeros(())) if noisy else None

    def forward(self, features, style):
        scales, bias = self.style(style) + 1, self.bias * 0.2
        scaled = features * scales[:, :, None, None]
        if self.kernel.shape[-1] == 1:
            return F.conv2d(scaled, self.kernel / math.sqrt(scales.shape[1]), bias)
        back = torch.rsqrt(0.5 * scales.square() @ self.kernel.square().sum((2, 3)).T + 1e-8)
        sums = torch.addcmul(bias[:, None, None], F.conv2d(scaled, self.kernel, padding=1), back[:, :, None, None])
        return sums if self.strength is None else sums + torch.randn_like(sums[:, :1]) * (self.strength * 0.1)


class Synthesis(nn.Module):
    def __init__(self, channels=(96, 96, 64, 32, 16)):
        super().__init__()
        self.start = EqualizedDense(STYLE, 16 * channels[0])
        self.first = nn.ModuleList(Modulated(*pair) for pair in zip(channels, channels[1:]))
        self.second = nn.ModuleList(Modulated(each, each, noisy=True) for each in channels[1:-1])
        self.rgb = nn.ModuleList(Modulated(each, 3, 1) for each in channels[1:])

    def forward(self, coarse, fine):
        features, image = leaky(self.start(coarse)).view(len(coarse), 4, 4, -1).permute(0, 3, 1, 2), None
        for index, (first, rgb) in enumerate(zip(self.first, self.rgb)):
            style = coarse if index < 2 else fine
            features = leaky(doubled(first(features, style)))
            if index < len(self.second):
                features = leaky(self.second[index](features, style))
            image = rgb(features, fine) if image is None else doubled(image) + rgb(features, fine)
        return image * 0.15


class ResNet(nn.Module):
    """The first two stages."""

    def __init__(self):
        super().__init__()
        block = lambda inputs, outputs: nn.ModuleList([nn.Conv2d(inputs, outputs, 3, outputs // inputs, 1), nn.Conv2d(outputs, outputs, 3, 1, 1)])
        self.stem, self.shortcut = nn.Conv2d(3, 64, 7, 2, 3), nn.Conv2d(64, 128, 1, 2)
        self.blocks = nn.ModuleList(block(*pair) for pair in ((64, 64), (64, 64), (64, 128), (128, 128)))
        self.requires_grad_(False)

    def forward(self, images):
        features = [F.max_pool2d(self.stem(images).relu_(), 3, 2, 1)]
        for index, (first, second) in enumerate(self.blocks):
            kept = self.shortcut(features[-1]) if index == 2 else features[-1]
            features.append(second(first(features[-1]).relu_()).add_(kept).relu_())
        return features[2], features[4]


class Head(nn.Module):
    def __init__(self, channels, strides):
        super().__init__()
        convolution = lambda *sizes: nn.utils.spectral_norm(nn.Conv2d(*sizes))
        self.register_buffer("mixing", nn.init.orthogonal_(torch.empty(channels, channels))[:, :, None, None])
        self.hidden = nn.ModuleList(convolution(channels if stride == 2 else 64, 64, 3, stride, 1) for stride in strides)
        self.logits = convolution(64, 1, 1)

    def forward(self, features):
        features = F.conv2d(features * torch.rsqrt(features.square().mean((1, 2, 3), keepdim=True) + 1e-8), self.mixing)
        for layer in self.hidden:
            features = leaky(layer(features))
        return self.logits(features)


class ReversedGradient(torch.autograd.Function):
    """Not a hook, which torch.compile cannot trace."""

    @staticmethod
    def forward(_context, features):
        return features.view_as(features)

    @staticmethod
    def backward(_context, gradient):
        return -0.04 * gradient


def augmented(images, dice):
    count = len(images)
    rows, columns = ((torch.arange(SIDE, device=dice.device) + (dice[:, axis, None] * 0.06 * SIDE).round().long()).clamp(0, SIDE - 1) for axis in (0, 1))
    pixels = (rows[:, :, None] * SIDE + columns[:, None, :]).view(count, -1, 1).expand(-1, -1, 3)
    images = images.permute(0, 2, 3, 1).flatten(1, 2).gather(1, pixels).view(count, SIDE, SIDE, 3).permute(0, 3, 1, 2)
    brightness, saturation, contrast = (dice[:, index].view(count, 1, 1, 1) * 0.2 for index in (2, 3, 4))
    images = torch.lerp(images.mean(1, keepdim=True), images, 1 + saturation) + brightness
    return torch.lerp(images.mean((1, 2, 3), keepdim=True), images, 1 + contrast / 2)


class Networks(nn.Module):
    """All networks as one module, whose output is the loss: DDP then sums their gradients together."""

    def __init__(self):
        super().__init__()
        self.mean = nn.Parameter(torch.zeros(768))
        self.encoder = nn.Sequential(EqualizedDense(768, 128, 4), nn.LeakyReLU(0.2), EqualizedDense(128, CODE))
        self.prior = nn.Sequential(*(each for inputs in (CODE + 1 + CLASSES, 256, 256) for each in (nn.Linear(inputs, 256), nn.SiLU())), nn.Linear(256, CODE))
        self.mapping = nn.Sequential(EqualizedDense(CODE, STYLE, 2**0.5), nn.LeakyReLU(0.2), EqualizedDense(STYLE, STYLE, 2**0.5))
        self.synthesis, self.resnet = Synthesis(), ResNet()
        self.heads = nn.ModuleList([Head(64, [2]), Head(128, [2, 1])])

    def velocity(self, point, time, classes):
        return self.prior(torch.cat([point, time * 4 - 2, classes], 1))

    def forward(self, image, classes):
        count, device = len(image), image.device
        role = torch.rand(count, 1, device=device)
        is_sampled, is_tinted = (role < 0.25).float(), (role > 0.875).float()
        mixing = torch.lerp(torch.eye(3, device=device), (4 * torch.rand(count, 3, 3, device=device)).softmax(2), is_tinted[:, None])
        target = (image.permute(0, 2, 3, 1).flatten(1, 2) @ mixing).view(count, SIDE, SIDE, 3).permute(0, 3, 1, 2)
        thumbnails = [F.avg_pool2d(each, 4).flatten(1) for each in (image, target)]
        codes = [on_sphere(self.encoder(each - self.mean.detach())) for each in thumbnails]
        with torch.no_grad():
            sampled = torch.randn(count, CODE, device=device)
            for step in range(PRIOR_STEPS):
                sampled += self.velocity(sampled, torch.full_like(role, step / PRIOR_STEPS), classes) / PRIOR_STEPS
        jitter = 0.2 * torch.randn_like(sampled)
        generated = self.synthesis(*(self.mapping(torch.lerp((each + jitter) / 1.04**0.5, on_sphere(sampled), is_sampled)) for each in codes))
        generated = torch.lerp(generated.clamp(-1, 1), generated, 0.1)

        ends = codes[0].detach().repeat(POINTS_PER_CODE, 1)
        starts, times = torch.randn_like(ends), torch.rand(len(ends), 1, device=device)
        loss = F.mse_loss(self.velocity(torch.lerp(starts, ends, times), times, classes.repeat(POINTS_PER_CODE, 1)), ends - starts)
        error = generated - target
        errors = (error.abs() + error.square()).mean((1, 2, 3))
        dice = 2 * torch.rand(count, 5, device=device) - 1
        for head, real, fake in zip(self.heads, self.resnet(augmented(target, dice)), self.resnet(augmented(generated, dice))):
            deviation = (real - real.mean((2, 3), keepdim=True)).square().mean((2, 3)).sqrt()
            errors = errors + ((fake - real).abs().mean((2, 3)) / (deviation + 0.5 * deviation.mean(1, keepdim=True) + 1e-3)).mean(1) / 2
            loss = loss + (F.relu(1 - head(real)).mean() + F.relu(1 + head(ReversedGradient.apply(fake))).mean()) / 2
        return loss + (errors * (1 - is_sampled[:, 0])).mean() / 0.75 + (thumbnails[0] - self.mean).square().mean()
