/**
 * `coordinator sample`: what a trained model draws or writes, as files. The same seed gives the
 * same pictures and texts.
 */
import { join } from 'node:path';
import { generatedMedium, type RecipeMedium } from '@lockstep/data';
import {
  checkGiven,
  defaultsOf,
  flagOf,
  LockstepError,
  type Log,
  makeDirectory,
  maximumWritten,
  type OptionTable,
  parseCommandLine,
  pictureGenerator,
  pictureInput,
  real,
  type Recipe,
  text,
  textFormat,
  textGenerator,
  defaultSamplingOptions,
  type ValuesOf,
  whole,
  writeFileAtomically,
} from '@lockstep/shared';
import { joinTexts, tokenizerOfRun } from '../../reporting/texts.ts';
import type { GenerateRequest } from '../trained/generate.ts';
import { samplingTable, layoutOf, type Trained, withTrained } from '../trained/with-trained.ts';
import { answersOf } from './sample-answers.ts';
import { type Files, numberFiles, pictureFiles, textFiles } from './sample-files.ts';
import { editingOf, fromTable } from './sample-from.ts';
import { mediaSamplesOf, optionsOfMedia } from './sample-media.ts';
import { styledOf, stylesTable } from './sample-styles.ts';
import type { TrainedRun } from '../trained/trained-run.ts';
import { inName } from './suffix.ts';
import { wantedOf } from './wanted.ts';

const sampleTable = {
  ...samplingTable,
  count: {
    defaultDescription: '64 images, 1000 rows of numbers, one text, or some to play',
    describe: 'Number of samples',
    check: whole(1, 50_000),
  },
  class: {
    defaultDescription: 'eight of each class in turn',
    describe: 'For samples of several classes: name or number of the class to generate',
    placeholder: 'CLASS',
    check: text,
  },
  prompt: {
    describe:
      'For images learned with captions: what to generate. For chats: the message. For text: the beginning',
    check: (flag: string, value: unknown): string => (value === '' ? value : text(flag, value)),
  },
  ...stylesTable,
  system: {
    defaultDescription: 'the one that all chats of the data have',
    describe: 'For chats: the system prompt',
    check: (flag: string, value: unknown): string => (value === '' ? value : text(flag, value)),
  },
  ...fromTable,
  temperature: {
    default: defaultSamplingOptions.temperature,
    describe:
      'For text and music: higher is more random; 0 always takes the likeliest token, as one answer in a chat does by default',
    check: real(0, 100),
  },
  topK: {
    default: defaultSamplingOptions.topK,
    describe: 'For text and music: choose each token among this many of the likeliest',
    check: whole(1, 2 ** 31),
  },
  topP: {
    default: 1,
    describe:
      'For text and music: and among the fewest of those whose probabilities add up to this share',
    check: real(0, 1),
  },
  length: {
    default: defaultSamplingOptions.length,
    describe: 'For text: most tokens to generate. For music: tokens to generate',
    check: whole(1, maximumWritten),
  },
} as const satisfies OptionTable;

/** Options that apply only to some kinds of samples, each with these kinds. */
const kindsByOption = {
  class: ['images'],
  prompt: ['images', 'texts', 'answers'],
  from: ['images'],
  mask: ['images'],
  strength: ['images'],
  system: ['answers'],
  temperature: ['texts', 'answers'],
  topK: ['texts', 'answers'],
  topP: ['texts', 'answers'],
  length: ['texts', 'answers'],
} as const satisfies Readonly<Partial<Record<keyof typeof sampleTable, readonly Kind[]>>>;

type SampleOptions = ValuesOf<typeof sampleTable>;

