/**
 * The programs beside an exported model. They are short, to be copied from, and the same for every
 * model: example.json has the rest.
 */
import { resultRecordName } from '@lockstep/shared';
import { printRowInPython } from '../../common/csv-lines.ts';
import { tablePrograms } from '../exported-table.ts';
import type { ExportedFunction } from './functions.ts';

const python = `# Runs model.onnx on the inputs of example.json, and compares its outputs with those of Lockstep.
#   pip install onnxruntime && python run.py
import json, pathlib, sys
import numpy, onnxruntime

here = pathlib.Path(__file__).parent
example = json.loads((here / "example.json").read_bytes())
array = lambda t: numpy.array(t["data"], object if t["type"] == "string" else t["type"]).reshape(t["dims"])

session = onnxruntime.InferenceSession(here / "model.onnx")
outputs = session.run(list(example["outputs"]), {name: array(t) for name, t in example["inputs"].items()})

for (name, t), found in zip(example["outputs"].items(), outputs):
    agrees = found == array(t) if t["type"] == "string" else numpy.isclose(found, array(t), 0, t["tolerance"], equal_nan=True)
    print(f"{name} {list(found.shape)}: {found.ravel()[:4].tolist()}", "agrees with Lockstep" if agrees.all() else "DIFFERS")
    if not agrees.all():
        sys.exit(1)
`;

/** The part of the example program that Node and a browser share. `show` prints a line. */
const javascript = (
  model: string,
  show: string,
): string => `const session = await ort.InferenceSession.create(${model});
const inputs = Object.entries(example.inputs).map(([name, { type, data, dims }]) => [name, new ort.Tensor(type, data, dims)]);
const outputs = await session.run(Object.fromEntries(inputs));

for (const [name, { data, tolerance }] of Object.entries(example.outputs)) {
  const found = outputs[name];
  const agrees = data.every((wanted, at) => String(found.data[at]) === wanted || Math.abs(found.data[at] - wanted) <= tolerance);
  ${show}(\`\${name} [\${found.dims}]: \${found.data.slice(0, 4).join(', ')} \${agrees ? 'agrees with Lockstep' : 'DIFFERS'}\`);
  if (!agrees) throw new Error(\`\${name} differs from what Lockstep computes\`);
}`;

const node = `// Runs model.onnx on the inputs of example.json, and compares its outputs with those of Lockstep.
//   npm install --prefix . --ignore-scripts onnxruntime-node && node run.mjs
import { readFileSync } from 'node:fs';
import ort from 'onnxruntime-node';

const read = (name) => readFileSync(new URL(name, import.meta.url));
const example = JSON.parse(read('example.json'));
${javascript("read('model.onnx')", 'console.log')}
`;

const browser = `<!doctype html>
<!-- Runs model.onnx on the inputs of example.json, and compares its outputs with those of Lockstep. -->
<html lang="en">
<meta charset="utf-8">
<title>model.onnx</title>
<link rel="icon" href="data:,">
<p>In this folder: <code>npm install --prefix . onnxruntime-web &amp;&amp; python3 -m http.server</code></p>
<pre role="status"></pre>
<script type="module">
import * as ort from './node_modules/onnxruntime-web/dist/ort.wasm.min.mjs';

const show = (line) => document.querySelector('pre').append(\`\${line}\\n\`);
addEventListener('error', ({ message }) => show(message));
const example = await (await fetch('example.json')).json();
${javascript("'model.onnx'", 'show')}
</script>
</html>
`;

/** Turns a model's outputs into a row of cells for each sample. */
const answers = `answers = lambda outputs: zip(outputs[0], *(each.max(axis=1) for each in outputs[1:]))
names = [f"predicted_{session.get_outputs()[0].name}", "probability"][: len(session.get_outputs())]`;

/** Reads an image's file as training does, for the model's input `given`. */
const readPixels = `def pixels(path):
    image = ImageOps.exif_transpose(Image.open(path))
    if image.mode.startswith("I;16"):
        image = Image.fromarray((numpy.asarray(image) / 257).round().astype("uint8"))
    # What is transparent is white.
    image = Image.alpha_composite(Image.new("RGBA", image.size, "white"), image.convert("RGBA"))
    return numpy.atleast_3d(image.convert("L" if given.shape[3] == 1 else "RGB"))`;

