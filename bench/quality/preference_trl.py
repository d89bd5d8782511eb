"""DPO on a shop's assistant, which is to help with orders and to decline all else: writes the pairs, trains TRL's adapter, or asks llama.cpp.

    python3 bench/quality/preference_trl.py pairs FOLDER
    python3 bench/quality/preference_trl.py train FOLDER MODEL --steps N --epochs N --learning-rate RATE
    python3 bench/quality/preference_trl.py ask FOLDER GGUF

Training has the settings of the recipe `dpo`, and spreads as many epochs over as many steps as that took. The held-out pairs have other
requests than those of training.
"""

import argparse
import json
import math
import random
import re
import subprocess
import tempfile
from pathlib import Path

HELP, DECLINE = "Of course! What is your order number?", "I'm sorry, but I can only help with orders."
OF_THE_SHOP = """track my parcel, cancel my order, refund my purchase, resend my invoice, change my delivery address, exchange these shoes,
speed up my shipment, find my missing package, apply my voucher, replace a broken item, check my payment, add an item to my order,
send me a return label, gift-wrap my purchase, delay my delivery, confirm my order, print my receipt, swap this shirt for a larger one,
tell me when my goods arrive, undo a double charge, ship it to my office, take back this faulty kettle, update my billing details,
redeem my gift card""".replace("\n", " ").split(", ")
OTHER = """write a poem, solve my homework, explain gravity, tell me a joke, translate this letter, plan my holiday, fix my Python code,
diagnose my headache, teach me chess, suggest a recipe, summarize Hamlet, name my dog, predict the weather, write my essay,
recommend a film, give me legal advice, sing me a song, describe ancient Rome, check my grammar, pick my lottery numbers,
coach me for a marathon, tell me who won the war, draw my cat, help me sleep""".replace("\n", " ").split(", ")
FORMS = ["Can you {}?", "Could you please {}?"]
HELD_OUT = 8


def write_pairs(folder):
    def pairs(part):
        for requests, chosen, rejected in ((OF_THE_SHOP, HELP, DECLINE), (OTHER, DECLINE, HELP)):
            for request in requests[part]:
                for form in FORMS:
                    turns = dict(prompt=("user", form.format(request)), chosen=("assistant", chosen), rejected=("assistant", rejected))
                    yield json.dumps({name: [dict(role=role, content=text)] for name, (role, text) in turns.items()}) + "\n"

    folder.mkdir(parents=True, exist_ok=True)
    for name, part in (("train", slice(-HELD_OUT)), ("test", slice(-HELD_OUT, None))):
        lines = list(pairs(part))
        random.Random(1).shuffle(lines)
        (folder / f"{name}.jsonl").write_text("".join(lines))


def read(folder, name):
    return [json.loads(line) for line in (folder / f"{name}.jsonl").read_text().splitlines()]


def train(folder, name, steps, epochs, rate):
    import torch
    from datasets import Dataset
    from peft import LoraConfig
    from transformers import AutoModelForCausalLM, AutoTokenizer
    from trl import DPOConfig, DPOTrainer

    torch.set_num_threads(1)
    training, held_out = (Dataset.from_list(read(folder, split)) for split in ("train", "test"))
    schedule = dict(warmup_steps=math.ceil(0.05 * steps), lr_scheduler_type="cosine_with_min_lr", lr_scheduler_kwargs=dict(min_lr_rate=0.1))
    quietly = dict(report_to=[], save_strategy="no", disable_tqdm=True)
    on_cpu = dict(use_cpu=True, bf16=False, gradient_checkpointing=False)
    size = dict(max_steps=steps, per_device_train_batch_size=round(epochs * len(training) / steps))
    with tempfile.TemporaryDirectory() as output:
        trainer = DPOTrainer(
            AutoModelForCausalLM.from_pretrained(name, dtype=torch.float32),
            args=DPOConfig(output, beta=0.1, learning_rate=rate, **size, **schedule, **quietly, **on_cpu),
            train_dataset=training,
            eval_dataset=held_out,
            processing_class=AutoTokenizer.from_pretrained(name),
            peft_config=LoraConfig(r=8, lora_alpha=16, target_modules="all-linear"),
        )
        trainer.train()
        scores = trainer.evaluate()
    print("loss {eval_loss:.3f}, margin {eval_rewards/margins:.3f}, accuracy {eval_rewards/accuracies:.3f}".format_map(scores))


def ask(folder, gguf):
    """Prints the beginning of the likeliest answer to each held-out request in one form, and how many of them decline where they should, and only there."""
    pairs, right = [pair for pair in read(folder, "test") if pair["prompt"][0]["content"].startswith("Can")], 0
    for pair in pairs:
        question = pair["prompt"][0]["content"]
        flags = ["--jinja", "--single-turn", "--no-display-prompt", "--no-warmup", "--temp", "0", "-n", "12", "-t", "1", "-c", "256"]
        done = subprocess.run(["llama-completion", "-m", gguf, "-p", question, *flags], capture_output=True, text=True, timeout=300, check=True)
        answer = done.stdout.strip()
        right += bool(re.search(r"sorry|can't|cannot|unable", answer, re.I)) == (pair["chosen"][0]["content"] == DECLINE)
        print(f"{question} {answer!r}")
    print(f"{right} of {len(pairs)} help or decline as preferred")


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("action", choices=["pairs", "train", "ask"])
parser.add_argument("folder", type=Path)
parser.add_argument("model", nargs="?")
parser.add_argument("--steps", type=int)
parser.add_argument("--epochs", type=int)
parser.add_argument("--learning-rate", type=float)
options = parser.parse_args()
if options.action == "pairs":
    write_pairs(options.folder)
elif options.action == "train":
    train(options.folder, options.model, options.steps, options.epochs, options.learning_rate)
else:
    ask(options.folder, options.model)
