/**
 * What an update does to each weight: clipping, the optimizer and the moving average, in one sweep.
 * The order of the operations defines the bits. `optimizer/update-rules.ts` gives the constants.
 */
import { runSweep } from './run-sweep.ts';
import {
  add,
  defineSweep,
  divide,
  ifLess,
  multiply,
  sqrt,
  subtract,
  type Sweep,
  type Value,
} from './sweep.ts';

/** A list from which a formula takes as many values as it needs. */
type Values = readonly [Value, Value, Value, Value, Value, Value, Value, Value, Value, ...Value[]];

/** Returns the new weight, and the new state in the order of `state`. `g` is the scaled gradient. */
type UpdateFormula = (
  w: Value,
  g: Value,
  state: Values,
  constants: Values,
  zero: Value,
) => [Value, ...Value[]];

const decayed = (moment: Value, decay: Value, value: Value, share: Value): Value =>
  add(multiply(moment, decay), multiply(value, share));

const formulas = {
  adam(w, g, [m, v], [b1, b2, c1, c2, r1, r2, e, negativeRate, keep]) {
    m = decayed(m, b1, g, c1);
    v = decayed(v, b2, multiply(g, g), c2);
    const direction = divide(divide(m, r1), add(sqrt(divide(v, r2)), e));
    return [add(multiply(direction, negativeRate), multiply(w, keep)), m, v];
  },
  adamax(w, g, [m, u], [b1, b2, c1, e, negativeRate], zero) {
    m = decayed(m, b1, g, c1);
    u = larger(multiply(u, b2), larger(g, subtract(zero, g)));
    return [add(multiply(divide(m, add(u, e)), negativeRate), w), m, u];
  },
  adadelta(w, g, [v, u], [rho, c, e, negativeRate]) {
    const d = multiply(divide(sqrt(add(u, e)), sqrt(add(v, e))), g);
    v = decayed(v, rho, multiply(g, g), c);
    u = decayed(u, rho, multiply(d, d), c);
    return [add(multiply(d, negativeRate), w), v, u];
  },
  rmsprop(w, g, [v], [decay, c, e, rate]) {
    v = decayed(v, decay, multiply(g, g), c);
    return [subtract(w, divide(multiply(g, rate), sqrt(add(v, e)))), v];
  },
  rmspropWithMomentum(w, g, [v, velocity], [decay, c, e, momentum, rate]) {
    v = decayed(v, decay, multiply(g, g), c);
    velocity = add(multiply(velocity, momentum), divide(multiply(g, rate), sqrt(add(v, e))));
    return [subtract(w, velocity), v, velocity];
  },
  descend: (w, g, _, [negativeRate]) => [add(multiply(g, negativeRate), w)],
  descendWithMomentum(w, g, [velocity], [momentum, negativeRate]) {
    velocity = add(multiply(velocity, momentum), g);
    return [add(multiply(velocity, negativeRate), w), velocity];
  },
  descendWithNesterov(w, g, [velocity], [momentum, negativeRate]) {
    velocity = add(multiply(velocity, momentum), g);
    return [add(multiply(add(g, multiply(velocity, momentum)), negativeRate), w), velocity];
  },
} satisfies Record<string, UpdateFormula>;

function larger(a: Value, b: Value): Value {
  return ifLess(a, b, b, a);
}

export type UpdateKernel = keyof typeof formulas;

export interface UpdateSettings {
  readonly kernel: UpdateKernel;
  /** The factor of the gradient, and then the constants of the kernel's formula. */
  readonly constants: readonly number[];
  /**
   * Clipping: the gradient's elements are limited to [-limit, limit] first. Undefined: no clipping.
   */
  readonly limit: number | undefined;
  /** How far the moving average of the weights moves towards them, as a share of the difference. */
  readonly averageShare?: number;
  /** Whether the change of the weights replaces the gradient. */
  readonly keepsChange?: boolean;
}

/** Below these, a gradient's square, or a moment's product with a learning rate, may be a denormal. */
const [tinyGradient, tinyState] = [2 ** -55, 2 ** -100];

/**
 * Returns the function that updates the elements from `start` to `end`. `flats` are the weights, the
 * gradient, the optimizer's state, and the average if there is one.
 */
export function prepareUpdate(
  settings: UpdateSettings,
  flats: readonly [Float32Array, Float32Array, ...Float32Array[]],
): (start: number, end: number) => void {
  const [{ length }, gradient] = flats;
  if (flats.some((flat) => flat.length !== length))
    throw new Error(
      `a gradient of ${gradient.length} elements cannot update ${length} weights: the lengths must be equal`,
    );
  const { sweep, numbers } = defineUpdate(settings, flats.length, { omitsOnes: true });
  return (start, end) => runSweep(sweep, flats, numbers, start, end);
}

/**
 * Returns the sweep of an update, and its constants. `omitsOnes` saves the arithmetic with constants
 * that are 1, at the price of another sweep whenever those change in the course of a run.
 */
export function defineUpdate(
  { kernel, constants, limit, averageShare, keepsChange = false }: UpdateSettings,
  arrays: number,
  { omitsOnes }: { readonly omitsOnes: boolean },
): { readonly sweep: Sweep; readonly numbers: Float32Array } {
  const [clips, averages] = [limit !== undefined, averageShare !== undefined];
  const numbers = Float32Array.of(0, limit ?? 0, -(limit ?? 0), averageShare ?? 0, ...constants);
  const ones = Array.from(numbers, (number) => omitsOnes && number === 1);
  // The first slot's guard comes last, as the cheapest case: Adam's m is tiny long before its v.
  const slots = Array.from({ length: arrays - 2 - Number(averages) }, (_, slot) => 2 + slot);
  const guards = [
    { array: 1, below: tinyGradient },
    ...slots.toReversed().map((array) => ({ array, below: tinyState })),
  ];
  const name = `${kernel} ${[clips, averages, keepsChange, ...ones].map(Number).join('')}`;
  const sweep = defineSweep(name, { arrays, ones, guards }, (elements, values) => {
    const [w, g, ...state] = elements as unknown as Values;
    const [zero, highest, lowest, share, scale, ...own] = values as unknown as Values;
    const clipped = clips ? larger(ifLess(highest, g, highest, g), lowest) : g;
    const formula: UpdateFormula = formulas[kernel];
    const [weight, ...moved] = formula(
      w,
      multiply(clipped, scale),
      state as unknown as Values,
      own as unknown as Values,
      zero,
    );
    const average = elements.at(-1)!;
    if (averages) moved.push(add(average, multiply(subtract(weight, average), share)));
    return [weight, keepsChange ? subtract(weight, w) : undefined, ...moved];
  });
  return { sweep, numbers };
}

/** As `moveState`. Its arrays: moving averages, batch statistics, and how far each moves. */
export const moveStateSweep = (): Sweep =>
  defineSweep('move state', { arrays: 3 }, ([state, moment, share]) => [
    subtract(state!, multiply(subtract(state!, moment!), share!)),
  ]);
