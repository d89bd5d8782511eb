"""Lockstep's recipe `gpt` in PyTorch, data-parallel with DistributedDataParallel over Gloo.

The same network, initial deviations, loss, AdamW (which decays all weights), clipping and schedule, on the bytes of a text whose last tenth is
held out. Windows are drawn at random places. One process a worker, with one thread each.

Choices in PyTorch's favour: the text lies in memory, attention is `scaled_dot_product_attention`, AdamW is fused, gradients are views of DDP's
buckets, no loss is read back.

Prints one line of JSON: tokens a second and milliseconds of a processor a step, after `--burn-in` steps, and the loss on the held-out text.
"""

import argparse
import json
import math
import os
import tempfile
import time

os.environ["OMP_NUM_THREADS"] = "1"
os.environ["MKL_NUM_THREADS"] = "1"

import torch
import torch.distributed as dist
import torch.multiprocessing as mp
from torch import nn
from torch.nn.functional import cross_entropy, gelu, scaled_dot_product_attention
from torch.nn.parallel import DistributedDataParallel as DDP

VOCABULARY = 256
WARM_UP = 100
LAST_SHARE = 0.1


class Block(nn.Module):
    def __init__(self, width, heads):
        super().__init__()
        self.heads = heads
        self.norm1, self.norm2 = nn.LayerNorm(width), nn.LayerNorm(width)
        self.attention, self.projection = nn.Linear(width, 3 * width), nn.Linear(width, width)
        self.expand, self.contract = nn.Linear(width, 4 * width), nn.Linear(4 * width, width)

    def forward(self, features):
        by_head = lambda part: part.unflatten(2, (self.heads, -1)).transpose(1, 2)
        query, key, value = map(by_head, self.attention(self.norm1(features)).chunk(3, 2))
        attended = scaled_dot_product_attention(query, key, value, is_causal=True).transpose(1, 2).flatten(2)
        features = features + self.projection(attended)
        return features + self.contract(gelu(self.expand(self.norm2(features)), approximate="tanh"))


class Transformer(nn.Module):
    def __init__(self, layers, heads, width, context):
        super().__init__()
        self.tokens, self.positions = nn.Embedding(VOCABULARY, width), nn.Embedding(context, width)
        self.blocks = nn.Sequential(*(Block(width, heads) for _ in range(layers)))
        self.norm = nn.LayerNorm(width)
        for name, parameter in self.named_parameters():
            is_added = name.endswith(("projection.weight", "contract.weight"))
            if parameter.dim() == 2:
                nn.init.normal_(parameter, std=0.02 / math.sqrt(2 * layers) if is_added else 0.02)
            elif name.endswith("bias"):
                nn.init.zeros_(parameter)

    def forward(self, windows):
        """The mean cross-entropy of each token but the first."""
        seen, following = windows[:, :-1], windows[:, 1:]
        features = self.tokens(seen) + self.positions(torch.arange(seen.shape[1]))
        logits = self.norm(self.blocks(features)) @ self.tokens.weight.T
        return cross_entropy(logits.flatten(0, 1), following.flatten())


def rate(step, steps):
    """Of the learning rate: a warm-up, then half a cosine down to a tenth."""
    if step < WARM_UP:
        return (step + 1) / WARM_UP
    return LAST_SHARE + (1 - LAST_SHARE) * (1 + math.cos(math.pi * (step + 1 - WARM_UP) / (steps - WARM_UP))) / 2


def work(rank, options, rendezvous):
    torch.set_num_threads(1)
    torch.manual_seed(options.seed)
    dist.init_process_group("gloo", init_method=f"file://{rendezvous}", rank=rank, world_size=options.workers)
    with open(options.text, "rb") as file:
        text = torch.frombuffer(bytearray(file.read()), dtype=torch.uint8).long()
    trained, held_out = text.split([len(text) - len(text) // 10, len(text) // 10])
    network = Transformer(options.layers, options.heads, options.width, options.context)
    model = DDP(network, gradient_as_bucket_view=True) if options.workers > 1 else network
    adam = torch.optim.AdamW(model.parameters(), lr=options.learning_rate, betas=(0.9, 0.99), eps=1e-7, weight_decay=0.1, fused=True)
    schedule = torch.optim.lr_scheduler.LambdaLR(adam, lambda step: rate(step, options.steps))
    torch.manual_seed(options.seed + rank)
    places = torch.arange(options.context + 1)
    for step in range(options.steps):
        if step == options.burn_in:
            dist.barrier()
            start, used = time.perf_counter(), time.process_time()
        first = torch.randint(len(trained) - options.context, (options.batch_size // options.workers, 1))
        adam.zero_grad(set_to_none=True)
        model(trained[first + places]).backward()
        nn.utils.clip_grad_norm_(model.parameters(), 1)
        adam.step()
        schedule.step()
    dist.barrier()
    measured = options.steps - options.burn_in
    seconds, used = time.perf_counter() - start, time.process_time() - used
    if rank == 0:
        with torch.no_grad():
            losses = [network(windows) for windows in held_out.unfold(0, options.context + 1, options.context).split(1)]
        figures = {
            "tokensPerSecond": round(measured * options.batch_size * options.context / seconds),
            "processorMsPerStep": round(1000 * used / measured, 1),
            "loss": round(torch.stack(losses).mean().item(), 4),
        }
        print(json.dumps(figures), flush=True)
    dist.barrier()
    os._exit(0)


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--text", required=True, help="a file, whose bytes are the tokens")
    parser.add_argument("--workers", type=int, default=1)
    parser.add_argument("--batch-size", type=int, default=12, help="of all workers together")
    parser.add_argument("--steps", type=int, default=2000)
    parser.add_argument("--burn-in", type=int, default=20)
    parser.add_argument("--learning-rate", type=float, default=1e-3)
    parser.add_argument("--layers", type=int, default=4)
    parser.add_argument("--heads", type=int, default=4)
    parser.add_argument("--width", type=int, default=128)
    parser.add_argument("--context", type=int, default=64)
    parser.add_argument("--seed", type=int, default=1)
    with tempfile.TemporaryDirectory() as directory:
        options = parser.parse_args()
        mp.spawn(work, args=(options, os.path.join(directory, "rendezvous")), nprocs=options.workers)
