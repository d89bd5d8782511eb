/**
 * A new run inherits recipe, options and settings from the run or adapter that `--init-from` names,
 * unless flags say otherwise.
 */
import { isAbsolute, join, resolve } from 'node:path';
import { z } from 'zod';
import {
  defaultsOf,
  exists,
  flagOf,
  LockstepError,
  type Needs,
  type Logger,
  type Settings,
  shellWord,
} from '@lockstep/shared';
import { bundledMnist } from '@lockstep/data/core';
import { formatFlags } from '../../options/advice.ts';
import {
  type Options,
  optionTable,
  readingOptions,
  selectingOptions,
} from '../../options/option-table.ts';
import { type Base, fileOptions, isSameRecipe } from '../../options/resolve-options.ts';
import { namesSet } from '../../options/settings.ts';
import { readBase } from '../../storage/lifecycle/survey.ts';
import { type RunMetadata, readRunMetadata } from '../run-metadata.ts';
import { chooseCode } from '../run-code/run-code.ts';
import type { InitSource } from '../initial-weights/source.ts';

/**
 * The topic of the decision that says what a run has inherited. Its value lists the settings among
 * that, for the stage after it.
 */
export const inheritedTopic = 'inherited';

export interface EarlierRun {
  /** Its directory or checkpoint, as `--init-from` names it. */
  readonly nameOrPath: string;
  readonly base: Base;
  readonly options: Options;
  readonly about: RunMetadata;
}

export interface EarlierStage {
  /** The settings with which the weights were trained. */
  readonly settings: Settings;
  /** The names of the settings that somebody chose, as opposed to the defaults of the recipe. */
  readonly chosen: readonly string[];
  /** Undefined for an adapter. */
  readonly run?: EarlierRun;
}

/**
 * Reads the config.json of the run that `--init-from` names. Undefined for other sources, and for
 * bare checkpoints.
 */
export async function readEarlierRun(source: InitSource): Promise<EarlierRun | undefined> {
  if (source.kind !== 'run' || source.name !== undefined) return undefined;
  const directory = resolve(source.directory);
  if (!(await exists(join(directory, 'config.json')))) return undefined;
  const base = await readBase(directory);
  const { nameOrPath } = source;
  return { nameOrPath, base, options: fileOptions(base), about: readRunMetadata(base.file) };
}

export async function readEarlierStage(source: InitSource): Promise<EarlierStage | undefined> {
  if (source.kind === 'adapter') {
    const { settings } = source.adapter;
    return { settings, chosen: Object.keys(settings) };
  }
  const run = await readEarlierRun(source);
  if (run === undefined) return undefined;
  const { options, about } = run;
  const inherited =
    z
      .array(z.string())
      .safeParse(about.data?.decisions.find(({ topic }) => topic === inheritedTopic)?.value).data ??
    [];
  return {
    run,
    settings: about.given?.settings ?? {},
    chosen: [...inherited, ...namesSet(options)],
  };
}

/**
 * The options of a new run, with the recipe and the data of the earlier one, and how that was read.
 * `isRepeat`: the options are from a run's config.json, in which no data means MNIST.
 */
