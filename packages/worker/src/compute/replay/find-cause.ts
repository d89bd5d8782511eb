/**
 * Follows a NaN or an infinity back from a loss or a gradient to the operation that has made it. So
 * one that never gets there, as in a masked score or a metric, is no cause.
 */
import { placeInCopy, recipePlace } from '@lockstep/models/core';
import type { Recipe, Replay } from '@lockstep/shared';
import { nameOf } from '../../networks/layer-errors.ts';
import type { Operation, Site, Value } from './record-pass.ts';

export type Cause = NonNullable<Replay['cause']>;

interface Origin {
  readonly operation: Operation;
  /** Its result, or else the source or constant that it has read. */
  readonly value: Value;
  /** Whether it is the infinity of a mask. Then an operation that makes a NaN of it is the cause. */
  readonly isDeliberate: boolean;
}

const read = async ({ tensor }: Value): Promise<Float32Array> =>
  tensor.dtype === 'float32' ? tensor.data<'float32'>() : new Float32Array(0);

/** A NaN if there is one, and else an infinity. */
const worstOf = (numbers: Float32Array): number | undefined =>
  numbers.find(Number.isNaN) ?? numbers.find((each) => !Number.isFinite(each));

/**
 * Finds the cause of the first of `results` that is not finite. Its `samples` are all that it
 * concerns, as places among the `count` of the shard.
 */
export async function findCause(
  recipe: Recipe,
  results: readonly Value[],
  inputs: readonly Value[],
  count: number,
): Promise<Cause | undefined> {
  const worst = remembering(async (value) => worstOf(await read(value)));

  /** For the result of an operation that is not finite. */
  const originOf = remembering(async (value): Promise<Origin> => {
    const operation = value.operation!;
    const isNan = Number.isNaN(await worst(value));
    const given = await Promise.all(operation.inputs.map(worst));
    const passesNanOn = isNan && given.some(Number.isNaN);
    const suspects = operation.inputs.filter((_, at) =>
      passesNanOn ? Number.isNaN(given[at]) : given[at] !== undefined,
    );
    let mask: Origin | undefined;
    for (const input of suspects) {
      const isDeliberate = !passesNanOn && input.source === undefined;
      const origin =
        input.operation === undefined
          ? { operation, value: input, isDeliberate }
          : await originOf(input);
      if (!origin.isDeliberate) return origin;
      mask ??= origin;
    }
    if (isNan) return { operation, value, isDeliberate: false };
    return mask ?? { operation, value, isDeliberate: await makesMask(value) };
  });

  for (const result of results)
    if (result.operation !== undefined && (await worst(result)) !== undefined)
      return describe(recipe, await originOf(result), inputs, count);
  return undefined;
}

function remembering<Found>(find: (value: Value) => Promise<Found>): typeof find {
  const known = new Map<Value, Promise<Found>>();
  return (value) => {
    if (!known.has(value)) known.set(value, find(value));
    return known.get(value)!;
  };
}

/** Whether an infinity is a constant, or the logarithm of a mask of zeros and ones. */
async function makesMask({ operation, dependsOnWeights }: Value): Promise<boolean> {
  const { site, inputs, isInGradient } = operation!;
  if (site.kernel !== 'Log' || isInGradient || dependsOnWeights) return inputs.length === 0;
  return (await read(inputs[0]!)).every((each) => each === 0 || each === 1);
}

async function describe(
  recipe: Recipe,
  { operation, value }: Origin,
  inputs: readonly Value[],
  count: number,
): Promise<Cause> {
  const { site, isInGradient } = operation;
  const numbers = await read(value);
  const worst = worstOf(numbers)!;
  const samples = new Set<number>();
  if (value.isBySample && numbers.length % count === 0)
    numbers.forEach((each, at) => {
      if (Object.is(each, worst)) samples.add(Math.floor(at / (numbers.length / count)));
    });
  const isCalledItself =
    value.operation === operation && !isInGradient && site.functions.length < 2;
  const at = numbers.findIndex((each) => Object.is(each, worst));
  const operands = isCalledItself ? await operandsAt(operation, numbers.length, at) : undefined;
  let largestInput = 0;
  for (const input of inputs)
    for (const each of await read(input))
      if (Number.isFinite(each)) largestInput = Math.max(largestInput, Math.abs(each));
  return {
    operation: site.functions[0] ?? site.kernel,
    kernel: site.kernel,
    value: worst,
    ...(isInGradient && { isInGradient }),
    ...(operands && { operands }),
    ...placeOf(recipe, site),
    ...(value.source && { source: value.source }),
    samples: [...samples],
    sampleCount: samples.size,
    largestInput,
  };
}

/** The layer and the line of a site. */
export function placeOf(recipe: Recipe, { layer, call }: Site): Pick<Cause, 'layer' | 'line'> {
  const line = recipe.isFromScript ? placeInCopy(call) : recipePlace(call);
  return { ...(layer && { layer: nameOf(layer) }), ...(line !== undefined && { line }) };
}

const elementWise = /^(Log|Log1p|Sqrt|Rsqrt|Exp|Pow|RealDiv|Reciprocal|Multiply|Square|Add|Sub)$/;

/** The arguments from which an element of a result was computed. Undefined if they are broadcast. */
async function operandsAt(
  { site, inputs }: Operation,
  size: number,
  at: number,
): Promise<number[] | undefined> {
  if (!elementWise.test(site.kernel)) return undefined;
  const all = await Promise.all(inputs.map(read));
  if (!all.every(({ length }) => length === size || length === 1)) return undefined;
  return all.map((numbers) => numbers[at % numbers.length]!);
}
