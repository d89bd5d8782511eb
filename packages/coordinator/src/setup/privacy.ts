/**
 * Plans a private run (`--epsilon`): refuses what cannot be private, chooses the noise, and says
 * what the guarantee does not cover.
 */
import { join, resolve } from 'node:path';
import {
  LockstepError,
  manualPage,
  type Privacy,
  type Recipe,
  type RunSettings,
  sha256,
} from '@lockstep/shared';
import { readsIndependently, type DataDecisions } from '@lockstep/data';
import type { Options } from '../options/option-table.ts';
import type { ConfigFile } from '../options/resolve-options.ts';
import type { PlannedPhase } from '../training/core/plan.ts';
import type { OpenData } from '../training/data/open-data.ts';
import { createAccountant, noiseMultiplierFor } from '../training/privacy/accountant.ts';
import { createPoissonSampler } from '../training/privacy/mechanism.ts';
import { deriveKey } from '../training/privacy/secure-random.ts';
import { epsilonAfter, privateRounds } from '../training/privacy/spent.ts';
import { partsOf } from './initial-weights/read.ts';
import { type About, aboutOf } from './config-file.ts';
import type { Secret } from '../storage/run/privacy-secret.ts';
import { readRunConfig } from '../storage/run/run-directory.ts';

interface Planned {
  readonly run: RunSettings;
  readonly recipe: Recipe;
  readonly phases: readonly PlannedPhase[];
  readonly totalSteps: number;
  readonly dataset: Pick<OpenData, 'count' | 'expectedCount' | 'sha256' | 'chats' | 'fileMarks'>;
}

/** How the key of a run follows from its secret. Neither field tells anything of the secret. */
export interface KeyFacts {
  /**
   * A hash of the run's settings: runs that share a secret and differ in anything have independent
   * batches and noise.
   */
  readonly salt: string;
  /** Tells whether a resumed run has the secret and the options that it began with. */
  readonly check: string;
}

function refuse(sentence: string): never {
  throw new LockstepError('usage', sentence);
}

/** `--delta`, or else a power of ten below one over the number of samples. */
export function deltaOf({ delta }: Pick<Options, 'delta'>, samples: number): number {
  if (delta === undefined) return Number(`1e-${Math.max(5, String(samples).length)}`);
  if (delta * samples >= 1)
    refuse(
      `--delta ${delta} would allow a model to give away some of the ${samples} samples whole. Take one below 1 / ${samples}, or drop it.`,
    );
  return delta;
}

/**
 * The settings of privacy of a new run, with the least noise that keeps its budget. Throws `usage`.
 */
async function planPrivacy(
  options: Options,
  planned: Planned,
  statisticsNoise: number | undefined,
): Promise<Privacy | undefined> {
  const { run, phases, totalSteps, dataset } = planned;
  const { batchSize } = run;
  const { epsilon, maxGradNorm = 1 } = options;
  if (epsilon === undefined) return undefined;
  checkRecipe(planned);
  await checkInitialWeights(options, planned);
  const samples = dataset.expectedCount ?? dataset.count;
  if (batchSize > samples)
    refuse(
      `--epsilon needs a batch of at most the ${samples} samples of the data, not of ${batchSize}. Lower --batch-size.`,
    );
  const budget = {
    epsilon,
    delta: deltaOf(options, samples),
    samples,
    ...(statisticsNoise && { statisticsNoise }),
  };
  const noiseMultiplier =
    noiseMultiplierFor({ ...budget, batchSize, rounds: totalSteps * privateRounds(phases) }) ??
    refuse(
      `No noise is enough for --epsilon ${epsilon} in ${totalSteps} steps. Raise --epsilon, or lower --steps or --epochs.`,
    );
  return { ...budget, maxGradNorm, noiseMultiplier };
}

function checkRecipe({ recipe, phases }: Planned): void {
  const cannot = (why: string): never =>
    refuse(`The recipe '${recipe.name}' cannot be trained with --epsilon: ${why}.`);
  if (privateRounds(phases) === 0) cannot('none of its phases reads data');
  const reduced = Object.entries(recipe.optimizers).find(
    ([, { reduceOnPlateau }]) => reduceOnPlateau !== undefined,
  );
  if (reduced !== undefined)
    cannot(
      `the learning rate of '${reduced[0]}' follows evaluations, which have no noise. Take reduceOnPlateau out`,
    );
}