const usage = {
  name: 'coordinator sample',
  purpose:
    'Generates samples with a trained model. Images: a PNG of each, one of all, and their values in samples.npy. Numbers: a table, samples.csv. Texts: on standard output, and a file of each. Music, sound and video: a MIDI, WAV or GIF file of each, its image, and one file that plays several.',
  examples: [
    ['coordinator sample', 'images, numbers or a text of the newest run'],
    ['coordinator sample --run-dir runs/mine --count 100 --seed 1', 'a hundred other images'],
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
  const typed = checkGiven(sampleTable, await parseCommandLine(argv, sampleTable, usage));
  const options = { ...defaultsOf(sampleTable), ...typed };
  // Standard output is for texts alone.
  const outputFor = (recipe: Recipe | undefined) =>
    recipe === undefined || (textGenerator(recipe) && !generatedMedium(recipe))
      ? process.stderr
      : process.stdout;
  const work = async (trained: Trained): Promise<void> => {
    const { run, log, generate, directoryIn } = trained;
    const { recipe } = run.prepared;
    const media = generatedMedium(recipe);
    const { what, request, suffix, files } = await (media === undefined
      ? withEditing(run, options, typed, log)
      : ofMedia(run, media, typed, log));
    log.info(
      `Sampling ${recipe.name} after step ${run.checkpoint.cursor.step}: count ${request.count}, seed ${options.seed}.`,
    );
    const { values, backend } = await generate({ pictureSet: options.seed, ...request });
    const made = files(values);
    const directory = directoryIn('samples', suffix);
    await makeDirectory(directory);
    for await (const [name, content] of made)
      await writeFileAtomically(join(directory, name), content);
    log.info(
      `${request.count === 1 ? 'A sample' : `${request.count} ${what}`} in ${directory}, made by ${backend}.`,
    );
  };
  return withTrained(options, work, outputFor);
}

type Kind = 'images' | 'rows of numbers' | 'texts' | 'answers';

interface Samples<What = string> {
  readonly what: What;
  readonly request: GenerateRequest;
  /** Class or caption of the samples, for the end of their directory's name. */
  readonly suffix?: string | undefined;
  readonly files: (generated: Float32Array) => Files;
}

async function ofMedia(
  run: TrainedRun,
  media: RecipeMedium,
  typed: Partial<SampleOptions>,
  log: Log,
): Promise<Samples> {
  const { recipe } = run.prepared;
  const what = `${media.medium.nouns.sample}s`;
  const applying: readonly string[] = [
    ...Object.keys(samplingTable),
    'count',
    ...(await optionsOfMedia(recipe, media)),
  ];
  const other = Object.keys(typed).find((name) => !applying.includes(name));
  if (other !== undefined)
    throw new LockstepError(
      'usage',
      `${flagOf(other)} is not for the ${what} that the recipe '${recipe.name}' makes. Drop it.`,
    );
  return { what, ...(await mediaSamplesOf(run, media, typed, log)) };
}

async function withEditing(
  run: TrainedRun,
  options: SampleOptions,
  typed: Partial<SampleOptions>,
  log: Log,
): Promise<Samples> {
  const isRandom = ['temperature', 'seed', 'topP'].some((name) => name in typed);
  const { what, request, suffix, files } = await samplesOf(run, options, log, isRandom);
  for (const [name, kinds] of Object.entries(kindsByOption))
    if (name in typed && !(kinds as readonly string[]).includes(what))
      throw new LockstepError(
        'usage',
        `${flagOf(name)} is for ${kinds.join(' and ')}, and the recipe '${run.prepared.recipe.name}' makes ${what}. Drop it.`,
      );
  const editing = await editingOf(run, options);
  return {
    what,
    files,
    request: { ...request, ...editing?.request },
    suffix: [suffix, editing?.suffix].filter(Boolean).join('-') || undefined,
  };
}

/** `isRandom`: whether a seed, a temperature or a top-p was asked for. */
async function samplesOf(
  run: TrainedRun,
  options: SampleOptions,
  log: Log,
  isRandom: boolean,
): Promise<Samples<Kind>> {
  const { recipe } = run.prepared;
  const styled = styledOf(recipe, options);
  const decode = textGenerator(recipe)?.decode;
  if (decode !== undefined) {
    const { count = 1, prompt = '', system, topK, topP, length } = options;
    const temperature = decode.isChat && count === 1 && !isRandom ? 0 : options.temperature;
    return {
      what: decode.isChat ? 'answers' : 'texts',
      ...(await answersOf(run, { count, prompt, system, temperature, topK, topP, length })),
    };
  }
  if (textGenerator(recipe) !== undefined) {
    const { count = 1, prompt = '', temperature, topK, topP, length } = options;
    const { writing, texts } = textFormat(recipe, await tokenizerOfRun(run.path), {
      prompt,
      temperature,
      topK,
      topP,
      length,
    });
    const files = (tokens: Float32Array): Files => {
      const written = texts(tokens);
      process.stdout.write(joinTexts(written));
      return textFiles(written);
    };
    return { what: 'texts', request: { count, writing }, files };
  }
  if (pictureGenerator(recipe) !== undefined && pictureInput(recipe) === undefined) {
    const { count = 1000 } = options;
    return {
      what: 'rows of numbers',
      request: { count },
      files: (values) => numberFiles(values, count, recipe),
    };
  }
  const { count = styled?.count ?? 64, prompt, class: className } = options;
  const layout = layoutOf(run, count);
  const pictureClass = wantedOf(recipe, options, log);
  const named = inName(prompt ?? className ?? '');
  const suffix = [named, styled?.suffix].filter(Boolean).join('-') || undefined;
  const request = { count, pictureClass, styling: styled?.styling };
  return {
    what: 'images',
    request,
    suffix,
    files: (pictures) => (styled?.files ?? pictureFiles)(pictures, layout),
  };
}
