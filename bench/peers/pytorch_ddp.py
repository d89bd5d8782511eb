"""A network in PyTorch, data-parallel with DistributedDataParallel: what `npm run bench -- training` and `npm run test:gpu` compare Lockstep with.

The same work as Lockstep's recipe `conv-gan`, `gan`, `gan-seed` or `dcgan`: architecture, losses (from logits, non-saturating), optimizer, 128 images a
worker, one process a worker with one thread each (or `--threads`), MNIST drawn without replacement, fresh noise for each phase. `large` is the autoencoder of
`large-recipe.ts`, and `pictures` and `captions` the recipe `pictures`, for random pixels of `--side` x `--side` in colour, with classes or captions; `stylegan` is that recipe, for 64 x 64, and `gpt` that recipe on the bytes of `--data`. On CPUs gradients are summed by Gloo, in float32; with `--device cuda` by NCCL, one GPU for each worker, and products are
in TF32, as Lockstep's are there unless a run says otherwise.

Choices in PyTorch's favour, so that the comparison is not won by a slow script: no DataLoader (images lie in memory, a batch is one
gather), the generator runs without autograd in the discriminator's phase, the discriminator is frozen in the generator's phase (no
weight gradients, no all-reduce for them), gradients are views of DDP's buckets, gradients are set to None, no loss is read back;
convolutions have their channels last (`--layout channels-first` has them first: slower). Moving averages of batch normalization are each
replica's own, as DDP has them without `forward_sync_buffers`.

Prints one line of JSON. Times: from a barrier after `--burn-in` steps to a barrier after `--steps` more.
"""

import argparse
import json
import os
import tempfile
import time

# Read by OpenMP and MKL when torch is imported. Each worker then sets its own number, from --threads.
os.environ["OMP_NUM_THREADS"] = "1"
os.environ["MKL_NUM_THREADS"] = "1"

import torch
import torch.distributed as dist
import torch.multiprocessing as mp
from torch import nn
from torch.nn.functional import mse_loss, softplus
from torch.nn.parallel import DistributedDataParallel as DDP

import conv_gan_network
import gpt_network
import pictures_network
import stylegan_network

NOISE = 100
PIXELS = 784


def dense_stack(sizes, last=None, slope=0):
    layers = []
    for fan_in, fan_out in zip(sizes[:-2], sizes[1:-1]):
        layers += [nn.Linear(fan_in, fan_out), nn.LeakyReLU(slope) if slope else nn.ReLU()]
    layers.append(nn.Linear(sizes[-2], sizes[-1]))
    return nn.Sequential(*layers, *([] if last is None else [last]))


def read_images(path):
    """The images of an IDX file, uint8 [count, 784]: magic number, count, rows, columns (big-endian), then the pixels."""
    with open(path, "rb") as file:
        content = bytearray(file.read())
    magic, count, rows, columns = (int.from_bytes(content[at : at + 4], "big") for at in (0, 4, 8, 12))
    if magic != 2051 or rows * columns != PIXELS or len(content) != 16 + count * PIXELS:
        raise SystemExit(f"{path} is not an IDX file of 28 x 28 images")
    return torch.frombuffer(content, dtype=torch.uint8, offset=16).view(count, PIXELS)


def gan(slope=0):
    return dense_stack([NOISE, 128, 256, 512, PIXELS], nn.Tanh(), slope), dense_stack([PIXELS, 512, 256, 128, 1], None, slope)


def dcgan(width=64):
    """Filters of 4 x 4 with a stride of 2 and TensorFlow's 'same' padding, which is 1 on each side. Epsilon and momentum are Lockstep's."""
    norm = lambda channels: nn.BatchNorm2d(channels, eps=1e-3, momentum=0.1)
    generator = nn.Sequential(
        nn.Linear(NOISE, 2 * width * 49, bias=False),
        nn.Unflatten(1, (2 * width, 7, 7)),
        norm(2 * width),
        nn.ReLU(),
        nn.ConvTranspose2d(2 * width, width, 4, stride=2, padding=1, bias=False),
        norm(width),
        nn.ReLU(),
        nn.ConvTranspose2d(width, 1, 4, stride=2, padding=1),
        nn.Tanh(),
    )
    discriminator = nn.Sequential(
        nn.Conv2d(1, width, 4, stride=2, padding=1),
        nn.LeakyReLU(0.2),
        nn.Conv2d(width, 2 * width, 4, stride=2, padding=1, bias=False),
        norm(2 * width),
        nn.LeakyReLU(0.2),
        nn.Flatten(),
        nn.Linear(2 * width * 49, 1),
    )
    return generator, discriminator