/** The most runs through which `--init-from` is followed back. */
const longestAncestry = 32;

/**
 * Weights that have seen the same data, in their own run or in one that it began from, have spent
 * what the new budget does not count.
 */
async function checkInitialWeights(
  { initFrom, data }: Options,
  { dataset }: Planned,
): Promise<void> {
  let source: unknown = initFrom;
  for (
    let generation = 0;
    typeof source === 'string' && generation < longestAncestry;
    generation += 1
  ) {
    const config = await configAbove(partsOf(source).place);
    if (config === undefined) return;
    const about = aboutOf(config);
    const hasSameFiles =
      about.fileMarks?.some((mark) => dataset.fileMarks?.includes(mark)) === true;
    // Data at the same place may have grown, and still holds the earlier samples. Without a place,
    // both are MNIST.
    const isSamePlace = config.data === (data && resolve(data));
    if (hasSameFiles || isSamePlace || about.datasetSha256 === dataset.sha256) {
      const isOnlyPlace =
        data !== undefined && !hasSameFiles && about.datasetSha256 !== dataset.sha256;
      const remark = isOnlyPlace
        ? ` If ${data} now holds none of the earlier samples, give it another name.`
        : '';
      const spent =
        about.privacy === undefined
          ? 'without privacy'
          : `with epsilon ${about.privacy.epsilon}, which the new run would add to`;
      const subject = generation === 0 ? initFrom : `${initFrom} goes back to ${source}, which`;
      const advice = `Start from weights of other data, or drop --init-from.${remark}`;
      refuse(`--init-from ${subject} was trained on the same data, ${spent}. ${advice}`);
    }
    source = config.initFrom;
  }
}

/** The config.json of the run that `place` is, or is a checkpoint or a model of. */
async function configAbove(place: string): Promise<ConfigFile | undefined> {
  for (const up of ['', '..', '../..', '../../..']) {
    const config: ConfigFile = (await readRunConfig(join(place, up)).catch(() => undefined)) ?? {};
    if (aboutOf(config).datasetSha256 !== undefined) return config;
  }
  return undefined;
}

/** The settings of privacy of a run, new or resumed (`about`); undefined if it has none. */
export async function privacyOf(
  options: Options,
  about: About | undefined,
  planned: Planned,
  statisticsNoise: number | undefined,
) {
  return about === undefined
    ? planPrivacy(options, planned, statisticsNoise)
    : resumedPrivacy(options, about, planned);
}

/**
 * The settings of a resumed run. Throws `resume-invalid` if it would spend more than its budget.
 */
function resumedPrivacy(
  { epsilon }: Options,
  { privacy }: About,
  { run, phases, totalSteps }: Planned,
): Privacy | undefined {
  if (privacy?.epsilon !== epsilon)
    throw new LockstepError(
      'resume-invalid',
      "The run's config.json has another epsilon than the run began with. Restore the file.",
    );
  if (privacy === undefined) return undefined;
  const spent = createAccountant({
    ...privacy,
    batchSize: run.batchSize,
    rounds: totalSteps * privateRounds(phases),
  })();
  if (spent <= privacy.epsilon) return privacy;
  throw new LockstepError(
    'resume-invalid',
    `${totalSteps} steps would spend epsilon ${spent.toFixed(3)}, and the budget of the run is ${privacy.epsilon}: its noise was chosen for the length that it began with. Drop --steps and --epochs.`,
  );
}

/**
 * The facts of a run's key, and its sampler. Throws `resume-invalid` if the secret or the options
 * are not those of `stored`.
 */
