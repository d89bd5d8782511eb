/** Options of the commands that generate with a trained run, and their work with it. */
import { join, resolve } from 'node:path';
import {
  backendChoices,
  choice,
  commandFor,
  createLog,
  elementCount,
  errorTable,
  filePath,
  gridPictures,
  LockstepError,
  type Log,
  logLevels,
  type OptionTable,
  pictureGenerator,
  pictureInput,
  type Recipe,
  stopSignals,
  textGenerator,
  type ValuesOf,
  whole,
} from '@lockstep/shared';
import { fieldOf } from '@lockstep/data';
import { pictureShape } from '../../reporting/grid.ts';
import { stepName } from '../../storage/checkpoint/name.ts';
import { generateWith, type Generated, type GenerateRequest } from './generate.ts';
import {
  readTrainedRun,
  type TrainedRun,
  trainedRunTable,
  type TrainedRunRequest,
} from './trained-run.ts';

export const samplingTable = {
  ...trainedRunTable,
  seed: {
    default: 0,
    describe: "Each seed gives other samples. 0 gives those of the run's grids",
    check: whole(0, 2 ** 32 - 1),
  },
  backend: {
    default: 'auto',
    defaultDescription: 'that of the run',
    describe: 'What to compute with',
    check: choice(backendChoices),
  },
  to: {
    defaultDescription: 'a new one in the run directory',
    describe: 'Directory for the files',
    check: filePath,
  },
  logLevel: { default: 'info', describe: 'Least important lines to log', check: choice(logLevels) },
} as const satisfies OptionTable;

export interface Trained {
  readonly run: TrainedRun;
  readonly log: Log;
  /** Generates with the model of `run`, or describes images with that of `other`, a classifier. */
  readonly generate: (request: GenerateRequest, other?: TrainedRun) => Promise<Generated>;
  /**
   * Returns the directory for the command's files: --to, or a new one in this folder of the run.
   */
  readonly directoryIn: (folder: string, suffix?: string) => string;
}

/**
 * Reads a trained run and does `work` with its model. Resolves with the exit code when that is
 * done, or a signal asks the program to stop. `outputFor` says where log lines go; its recipe is
 * undefined until the run is read.
 */
export async function withTrained(
  options: ValuesOf<typeof samplingTable> & TrainedRunRequest,
  work: (trained: Trained) => Promise<void>,
  outputFor: (recipe: Recipe | undefined) => NodeJS.WriteStream = () => process.stdout,
): Promise<number> {
  const { seed, backend, logLevel, to } = options;
  let output = outputFor(undefined);
  const log = createLog({
    level: logLevel,
    destination: { write: (line) => output.write(line), isTTY: output.isTTY },
  });
  const signalled = stopSignals(log);
  const stop = signalled.then(({ reason }) => reason);
  const run = await readTrainedRun(options, (sentence) => log.info(sentence));
  output = outputFor(run.prepared.recipe);
  let generating: Promise<unknown> = Promise.resolve();
  const working = work({
    run,
    log,
    generate: (request, other = run) => {
      const generated = generateWith(other, request, { backend, log, logLevel, stop });
      generating = generated;
      return generated;
    },
    directoryIn(folder, suffix) {
      const name = `${stepName(run.checkpoint.cursor.step)}-seed-${seed}${suffix === undefined ? '' : `-${suffix}`}`;
      return resolve(to ?? join(run.path, folder, name));
    },
  });
  if (await Promise.race([working.then(() => true), stop.then(() => false)])) return 0;
  // Generation ends with an error, after its worker has ended and its files are removed.
  await generating.catch(() => {});
  const { code } = await signalled;
  return code === undefined ? 0 : errorTable[code].exitCode;
}

export type Layout = ReturnType<typeof layoutOf>;

/**
 * Size and value range of the pictures that a run draws. Throws `usage` for a recipe that draws no
 * pictures.
 */
export function layoutOf({ prepared: { recipe, dataset } }: TrainedRun, count: number) {
  const input = pictureInput(recipe);
  if (pictureGenerator(recipe) === undefined || input === undefined) {
    const why =
      recipe.generate === undefined
        ? 'has no generate'
        : textGenerator(recipe) === undefined
          ? 'generates numbers'
          : 'generates text';
    const advice =
      recipe.generate === undefined && recipe.evaluations !== undefined
        ? `To measure it on held-out data, train it with --evaluate-every epoch, and with --hold-out 0.1 if the data has no test split.${(recipe.predict ?? recipe.describe) ? ` '${commandFor('coordinator')} predict --data PATH' answers for new samples.` : ''}`
        : 'Give --run-dir a run that does.';
    throw new LockstepError(
      'usage',
      `The recipe '${recipe.name}' generates no images: it ${why}. ${advice}`,
    );
  }
  const { shape, range } = input.spec;
  const field = fieldOf(input, dataset);
  const isSame = field !== undefined && elementCount(field.shape) === elementCount(shape);
  return {
    count,
    shape: pictureShape(shape, isSame ? field.shape : squareOf(shape)),
    /** Values that black and white pixels have in the recipe. */
    range,
    gridCount: gridPictures(recipe),
  };
}

/** Guesses height and width of flat pictures, such as [784], whose data is gone: a square. */
function squareOf(shape: readonly number[]): readonly number[] {
  const side = Math.sqrt(elementCount(shape));
  return shape.length === 1 && Number.isInteger(side) ? [side, side] : shape;
}
