// Prints a line for each kind of media among the fixtures: the hash of all samples that are read,
// and of one that is written as a file.
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { mediumNamed, loadDataset } from '@lockstep/data';
import { withOutput } from '@lockstep/outputs';

const fixtures = fileURLToPath(new URL('../fixtures', import.meta.url));
const folders = {
  music: { path: 'music' },
  sound: { path: 'data/sounds', include: 'tones.*' },
  video: { path: 'data/video', include: 'cleared.*' },
};

for (const [kind, { path, include }] of Object.entries(folders)) {
  const dataset = await loadDataset({
    path: join(fixtures, path),
    include,
    split: 'train',
    holdOut: 0,
    medium: { kind },
  });
  const [{ name, shape, dtype, medium: format }] = dataset.fields;
  const sample = new (dtype === 'uint8' ? Uint8Array : Int32Array)(
    shape.reduce((product, size) => product * size),
  );
  dataset.read(name, Uint32Array.of(0), new Uint8Array(sample.buffer));
  const { bytes } = await withOutput({ medium: mediumNamed(kind) }).output.encode(sample, format);
  console.log(
    kind,
    dataset.count,
    dataset.computeSha256(),
    createHash('sha256').update(bytes).digest('hex'),
  );
  dataset.close();
}
