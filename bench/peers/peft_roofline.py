"""Predicts the seconds that an A100 computes for one micro-batch of PEFT, by the model of roofline.ts, and prints them as JSON.

    python peft_roofline.py FOLDER ROWS LENGTH RECOMPUTE FLOPS BYTES KERNEL

PEFT runs on tensors without data: bfloat16, autocast, fused causal attention, rank 8 on all linear layers, logits for every token as
Trainer computes them. The last three arguments are the GPU's rates for float32 and for bytes, and a kernel's shortest time.
"""
import json
import sys

import peft
import torch
import transformers
from torch._subclasses.fake_tensor import FakeTensorMode
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils._pytree import tree_leaves

folder, rows, length, recompute = sys.argv[1:5]
flops_per_second, bytes_per_second, kernel_seconds = map(float, sys.argv[5:])
WITHOUT_KERNEL = {"_unsafe_view", "detach", "empty", "empty_like"}


def tensors_in(tree):
    return [leaf for leaf in tree_leaves(tree) if isinstance(leaf, torch.Tensor)]


def flops_of(name, inputs, outputs):
    if name in ("mm", "bmm", "addmm"):
        return 2 * outputs[0].numel() * inputs[-1].shape[-2]
    if "attention" in name:
        # Two products forward and five backward, each over the half of the scores that a causal mask leaves.
        return (5 if "backward" in name else 2) * inputs[0].numel() * inputs[0].shape[2]
    return 0


class Clock(TorchDispatchMode):
    seconds = 0.0

    def __torch_dispatch__(self, operation, types, args=(), kwargs=None):
        result = operation(*args, **(kwargs or {}))
        name, inputs, outputs = operation.__name__.split(".")[0], tensors_in(args), tensors_in(result)
        if outputs and not operation.is_view and name not in WITHOUT_KERNEL:
            read = outputs if name == "embedding" else inputs
            traffic = sum(tensor.numel() * tensor.element_size() for tensor in read + outputs)
            self.seconds += max(flops_of(name, inputs, outputs) / (2 * flops_per_second), traffic / bytes_per_second, kernel_seconds)
        return result


with torch.device("meta"):
    config = transformers.AutoConfig.from_pretrained(folder)
    base = transformers.AutoModelForCausalLM.from_config(config, dtype=torch.bfloat16, attn_implementation="sdpa")
    model = peft.get_peft_model(base, peft.LoraConfig(r=8, lora_alpha=16, target_modules="all-linear")).train()
if recompute == "true":
    model.gradient_checkpointing_enable({"use_reentrant": False})

with FakeTensorMode(allow_non_fake_inputs=True):
    for module in model.modules():
        for name, meta in list(module.named_parameters(recurse=False)):
            setattr(module, name, torch.nn.Parameter(torch.empty(meta.shape, dtype=meta.dtype), meta.requires_grad))
        for name, meta in list(module.named_buffers(recurse=False)):
            setattr(module, name, torch.empty(meta.shape, dtype=meta.dtype))
    tokens = torch.zeros(int(rows), int(length), dtype=torch.long)
    with Clock() as clock:
        with torch.autocast("cpu", torch.bfloat16):
            loss = model(tokens, labels=tokens, use_cache=False).loss
        loss.backward()
print(json.dumps({"seconds": clock.seconds}))
