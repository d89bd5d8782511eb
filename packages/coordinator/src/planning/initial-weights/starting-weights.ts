/** Reads the weights of `--init-from` for a run that starts at its beginning. */
import { isRemote, loadRecipe } from '@lockstep/models/core';
import { LockstepError, type Logger, type RecipeArguments, translationsOf } from '@lockstep/shared';
import { changedSources } from '../config-file.ts';
import { readEarlierRun } from '../fine-tuning/earlier-run.ts';
import type { PlanContext, PreparedRun } from '../plan.ts';
import type { RunRequest } from '../request.ts';
import { readRunMetadata } from '../run-metadata.ts';
import type { Axis } from './axes.ts';
import { baseNamedBy } from './bases.ts';
import type { InitialWeights } from './initial-weights.ts';
import { readWeights } from './read.ts';
import { changedAxes } from './recipe-axes.ts';
import type { InitSource } from './source.ts';

/** What opening a run needs of the result of planning. */
export type PlannedRun = RunRequest &
  PreparedRun & { readonly context: Pick<PlanContext, 'source' | 'isDryRun'> };

/** A dry run downloads no weights, and takes them to be as they were. */
const skipsWeights = ({ context: { source, isDryRun } }: PlannedRun): boolean =>
  isDryRun === true && source?.kind === 'published' && isRemote(source.nameOrPath);

/** Also warns of sources that differ from those of `--config`. */
export async function readNewWeights(
  planned: PlannedRun,
  log: Logger,
): Promise<InitialWeights | undefined> {
  const {
    origin: { base },
    context: { source },
  } = planned;
  const weights = skipsWeights(planned) ? undefined : await weightsOf(planned, log);
  if (base !== undefined) {
    // Another --init-from than the file's was chosen, so it needs no warning.
    const isChosen = source !== undefined && source.text !== base.file.initFrom;
    const start =
      isChosen || skipsWeights(planned)
        ? readRunMetadata(base.file).initialSha256
        : weights?.sha256;
    for (const sentence of changedSources(base, planned, start)) log.warn(sentence);
  }
  return weights;
}

/** Throws `resume-invalid` if the weights are not those that the run began with. */
export async function readResumedWeights(
  planned: PlannedRun,
  hasCheckpoint: boolean,
  log: Logger,
): Promise<InitialWeights | undefined> {
  const {
    origin: { base, resumes },
    context: { source },
  } = planned;
  const { initialSha256 } = readRunMetadata(base!.file);
  const recorded = base!.file.initFrom as string | undefined;
  const initFrom = source?.canonical ?? recorded;
  // With a checkpoint the source is not needed, and may be gone, unless a flag names another.
  if (skipsWeights(planned) || (hasCheckpoint && initFrom === recorded)) return undefined;
  const weights = await weightsOf(planned, log);
  if ((hasCheckpoint && weights === undefined) || weights?.sha256 === initialSha256) return weights;
  const remedy =
    initialSha256 === undefined
      ? 'began without --init-from: drop it'
      : `began with other weights than those of ${weights?.nameOrPath ?? initFrom}: restore them, give their location with --init-from`;
  throw new LockstepError(
    'resume-invalid',
    `${resumes} cannot be resumed: it ${remedy}, or start a new run.`,
  );
}

async function weightsOf(planned: PlannedRun, log: Logger): Promise<InitialWeights | undefined> {
  const {
    options: { initOptimizer },
    context: { source },
  } = planned;
  if (
    source === undefined ||
    baseNamedBy({ ...planned.plan, recipe: planned.recipe, source }) !== undefined
  )
    return undefined;
  const basePaths = Object.values(planned.plan.run.bases ?? {}).flatMap(({ files }) =>
    files.map(({ path }) => path),
  );
  // A predictor of a class or a number begins with the answers that the earlier one gave.
  const { recipe } = planned;
  const takesAverage =
    !initOptimizer && recipe.predict !== undefined && translationsOf(recipe).length === 0;
  const weights = await readWeights(
    source,
    Object.keys(planned.recipe.networks),
    log,
    initOptimizer,
    basePaths,
    takesAverage,
  );
  return { ...weights, axes: await axesOf(source, planned) };
}

/**
 * The classes, words and features that differ between the run whose weights are taken and the new
 * one.
 */
async function axesOf(
  source: InitSource,
  { recipe, plan: { recipeFile, run } }: PreparedRun,
): Promise<Axis[]> {
  const before = (await readEarlierRun(source))?.about.given;
  const args = run.recipe.given;
  if (before === undefined || args === undefined) return [];
  // The earlier run may lack some fields. A missing epsilon means that the run was not
  // private.
  const { epsilon: _, ...fallback } = args;
  const asBefore: RecipeArguments = {
    ...fallback,
    ...before,
    settings: { ...args.settings, ...before.settings },
  };
  const earlier = await loadRecipe(recipeFile ?? recipe.name, () => asBefore).catch(
    () => undefined,
  );
  return changedAxes({ recipe: earlier?.recipe, given: before }, { recipe, given: args });
}
