"""`python command_peers.py ROW OUTPUT SIZE [PATH...]` does what a row of bench/command-rows.ts does, as a user of Python would.

Imports count towards a command's time, so each peer imports only what it needs.
"""
import glob
import json
import os
import sys
import time

THREADS = len(os.sched_getaffinity(0))
# As in bench/command-functions.mjs.
WARM_UP_SECONDS = 0.5
MEASURED_SECONDS = 1
# The side of the images that Lockstep gives to a ResNet.
RESNET_SIDE = 128


def open_session(exported):
    import onnxruntime

    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = THREADS
    return onnxruntime.InferenceSession(f"{exported}/model.onnx", options)


def load_torch():
    import torch

    torch.set_num_threads(THREADS)
    torch.set_grad_enabled(False)
    return torch


def read_table(path):
    import numpy

    types = [*((f"x{index}", "f4") for index in range(8)), ("city", "U12"), ("churn", "U3")]
    return numpy.loadtxt(path, types, delimiter=",", skiprows=1, ndmin=1)


def feed_table(session, table):
    import numpy

    return {each.name: numpy.asarray(table[each.name], object if "string" in each.type else "f4") for each in session.get_inputs()}


def read_photos(paths, side):
    """Crops the middle of each photo to a square, and scales it."""
    import numpy
    from PIL import Image

    def read(path):
        image = Image.open(path)
        left = (image.width - image.height) // 2
        return image.resize((side, side), Image.BOX, (left, 0, left + image.height, image.height))

    return numpy.stack([numpy.asarray(read(path)) for path in paths])


def draw_digits(session, count):
    import numpy

    (noise,) = session.get_inputs()
    sizes = [min(100, count - start) for start in range(0, count, 100)]
    batches = [session.run(None, {noise.name: numpy.random.randn(size, noise.shape[1]).astype("f4")})[0] for size in sizes]
    return numpy.concatenate(batches).reshape(count, 28, 28)


