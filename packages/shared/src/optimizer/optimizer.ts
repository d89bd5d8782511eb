/**
 * An optimizer: the update of one network's weights, and a state that a checkpoint can hold without
 * knowing the optimizer. Every operation is rounded to float32, in the order that each update rule
 * gives: resuming gives the bits of a run that never stopped.
 */
import { prepareUpdate, type UpdateKernel } from '../numbers/kernels/updates.ts';
import type { UpdateTask } from '../numbers/share.ts';
import { LockstepError } from '../program/errors.ts';
import type { OptimizerKind, OptimizerSpec, Schedule } from '../recipe/optimizers.ts';
import { averageShareAt } from './ema.ts';
import { createPlateau, type Plateau } from './plateau.ts';
import { scheduleFactor } from './schedule.ts';

/**
 * The state that an optimizer keeps from one update to the next. Names are part of the checkpoint
 * format.
 */
export interface OptimizerState {
  readonly slots: Readonly<Record<string, Float32Array>>;
  /** Single numbers by name, such as `accBeta1` of Adam. Each is a float32 value. */
  readonly scalars: Readonly<Record<string, number>>;
}

export interface Optimizer {
  readonly kind: OptimizerKind;
  /** Its settings, from which `createOptimizer` makes an equal one. */
  readonly spec: OptimizerSpec;
  /** The moving average of the weights, if the recipe asks for one (`ema.ts`). */
  readonly average?: Float32Array;
  /** The learning rate after so many completed steps; absent where it never changes. */
  readonly rateAt?: (step: number) => number;
  readonly plateau?: Plateau;
  /** Replaces the learning rate in `spec`, from the next update on. */
  setLearningRate(rate: number): void;
  /** The same for the length of a linear or cosine schedule. */
  setScheduleSteps(steps: number): void;
  /**
   * Begins an update of `weights`, in place, along `gradient`, which stays as it is. Nothing
   * changes before `part` is called.
   */
  begin(weights: Float32Array, gradient: Float32Array, options?: UpdateOptions): Update;
  /**
   * Moves the scalars on as an update does: for one whose arrays are updated elsewhere, in a
   * replica or on a GPU.
   */
  complete(): void;
  /**
   * The optimizer's state as it is now: the slots are no copies, and change with the next update.
   */
  state(): OptimizerState;
  /**
   * Copies a saved state into the optimizer. Throws `resume-invalid`, and changes nothing, if the
   * state does not fit.
   */
  restore(state: OptimizerState): void;
}

export interface UpdateOptions {
  /**
   * The factor that clips the gradient: each element is multiplied by it, and the product rounded
   * to float32. Default: 1.
   */
  readonly scale?: number;
  readonly step?: number;
}

export interface Update {
  /** Updates the weights from element `start` to `end`. Each is to be updated once, in any order. */
  part(start: number, end: number): void;
  /** The update as a task for another thread, which does the same work as `part`. */
  readonly task: UpdateTask;
  complete(): void;
}

/** The state and the arithmetic that distinguish one kind of optimizer (such as Adam) from another. */
export interface Rule {
  /** The state at the start, which updates change. */
  readonly slots: OptimizerState['slots'];
  readonly scalars?: Record<string, number>;
  /**
   * Chooses the kernel of the next update, and its parameters. `rate`: the learning rate, in
   * float64.
   */
  step(
    scale: number,
    rate: number,
  ): { readonly kernel: UpdateKernel; readonly constants: readonly number[] };
  complete?(): void;
}

/**
 * The factor that clips a gradient by its L2 norm (Pascanu, Mikolov, Bengio, ICML 2013): f(limit /
 * norm) above the limit, else 1.
 */
export function clipScale(norm: number, limit: number | undefined): number {
  return limit !== undefined && norm > limit ? Math.fround(limit / norm) : 1;
}

/**
 * Creates an optimizer from the arithmetic of its kind. `average`: if `spec` asks for one, a copy of
 * the weights, which it starts from.
 */
export function optimizerFrom(spec: OptimizerSpec, rule: Rule, average?: Float32Array): Optimizer {
  const { kind, schedule, reduceOnPlateau, clipValue: limit } = spec;
  const { scalars = {} } = rule;
  const slots = { ...rule.slots, ...(average && { average }) };
  const settings = { ...spec };
  const plateau = reduceOnPlateau && createPlateau(reduceOnPlateau, scalars);
  const rateAt = (step: number): number =>
    settings.learningRate *
    (settings.schedule === undefined ? 1 : scheduleFactor(settings.schedule, step)) *
    (plateau?.factor() ?? 1);
  const complete = (): void => {
    rule.complete?.();
    plateau?.changed();
  };
  return {
    kind,
    spec: settings,
    setLearningRate: (rate) => void (settings.learningRate = rate),
    setScheduleSteps: (steps) => void (settings.schedule = { ...schedule, steps } as Schedule),
    complete,
    ...(schedule === undefined && plateau === undefined ? {} : { rateAt }),
    ...(plateau === undefined ? {} : { plateau }),
    ...(average && { average }),
    begin(weights, gradient, { scale = 1, step = 0 } = {}) {
      const task: UpdateTask = {
        do: 'update',
        flats: [weights, gradient, ...Object.values(slots)],
        ...rule.step(scale, rateAt(step)),
        limit,
        ...(spec.average && { averageShare: averageShareAt(spec.average, step) }),
      };
      let part: Update['part'] | undefined;
      // An update that a GPU carries out needs no code here.
      return {
        part: (start, end) => (part ??= prepareUpdate(task, task.flats))(start, end),
        task,
        complete,
      };
    },
    state: () => ({ slots, scalars: { ...scalars } }),
    restore(saved) {
      checkState(kind, { slots, scalars }, saved);
      for (const [name, flat] of Object.entries(slots)) flat.set(saved.slots[name]!);
      Object.assign(scalars, saved.scalars);
    },
  };
}

function refuseState(kind: string, what: string): never {
  throw new LockstepError(
    'resume-invalid',
    `The checkpoint's optimizer state does not match this run's optimizer "${kind}": ${what}. Resume with the run's own recipe, or start a new run.`,
  );
}

function checkState(kind: string, own: OptimizerState, saved: OptimizerState): void {
  const names = (record: Readonly<Record<string, unknown>>): string =>
    Object.keys(record).toSorted().join(', ') || 'none';
  if ('average' in own.slots && saved.slots['average'] === undefined)
    refuseState(kind, 'it has no moving average (EMA) of the weights');
  for (const part of ['slots', 'scalars'] as const)
    if (names(own[part]) !== names(saved[part]))
      refuseState(kind, `it holds the ${part} ${names(saved[part])}, expected ${names(own[part])}`);
  for (const [name, { length }] of Object.entries(own.slots)) {
    const found = saved.slots[name]!.length;
    if (found !== length)
      refuseState(kind, `slot "${name}" has ${found} elements, expected ${length}`);
  }
  for (const [name, value] of Object.entries(saved.scalars))
    if (!Number.isFinite(value) || Math.fround(value) !== value)
      refuseState(kind, `scalar "${name}" is ${value}, not a float32 number`);
}
