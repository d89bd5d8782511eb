/**
 * Options that change during a run. config.json keeps their first values, and lists each change with
 * its step, so that --config repeats the whole run. Pure.
 */
import { isDeepStrictEqual } from 'node:util';
import { flagOf, nonfinitePolicies } from '@lockstep/shared';
import { z } from 'zod';

/** Options that decide a run's numbers, and that --resume can change from its step on. */
export const steerableOptions = ['learningRate', 'onNonfinite'] as const;
type Steerable = (typeof steerableOptions)[number];

export const changesSchema = z
  .array(
    z.strictObject({
      /** The change holds for the steps after this one. */
      afterStep: z.int().min(0),
      learningRate: z.number().min(1e-12).max(1e3).exactOptional(),
      onNonfinite: z.enum(nonfinitePolicies).exactOptional(),
    }),
  )
  .max(10_000);
export type OptionChange = z.infer<typeof changesSchema>[number];
type Values = { readonly [Name in Steerable]?: OptionChange[Name] | undefined };

/** The value that changes have given an option after so many steps; undefined if none has. */
export function valueAfter<Name extends Steerable>(
  changes: readonly OptionChange[],
  name: Name,
  completedSteps: number,
): OptionChange[Name] | undefined {
  return changes.findLast((each) => each.afterStep <= completedSteps && name in each)?.[name];
}

export function changesRateAfter(
  changes: readonly OptionChange[] | undefined,
  step: number,
): boolean {
  return changes?.some((each) => each.afterStep === step && 'learningRate' in each) === true;
}

/** Removes the changes of one option, from the change after step `afterStep` on. */
export function withoutChanges(
  changes: readonly OptionChange[],
  name: Steerable,
  afterStep = 0,
): OptionChange[] {
  return changes
    .map((change) => {
      const { [name]: _, ...others } = change;
      return change.afterStep < afterStep ? change : others;
    })
    .filter((change): change is OptionChange => steerableOptions.some((each) => each in change));
}

export const sortChanges = (changes: readonly OptionChange[]): OptionChange[] =>
  changes.toSorted((one, other) => one.afterStep - other.afterStep);

/** Such as `--learning-rate 0.001 after step 900`. */
export function describeChanges(changes: readonly OptionChange[]): string {
  const describe = (change: OptionChange): string[] =>
    steerableOptions
      .filter((name) => name in change)
      .map((name) => `${flagOf(name)} ${change[name]} after step ${change.afterStep}`);
  return changes.flatMap(describe).join(', ');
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
  /** Whether `--step` was typed. */
  readonly goesBack: boolean;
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
  for (const name of steerableOptions) {
    const value = typed[name];
    if (value === undefined) continue;
    const present = valueAfter(changes, name, firstUntrained) ?? first[name];
    if (!goesBack && (value === first[name] || changes.some((each) => each[name] === value))) {
      if (value !== present)
        warnings.push(
          `${flagOf(name)} ${value} was this run's value at another step, so the run keeps ${present}: a restarted job must not undo a change. To use ${value} from here on, add --step ${step}.`,
        );
      continue;
    }
    // `skip` has had no effect on the step's earlier rounds, and the next round may need it.
    const afterStep = value === 'skip' ? step : firstUntrained;
    changes = withoutChanges(changes, name, afterStep);
    if (value === (valueAfter(changes, name, afterStep) ?? first[name])) continue;
    made.push({ afterStep, [name]: value });
    changes = sortChanges([...changes, made.at(-1)!]);
  }
  return { changes, made, warnings };
}
