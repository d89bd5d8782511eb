"""DP-SGD with Opacus on the network of the recipe `small-classifier`, with Poisson sampling from images that are in memory.

Several workers share a batch, over Gloo. The last line printed is JSON.
"""

import argparse
import json
import tempfile
import time
import warnings

import torch
import torch.distributed as distributed
from opacus import PrivacyEngine
from opacus.distributed import DifferentiallyPrivateDistributedDataParallel
from torch import nn

SAMPLES, WARM_UP = 60_000, 10


def train(rank, options, rendezvous):
    warnings.simplefilter("ignore")
    torch.set_num_threads(1)
    model = nn.Sequential(
        *(nn.Conv2d(1, 16, 6, stride=2), nn.MaxPool2d(2), nn.Tanh(), nn.Conv2d(16, 32, 3), nn.Tanh()),
        *(nn.Flatten(), nn.Linear(512, 32), nn.Tanh(), nn.Linear(32, 10)),
    )
    if options.workers > 1:
        distributed.init_process_group("gloo", init_method=f"file://{rendezvous}/file", rank=rank, world_size=options.workers)
        model = DifferentiallyPrivateDistributedDataParallel(model)
    images, labels = torch.randint(256, (SAMPLES, 1, 28, 28), dtype=torch.uint8), torch.randint(10, (SAMPLES,))
    loader = torch.utils.data.DataLoader(torch.utils.data.TensorDataset(images, labels), batch_size=options.batch // options.workers)
    criterion = nn.CrossEntropyLoss()
    made = PrivacyEngine().make_private(
        module=model,
        optimizer=torch.optim.SGD(model.parameters(), lr=0.2, momentum=0.9),
        criterion=criterion,
        data_loader=loader,
        noise_multiplier=1.0,
        max_grad_norm=1.0,
        grad_sample_mode=options.mode,
    )
    model, optimizer, criterion = made[:3] if options.mode == "ghost" else (*made[:2], criterion)
    for step in range(options.steps):
        if step == WARM_UP:
            start = time.perf_counter()
        # Indexing is faster than the loader, which takes samples one by one.
        ids = (torch.rand(SAMPLES) < options.batch / options.workers / SAMPLES).nonzero()[:, 0]
        optimizer.zero_grad()
        criterion(model(images[ids] / 80 - 0.4), labels[ids]).backward()
        optimizer.step()
    if rank == 0:
        print(json.dumps(dict(imagesPerSecond=options.batch * (options.steps - WARM_UP) / (time.perf_counter() - start))), flush=True)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mode", choices=("hooks", "ghost"), required=True)
    for name in ("workers", "batch", "steps"):
        parser.add_argument(f"--{name}", type=int, required=True)
    given = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        if given.workers == 1:
            train(0, given, folder)
        else:
            torch.multiprocessing.start_processes(train, (given, folder), given.workers, start_method="fork")