def build_resnet(torch, layers):
    """A ResNet whose batch normalization is folded into its convolutions."""
    nn = torch.nn

    class Block(nn.Module):
        def __init__(self, inputs, outputs):
            super().__init__()
            stride = outputs // inputs
            self.main = nn.Sequential(nn.Conv2d(inputs, outputs, 3, stride, 1), nn.ReLU(), nn.Conv2d(outputs, outputs, 3, 1, 1))
            self.skip = nn.Identity() if stride == 1 else nn.Conv2d(inputs, outputs, 1, stride)

        def forward(self, x):
            return (self.main(x) + self.skip(x)).relu()

    widths = [width for width in (64, 128, 256, 512) for _ in range((layers - 2) // 8)]
    stem = [nn.Conv2d(3, 64, 7, 2, 3), nn.ReLU(), nn.MaxPool2d(3, 2, 1)]
    return nn.Sequential(*stem, *map(Block, [64, *widths], widths), nn.AdaptiveAvgPool2d(1), nn.Flatten())


def build_sequence_task(count):
    """Returns a function that gives the logits of an LSTM for `count` sequences, in batches of 32."""
    torch = load_torch()
    lstm = torch.nn.LSTM(16, 64, batch_first=True)
    dense = torch.nn.Linear(64, 10)
    x = torch.rand(count, 20, 16)
    return lambda: torch.cat([dense(lstm(batch)[0][:, -1]) for batch in x.split(32)])


def print_time_of(call):
    def time_calls(seconds):
        start, processor_start, calls = time.perf_counter(), time.process_time(), 0
        while time.perf_counter() - start < seconds:
            call()
            calls += 1
        return {"clockSeconds": (time.perf_counter() - start) / calls, "processorSeconds": (time.process_time() - processor_start) / calls}

    call()
    time_calls(WARM_UP_SECONDS)
    print(json.dumps(time_calls(MEASURED_SECONDS)))


def predict_rows(output, _, exported, data):
    session = open_session(exported)
    names, probabilities = session.run(None, feed_table(session, read_table(data)))
    with open(data) as source, open(output, "w") as file:
        rows = zip(source.read().splitlines()[1:], names, probabilities.max(1).tolist())
        file.writelines(f"{line},{name},{probability:.7g}\n" for line, name, probability in rows)


def predict_photos(output, _, exported, data):
    session = open_session(exported)
    paths = glob.glob(f"{data}/*/*.jpg")
    with open(output, "w") as file:
        for start in range(0, len(paths), 8):
            batch = paths[start : start + 8]
            names, probabilities = session.run(None, {session.get_inputs()[0].name: read_photos(batch, RESNET_SIDE)})
            file.writelines(f"{path},{name},{probability:.7g}\n" for path, name, probability in zip(batch, names, probabilities.max(1)))


def predict_translation(output, _, exported, data):
    import numpy
    from PIL import Image

    session = open_session(exported)
    os.mkdir(output)
    for path in glob.glob(f"{data}/*/*.jpg"):
        (images,) = session.run(None, {session.get_inputs()[0].name: numpy.asarray(Image.open(path))[None]})
        Image.fromarray(images[0]).save(f"{output}/{os.path.basename(path)}", quality=95)


def sample_digits(output, count, exported):
    """A PNG of each digit, one of all at twice their size, and an array."""
    import numpy
    from PIL import Image

    digits = draw_digits(open_session(exported), count)
    os.mkdir(output)
    for index, digit in enumerate(digits):
        Image.fromarray(digit).save(f"{output}/{index}.png")
    grid = digits.reshape(-1, 100, 28, 28).swapaxes(1, 2).reshape(-1, 2800)
    Image.fromarray(grid.repeat(2, 0).repeat(2, 1)).save(f"{output}/all.png")
    numpy.save(f"{output}/samples.npy", digits.astype("f4"))


def sample_text(_, length):
    """As nanoGPT does, it computes the whole window for each token."""
    torch = load_torch()
    from gpt_network import CONTEXT, Transformer

    model = Transformer()
    tokens = [10]
    for _ in range(length):
        window = torch.tensor([tokens[-CONTEXT:]])
        features = model.blocks(model.tokens(window) + model.positions.weight[: window.shape[1]])
        logits, likeliest = (model.norm(features[0, -1]) @ model.tokens.weight.T).topk(40)
        tokens.append(likeliest[(logits / 0.8).softmax(0).multinomial(1)].item())
    print(bytes(tokens))


def evaluate_digits(_, count, exported, mnist):
    """The arithmetic of the Parzen estimate, the nearest training images, FID, KID, precision and recall."""
    import numpy

    torch = load_torch()
    resnet = build_resnet(torch, 18).to(memory_format=torch.channels_last)

    def features_of(digits):
        enlarged = torch.nn.functional.interpolate(digits.view(-1, 1, 28, 28).float(), RESNET_SIDE, mode="bilinear")
        return resnet(enlarged.expand(-1, 3, -1, -1).contiguous(memory_format=torch.channels_last)).double()

    real, made = (
        torch.from_numpy(pixels).view(-1, 784).double() / 255
        for pixels in (numpy.fromfile(mnist, "u1", offset=16), draw_digits(open_session(exported), count))
    )
    for batch in real[: 1000 + count].split(1000):
        (-torch.cdist(batch, made) ** 2).logsumexp(1)
    torch.cdist(made[:200], real).min(1)
    made, real = (torch.cat([features_of(batch) for batch in digits[:1000].split(20)]) for digits in (made, real))
    for x, y in (made, real), (real[::2], real[1::2]):
        torch.linalg.eigvals(x.T.cov() @ y.T.cov())
        for left, right in (x, x), (y, y), (x, y):
            ((left @ right.T / 512 + 1) ** 3).mean()
    for left, right in (made, made), (real, real), (made, real):
        torch.cdist(left, right).topk(4, largest=False)


def export_onnx(output, layers):
    """Traces and saves the graph, which is the first half of `torch.onnx.export`."""
    torch = load_torch()
    program = torch.export.export(build_resnet(torch, layers), (torch.rand(4, 3, RESNET_SIDE, RESNET_SIDE),))
    torch.export.save(program, f"{output}.pt2")


def train_table(_output, _size, data):
    """Reads and encodes the table, and takes the gradient of a linear model."""
    import numpy

    torch = load_torch()
    table = read_table(data)
    x = numpy.stack([table[f"x{index}"] for index in range(8)], 1)
    x = torch.from_numpy((x - x.mean(0)) / x.std(0))
    city, churn = (torch.from_numpy(numpy.unique(table[name], return_inverse=True)[1]) for name in ("city", "churn"))
    with torch.enable_grad():
        logits = torch.nn.Linear(8, 2)(x[:256]) + torch.nn.Embedding(30, 2)(city[:256])
        torch.nn.functional.cross_entropy(logits, churn[:256]).backward()


def train_photos(_output, _size, data):
    """Reads and scales the photos, and takes the gradient of one convolution."""
    torch = load_torch()
    x = torch.from_numpy(read_photos(glob.glob(f"{data}/*/*.jpg"), 32))
    with torch.enable_grad():
        torch.nn.Conv2d(3, 32, 3)(x[:128].permute(0, 3, 1, 2) / 255).mean().backward()


def inspect_chats(_output, _size, model, data):
    """What `apply_chat_template` of transformers does, without its long import. Needs tokenizers 1."""
    import jinja2
    import tokenizers

    with open(f"{model}/tokenizer_config.json") as config, open(data) as chats:
        template = jinja2.Template(json.load(config)["chat_template"])
        texts = [template.render(json.loads(line)) for line in chats]
    tokenizer = tokenizers.Tokenizer.from_file(f"{model}/tokenizer.json").compile()
    print(sum(map(len, tokenizer.encode_batch(texts))))


def exported_predict(_output, _size, exported, data):
    import pandas

    session = open_session(exported)
    table = pandas.read_csv(data)
    names, probabilities = session.run(None, feed_table(session, table))
    table.assign(prediction=names, probability=probabilities.max(1)).to_csv(sys.stdout, index=False)


def load_predictor(_output, _size, exported, data):
    session = open_session(exported)
    feed = feed_table(session, read_table(data))
    print_time_of(lambda: session.run(None, feed))


def load_generator(_, count, exported):
    session = open_session(exported)
    print_time_of(lambda: draw_digits(session, count))


def script_predict(_, count):
    logits = build_sequence_task(count)
    print_time_of(lambda: logits().softmax(1))


def script_evaluate(_, count):
    torch = load_torch()
    logits = build_sequence_task(count)
    y = torch.full((count, 10), 0.1)
    print_time_of(lambda: torch.nn.functional.cross_entropy(logits(), y).item())


row, output, size, *paths = sys.argv[1:]
globals()[row.replace("-", "_")](output, int(size), *paths)