RECIPES = {
    "conv-gan": {
        "networks": lambda: (conv_gan_network.Generator(), conv_gan_network.Discriminator()),
        "adam": {"lr": 3.5e-3, "betas": (0.0, 0.9)},
        "shape": (1, 28, 28),
    },
    "gan": {"networks": lambda: gan(0.2), "adam": {"lr": 1e-3, "betas": (0.5, 0.999)}, "shape": (PIXELS,)},
    "gan-seed": {"networks": gan, "adam": {"lr": 1e-3, "betas": (0.5, 0.99)}, "shape": (PIXELS,)},
    "large": {
        "networks": lambda width: (dense_stack([PIXELS, width, PIXELS], nn.Tanh()),),
        "adam": {"lr": 1e-4, "betas": (0.9, 0.999)},
        "shape": (PIXELS,),
    },
    "dcgan": {"networks": dcgan, "adam": {"lr": 2e-4, "betas": (0.5, 0.999)}, "shape": (1, 28, 28)},
    "pictures": {"networks": lambda side: (pictures_network.Network(side),), "adam": {"lr": 3e-3, "betas": (0.9, 0.999)}, "shape": None},
    "captions": {"networks": lambda side: (pictures_network.Network(side, reads=True),), "adam": {"lr": 3e-3, "betas": (0.9, 0.999)}, "shape": None},
    "stylegan": {"networks": lambda: (stylegan_network.Networks(),), "adam": {"lr": 3e-3, "betas": (0.8, 0.99)}, "shape": None},
    "gpt": {"networks": lambda: (gpt_network.Transformer(),), "adam": {"lr": 1e-3, "betas": (0.9, 0.99), "weight_decay": 0.1, "decoupled_weight_decay": True}, "shape": None},
}


class Trainer:
    """What all recipes share: networks with their replicas and optimizers, and batches."""

    def __init__(self, options, rank, device):
        torch.manual_seed(options.seed)
        recipe = RECIPES[options.recipe]
        self.device, self.shape = device, recipe["shape"] or (3, options.side, options.side)
        sizes = {"large": [options.width], "pictures": [options.side], "captions": [options.side]}.get(options.recipe, [])
        networks = [each.to(device) for each in recipe["networks"](*sizes)]
        if options.layout == "channels-last":
            networks = [each.to(memory_format=torch.channels_last) for each in networks]
        self.plain = networks
        self.replicas = [DDP(each, gradient_as_bucket_view=True, forward_sync_buffers=False) for each in networks]
        fused = options.adam == "fused"
        self.adams = [torch.optim.Adam(each.parameters(), **recipe["adam"], eps=1e-7, fused=fused) for each in networks]
        self.uncompiled = self.replicas
        if options.compile:
            self.plain, self.replicas = ([torch.compile(each) for each in all] for all in (self.plain, self.replicas))
        self.images = self.read(options).to(device)
        self.rank, self.workers, self.batch = rank, options.workers, options.batch_per_worker
        self.order = torch.Generator().manual_seed(options.seed)
        self.ids, self.position = torch.empty(0, dtype=torch.int64), 0
        torch.manual_seed(options.seed + 1 + rank)

    def read(self, options):
        return read_images(options.data)

    def real(self):
        """This worker's slice of the next global batch, scaled to [-1, 1]; every worker draws the same permutations."""
        whole = self.batch * self.workers
        if self.position + whole > len(self.ids):
            self.ids, self.position = torch.randperm(len(self.images), generator=self.order), 0
        start = self.position + self.rank * self.batch
        self.position += whole
        chosen = self.images[self.ids[start : start + self.batch].to(self.device)]
        return chosen.float().mul_(2 / 255).sub_(1).view(self.batch, *self.shape)


