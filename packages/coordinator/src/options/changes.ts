/**
 * Options that change during a run. config.json keeps their first values, and lists each change with
 * its step, so that --config repeats the whole run. Pure.
 */
import { isDeepStrictEqual } from 'node:util';
import { flagOf, nonfinitePolicies } from '@lockstep/shared';
import { z } from 'zod';

/** Options that decide a run's numbers, and that --resume can change from its step on. */
export const steerableOptions = ['learningRate', 'learningRateFactor', 'onNonfinite'] as const;
/** Nobody types the length of the schedules: it follows a run that is made longer. */
const changingOptions = [...steerableOptions, 'scheduleSteps'] as const;
type Steerable = (typeof changingOptions)[number];

/** A change replaces the earlier ones of its group, so a factor always applies to the initial rates. */
type Group = readonly Steerable[];
const rateGroup: Group = ['learningRate', 'learningRateFactor'];
const groups: readonly Group[] = [rateGroup, ['onNonfinite'], ['scheduleSteps']];

export const steeredSchema = z.strictObject({
  learningRate: z.number().min(1e-12).max(1e3).exactOptional(),
  learningRateFactor: z.number().min(1e-9).max(1e3).exactOptional(),
  onNonfinite: z.enum(nonfinitePolicies).exactOptional(),
  scheduleSteps: z.int().min(1).exactOptional(),
});
export type Steered = z.infer<typeof steeredSchema>;

/** A change holds for the steps after `afterStep`. */
export const changesSchema = z
  .array(z.strictObject({ afterStep: z.int().min(0), ...steeredSchema.shape }))
  .max(10_000);
export type OptionChange = z.infer<typeof changesSchema>[number];
type Values = { readonly [Name in Steerable]?: Steered[Name] | undefined };

/** Picks the named options that have a value. */
export function pickSteered(values: Values, names: Group = steerableOptions): Steered {
  return Object.fromEntries(
    names.filter((name) => values[name] !== undefined).map((name) => [name, values[name]]),
  );
}

const setsAny = (values: Values, group: Group): boolean =>
  group.some((name) => values[name] !== undefined);

/** The values that changes have put in force after so many steps. */
export function valuesAfter(changes: readonly OptionChange[], completedSteps: number): Steered {
  const inForce = groups.map((group) =>
    pickSteered(
      changes.findLast((each) => each.afterStep <= completedSteps && setsAny(each, group)) ?? {},
      group,
    ),
  );
  return Object.assign({}, ...inForce) as Steered;
}

export function changesRateAfter(
  changes: readonly OptionChange[] | undefined,
  step: number,
): boolean {
  const isOfRate = (change: OptionChange): boolean =>
    setsAny(change, [...rateGroup, 'scheduleSteps']);
  return changes?.some((each) => each.afterStep === step && isOfRate(each)) === true;
}

/** Removes the changes that `values` replace, from the change after step `afterStep` on. */
export function withoutChanges(
  changes: readonly OptionChange[],
  values: Values,
  afterStep = 0,
): OptionChange[] {
  const others = groups.filter((group) => !setsAny(values, group)).flat();
  return changes
    .map((change) =>
      change.afterStep < afterStep
        ? change
        : { afterStep: change.afterStep, ...pickSteered(change, others) },
    )
    .filter((change) => setsAny(change, changingOptions));
}

/** The changes of `--config` that a new run makes too. With a length of its own, it has its own schedule. */
export const changesToRepeat = (
  changes: readonly OptionChange[],
  { scheduleSteps }: Values,
): OptionChange[] =>
  withoutChanges(changes, scheduleSteps === undefined ? { scheduleSteps: 1 } : {});

export const sortChanges = (changes: readonly OptionChange[]): OptionChange[] =>
  changes.toSorted((one, other) => one.afterStep - other.afterStep);

const formatValues = (values: Values): string =>
  Object.entries(pickSteered(values, changingOptions))
    .map(([name, value]) =>
      name === 'scheduleSteps'
        ? `a learning rate schedule of ${value} steps`
        : `${flagOf(name)} ${value}`,
    )
    .join(' ');

