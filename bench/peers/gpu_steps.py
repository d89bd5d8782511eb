"""Training steps of Lockstep's recipes at their sizes for GPUs, in PyTorch on one device, for pytorch_gpu.py.

They have the recipes' networks, losses, optimizers and moving averages. In PyTorch's favour, the whole batch is one pass, the data lies on the device and is
not augmented, nothing is read back, channels are last, and Adam is fused, with one constant rate for each phase. No step waits for the device or reads a
tensor of the host, so each can be captured as a CUDA graph. Pixels, labels and tokens are random, with the shapes of bench/subjects.ts.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass

import torch
from torch import Tensor, nn
from torch.nn.functional import conv_transpose2d, one_hot, softplus

import conv_gan_network
import gpt_network
import pictures_network
import pytorch_ddp
import stylegan_network

# A rate of early in the warm-up, since no step here has a schedule, and the full rate at once may overflow.
RATE_FACTOR = 0.1


@dataclass
class Phase:
    network: nn.Module
    loss: Callable[[], Tensor]
    clips: bool = False


class Step:
    """Updates the network of each phase in turn, and then the moving averages. Returns the last loss."""

    def __init__(self, recipe: str, phases: list[Phase], averaged: Iterable[nn.Module] = (), decay: float = 0):
        settings = pytorch_ddp.RECIPES[recipe]["adam"]
        settings = {**settings, "lr": RATE_FACTOR * settings["lr"], "eps": 1e-7, "fused": True}
        self.phases, self.decay = phases, decay
        self.weights = [[each for each in phase.network.parameters() if each.requires_grad] for phase in phases]
        self.adams = [torch.optim.Adam(weights, **settings, capturable=weights[0].is_cuda) for weights in self.weights]
        self.followed = [each.detach() for network in averaged for each in network.parameters()]
        self.averages = [each.clone() for each in self.followed]

    def compile(self, mode: str) -> None:
        for phase in self.phases:
            phase.loss = torch.compile(phase.loss, dynamic=False, mode=mode)

    def __call__(self) -> Tensor:
        for phase, weights, adam in zip(self.phases, self.weights, self.adams):
            # The other network of a GAN needs no gradients.
            frozen = [each for others in self.weights if others is not weights for each in others]
            for each in frozen:
                each.requires_grad_(False)
            adam.zero_grad(set_to_none=True)
            loss = phase.loss()
            loss.backward()
            if phase.clips:
                nn.utils.clip_grad_norm_(weights, 1)
            adam.step()
            for each in frozen:
                each.requires_grad_(True)
        if self.averages:
            torch._foreach_lerp_(self.averages, self.followed, 1 - self.decay)
        return loss.detach()


def placed(network: nn.Module, device: torch.device) -> nn.Module:
    return network.to(device, memory_format=torch.channels_last)


def sampler(batch: int, device: torch.device, shape: tuple[int, ...], classes: int, bound: float = 1) -> Callable[[], tuple[Tensor, Tensor]]:
    """Draws images from -`bound` to `bound` and their labels, from a data set of `shape`: count, rows, columns, channels."""
    pixels, labels = torch.randint(256, shape, dtype=torch.uint8, device=device), torch.randint(classes, shape[:1], device=device)

    def draw() -> tuple[Tensor, Tensor]:
        ids = torch.randint(len(pixels), (batch,), device=device)
        return (pixels[ids] * (2 * bound / 255) - bound).permute(0, 3, 1, 2), labels[ids]

    return draw


MNIST = (60_000, 28, 28, 1)


def slope_by_autograd(discriminator: conv_gan_network.Discriminator, images: Tensor, label: Tensor) -> tuple[Tensor, Tensor]:
    """The logits, and their gradient with respect to the images. torch.compile can trace torch.func, but not a backward pass with `create_graph`."""
    logits, backward = torch.func.vjp(lambda pixels: discriminator(pixels, label), images)
    return logits, backward(torch.ones_like(logits))[0]


def slope_by_hand(discriminator: conv_gan_network.Discriminator, images: Tensor, label: Tensor) -> tuple[Tensor, Tensor]:
    """The same from forward operations, so that cuDNN's kernels for weight gradients differentiate it.

    Autograd's double backward pass takes a dilated convolution instead, whose channels are the batch and whose filter is a whole feature map.
    """
    layers = [each for each in discriminator.modules() if isinstance(each, (nn.Conv2d, nn.Linear, nn.LeakyReLU))]
    features, outputs = images, []
    for layer in layers:
        if isinstance(layer, nn.Linear) and features.dim() == 4:
            features = features.permute(0, 2, 3, 1).flatten(1)
        features = layer(features)
        outputs.append(features.detach())
    slope = projection = discriminator.projection[label]
    for layer, output in zip(layers[::-1], outputs[::-1]):
        if output.dim() > slope.dim():
            slope = slope.view(output.permute(0, 2, 3, 1).shape).permute(0, 3, 1, 2)
        if isinstance(layer, nn.LeakyReLU):
            slope = torch.ops.aten.leaky_relu_backward(slope, output, layer.negative_slope, True)
        elif isinstance(layer, nn.Linear):
            slope = slope @ layer.weight
        else:
            slope = conv_transpose2d(slope, layer.weight, None, layer.stride, layer.padding)
    return (features * projection).sum(1), slope


def conv_gan(batch: int, device: torch.device, logits_and_slope: Callable = slope_by_hand) -> Step:
    generator, discriminator = (placed(each(width=32), device) for each in (conv_gan_network.Generator, conv_gan_network.Discriminator))
    real = sampler(batch, device, MNIST, conv_gan_network.CLASSES)

    def judge_fakes() -> Tensor:
        label = torch.randint(conv_gan_network.CLASSES, (batch,), device=device)
        return discriminator(generator(torch.randn(batch, conv_gan_network.NOISE, device=device), label), label)

    def discriminator_loss() -> Tensor:
        logits, slope = logits_and_slope(discriminator, *real())
        return softplus(-logits).mean() + softplus(judge_fakes()).mean() + 0.5 * slope.square().sum() / batch

    return Step("conv-gan", [Phase(discriminator, discriminator_loss), Phase(generator, lambda: softplus(-judge_fakes()).mean())], [generator], 0.999)


class Grid(nn.Module):
    """`Unflatten` to channels last, without a copy."""

    def forward(self, rows: Tensor) -> Tensor:
        return rows.view(len(rows), 7, 7, -1).permute(0, 3, 1, 2)


class Rows(nn.Module):
    """`Flatten` from channels last, without a copy."""

    def forward(self, grid: Tensor) -> Tensor:
        return grid.permute(0, 2, 3, 1).flatten(1)


def dcgan(batch: int, device: torch.device) -> Step:
    generator, discriminator = (placed(each, device) for each in pytorch_ddp.dcgan())
    generator[1], discriminator[-2] = Grid(), Rows()
    real = sampler(batch, device, MNIST, 1)

    def judge_fakes() -> Tensor:
        return discriminator(generator(torch.randn(batch, pytorch_ddp.NOISE, device=device)))

    def discriminator_loss() -> Tensor:
        return softplus(-discriminator(real()[0])).mean() + softplus(judge_fakes()).mean()

    return Step("dcgan", [Phase(discriminator, discriminator_loss), Phase(generator, lambda: softplus(-judge_fakes()).mean())])


def gpt(batch: int, device: torch.device) -> Step:
    network = gpt_network.Transformer().to(device)
    windows = torch.randint(gpt_network.VOCABULARY, (4096, gpt_network.CONTEXT + 1), device=device)
    return Step("gpt", [Phase(network, lambda: network(windows[torch.randint(len(windows), (batch,), device=device)]), clips=True)])


def pictures(batch: int, device: torch.device) -> Step:
    network = placed(pictures_network.Network(32), device)
    real = sampler(batch, device, (2048, 32, 32, 3), pictures_network.CLASSES, bound=2)

    def loss() -> Tensor:
        picture, label = real()
        classes = one_hot(label, pictures_network.CLASSES) * (torch.rand(batch, 1, device=device) >= 0.1)
        return pictures_network.loss(network, picture, lambda waves: [torch.cat([*waves, classes.float()], 1)])

    return Step("pictures", [Phase(network, loss, clips=True)], [network], 0.99)


def stylegan(batch: int, device: torch.device) -> Step:
    networks = placed(stylegan_network.Networks(), device)
    real = sampler(batch, device, (2048, stylegan_network.SIDE, stylegan_network.SIDE, 3), stylegan_network.CLASSES)

    def loss() -> Tensor:
        image, label = real()
        return networks(image, one_hot(label, stylegan_network.CLASSES).float())

    return Step("stylegan", [Phase(networks, loss)], [networks.prior, networks.mapping, networks.synthesis], 0.98)


# By the names of bench/subjects.ts: what makes the step, and the recipe's batch on GPUs.
STEPS: dict[str, tuple[Callable[[int, torch.device], Step], int]] = {
    "conv-gan": (conv_gan, 8192),
    "conv-gan-autograd": (lambda batch, device: conv_gan(batch, device, slope_by_autograd), 8192),
    "dcgan": (dcgan, 128),
    "gpt": (gpt, 128),
    "pictures-32": (pictures, 1024),
    "stylegan": (stylegan, 64),
}
