"""export-peers.py CASE...: what PEFT, transformers, llama.cpp and Ollama compute with exported models. Prints a line of JSON for each.

A CASE is a folder with base/, data/test.jsonl, and the exports peft/ (after LoRA), safetensors-DTYPE/ and gguf-DTYPE/. The reference is
PEFT with the adapter, or else transformers with safetensors-float32. Differences are the largest among the log-probabilities of the next
token, after several prompts.
"""
import json, os, shutil, socket, subprocess, sys, tempfile, time, urllib.request
from contextlib import contextmanager
from pathlib import Path

import gguf, torch
from peft import AutoPeftModelForCausalLM, PeftModel
from transformers import AutoModelForCausalLM, AutoModelForImageTextToText, AutoTokenizer

torch.set_num_threads(1)
torch.set_grad_enabled(False)
QUESTION = {"role": "user", "content": "Where is my parcel? It's number 20417."}
CHATS = [
    [QUESTION],
    [{"role": "system", "content": "Answer in a word."}, QUESTION],
    [{"role": "system", "content": "Be brief."}, {"role": "user", "content": "Hello"}, {"role": "assistant", "content": "Hi."}, QUESTION],
    [{"role": "user", "content": "Grüße, 世界 🙂 3.14159  x\n\n\ty WE'LL see: getHTTP/user\n\nthe end"}],
]
TOP = 20
loopback = urllib.request.build_opener(urllib.request.ProxyHandler({}))


@contextmanager
def serving(command_of, health, **variables):
    """Runs a server on a free port of loopback, and gives a function that posts JSON to it."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    environment = {**os.environ, "OLLAMA_HOST": f"127.0.0.1:{port}", **variables}

    def ask(path, **body):
        data = json.dumps(body).encode() if body else None
        request = urllib.request.Request(f"http://127.0.0.1:{port}/{path}", data, {"Content-Type": "application/json"})
        return json.loads(loopback.open(request, timeout=300).read().decode(errors="replace"))

    with tempfile.TemporaryFile("w+", errors="replace") as log:
        server = subprocess.Popen(command_of(port), env=environment, stdout=log, stderr=log)
        try:
            deadline = time.monotonic() + 120
            while True:
                try:
                    ask(health)
                    break
                except OSError:
                    if server.poll() is not None or time.monotonic() > deadline:
                        raise
                    time.sleep(0.1)
            yield ask, environment
        except Exception:
            log.seek(0)
            print(log.read()[-3000:], file=sys.stderr)
            raise
        finally:
            server.terminate()
            server.wait(60)


def tokens_of(tokenizer, chat, asks=True):
    return tokenizer.apply_chat_template(chat, add_generation_prompt=asks, return_dict=True)["input_ids"]


def predictions(model, prompts):
    return torch.stack([model(input_ids=torch.tensor([prompt])).logits[0, -1].log_softmax(0) for prompt in prompts])


def largest_difference(tops, wanted):
    """`tops`: for each prompt, the highest log-probabilities as (token, value)."""
    return max(abs(value - row[token].item()) for top, row in zip(tops, wanted) for token, value in top)


def in_transformers(model, prompts, wanted):
    return largest_difference([zip(*reversed([part.tolist() for part in row.topk(TOP)])) for row in predictions(model, prompts)], wanted)


def held_out_loss(model, tokenizer, path):
    """The mean loss over the answers of chats of one turn, up to the token that ends each."""
    losses = []
    for line in path.read_text().splitlines():
        chat = json.loads(line)["messages"]
        start, tokens = len(tokens_of(tokenizer, chat[:-1])), tokens_of(tokenizer, chat, False)
        tokens = torch.tensor(tokens[: tokens.index(tokenizer.eos_token_id, start) + 1])
        losses.append(torch.nn.functional.cross_entropy(model(input_ids=tokens[None]).logits[0, start - 1 : -1], tokens[start:], reduction="none"))
    return torch.cat(losses).mean().item()


def in_llama_cpp(file, prompts, wanted):
    exact = ["--cache-type-k", "f32", "--cache-type-v", "f32", "--flash-attn", "off"]
    flags = ["-m", file, "--host", "127.0.0.1", "-t", "1", "-c", "256", "-np", "1", "--no-warmup", "--offline", *exact]
    with serving(lambda port: ["llama-server", *flags, "--port", str(port)], "health") as (ask, _):
        own = [ask("tokenize", content=ask("apply-template", messages=chat)["prompt"], add_special=True)["tokens"] for chat in CHATS]
        # A grammar keeps the token that is sampled printable. The probabilities are those before it.
        asked = {"n_predict": 1, "n_probs": TOP, "cache_prompt": False, "grammar": 'root ::= "a"'}
        tops = [ask("completion", prompt=prompt, **asked)["completion_probabilities"][0]["top_logprobs"] for prompt in prompts]
    return {"equalTokens": own == prompts, "difference": largest_difference([[(each["id"], each["logprob"]) for each in top] for top in tops], wanted)}


def is_quantized_alike(case):
    """Whether the 8-bit tensors have the bytes that llama.cpp's own quantizer makes of the float32 ones."""
    exact = {tensor.name: tensor.data for tensor in gguf.GGUFReader(case / "gguf-float32/model.gguf").tensors}
    ours = [tensor for tensor in gguf.GGUFReader(case / "gguf-q8_0/model.gguf").tensors if tensor.tensor_type.name == "Q8_0"]
    return len(ours) > 0 and all((gguf.quantize(exact[each.name], each.tensor_type) == each.data).all() for each in ours)


