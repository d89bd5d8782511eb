"""A network of any size in PyTorch, data-parallel with DistributedDataParallel over Gloo and fused Adam, that computes nothing: what
`npm run bench -- large` compares Lockstep's round with.

Its layers are those of Lockstep's network there (`large-recipe.ts`). Backward fills each gradient with one value, as Lockstep's workers do, and
DDP sums them in its buckets. Prints one line of JSON: seconds a step, from a barrier after three steps to a barrier after `--steps` more.
"""

import argparse
import json
import os
import tempfile
import time

os.environ["OMP_NUM_THREADS"] = "1"

import torch
import torch.distributed as dist
import torch.multiprocessing as mp
from torch import nn
from torch.nn.parallel import DistributedDataParallel as DDP

PIXELS = 784
BURN_IN = 3


class Nothing(torch.autograd.Function):
    """Of no parameter's value, but with a gradient for each."""

    @staticmethod
    def forward(ctx, *parameters):
        ctx.shapes = [parameter.shape for parameter in parameters]
        return torch.zeros((), requires_grad=True)

    @staticmethod
    def backward(ctx, _):
        return tuple(torch.full(shape, 1e-6) for shape in ctx.shapes)


class Large(nn.Module):
    def __init__(self, width):
        super().__init__()
        shapes = [(PIXELS, width), (width,), (width, PIXELS), (PIXELS,)]
        self.all = nn.ParameterList(nn.Parameter(torch.full(shape, 0.1)) for shape in shapes)

    def forward(self):
        return Nothing.apply(*self.all)


def work(rank, options, rendezvous):
    torch.set_num_threads(1)
    dist.init_process_group("gloo", init_method=f"file://{rendezvous}", rank=rank, world_size=options.workers)
    model = DDP(Large(options.width), gradient_as_bucket_view=True)
    adam = torch.optim.Adam(model.parameters(), lr=1e-4, eps=1e-7, fused=True)
    for step in range(BURN_IN + options.steps):
        if step == BURN_IN:
            dist.barrier()
            start = time.perf_counter()
        adam.zero_grad(set_to_none=True)
        model().backward()
        adam.step()
    dist.barrier()
    if rank == 0:
        parameters = sum(each.numel() for each in model.parameters())
        seconds = (time.perf_counter() - start) / options.steps
        print(json.dumps({"secondsAStep": seconds, "parameters": parameters}), flush=True)
    dist.barrier()
    os._exit(0)


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--workers", type=int, required=True)
    parser.add_argument("--width", type=int, required=True, help="units of the hidden layer")
    parser.add_argument("--steps", type=int, required=True)
    with tempfile.TemporaryDirectory() as directory:
        options = parser.parse_args()
        mp.spawn(work, args=(options, os.path.join(directory, "rendezvous")), nprocs=options.workers)
