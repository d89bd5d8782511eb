/**
 * The factor of a learning rate, as a function of the completed steps: in float64, in the order
 * written here. The cosine is computed here too, since ECMAScript leaves the bits of `Math.cos` to
 * the engine.
 */
import type { Schedule } from '../recipe/optimizers.ts';
import type { Recipe } from '../recipe/recipe.ts';

const isOpen = (schedule: Schedule | undefined): boolean =>
  schedule !== undefined &&
  (schedule.kind === 'linear' || schedule.kind === 'cosine') &&
  schedule.steps === undefined;

/** The networks whose learning rate schedule has no length of its own, and spans the run, however long that is. */
export const networksSpanningRun = (optimizers: Recipe['optimizers']): string[] =>
  Object.keys(optimizers).filter((name) => isOpen(optimizers[name]!.schedule));

/** The recipe with `steps` as the length of each learning rate schedule that spans the run. */
export function withScheduleSteps(recipe: Recipe, steps: number): Recipe {
  const optimizers = Object.entries(recipe.optimizers).map(([name, spec]) =>
    isOpen(spec.schedule)
      ? [name, { ...spec, schedule: { ...spec.schedule, steps } }]
      : [name, spec],
  );
  return { ...recipe, optimizers: Object.fromEntries(optimizers) as Recipe['optimizers'] };
}

/**
 * After how many steps the learning rate is 0 for good, as float32 has it; undefined if it is not
 * by step `totalSteps`, the run's last.
 */
export function stepsUntilZero(
  schedule: Schedule,
  rate: number,
  totalSteps: number,
): number | undefined {
  const isZero = (step: number): boolean =>
    Math.fround(rate * scheduleFactor(schedule, step)) === 0;
  if (!isZero(totalSteps - 1)) return undefined;
  // From the warm-up on no schedule rises.
  let above = schedule.warmupSteps ?? 0;
  let zero = totalSteps - 1;
  while (above < zero) {
    const middle = Math.floor((above + zero) / 2);
    if (isZero(middle)) zero = middle;
    else above = middle + 1;
  }
  return zero;
}

/**
 * The factor of the learning rate, in [0, 1]. `step`: completed steps, so 0 in the rounds of the
 * first step.
 */
export function scheduleFactor(schedule: Schedule, step: number): number {
  const { warmupSteps = 0 } = schedule;
  if (step < warmupSteps) return (step + 1) / warmupSteps;
  if (schedule.kind === 'constant') return 1;
  const decayStart = warmupSteps + (schedule.holdSteps ?? 0);
  if (step < decayStart) return 1;
  switch (schedule.kind) {
    case 'linear': {
      const { to = 0 } = schedule;
      return to + (1 - to) * (1 - progress(step, decayStart, schedule));
    }
    case 'cosine': {
      const { to = 0 } = schedule;
      return to + (1 - to) * ((1 + cosineOfPi(progress(step, decayStart, schedule))) / 2);
    }
    case 'step':
      return power(schedule.factor, Math.floor((step - decayStart) / schedule.every));
  }
}

/** How far a learning rate schedule has come: 0 where its decay starts, 1 from step `end` on. */
function progress(
  step: number,
  start: number,
  { steps: end }: { readonly steps?: number | undefined },
): number {
  if (end === undefined)
    throw new Error(
      "the learning rate schedule spans the whole run, but the run's number of steps was not given",
    );
  // A short run may end before the decay.
  return end <= start ? 1 : Math.min(1, (step - start) / (end - start));
}

/**
 * cos(pi * share) for a share in [0, 1], within 1e-15: Taylor's series up to x^18 in Horner's form,
 * for arguments up to pi / 4.
 */
function cosineOfPi(share: number): number {
  if (share > 0.5) return -cosineOfPi(1 - share);
  if (share > 0.25) {
    const x = Math.PI * (0.5 - share);
    return x * series(x * x, 17);
  }
  const x = Math.PI * share;
  return series(x * x, 18);
}

/**
 * Taylor's series of sin(x) / x (odd `last`) or cos(x), for z = x^2: 1 - z/(n(n-1)) (... (1 -
 * z/(k(k-1)))) with k = `last`.
 */
function series(z: number, last: number): number {
  let sum = 1;
  for (let k = last; k > 1; k -= 2) sum = 1 - (sum * z) / (k * (k - 1));
  return sum;
}

/**
 * Raises `base` to a whole power by repeated squaring. Its bits are the same everywhere, unlike
 * those of `Math.pow`.
 */
function power(base: number, exponent: number): number {
  let result = 1;
  let square = base;
  for (let left = exponent; left > 0; left = Math.floor(left / 2)) {
    if (left % 2 === 1) result *= square;
    square *= square;
  }
  return result;
}