export async function inheritOptions(
  options: Options,
  source: InitSource | undefined,
  log: Logger,
  isRepeat = false,
): Promise<Options> {
  if (source === undefined) return options;
  const run = await readEarlierRun(source);
  if (run === undefined) return options;
  let earlier = run.options;
  const takesData = options.data === undefined && earlier.data !== undefined && !isRepeat;
  if (takesData) checkDataIsMeant(options, earlier, source);
  if (earlier.epsilon !== undefined && options.epsilon === undefined)
    log.info(
      `The run ${source.text} was private, and this one is not: its model has no privacy guarantee for ${options.data ?? 'MNIST'}.`,
    );
  const isSamePlace =
    takesData || (options.data !== undefined && resolve(options.data) === earlier.data);
  const names = [
    'recipe',
    ...(takesData ? (['data', ...selectingOptions] as const) : []),
    ...(isSamePlace ? readingOptions : []),
  ] as const;
  const defaults = defaultsOf(optionTable);
  const taken = names.filter(
    (name) => options[name] === defaults[name] && earlier[name] !== defaults[name],
  );
  const replaced = Object.fromEntries(
    (['recipe', 'data'] as const)
      .filter((name) => !taken.includes(name))
      .map((name) => [name, true]),
  );
  const { base, remark } = await chooseCode(run.base, replaced, false);
  if (remark !== undefined) log.info(remark);
  earlier = fileOptions(base);
  for (const name of taken) {
    if (name !== 'recipe' && name !== 'data') continue;
    const nameOrPath = earlier[name]!;
    if (!isAbsolute(nameOrPath) || (await exists(nameOrPath))) continue;
    const flag = flagOf(name);
    throw new LockstepError(
      `${name}-invalid`,
      `The run ${source.text} has ${flag} ${nameOrPath}, which no longer exists: give its new location, or another, with ${flag}.`,
    );
  }
  const inherited = Object.fromEntries(taken.map((name) => [name, earlier[name]!]));
  if (taken.length > 0) log.info(describeInherited(source, inherited));
  return { ...options, ...inherited };
}

/** Throws `usage` if a run without `--data` must not simply take that of the earlier run. */
function checkDataIsMeant(
  { recipe, epsilon }: Options,
  earlier: Options,
  source: InitSource,
): void {
  const same = `--data ${shellWord(earlier.data!)}`;
  if (earlier.epsilon !== undefined && epsilon === undefined)
    throw new LockstepError(
      'usage',
      `The run ${source.text} was private, and this one would train on its data without privacy. Give --data with other data, and --epsilon if that is private too. If the new model may reveal the first run's samples, give ${same}.`,
    );
  if (!isSameRecipe(recipe, earlier.recipe))
    throw new LockstepError(
      'usage',
      `The run ${source.text} has another recipe, so this one does not inherit its data. Give ${same} for the same data, or --data ${shellWord(bundledMnist())} for MNIST.`,
    );
}

export function describeInherited(
  { nameOrPath }: Pick<EarlierRun, 'nameOrPath'>,
  inherited: Partial<Options>,
): string {
  return `As in the run ${nameOrPath}: ${formatFlags(inherited)}.`;
}

/**
 * The earlier stage's values for settings of the recipe: those that were chosen and, for the same
 * built-in recipe, all, since a release may have changed a default. A default in a user's file is
 * their choice. `differing`: settings with other values, which nobody has asked for.
 */
export function inheritSettings(
  earlier: EarlierStage,
  options: Pick<Options, 'recipe' | 'set'>,
  defaults: Settings,
  needs: Needs,
): { readonly settings: Settings; readonly differing: readonly string[] } {
  const { recipe } = earlier.run?.options ?? {};
  const isSameBuiltIn =
    recipe !== undefined && !isAbsolute(recipe) && recipe === options.recipe?.toLowerCase();
  // Memory is a matter of the machine, and a table's target is found by its column.
  const decided = [
    ...namesSet(options),
    needs.memory?.recompute,
    earlier.run?.about.given?.target && needs.target,
  ];
  const former = recipe === options.recipe || isSameBuiltIn ? needs.formerSettings : undefined;
  const others = Object.entries({ ...former, ...earlier.settings } as Settings).filter(
    ([name, value]) =>
      typeof defaults[name] === typeof value && defaults[name] !== value && !decided.includes(name),
  );
  const isTaken = ([name]: readonly [string, unknown]): boolean =>
    isSameBuiltIn ||
    earlier.chosen.includes(name) ||
    !(name in earlier.settings) ||
    name === needs.untrainedTokens;
  return {
    settings: Object.fromEntries(others.filter(isTaken)),
    differing: others.filter((each) => !isTaken(each)).map(([name]) => name),
  };
}
