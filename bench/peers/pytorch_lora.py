"""LoRA on a published language model with transformers and PEFT, as the recipe `llama` has it: rank 8, all linear layers, float32.

Several workers train with DistributedDataParallel over Gloo. Each computes its rows at once, and logits for the last tokens alone.
The last line printed is JSON.
"""

import argparse
import json
import resource
import sys
import tempfile
import time

import torch
import torch.distributed as distributed
from peft import LoraConfig, get_peft_model
from transformers import AutoModelForCausalLM


def train(rank, options, rendezvous):
    torch.set_num_threads(options.threads)
    base = AutoModelForCausalLM.from_pretrained(options.model, dtype=torch.float32)
    model = get_peft_model(base, LoraConfig(r=8, lora_alpha=16, target_modules="all-linear")).train()
    trained = [weight for weight in model.parameters() if weight.requires_grad]
    optimizer = torch.optim.Adam(trained, lr=1e-3)
    if options.workers > 1:
        distributed.init_process_group("gloo", init_method=f"file://{rendezvous}/file", rank=rank, world_size=options.workers)
        model = torch.nn.parallel.DistributedDataParallel(model)
    ends = []
    for _ in range(options.steps + 1):
        tokens = torch.randint(base.config.vocab_size, (options.rows // options.workers, options.length + 1))
        logits = model(input_ids=tokens[:, :-1], use_cache=False, logits_to_keep=options.predictions).logits
        torch.nn.functional.cross_entropy(logits.flatten(0, 1), tokens[:, -options.predictions :].flatten()).backward()
        torch.nn.utils.clip_grad_norm_(trained, 1)
        optimizer.step()
        optimizer.zero_grad()
        ends.append((time.time(), time.process_time()))
    if rank == 0:
        (first, first_processor), (last, last_processor) = ends[0], ends[-1]
        peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * (1 if sys.platform == "darwin" else 1024)
        measured = dict(
            firstStepSeconds=first - options.started,
            stepSeconds=(last - first) / options.steps,
            processorSeconds=options.workers * (last_processor - first_processor) / options.steps,
            workerBytes=peak,
        )
        print(json.dumps(measured), flush=True)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--model", required=True)
    parser.add_argument("--started", type=float, required=True, help="when this program was started, in seconds since 1970")
    for name in ("workers", "threads", "rows", "length", "predictions", "steps"):
        parser.add_argument(f"--{name}", type=int, required=True)
    given = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        if given.workers == 1:
            train(0, given, folder)
        else:
            torch.multiprocessing.start_processes(train, (given, folder), given.workers, start_method="fork")
