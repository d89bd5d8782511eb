"""The task of emoji-chats.mjs with transformers and PEFT: scores the base model and an exported adapter, or trains one of its own.

    python3 bench/quality/emoji_peft.py MODEL FOLDER --adapter EXPORT
    python3 bench/quality/emoji_peft.py MODEL FOLDER --steps N --epochs N

Training has the settings of the recipe `llama`, and spreads as many epochs over as many steps as that took. Chats are padded, not packed.
"""

import argparse
import json
import math
import time
from pathlib import Path

import torch
from peft import LoraConfig, PeftModel, get_peft_model
from transformers import AutoModelForCausalLM, AutoTokenizer

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("model")
parser.add_argument("folder", type=Path)
parser.add_argument("--adapter")
parser.add_argument("--steps", type=int)
parser.add_argument("--epochs", type=int)
options = parser.parse_args()
torch.set_num_threads(1)
torch.manual_seed(1)
tokenizer = AutoTokenizer.from_pretrained(options.model)
model = AutoModelForCausalLM.from_pretrained(options.model, dtype=torch.float32)


def read(name):
    """The tokens of each prompt, and of its answer with the end of the turn."""
    for line in (options.folder / name).read_text().splitlines():
        row = json.loads(line)
        messages = [dict(role="system", content=row["system"]), dict(role="user", content=row["prompt"])]
        prompt = tokenizer.apply_chat_template(messages, add_generation_prompt=True, tokenize=False)
        yield [tokenizer.encode(text, add_special_tokens=False) for text in (prompt, row["completion"] + tokenizer.eos_token)]


def forward(chats):
    """Logits and labels of the last tokens of chats that are padded at their beginning."""
    length, kept = max(len(prompt + answer) for prompt, answer in chats), max(len(answer) for _, answer in chats)
    padded = lambda values, size, padding: [padding] * (size - len(values)) + values
    tokens = torch.tensor([padded(prompt + answer, length, -1)[:-1] for prompt, answer in chats])
    logits = model(input_ids=tokens.clamp(min=0), attention_mask=tokens >= 0, use_cache=False, logits_to_keep=kept).logits
    return logits, torch.tensor([padded(answer, kept, -100) for _, answer in chats])


@torch.no_grad()
def score(title):
    """`exact`: greedy decoding gives the answer and stops. `chosen`: of the groups' first tokens, the right one is likeliest."""
    chats = list(read("test.jsonl"))
    firsts = sorted({answer[0] for _, answer in chats})
    exact = chosen = loss = 0
    for start in range(0, len(chats), 20):
        for logits, labels in zip(*forward(chats[start : start + 20])):
            logits, labels = logits[labels >= 0], labels[labels >= 0]
            exact += bool((logits.argmax(1) == labels).all())
            chosen += firsts[logits[0, firsts].argmax()] == labels[0].item()
            loss += torch.nn.functional.cross_entropy(logits, labels, reduction="sum").item()
    print(f"{title}: exact {exact}, chosen {chosen} of {len(chats)}, loss {loss / sum(len(answer) for _, answer in chats):.5f}", flush=True)


if options.adapter is not None:
    score("base")
    model = PeftModel.from_pretrained(model, options.adapter)
    score("adapter")
else:
    model = get_peft_model(model, LoraConfig(r=8, lora_alpha=16, target_modules="all-linear"))
    trained = [weight for weight in model.parameters() if weight.requires_grad]
    optimizer = torch.optim.Adam(trained)
    chats, warmup, started = list(read("train.jsonl")), math.ceil(0.05 * options.steps), time.process_time()
    for step, batch in enumerate(torch.cat([torch.randperm(len(chats)) for _ in range(options.epochs)]).tensor_split(options.steps)):
        cosine = 0.1 + 0.45 * (1 + math.cos(math.pi * (step - warmup) / (options.steps - warmup)))
        optimizer.param_groups[0]["lr"] = 1e-3 * ((step + 1) / warmup if step < warmup else cosine)
        logits, labels = forward([chats[index] for index in batch])
        torch.nn.functional.cross_entropy(logits.flatten(0, 1), labels.flatten()).backward()
        torch.nn.utils.clip_grad_norm_(trained, 1)
        optimizer.step()
        optimizer.zero_grad()
    print(f"trained in {time.process_time() - started:.0f} s of processor time")
    score("PEFT")