class Gan(Trainer):
    def noise(self):
        return torch.randn(self.batch, NOISE, device=self.device)

    def fake(self, generator):
        """The discriminator's inputs for a batch of generated images."""
        return (generator(self.noise()),)

    def discriminator_loss(self, discriminator, real, fake):
        return softplus(-discriminator(real)).mean() + softplus(discriminator(*fake)).mean()

    def step(self):
        plain_generator, plain_discriminator = self.plain
        generator, discriminator = self.replicas
        generator_adam, discriminator_adam = self.adams
        with torch.no_grad():
            fake = self.fake(plain_generator)
        discriminator_adam.zero_grad(set_to_none=True)
        discriminator_loss = self.discriminator_loss(discriminator, self.real(), fake)
        discriminator_loss.backward()
        discriminator_adam.step()

        frozen = list(plain_discriminator.parameters())
        for parameter in frozen:
            parameter.requires_grad_(False)
        generator_adam.zero_grad(set_to_none=True)
        generator_loss = softplus(-plain_discriminator(*self.fake(generator))).mean()
        generator_loss.backward()
        generator_adam.step()
        for parameter in frozen:
            parameter.requires_grad_(True)
        return discriminator_loss.detach(), generator_loss.detach()


class PenalizedGan(Gan):
    """Adds the R1 penalty, and the moving average of the generator."""

    def __init__(self, *args):
        super().__init__(*args)
        self.weights = [each.detach() for each in self.plain[0].parameters()]
        self.average = [each.clone() for each in self.weights]

    def conditions(self):
        """What the discriminator gets beside real images."""
        return ()

    def discriminator_loss(self, discriminator, real, fake):
        # torch.compile has no double backward pass, so the real images go through the eager network.
        real_logits = self.uncompiled[1](real.requires_grad_(), *self.conditions())
        (slope,) = torch.autograd.grad(real_logits.sum(), real, create_graph=True)
        # The last backward pass need not reach the images.
        real.requires_grad_(False)
        return softplus(-real_logits).mean() + softplus(discriminator(*fake)).mean() + 0.5 * slope.square().sum() / len(real)

    def step(self):
        losses = super().step()
        torch._foreach_lerp_(self.average, self.weights, 0.001)
        return losses


class SeedGan(PenalizedGan):
    def __init__(self, *args):
        super().__init__(*args)
        self.adams[1].param_groups[0]["lr"] /= 2


class ConvGan(PenalizedGan):
    """Adds classes. Labels are random, which costs as much as reading them."""

    def labels(self):
        return torch.randint(conv_gan_network.CLASSES, (self.batch,), device=self.device)

    def conditions(self):
        return (self.labels(),)

    def fake(self, generator):
        label = self.labels()
        return generator(self.noise(), label), label


class Autoencoder(Trainer):
    def step(self):
        real = self.real()
        self.adams[0].zero_grad(set_to_none=True)
        loss = mse_loss(self.replicas[0](real), real)
        loss.backward()
        self.adams[0].step()
        return (loss.detach(),)


class Pictures(Trainer):
    """Flow matching, with a class or a caption for nine pictures in ten."""

    def read(self, options):
        return torch.randint(0, 256, (2048, 3 * options.side**2), dtype=torch.uint8)

    def step(self):
        picture = self.real().mul_(2).contiguous(memory_format=torch.channels_last)
        self.adams[0].zero_grad(set_to_none=True)
        loss = pictures_network.loss(self.replicas[0], picture, self.told)
        loss.backward()
        nn.utils.clip_grad_norm_(self.plain[0].parameters(), 1)
        self.adams[0].step()
        return (loss.detach(),)

    def told(self, waves):
        label = torch.randint(0, pictures_network.CLASSES, (self.batch,), device=self.device)
        return [torch.cat([*waves, nn.functional.one_hot(label, pictures_network.CLASSES) * self.shown()], 1)]

    def shown(self):
        return torch.rand(self.batch, 1, device=self.device) >= 0.1


class Captions(Pictures):
    def told(self, waves):
        words = torch.randint(1, pictures_network.VOCABULARY, (self.batch, pictures_network.WORDS), device=self.device)
        return [torch.cat(waves, 1), words * self.shown()]


class StyleGan(Pictures):
    def step(self):
        label = torch.randint(0, stylegan_network.CLASSES, (self.batch,), device=self.device)
        classes = nn.functional.one_hot(label, stylegan_network.CLASSES).float()
        self.adams[0].zero_grad(set_to_none=True)
        loss = self.replicas[0](self.real().contiguous(memory_format=torch.channels_last), classes)
        loss.backward()
        self.adams[0].step()
        return (loss.detach(),)