/** Such as `--learning-rate 0.001 after step 900`. */
export function describeChanges(changes: readonly OptionChange[]): string {
  return changes.map((each) => `${formatValues(each)} after step ${each.afterStep}`).join(', ');
}

export interface Resumption {
  /** The values with which the run began. */
  readonly first: Values;
  readonly typed: Values;
  /** The changes in config.json. */
  readonly stored: readonly OptionChange[];
  /** The position of the resumed checkpoint, and the changes with which it was trained. */
  readonly step: number;
  readonly isWithinStep: boolean;
  readonly trained: readonly OptionChange[];
  /** Whether this command goes back, by `--step`. */
  readonly goesBack: boolean;
  /** The new length, if this command makes the run longer than its learning rate schedules. */
  readonly scheduleSteps?: number | undefined;
}

export interface Steering {
  readonly changes: readonly OptionChange[];
  /** The changes that this command line makes. */
  readonly made: readonly OptionChange[];
  /** Warnings about flags and changes that do not count. */
  readonly warnings: readonly string[];
}

/**
 * Decides the changes of a resumed run. A value that the run had before counts only with `--step`:
 * Slurm and Kubernetes start a job again with the command line that it once had.
 */
export function steerRun(resumption: Resumption): Steering {
  const { first, typed, stored, step, isWithinStep, trained, goesBack } = resumption;
  const warnings: string[] = [];
  const made: OptionChange[] = [];
  const firstUntrained = isWithinStep ? step + 1 : step;
  const isPast = ({ afterStep }: OptionChange): boolean => afterStep < firstUntrained;
  // The checkpoint knows how it was trained, even if a crash has left another config.json.
  let changes = [...trained.filter(isPast), ...stored.filter((change) => !isPast(change))];
  const lost = stored.filter((each) => !changes.some((own) => isDeepStrictEqual(own, each)));
  if (lost.length > 0)
    warnings.push(
      `The checkpoint of step ${step} was trained without ${describeChanges(lost)}, so that change is dropped.`,
    );
  for (const group of groups) {
    const values = pickSteered(typed, group);
    if (!setsAny(values, group)) continue;
    const complete = (changed: Values): Steered =>
      pickSteered({ ...first, learningRateFactor: 1, ...pickSteered(changed) }, group);
    const isTyped = (changed: Values): boolean =>
      isDeepStrictEqual(complete(changed), complete(values));
    const present = pickSteered(valuesAfter(changes, firstUntrained), group);
    const hadBefore =
      [first, ...changes].some((each) => isDeepStrictEqual(pickSteered(each, group), values)) ||
      changes.some((each) => setsAny(each, group) && isTyped(each));
    if (!goesBack && hadBefore) {
      if (!isTyped(present))
        warnings.push(
          `${formatValues(values)} was this run's value at another step, so the run keeps ${formatValues(present) || 'its initial one'}: a restarted job must not undo a change. To use it from here on, add --step ${step}.`,
        );
      continue;
    }
    // `skip` has had no effect on the step's earlier rounds, and the next round may need it.
    const afterStep = values.onNonfinite === 'skip' ? step : firstUntrained;
    changes = withoutChanges(changes, values, afterStep);
    if (isTyped(valuesAfter(changes, afterStep))) continue;
    made.push({ afterStep, ...values });
    changes = sortChanges([...changes, made.at(-1)!]);
  }
  const { scheduleSteps } = resumption;
  if (scheduleSteps !== undefined) {
    made.push({ afterStep: firstUntrained, scheduleSteps });
    const others = withoutChanges(changes, { scheduleSteps }, firstUntrained);
    changes = sortChanges([...others, made.at(-1)!]);
  }
  const again = changes.filter(
    (each) => !isPast(each) && each.afterStep > 0 && setsAny(each, rateGroup),
  );
  if (goesBack && again.length > 0 && !setsAny(typed, rateGroup)) {
    const before = formatValues(
      pickSteered(valuesAfter(changes, again[0]!.afterStep - 1), rateGroup),
    );
    warnings.push(
      `The run will change its rate again: ${describeChanges(again)}. To go back without that, add ${before || '--learning-rate-factor 1'}.`,
    );
  }
  return { changes, made, warnings };
}
