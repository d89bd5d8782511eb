"""The network and the loss of Lockstep's recipe `gpt` in PyTorch, with `scaled_dot_product_attention`. Its tokens are bytes."""

import math

import torch
from torch import nn
from torch.nn.functional import cross_entropy, gelu, scaled_dot_product_attention

VOCABULARY = 256
CONTEXT = 64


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
    def __init__(self, layers=4, heads=4, width=128, context=CONTEXT):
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
        features = self.tokens(seen) + self.positions(torch.arange(seen.shape[1], device=seen.device))
        logits = self.norm(self.blocks(features)) @ self.tokens.weight.T
        return cross_entropy(logits.flatten(0, 1), following.flatten())