const translation = `# Translates images, as 'coordinator predict' does, but each in one piece. Writes FOLDER/NAME.png.
#   pip install onnxruntime pillow && python predict.py FOLDER photos/*.jpg
import collections, hashlib, io, json, os, pathlib, sys
import numpy, onnxruntime
from PIL import Image, ImageOps

session = onnxruntime.InferenceSession(pathlib.Path(__file__).parent / "model.onnx")
(given,) = session.get_inputs()

${readPixels}

def translate(path):
    output = session.run(None, {given.name: pixels(path)[None]})[0][0]
    result = Image.fromarray(output[..., 0] if output.shape[2] == 1 else output)
    # The result keeps the input's transparency, colour profile, resolution and dates, and no other tags.
    source = ImageOps.exif_transpose(Image.open(path))
    alpha = source.convert("RGBA").getchannel("A")
    if alpha.getextrema()[0] < 255:
        size = json.loads(session.get_modelmeta().custom_metadata_map.get("inputSize", "{}"))
        alpha = ImageOps.fit(alpha, result.size) if size.get("isCropped") else alpha.resize(result.size)
        # The model has seen the image on white, which is taken out again.
        levels = numpy.asarray(alpha)[..., None]
        colours = 255 - (255.0 - output) * 255 / numpy.where(levels, levels, 255)
        result = Image.fromarray(numpy.dstack([colours.round().clip(0, 255).astype("uint8"), levels]))
    profile = source.info.get("icc_profile") or b""
    fits = profile[16:20] == (b"GRAY" if output.shape[2] == 1 else b"RGB ")
    exif, tags = Image.Exif(), source.getexif()
    if 0x0132 in tags:
        exif[0x0132] = tags[0x0132]
    if dates := {tag: value for tag, value in tags.get_ifd(0x8769).items() if 0x9003 <= tag <= 0x9012}:
        exif[0x8769] = dates
    file = io.BytesIO()
    result.save(file, "PNG", icc_profile=profile if fits else None, exif=exif, dpi=source.info.get("dpi"))
    return file.getvalue()

if len(sys.argv) < 3 or os.path.isfile(sys.argv[1]):
    sys.exit("Give the folder for the results first: python predict.py FOLDER photos/*.jpg")
folder = pathlib.Path(sys.argv[1])
paths = list(dict.fromkeys(pathlib.Path(os.path.abspath(each)) for each in sys.argv[2:]))
# Images with the same name keep their folders and endings in it: test-a.jpg.png.
stems = collections.Counter(path.stem.lower() for path in paths)
root = os.path.commonpath([path.parent for path in paths])
jobs = {}
for path in paths:
    name = path.stem if stems[path.stem.lower()] == 1 else "-".join(path.relative_to(root).parts)
    while name.lower() in jobs:
        name += "_"
    jobs[name.lower()] = path, folder / f"{name}.png"

# The folder has a record of its results, as 'coordinator predict' keeps it. Other files are never replaced.
record = folder / "${resultRecordName}"
lines = record.read_bytes().splitlines() if record.exists() else []
written = {(each["name"], each["sha256"]) for each in (json.loads(line) for line in lines if line.endswith(b'"}'))}
sha256 = lambda content: hashlib.sha256(content).hexdigest()
inputs = {path.resolve() for path in paths}
for path, to in jobs.values():
    if to.resolve() in inputs:
        sys.exit(f"{to} would be overwritten: give another folder.")
    if to.exists() and (to.name, sha256(to.read_bytes())) not in written and to.read_bytes() != translate(path):
        sys.exit(f"{to} would be overwritten, and is not an unchanged result: give another folder, or move it away.")

folder.mkdir(parents=True, exist_ok=True)
for path, to in jobs.values():
    content = translate(path)
    if (to.name, sha256(content)) not in written:
        with record.open("a") as file:
            file.write("\\n" + json.dumps({"name": to.name, "sha256": sha256(content)}))
    temporary = to.with_name(f".tmp-{to.name}")
    temporary.write_bytes(content)
    temporary.replace(to)
`;

const images = `# Predicts for images, as 'coordinator predict' does. The model crops and scales them itself.
#   pip install onnxruntime pillow && python predict.py photos/*.jpg
import pathlib, re, sys
import numpy, onnxruntime
from PIL import Image, ImageOps

session = onnxruntime.InferenceSession(pathlib.Path(__file__).parent / "model.onnx")
${answers}
(given,) = session.get_inputs()

${readPixels}

${printRowInPython}

print_row(["file", *names])
for path in sys.argv[1:]:
    print_row([path, *next(answers(session.run(None, {given.name: pixels(path)[None]})))])
`;

/** The programs for a model, by the names of their files. */
export function programsFor(reads: ExportedFunction['reads']): Record<string, string> {
  return {
    'run.py': python,
    'run.mjs': node,
    'index.html': browser,
    ...(reads === 'table'
      ? tablePrograms(answers)
      : reads && { 'predict.py': { images, translation }[reads] }),
  };
}
