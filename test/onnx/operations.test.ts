/**
 * Every operation of TF.js is exported rightly or refused: random calls, with random shapes, types
 * and attributes, pass ONNX's checker and agree with TF.js in ONNX Runtime. Where a call takes any
 * batch size, that axis is free. `LOCKSTEP_FUZZ_SEED=N` makes other calls.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import {
  elementCount,
  LockstepError,
  sequence,
  type Tensor,
  type Tf,
  uniform,
} from '@lockstep/shared';
import { toOnnx, tracedSizes, useRepairs } from '@lockstep/tensorflow';
import { translations } from '../../packages/tensorflow/src/onnx/translations/index.ts';
import { temporaryDirectory } from '../support/harness.ts';
import { isLong } from '../support/form.ts';
import {
  type Input,
  mapInputs,
  operationsWith,
  runOperation,
  shownCall,
} from '../numerics/operations.ts';
import { wasm } from '../support/numerics.ts';
import { check, noRuntime, writeModel } from './runtimes.ts';
import { seed } from '../support/seed.ts';

const callCount = isLong ? 60 : 6;
/** Sizes of the batch that are not traced. */
const batches = [4, 7];

const bits = sequence(seed, 0, 0, 0);
const next = (): number => uniform(bits);
const whole = (least: number, most: number): number =>
  least + Math.floor(next() * (most - least + 1));

/** With those that take no tensor, and so are not among the others. */
const operations: ReturnType<typeof operationsWith> = {
  ...operationsWith(next),
  fill: () => [[whole(1, 3), whole(1, 3)], whole(-3, 3), next() < 0.5 ? 'float32' : 'int32'],
  range: () =>
    next() < 0.5
      ? [whole(-3, 0), whole(1, 9), 0.3]
      : [whole(1, 9), whole(-5, 0), [1, -2][whole(0, 1)], 'int32'],
};

/**
 * A call as a function of its tensors. `batch`: the size of the first axis of the first, and of all
 * that are like it; else as drawn.
 */
function functionOf(tf: Tf, name: string, args: readonly unknown[]) {
  const inputs: Input[] = [];
  mapInputs(args, (input) => inputs.push(input));
  const tensorOf = ({ shape, dtype, values }: Input, index: number, batch?: number): Tensor => {
    const isLikeFirst =
      shape.length > 0 && (index === 0 || shape.join() === inputs[0]!.shape.join());
    const own =
      batch !== undefined && isLikeFirst && values.length > 0 ? shape.with(0, batch) : [...shape];
    return tf.tensor(
      Array.from({ length: elementCount(own) }, (_, at) => values[at % values.length]!),
      own,
      dtype,
    );
  };
  return {
    inputsAt: (batch?: number) =>
      Object.fromEntries(
        inputs.map((input, index) => [`input${index}`, tensorOf(input, index, batch)]),
      ),
    run(tensors: Readonly<Record<string, Tensor>>) {
      const results = runOperation(
        tf,
        name,
        args,
        (input) => tensors[`input${inputs.indexOf(input)}`]!,
      );
      return Object.fromEntries(results.map((result, index) => [`output${index}`, result]));
    },
    isEmpty: inputs.some(({ values }) => values.length === 0),
  };
}

/**
 * Writes the model of a call, and returns its kernels. Undefined if TF.js refuses the call or
 * computes nothing, or the export is refused.
 */
async function exportCall(
  tf: Tf,
  folder: string,
  name: string,
  args: readonly unknown[],
  isFree: boolean,
) {
  const { inputsAt, run, isEmpty } = functionOf(tf, name, args);
  const sizes = isFree ? batches : [undefined];
  try {
    const all = [...sizes, ...(isFree ? tracedSizes.map(({ batch }) => batch) : [])];
    const counts = tf.tidy(() =>
      all.flatMap((batch) => Object.values(run(inputsAt(batch))).map(({ size }) => size)),
    );
    if (isEmpty || counts.length === 0 || counts.includes(0)) return undefined;
  } catch {
    return undefined;
  }
  try {
    const model = toOnnx(tf, {
      name,
      run,
      inputsFor: ({ batch }) => inputsAt(isFree ? batch : undefined),
    });
    await writeModel(
      tf,
      folder,
      model,
      run,
      sizes.map((batch) => () => inputsAt(batch)),
    );
    return model.kernels;
  } catch (error) {
    if (error instanceof LockstepError) return undefined;
    throw new Error(shownCall(name, args), { cause: error });
  }
}

test(
  "every operation's ONNX translation matches TF.js or is refused",
  { skip: noRuntime },
  async (t) => {
    const { tf } = await wasm();
    useRepairs(tf);
    const directory = await temporaryDirectory(t);
    const exported: { readonly call: string; readonly folder: string; readonly isFree: boolean }[] =
      [];
    const untried = new Set(Object.keys(translations));
    for (const [name, argsOf] of Object.entries(operations))
      for (let index = 0; index < callCount; index += 1) {
        const args = argsOf();
        const folder = join(directory, String(exported.length));
        const free = index % 2 === 0 ? await exportCall(tf, folder, name, args, true) : undefined;
        const kernels = free ?? (await exportCall(tf, folder, name, args, false));
        if (kernels === undefined) continue;
        exported.push({ call: shownCall(name, args), folder, isFree: free !== undefined });
        for (const kernel of kernels) untried.delete(kernel);
      }
    const checked = await check(exported.map(({ folder }) => folder));
    const problems = exported.flatMap(({ call, isFree }, index) =>
      checked[index]!.problem === ''
        ? []
        : [`${call}${isFree ? ' with a free batch' : ''}: ${checked[index]!.problem}`],
    );
    assert.equal(problems.length, 0, problems.slice(0, 40).join('\n'));
    assert.deepEqual([...untried], []);
    const freeCount = exported.filter(({ isFree }) => isFree).length;
    assert.ok(freeCount > exported.length / 4);
    t.diagnostic(
      `${exported.length} calls of ${Object.keys(translations).length} kernels, ${freeCount} with a free batch`,
    );
  },
);
