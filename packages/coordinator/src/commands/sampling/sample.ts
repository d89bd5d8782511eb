/** `coordinator sample`: writes what a model generates. The same seed gives the same files. */
import { join } from 'node:path';
import { everyKindFlags, refuseCommand } from '@lockstep/outputs';
import {
  LockstepError,
  makeDirectory,
  openResultFiles,
  type OptionTable,
  systemErrorCode,
  writeFileUnflushed,
} from '@lockstep/shared';
import { modelTable } from '../trained/trained-run.ts';
import { readCommandFlags, samplingTable, withTrained } from '../trained/with-trained.ts';

const sampleTable = {
  ...samplingTable,
  ...modelTable,
  count: everyKindFlags.count,
} as const satisfies OptionTable;

const usage = {
  name: 'coordinator sample',
  synopsis: '[RUN] [OPTIONS]',
  positional: 'runDir',
  purpose:
    'Generates samples with a trained model. Images: a PNG of each, one of all, and their values in samples.npy. Numbers: a table, samples.csv. Texts: on standard output, and a file of each. Music, sound and video: a MIDI, WAV or GIF file of each, its image, and one file that plays several.',
  examples: [
    ['coordinator sample', 'images, numbers or a text of the newest run'],
    ['coordinator sample --run-dir runs/mine --count 100 --seed 1', 'a hundred other images'],
    ['coordinator sample --set guidance=3', 'clearer images from the same weights'],
    ['coordinator sample --class cat --count 16', 'cats, from a model of a folder with classes'],
    [
      "coordinator sample --prompt 'a red heart' --count 16",
      'hearts, from a model of images with captions',
    ],
    [
      'coordinator sample --path 4 --truncation 0.8',
      'an animation through four typical images, from stylegan',
    ],
    [
      "coordinator sample --prompt 'Where is my parcel?'",
      'the answer of a model that was fine-tuned on chats',
    ],
    ["coordinator sample --prompt 'Once upon' --length 500", 'a longer text'],
    ['coordinator sample --from tune.mid --length 2000', 'the continuation of a piece of music'],
    [
      'coordinator sample --from photo.png --count 16',
      'variations of an image; with --mask FILE, its white part is filled in',
    ],
  ],
} as const;

export async function sample(argv: readonly string[]): Promise<number> {
  const { options, flags } = await readCommandFlags('sample', argv, sampleTable, usage);
  const taken = { ...options, mayPrint: true, takesModelAlone: true };
  return withTrained(taken, async ({ kind, context, directoryIn }) => {
    const { model, seed, log } = context;
    if (kind === undefined) refuseCommand(model, undefined);
    const { noun, request, suffix, files, texts } = await kind.planSamples(context, flags);
    const { count } = request;
    log.info(
      `Sampling ${model.recipe.name} after step ${model.step}: count ${count}, seed ${seed}.`,
    );
    const directory = directoryIn('samples', suffix);
    await makeDirectory(directory).catch((error: Error) => {
      const reason = systemErrorCode(error.cause) ?? error.message;
      throw new LockstepError(
        'disk',
        `Cannot make the folder ${directory} for the samples (${reason}). Choose another with --to.`,
        { cause: error },
      );
    });
    // The default folder in a run is Lockstep's own, and needs no record of what it wrote there.
    const write =
      options.to === undefined && model.isWithoutRun !== true
        ? writeFileUnflushed
        : openResultFiles({ flag: '--to', log }).writeUnflushed;
    const { values, backend } = await model.generate({ sampleSeed: seed, ...request });
    if (texts?.(values) !== undefined) process.stdout.write('\n');
    for await (const [name, content] of files(values)) await write(join(directory, name), content);
    log.info(
      `${count === 1 ? 'A sample' : `${count} ${noun}`} in ${directory}, made by ${backend}.`,
    );
  });
}
