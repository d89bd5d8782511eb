/** The guarantee of a private run (`--epsilon`): its delta, and what it does not cover. */
import { wasIndependent } from '@lockstep/data/core';
import { LockstepError, manualPage } from '@lockstep/shared';
import type { Options } from '../options/option-table.ts';
import { epsilonAfter } from '../training/privacy/spent.ts';
import type { PreparedRun } from './plan.ts';

/** Returns `--delta`, or else a power of ten below one over the number of samples. */
export function chooseDelta({ delta }: Pick<Options, 'delta'>, samples: number): number {
  if (delta === undefined) return Number(`1e-${Math.max(5, String(samples).length)}`);
  if (delta * samples >= 1)
    throw new LockstepError(
      'usage',
      `--delta ${delta} is so large that the model could reveal some of the ${samples} samples entirely. Use a delta below 1 / ${samples}, or drop it.`,
    );
  return delta;
}

export const noGuarantee =
  'This run has no privacy guarantee, and reports no epsilon: when it began, one sample could change which others were held out. For a private model, start a new run.';

/** Returns two sentences for the log: the guarantee, and what it does not cover. */
export function describePrivacy(
  prepared: PreparedRun,
  { initFrom }: Pick<Options, 'initFrom'>,
): { readonly guarantee: string; readonly gaps: string } {
  const { plan } = prepared;
  const { run, totalSteps, dataDecisions } = plan;
  const { delta, samples, maxGradNorm, noiseMultiplier } = run.privacy!;
  const gaps = [
    ...listExactFacts(prepared),
    ...(wasIndependent(dataDecisions) ? [] : gapsOfDependentReading),
    ...(initFrom === undefined ? [] : ['what the model of --init-from has learned']),
    'losses, metrics and evaluations',
    'this log, and the run directory except for model/',
  ];
  return {
    guarantee: `Differential privacy: epsilon ${epsilonAfter(plan)!(totalSteps)} and delta ${delta} after ${totalSteps} steps, for each of ${samples} samples. Batches have ${run.batchSize} samples on average, each gradient is clipped to ${maxGradNorm}, and the noise multiplier is ${noiseMultiplier}.`,
    gaps: `Not covered by epsilon: ${gaps.join('; ')}. The coordinator and the workers see the data (${manualPage('guides/privacy.md')}).`,
  };
}

/** What a run has read without noise, if it did not read each sample independently at its start. */
const gapsOfDependentReading = [
  'the types, units, decimal marks and order of categories in a table, and the exact statistics of a column called image in an export',
  'the size of rows of chats, and a system prompt that all share',
];

/**
 * Lists what was read from the data without noise, and reaches the model or its exports. The list only
 * informs the user, as the table in docs/guides/privacy.md does: it changes neither the noise nor epsilon.
 *
 * The data reaches a model by its samples, which DP-SGD protects, and by the description of its fields:
 * the `data` that a recipe function is given, or that a recipe file declares. So the list follows from
 * the properties of that description. A reader that adds one, beside `mean`, `examples` and `classes`,
 * needs noise for it or a line here.
 */
function listExactFacts({ plan, recipe, dataset }: PreparedRun): string[] {
  const {
    privacy,
    recipe: { given },
  } = plan.run;
  const facts = [
    'the number of samples, the format of their files, and the names and shapes of their fields',
  ];
  // Tokens are numbered by the base's tokenizer, which has not seen the chats.
  if (dataset.chats !== undefined) return facts;
  // `statisticsNoise` is present if a part of epsilon was spent on a table's types and statistics.
  if (privacy!.statisticsNoise === undefined) facts.push('the types of the fields');
  if (given?.target !== undefined)
    facts.push(
      'which column is the target and whether its numbers are classes, unless --target and --columns say so',
    );
  for (const [name, spec] of Object.entries(given?.data ?? recipe.data ?? {})) {
    // Images have a fixed range of pixels, and no statistics.
    if ('range' in spec) continue;
    // A table's categories, unlike the classes of images, may be missing.
    const isNamed = spec.names !== undefined && spec.missing !== undefined;
    // Statistics have noise, or else stand in the recipe's own file.
    if (
      (given === undefined || privacy!.statisticsNoise !== undefined) &&
      (isNamed || spec.mean !== undefined || spec.examples !== undefined)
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
