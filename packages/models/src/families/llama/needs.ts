/** The `needs` of a recipe that trains an adapter on a model of the Llama family. */
import { maximumWeights, type Needs, type RecipeArguments, type Settings } from '@lockstep/shared';
import { adapterFor, bitsFor } from './adapt-llama.ts';
import { type LlamaConfig, parseLlamaConfig } from './config.ts';
import { trainedParameters, trainingBytes } from './memory.ts';

const configOf = ({ base }: Pick<RecipeArguments, 'base'>): LlamaConfig =>
  parseLlamaConfig(base?.config, 'The model of --init-from');
const lengthOf = ({ data }: RecipeArguments): number => data['tokens']?.shape[0] ?? 1;
const predictionsOf = (args: RecipeArguments): number =>
  args.data['targets']?.shape[0] ?? lengthOf(args);

/**
 * The needs of a recipe that uses `adaptLlama`: packed rows, and an estimate of its memory. They
 * read the settings `context` and `recompute`, and those of the adapter.
 *
 * @example
 * import { defineRecipe, type RecipeArguments, llamaNeeds, type Recipe } from 'lockstep';
 *
 * declare function recipeFor(given: RecipeArguments): Recipe;
 * export default defineRecipe(recipeFor, { rank: 8, context: 0, recompute: 'auto' }, llamaNeeds);
 */
export const llamaNeeds: Pick<Needs, 'packedRows' | 'halfPrecision' | 'memory'> = {
  halfPrecision: true,
  packedRows(args) {
    const config = configOf(args);
    checkSettings(args.settings, config);
    return { length: Number(args.settings['context']) || undefined, maximum: config.maxPositions };
  },
  memory: {
    recompute: 'recompute',
    bytes: (args, shard) =>
      trainingBytes(configOf(args), {
        ...shard,
        adapter: adapterFor(args.settings, configOf(args)),
        bits: bitsFor(args.settings),
        quantizedBytes: args.base?.quantizedBytes,
        length: lengthOf(args),
        predictions: predictionsOf(args),
        recompute: args.settings['recompute'] === 'true',
      }),
    summary(args) {
      const adapter = adapterFor(args.settings, configOf(args));
      const trained = trainedParameters(configOf(args), adapter).toLocaleString('en');
      const bits = bitsFor(args.settings);
      const base =
        args.base?.quantizedBytes === undefined
          ? bits && `, on a base in ${bits} bits`
          : ', on the base as its file has quantized it';
      return adapter.lora
        ? `LoRA of rank ${adapter.rank} trains ${trained} parameters${base ?? ''}.`
        : `All ${trained} parameters are trained.`;
    },
    savings,
  },
};

/** LoRA and fewer bits, each also with shorter rows. */
function savings(args: RecipeArguments): [flags: string, recipeArgs: RecipeArguments][] {
  const { settings, base } = args;
  const lean =
    settings['lora'] === false || Number(settings['rank']) > 8
      ? { ...('lora' in settings && { lora: true }), rank: 8 }
      : {};
  const fewerBits =
    base?.quantizedBytes === undefined
      ? [8, 4].filter((bits) => bits < Number(settings['bits']))
      : [];
  const changes: Settings[] = [lean, ...fewerBits.map((bits) => ({ ...lean, bits }))];
  const lengths = [undefined, ...[1024, 512, 256, 128].filter((length) => length < lengthOf(args))];
  return lengths.flatMap((context) =>
    changes.flatMap((change): [string, RecipeArguments][] => {
      const flags = Object.entries({ ...change, ...(context && { context }) }).map((each) =>
        each.join('='),
      );
      const changed = { ...args, settings: { ...settings, ...change } };
      return flags.length === 0
        ? []
        : [
            [
              `--set ${flags.join(' ')}`,
              context === undefined ? changed : withRowsOf(context, changed),
            ],
          ];
    }),
  );
}

function withRowsOf(length: number, args: RecipeArguments): RecipeArguments {
  const row = (size: number) => ({ shape: [size], dtype: 'int32' }) as const;
  return {
    ...args,
    data: {
      ...args.data,
      tokens: row(length),
      targets: row(Math.min(length, predictionsOf(args))),
    },
  };
}

/**
 * Checks a run's settings against the model's config. Throws a plain Error that begins with the
 * name of the setting.
 */
function checkSettings(settings: Settings, config: LlamaConfig): void {
  const {
    context = 0,
    lora,
    rank,
  } = settings as { readonly context?: number; readonly lora?: boolean; readonly rank?: number };
  if (
    context !== 0 &&
    !(Number.isInteger(context) && context >= 8 && context <= config.maxPositions)
  )
    throw new Error(
      `context must be a number of tokens from 8 to the model's ${config.maxPositions}, not ${context}`,
    );
  bitsFor(settings);
  const adapter = adapterFor(settings, config);
  const unknown = adapter.lora
    ? adapter.tokens?.find((token) => token >= config.vocabSize)
    : undefined;
  if (unknown !== undefined)
    throw new Error(
      `tokens names ${unknown}, but the model has only the tokens 0 to ${config.vocabSize - 1}`,
    );
  const trained = trainedParameters(config, adapter);
  const [setting, advice] =
    lora === false
      ? ['lora=false', 'Leave this setting out, to train LoRA']
      : [`rank=${rank}`, 'Lower this setting'];
  if (trained > maximumWeights)
    throw new Error(
      `${setting} would train ${trained} parameters, and the limit is ${maximumWeights}. ${advice}`,
    );
}