class Gpt(Trainer):
    def read(self, options):
        with open(options.data, "rb") as file:
            return torch.frombuffer(bytearray(file.read()), dtype=torch.uint8).long().unfold(0, gpt_network.CONTEXT + 1, 1)

    def step(self):
        windows = self.images[torch.randint(len(self.images), (self.batch,), device=self.device)]
        self.adams[0].zero_grad(set_to_none=True)
        loss = self.replicas[0](windows)
        loss.backward()
        nn.utils.clip_grad_norm_(self.plain[0].parameters(), 1)
        self.adams[0].step()
        return (loss.detach(),)


TRAINERS = {"gpt": Gpt, "conv-gan": ConvGan, "gan-seed": SeedGan, "large": Autoencoder, "pictures": Pictures, "captions": Captions, "stylegan": StyleGan}


def work(rank, options, rendezvous):
    torch.set_num_threads(options.threads)
    torch.set_num_interop_threads(1)
    device = torch.device(f"cuda:{rank}" if options.device == "cuda" else "cpu")
    if options.device == "cuda":
        torch.cuda.set_device(device)
        torch.set_float32_matmul_precision("high")
    backend = "nccl" if options.device == "cuda" else "gloo"
    dist.init_process_group(backend, init_method=f"file://{rendezvous}", rank=rank, world_size=options.workers)

    def everyone_is_done():
        # A GPU goes on after the call that gave it work.
        if options.device == "cuda":
            torch.cuda.synchronize()
        dist.barrier()

    trainer = TRAINERS.get(options.recipe, Gan)(options, rank, device)
    for _ in range(options.burn_in):
        trainer.step()
    everyone_is_done()
    start, processor_start = time.perf_counter(), time.process_time()
    for _ in range(options.steps):
        losses = trainer.step()
    everyone_is_done()
    seconds = time.perf_counter() - start
    processor_seconds = torch.tensor([time.process_time() - processor_start], device=device)
    dist.all_reduce(processor_seconds)
    finite = all(torch.isfinite(loss) for loss in losses)
    # Replicas that have drifted apart did not train together: then nothing was measured.
    check = torch.stack([parameter.detach().sum() for parameter in trainer.plain[-1].parameters()]).sum().reshape(1)
    everyone = [torch.empty(1, device=device) for _ in range(options.workers)]
    dist.all_gather(everyone, check)
    if not finite or any(each.item() != check.item() for each in everyone):
        raise SystemExit("the losses are not finite, or the workers' weights differ: nothing was measured")
    if rank == 0:
        images = options.steps * options.batch_per_worker * options.workers
        result = {"imagesPerSecond": images / seconds, "seconds": seconds, "steps": options.steps, "torch": torch.__version__}
        result["imagesPerProcessorSecond"] = images / processor_seconds.item()
        print(json.dumps({**result, "losses": [loss.item() for loss in losses]}), flush=True)
    dist.barrier()
    # Not destroy_process_group: a run was seen to end there with "terminate called without an active exception", its figure already out.
    os._exit(0)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--recipe", choices=list(RECIPES), default="gan-seed")
    parser.add_argument("--width", type=int, help="of large: units of the hidden layer")
    parser.add_argument("--side", type=int, default=32, help="of pictures and captions: pixels")
    parser.add_argument("--device", choices=["cpu", "cuda"], default="cpu")
    parser.add_argument("--layout", choices=["channels-last", "channels-first"], default="channels-last")
    parser.add_argument("--workers", type=int, required=True)
    parser.add_argument("--threads", type=int, default=1, help="intra-op threads of each worker")
    parser.add_argument("--batch-per-worker", type=int, default=128)
    parser.add_argument("--steps", type=int, default=600)
    parser.add_argument("--burn-in", type=int, default=10)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--adam", choices=["default", "fused"], default="fused")
    parser.add_argument("--compile", action="store_true")
    parser.add_argument("--data", required=True, help="IDX file of the training images, or a text for gpt")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        mp.spawn(work, args=(options, os.path.join(directory, "rendezvous")), nprocs=options.workers)


if __name__ == "__main__":
    main()
