/** A trained model that generates for a program, by the plans of `coordinator sample`. */
import { Readable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import {
  checkOptionValues,
  LockstepError,
  type Recipe,
  type Settings,
  silentLogger,
  type Tf,
} from '@lockstep/shared';
import { everyKindFlags } from '../common/flags.ts';
import type { GeneratedImage, OutputKind } from '../common/output-kind.ts';
import type { StoredRun } from '../common/stored-run.ts';
import { prepareTexts } from '../text/sample.ts';
import { throwToProgram } from './program-syntax.ts';
import { trackRequests } from './requests.ts';
import { createSettingsChanger } from './sampling-settings.ts';
import { openTunedSampling } from './tuned-sampling.ts';

/** The flags of `coordinator sample`, with the same meanings. One that does not apply is refused. */
export interface GenerateOptions {
  /** Default 0. The same seed gives the same samples. */
  readonly seed?: number;
  /** Default 1. */
  readonly count?: number;
  /** The name or number of a class. */
  readonly class?: string | number;
  /** The caption of images, the beginning of a text, or the message of a chat. */
  readonly prompt?: string;
  readonly system?: string;
  readonly temperature?: number;
  readonly topK?: number;
  readonly topP?: number;
  readonly length?: number;
  readonly truncation?: number;
  readonly mix?: number;
  readonly path?: number;
  /** The path of a file to vary or continue. */
  readonly from?: string;
  readonly mask?: string;
  readonly strength?: number;
  /** Other settings of the recipe, as `--set` gives them: `{ guidance: 3 }`. */
  readonly settings?: Settings;
  /** Ends the request with an `AbortError`, after the token or the grid of samples that is under way. */
  readonly signal?: AbortSignal;
}

export interface Samples {
  /** Empty unless the model generates images. */
  readonly images: readonly GeneratedImage[];
  /** Empty unless the model generates text. */
  readonly texts: readonly string[];
  /** The model's numbers or tokens, one sample after the other. */
  readonly values: Float32Array;
  /** Encodes the files that `coordinator sample` writes, by name, such as `samples.csv` or `0.wav`. */
  files(): Promise<Map<string, Buffer>>;
}

export interface SampleGenerator {
  /** The step of its checkpoint. */
  readonly step: number;
  generate(options?: GenerateOptions): Promise<Samples>;
  /** Yields one text in pieces, as they come. Leaving the loop stops it, as `signal` does. */
  write(options?: Omit<GenerateOptions, 'count'>): AsyncIterable<string>;
  /** Waits for the requests that are under way, and frees the model. Later ones are refused. */
  dispose(): Promise<void>;
}

/** `settings`: those of the requests that do not give their own. */
export async function createGenerator(
  tf: Tf,
  run: StoredRun,
  kind: OutputKind,
  settings: Settings = {},
): Promise<SampleGenerator> {
  if (kind.printsSamples === true) await prepareTexts(run);
  const { model, dispose: freeRecipe } = await createSettingsChanger(tf, run)(settings);
  const sampling = openTunedSampling(tf, model);
  const { serve, dispose } = trackRequests('generator', () => [sampling.dispose(), freeRecipe()]);

  /** With `pieces`, the text is pushed there as it comes, until that is destroyed. */
  async function generate(options: GenerateOptions, pieces?: Readable): Promise<Samples> {
    const flags = flagsOf(options, kind, model.recipe);
    const { seed = 0 } = flags;
    const onText = pieces && ((text: string): void => void pieces.push(text));
    async function onProgress(share: number): Promise<void> {
      // Lets the program answer other requests meanwhile.
      if (share < 1) await setImmediate();
      if (options.signal?.aborted === true || pieces?.destroyed === true)
        throw Object.assign(
          new Error('The request was aborted.', { cause: options.signal?.reason }),
          {
            name: 'AbortError',
          },
        );
    }
    const { settings: own = {} } = options;
    const { plan, values } = await sampling.withSettings(own, async (tuned, draw) => {
      const context = { model: tuned, seed, log: silentLogger, onText, isUnlogged: true };
      const planned = await kind.planSamples(context, flags).catch(throwToProgram);
      if (options.signal?.aborted === true) await onProgress(0);
      const job = { sampleSeed: seed, ...planned.request, onProgress };
      return { plan: planned, values: await draw(job) };
    });
    return {
      images: plan.images?.(values) ?? [],
      texts: plan.texts?.(values) ?? [],
      values,
      async files() {
        const files = new Map<string, Buffer>();
        for await (const [name, content] of plan.files(values))
          files.set(name, Buffer.from(content));
        return files;
      },
    };
  }

  return {
    step: model.step,
    generate: (options = {}) => serve(() => generate(options)),
    write(options = {}) {
      // The text is written whether or not it is read, so a slow reader does not hold up `dispose`.
      const pieces = new Readable({ objectMode: true, read() {}, signal: options?.signal });
      // A reader gets the error from its loop. Without one, it must not end the program.
      pieces.on('error', () => {});
      serve(async () => {
        if (kind.printsSamples !== true)
          refuse(
            `The recipe '${model.recipe.name}' generates ${kind.name}, and no text: use generate().`,
          );
        if (((options as GenerateOptions).count ?? 1) !== 1)
          refuse('write() gives one text. For several, use generate({ count }).');
        return generate(options, pieces);
      }).then(
        () => pieces.push(null),
        (error: Error) => pieces.destroy(error),
      );
      return pieces;
    },
    dispose,
  };
}

function refuse(sentence: string): never {
  throw new LockstepError('usage', sentence);
}

/** Checks a request, which may come from a client, as a command line is checked. */
function flagsOf(
  options: GenerateOptions,
  kind: OutputKind,
  recipe: Recipe,
): { readonly seed?: number } {
  const table = { ...everyKindFlags, ...kind.flags.sample };
  if (typeof options !== 'object' || options === null || Array.isArray(options))
    refuse('A generator takes an object of options, such as { seed: 1 }.');
  const { signal: _, settings: __, ...given } = options;
  const named = Object.entries(given).filter(([, value]) => value !== undefined);
  for (const [name] of named)
    if (!Object.hasOwn(table, name))
      refuse(
        `'${name}' is no option for the ${kind.name} of the recipe '${recipe.name}'. It takes ${Object.keys(table).join(', ')}, settings.`,
      );
  const typed = {
    ...((given.mix ?? given.path) === undefined && { count: 1 }),
    ...Object.fromEntries(named),
    ...(typeof given.class === 'number' && { class: String(given.class) }),
  };
  return checkOptionValues(table, typed, (name) => name);
}