def in_ollama(folder, tokenizer, prompts, predicted):
    """Whether the Modelfile gives the prompts of the model's own template, as many tokens, and its probabilities. It must have no SYSTEM."""
    with tempfile.TemporaryDirectory() as home, serving(lambda _: ["ollama", "serve"], "api/version", HOME=home, OLLAMA_NO_CLOUD="1") as (ask, environment):
        subprocess.run(["ollama", "create", "tuned", "-f", folder / "Modelfile"], env=environment, check=True, capture_output=True, timeout=300)
        asked = {"model": "tuned", "stream": False, "options": {"num_predict": 1, "num_thread": 1, "num_ctx": 256}}
        texts = [ask("api/chat", messages=chat, _debug_render_only=True, **asked)["_debug_info"]["rendered_template"] for chat in CHATS]
        answers = [ask("api/chat", messages=chat, format="json", logprobs=True, top_logprobs=TOP, **asked) for chat in CHATS]
    counts = [answer["prompt_eval_count"] for answer in answers]
    # Ollama names tokens by their texts, so ranks are compared. The format keeps the token that is sampled printable.
    values = [[each["logprob"] for each in answer["logprobs"][0]["top_logprobs"]] for answer in answers]
    tops = [zip(row.topk(TOP).indices.tolist(), own) for row, own in zip(predicted, values)]
    wanted = [tokenizer.apply_chat_template(chat, add_generation_prompt=True, tokenize=False) for chat in CHATS]
    equal = all(whole in (text, f"{tokenizer.bos_token}{text}") for text, whole in zip(texts, wanted))
    return {"equalPrompts": equal, "equalCounts": counts == [len(prompt) for prompt in prompts], "difference": largest_difference(tops, predicted)}


def compare(case):
    load = lambda folder, kind=AutoModelForCausalLM: kind.from_pretrained(folder, dtype=torch.float32).eval()
    tokenizer = AutoTokenizer.from_pretrained(case / "base")
    prompts = [tokens_of(tokenizer, chat) for chat in CHATS]
    is_multimodal = "text_config" in json.loads((case / "base/config.json").read_text())
    base = lambda: load(case / "base", AutoModelForImageTextToText if is_multimodal else AutoModelForCausalLM)
    if not (case / "peft").exists():
        reference = load(case / "safetensors-float32")
    else:
        reference = PeftModel.from_pretrained(base(), case / "peft") if is_multimodal else load(case / "peft", AutoPeftModelForCausalLM)
    wanted = predictions(reference, prompts)
    found = {"loss": held_out_loss(reference, tokenizer, case / "data/test.jsonl"), "base": in_transformers(base(), prompts, wanted)}
    for folder in sorted(case.glob("safetensors-*")):
        own = AutoTokenizer.from_pretrained(folder)
        found[folder.name] = {"equalTokens": [tokens_of(own, chat) for chat in CHATS] == prompts, "difference": in_transformers(load(folder), prompts, wanted)}
    for folder in sorted(case.glob("gguf-*")):
        found[folder.name] = in_llama_cpp(folder / "model.gguf", prompts, wanted)
    if "gguf-float32" in found and "gguf-q8_0" in found:
        found["isQuantizedAlike"] = bool(is_quantized_alike(case))
    if shutil.which("ollama"):
        found["ollama"] = in_ollama(case / "gguf-float16", tokenizer, prompts, wanted)
    return found


for name in sys.argv[1:]:
    print(json.dumps(compare(Path(name))), flush=True)
