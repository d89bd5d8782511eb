/**
 * The rows that a fingerprint is computed from. The constants are part of its definition
 * (`fingerprint.ts`).
 */
import { drawInputs, type Rows } from '@lockstep/models/core';
import type { DataInput, Recipe } from '@lockstep/shared';
import {
  dataInputsOf,
  elementCount,
  inputRows,
  sequence,
  stepName,
  streams,
} from '@lockstep/shared';
import { dataRows } from './rows.ts';

export const seed = 1;
/**
 * Number of completed training steps that a loss is given with made-up samples, if it reads `step`.
 */
const fixedStep = 100;
/**
 * First random streams for made-up values of declared inputs and of data, within
 * `streams.fingerprint`.
 */
const inputStream = streams.fingerprint + 0x100;
const dataStream = streams.fingerprint + 0x200;

/**
 * Returns the same samples and declared inputs in every call. Drawing them covers this engine's
 * logarithm, sine and cosine, too.
 */
export function fixedRows(
  recipe: Recipe,
  inputs: readonly string[],
  count: number,
  samplesOf = fixedSamples,
): Rows {
  const rows = drawInputs(recipe, inputs, { seed, stream: inputStream, round: 0, start: 0, count });
  const data = dataInputsOf(recipe, { inputs }).map((input) => [
    input.name,
    dataRows(input, samplesOf(input, count)),
  ]);
  const step = inputs.includes(stepName) ? { [stepName]: Float32Array.of(fixedStep) } : {};
  return { ...rows, ...Object.fromEntries(data), ...step };
}

export function drawingInputs({
  inputs,
  conditionedOn,
}: Pick<Recipe, 'inputs' | 'conditionedOn'>): string[] {
  return [...Object.keys(inputs), ...(conditionedOn === undefined ? [] : [conditionedOn])];
}

/**
 * Returns the same made-up samples in every call: any bytes, existing classes (0 and 1 if the
 * recipe declares none), or normal numbers.
 */
export function fixedSamples({ spec, index, dtype }: DataInput, count: number): Uint8Array {
  const stream = dataStream + index;
  const length = count * elementCount(spec.shape);
  const next = sequence(seed, stream, 0, 0);
  if (dtype === 'uint8') return new Uint8Array(length).map(() => next() & 0xff);
  const classes = ('classes' in spec ? spec.classes : undefined) ?? 2;
  const numbers =
    dtype === 'int32'
      ? Int32Array.from({ length }, () => next() % classes)
      : inputRows({ shape: spec.shape, distribution: 'normal' }, seed, stream, 0, 0, count);
  return new Uint8Array(numbers.buffer, numbers.byteOffset, numbers.byteLength);
}

/**
 * Like `fixedSamples`, with numbers from 0 to below 1 in place of normal ones. They are valid as
 * indices, for a recipe that reads word ids or classes from a float32 field.
 */
export function unitSamples(input: DataInput, count: number): Uint8Array {
  if (input.dtype !== 'float32') return fixedSamples(input, count);
  const spec = { shape: input.spec.shape, distribution: 'uniform' } as const;
  const numbers = inputRows(spec, seed, dataStream + input.index, 0, 0, count);
  return new Uint8Array(numbers.buffer, numbers.byteOffset, numbers.byteLength);
}

/** Like `unitSamples`, with numbers from 1 to 2, for a recipe that needs more than small ones. */
export function largerSamples(input: DataInput, count: number): Uint8Array {
  const bytes = unitSamples(input, count);
  if (input.dtype !== 'float32') return bytes;
  const numbers = new Float32Array(bytes.buffer, bytes.byteOffset, bytes.length / 4);
  return new Uint8Array(numbers.map((each) => each + 1).buffer);
}
