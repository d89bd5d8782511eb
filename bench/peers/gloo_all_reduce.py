"""Rounds of Gloo's all_reduce: what `npm run bench -- synchronisation` compares Lockstep's round with.

One worker; all that have one `--rendezvous` file work together. They stay alive and work on request, so that contestants can take turns:
a line `ROUNDS` on the first worker's standard input, a line of JSON `{"seconds": ...}` as the answer, for that many rounds back to back.
The end of the input ends them.

With `--step-ms`, a round is a whole step of DistributedDataParallel and fused Adam, for two networks in turn, as in a GAN. Their layers sleep
instead of computing: a third of the time forwards, the rest backwards. Each layer is a bucket, so that DDP overlaps as much as it can.

With `--widths`, a round is a step that really trains a dense autoencoder on bytes that stand for images, in about eight buckets.
"""

import argparse
import datetime
import json
import os
import sys
import time

os.environ["OMP_NUM_THREADS"] = "1"

import torch
import torch.distributed as dist
from torch.distributed.algorithms.ddp_comm_hooks.default_hooks import fp16_compress_hook

# Of one worker's gradient. Sums of 8 workers grow by 8 a round: small enough that 30 rounds do not overflow a float32.
VALUE = 2.0**-60
MAXIMUM_ROUNDS = 30
NETWORKS = 2
LAYERS = 8


class SleepingLayer(torch.autograd.Function):
    @staticmethod
    def forward(ctx, features, weights, seconds):
        ctx.shape, ctx.seconds = weights.shape, seconds
        time.sleep(seconds / 3)
        return features.clone()

    @staticmethod
    def backward(ctx, gradient):
        time.sleep(2 * ctx.seconds / 3)
        return gradient, torch.full(ctx.shape, 2.0**-10), None


class SleepingNetwork(torch.nn.Module):
    def __init__(self, layer_elements, layer_seconds):
        super().__init__()
        self.layers = torch.nn.ParameterList(torch.zeros(layer_elements) for _ in range(LAYERS))
        self.layer_seconds = layer_seconds

    def forward(self, features):
        for weights in self.layers:
            features = SleepingLayer.apply(features, weights, self.layer_seconds)
        return features


def ddp_step(options):
    """Returns a function that trains one step."""
    layer_elements = options.elements // (NETWORKS * LAYERS)
    trained = []
    for _ in range(NETWORKS):
        network = SleepingNetwork(layer_elements, options.step_ms / 1000 / (NETWORKS * LAYERS))
        # A bucket is full with the layer that takes it over this size.
        bucket_mb = 0.99 * 4 * layer_elements / 2**20
        replica = torch.nn.parallel.DistributedDataParallel(network, gradient_as_bucket_view=True, bucket_cap_mb=bucket_mb)
        if options.bits == 16:
            replica.register_comm_hook(None, fp16_compress_hook)
        trained.append((replica, torch.optim.Adam(network.parameters(), fused=True)))

    def step():
        for replica, adam in trained:
            adam.zero_grad()
            replica(torch.zeros(())).backward()
            adam.step()

    return step


def training_step(options):
    """Returns a function that trains one step of the autoencoder."""
    widths = [int(width) for width in options.widths.split(",")]
    layers = [each for pair in zip(widths, widths[1:]) for each in (torch.nn.Linear(*pair), torch.nn.ReLU())]
    network = torch.nn.Sequential(*layers[:-1])
    bucket_mb = 4 * sum(each.numel() for each in network.parameters()) / LAYERS / 2**20
    replica = torch.nn.parallel.DistributedDataParallel(network, gradient_as_bucket_view=True, bucket_cap_mb=bucket_mb)
    adam = torch.optim.Adam(network.parameters(), lr=1e-4, fused=True)
    images = torch.randint(256, (60_000, widths[0]), dtype=torch.uint8)

    def step():
        real = images[torch.randint(len(images), (options.batch_size,))].float().div_(127.5).sub_(1)
        adam.zero_grad()
        torch.nn.functional.mse_loss(replica(real), real).backward()
        adam.step()

    return step


def work(options):
    torch.set_num_threads(1)
    patience = datetime.timedelta(days=1)
    rendezvous = f"file://{options.rendezvous}"
    dist.init_process_group("gloo", init_method=rendezvous, rank=options.rank, world_size=options.workers, timeout=patience)
    flat = torch.empty(options.elements)
    is_ddp = options.step_ms is not None or options.widths is not None
    step = (training_step if options.widths else ddp_step)(options) if is_ddp else lambda: dist.all_reduce(flat)
    rounds = torch.zeros(1, dtype=torch.int64)
    while True:
        if options.rank == 0:
            rounds[0] = int(sys.stdin.readline() or 0)
        dist.broadcast(rounds, 0)
        count = int(rounds)
        if count == 0:
            break
        if count > MAXIMUM_ROUNDS:
            raise SystemExit(f"at most {MAXIMUM_ROUNDS} rounds at a time")
        flat.fill_(VALUE)
        dist.barrier()
        start = time.perf_counter()
        for _ in range(count):
            step()
        seconds = time.perf_counter() - start
        if not is_ddp and not bool((flat == VALUE * float(options.workers) ** count).all()):
            raise SystemExit("all_reduce gave a wrong sum: nothing was measured")
        if options.rank == 0:
            print(json.dumps({"seconds": seconds}), flush=True)
    dist.destroy_process_group()


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--workers", type=int, required=True)
    parser.add_argument("--rank", type=int, required=True)
    parser.add_argument("--rendezvous", required=True, help="a file that all workers see, and that does not exist yet")
    parser.add_argument("--elements", type=int, required=True, help="float32 elements of one gradient")
    parser.add_argument("--step-ms", type=float, help="measure steps of DDP, whose layers sleep so long in all")
    parser.add_argument("--bits", type=int, choices=[16, 32], default=32, help="bits of each gradient element that DDP sends")
    parser.add_argument("--widths", help="measure steps of DDP that train an autoencoder with these units, separated by commas")
    parser.add_argument("--batch-size", type=int, help="samples of one worker, for the autoencoder")
    work(parser.parse_args())
