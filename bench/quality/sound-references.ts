/**
 * Writes what generated sounds are compared with, as WAV in folders by class: `resynthesized`
 * recordings, which went through their spectrograms as generated sounds do, and the `baseline` of
 * `coordinator evaluate`. Arguments: DATA, with train/CLASS/ and test/CLASS/, and OUT.
 */
import { join } from 'node:path';
import { listFiles } from '../../packages/data/src/common/file-list.ts';
import type { Sample } from '../../packages/data/src/media/medium.ts';
import { chooseFormat } from '../../packages/data/src/media/sound/infer-format.ts';
import { sound } from '../../packages/data/src/media/sound/sound.ts';
import { writeFiles } from '../../packages/data/src/testing.ts';
import type { Samples } from '../../packages/outputs/src/media/media-output.ts';
import { sound as output } from '../../packages/outputs/src/sound/index.ts';
import { baseline } from '../../packages/outputs/src/sound/scores.ts';

const [data, out] = process.argv.slice(2) as [string, string];
const reader = await sound.loadReader();
const { files } = await listFiles(data);
const filesOf = (split: string) =>
  files.filter(({ name }) => name.startsWith(`${split}/`) && sound.reads(name));
const classOf = ({ name }: { readonly name: string }): string => name.split('/')[1]!;
const classes = [...new Set(filesOf('train').map(classOf))];
const { format } = await chooseFormat(filesOf('train'), sound.settings);

async function read(split: string): Promise<Samples> {
  const set = { samples: [] as Sample[], labels: [] as number[] };
  for (const file of filesOf(split))
    for await (const record of reader.records(file, format, () => {})) {
      set.samples.push(record);
      set.labels.push(classes.indexOf(classOf(file)));
    }
  return set;
}

async function write(name: string, { samples, labels }: Samples, every: number): Promise<void> {
  for (let index = 0; index < samples.length; index += every)
    await writeFiles(join(out, name), {
      [`${classes[labels[index]!]}/${index}.wav`]: (await output.encode(samples[index]!, format))
        .bytes,
    });
}

const references = { training: await read('train'), heldOut: await read('test') };
await write('resynthesized-test', references.heldOut, 1);
await write('resynthesized-train', references.training, 5);
await write('baseline', baseline(references, format), 3);