export function keyOf(
  secret: Secret,
  stored: KeyFacts | undefined,
  { learningRate, initFrom }: Options,
  { run, dataset }: Planned,
) {
  const { recipe, bases = {}, privacy, seed, batchSize, shardCount, ...others } = run;
  const sources = [
    recipe.hash,
    dataset.sha256,
    initFrom,
    Object.values(bases).map((base) => base.sha256),
  ];
  const salt = stored?.salt ?? sha256(JSON.stringify([sources, others]));
  if (secret.bytes === undefined) return { facts: stored, sampler: undefined };
  const { epsilon, delta, maxGradNorm, noiseMultiplier, samples } = privacy!;
  const numbers = [
    seed,
    batchSize,
    shardCount,
    learningRate,
    others.scheduleSteps,
    epsilon,
    delta,
    maxGradNorm,
    noiseMultiplier,
    samples,
  ];
  const key = deriveKey(secret.bytes, salt, numbers);
  const check = deriveKey(key, 'check').toString('hex', 0, 8);
  if (stored !== undefined && stored.check !== check)
    throw new LockstepError(
      'resume-invalid',
      'The privacy secret, or an option in config.json, is not the one that the run began with. Repeating its steps in another way would spend the budget again. Restore both; --privacy-secret FILE says where the secret is.',
    );
  return {
    facts: { salt, check },
    sampler: createPoissonSampler(key, batchSize, privacy!, dataset.count),
  };
}

/** What the log says at the start of a private run: its guarantee, and what that does not cover. */
export function describePrivacy(
  planned: Planned & { readonly understood: DataDecisions },
  { initFrom }: Options,
): { readonly guarantee: string; readonly gaps: string } {
  const { run, totalSteps } = planned;
  const { delta, samples, maxGradNorm, noiseMultiplier } = run.privacy!;
  const gaps = [
    ...derivedFacts(planned),
    ...(readsIndependently(planned) ? [] : gapsOfFormerRuns),
    ...(initFrom === undefined ? [] : ['what the model of --init-from has learned']),
    'losses, metrics and evaluations',
    'this log, and the run directory except for model/',
  ];
  return {
    guarantee: `Differential privacy: epsilon ${epsilonAfter(planned)!(totalSteps)} and delta ${delta} after ${totalSteps} steps, for each of ${samples} samples. Batches have ${run.batchSize} samples on average, each gradient is clipped to ${maxGradNorm}, and the noise multiplier is ${noiseMultiplier}.`,
    gaps: `Not covered by epsilon: ${gaps.join('; ')}. The coordinator and the workers see the data (${manualPage('guides/privacy.md')}).`,
  };
}

/**
 * A run that began before each sample was read independently keeps its reading, and so these gaps.
 */
const gapsOfFormerRuns = [
  'since an earlier version began this run: which samples are held out, so that with any held out, as chats usually are, epsilon does not hold at all',
  'the types, units, decimal marks and order of categories in a table, and the exact statistics of a column called image in an export',
  'the size of rows of chats, and a system prompt that all share',
];

/** What was read from the data without noise, and reaches the model or its exports. */
function derivedFacts({
  run: {
    recipe: { given },
    privacy,
  },
  recipe,
  dataset,
}: Planned): string[] {
  const facts = [
    'the number of samples, the format of their files, and the names and shapes of their fields',
  ];
  if (dataset.chats !== undefined) return facts;
  if (privacy!.statisticsNoise === undefined) facts.push('the types of the fields');
  if (given?.target !== undefined)
    facts.push(
      'which column is the target and whether its numbers are classes, unless --target and --columns say so',
    );
  for (const [name, spec] of Object.entries(given?.data ?? recipe.data ?? {})) {
    if ('range' in spec) continue;
    const isNamed = spec.names !== undefined && spec.missing !== undefined;
    // Statistics have noise, or else stand in the recipe's own file.
    if (
      (given === undefined || privacy!.statisticsNoise !== undefined) &&
      (isNamed || spec.mean !== undefined)
    )
      continue;
    if (spec.examples !== undefined)
      facts.push(
        `the words of the captions, and the ${spec.examples.length} captions that grids show`,
      );
    else if (spec.mean !== undefined) facts.push(`the mean and deviation of ${name}`);
    else if ((spec.classes ?? 1) > 1) facts.push(`the classes of ${name}`);
  }
  return facts;
}
