"""Measures what a step of conv-gan costs the host under eager DDP, for `npm run bench -- gpu`.

The networks have the layers of the default recipe, with two channels and images of 4 x 4, so that arithmetic takes no time. In PyTorch's favour, the
process group has one member, and oneDNN is off, which prepares a convolution more slowly. Prints seconds and kernels of a step as one line of JSON.
"""

import argparse
import json
import os
import statistics
import timeit

import conv_gan_network
import pytorch_ddp
import torch
from torch.utils._python_dispatch import TorchDispatchMode

UNITS = 2


def networks():
    sizes = {"width": UNITS, "units": UNITS, "side": 1, "channels": UNITS}
    return conv_gan_network.Generator(**sizes), conv_gan_network.Discriminator(**sizes)


class OnNoise(pytorch_ddp.ConvGan):
    def read(self, options):
        return torch.rand(10_000, 16).mul(255).byte()


class KernelCount(TorchDispatchMode):
    """A lower bound: one kernel for each operation that computes."""

    total = 0

    def __torch_dispatch__(self, operation, types, args=(), kwargs=None):
        self.total += operation.namespace == "aten" and not operation.is_view and "empty" not in operation.name()
        return operation(*args, **(kwargs or {}))


def main():
    torch.backends.mkldnn.enabled = False
    torch.set_flush_denormal(True)
    os.environ["GLOO_SOCKET_IFNAME"] = "lo"
    torch.distributed.init_process_group("gloo", store=torch.distributed.HashStore(), rank=0, world_size=1)
    pytorch_ddp.RECIPES["tiny"] = {**pytorch_ddp.RECIPES["conv-gan"], "networks": networks, "shape": (1, 4, 4)}
    options = argparse.Namespace(recipe="tiny", seed=1, width=None, side=None, layout="channels-first", adam="fused", compile=False, workers=1, batch_per_worker=1)
    step = OnNoise(options, 0, "cpu").step
    _warm_up, *repeats = timeit.repeat(step, number=100, repeat=6)
    with KernelCount() as kernels:
        step()
    print(json.dumps({"seconds": statistics.median(repeats) / 100, "kernels": kernels.total}), flush=True)
    os._exit(0)


if __name__ == "__main__":
    main()
