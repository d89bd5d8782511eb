/**
 * ONNX's checker and ONNX Runtime, which `npm run setup:onnxruntime` installs apart from Lockstep's
 * own packages.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Tensor, Tf } from '@lockstep/shared';
import type { OnnxModel } from '@lockstep/tensorflow';
import { root } from '../support/harness.ts';

/** The folder with onnxruntime-node and onnxruntime-web. */
export const runtimeModules = join(root, 'test/onnx/runtimes/node_modules');
export const python = join(runtimeModules, '.python/bin/python');

/**
 * Why tests with ONNX Runtime are skipped; false where it is installed, or demanded by
 * LOCKSTEP_REQUIRE_ONNXRUNTIME=1 (CI).
 */
export const noRuntime: string | false =
  !existsSync(python) &&
  process.env['LOCKSTEP_REQUIRE_ONNXRUNTIME'] !== '1' &&
  'no ONNX Runtime: run npm run setup:onnxruntime';

/** Runs a program, and resolves with what it prints. */
export async function outputOf(program: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(program, args, { timeout: 900_000, maxBuffer: 2 ** 26 }))
    .stdout;
}

/** What `check.py` has found in a folder. */
export interface Checked {
  /** Empty if the model is valid, and agrees with all examples. */
  readonly problem: string;
  /**
   * The largest difference of float32, as a share of the largest value; and the share of bytes that
   * differ, by 1.
   */
  readonly error: number;
  readonly differingBytes: number;
  /** How often each operator occurs, also within loops. */
  readonly operators: Readonly<Record<string, number>>;
  readonly metadata: Readonly<Record<string, string>>;
}

/**
 * Checks the model.onnx of each folder, and runs it on the examples beside it. `--rows`: also on
 * the first sample of each alone.
 */
export async function check(folders: readonly string[], ...flags: '--rows'[]): Promise<Checked[]> {
  const checked = JSON.parse(
    await outputOf(python, join(root, 'test/onnx/check.py'), ...flags, ...folders),
  ) as Checked[];
  assert.equal(checked.length, folders.length);
  return checked;
}

type Tensors = Readonly<Record<string, Tensor>>;

/** Writes a model for `check`, with what TF.js computes for each of some inputs. */
export async function writeModel(
  tf: Tf,
  folder: string,
  model: OnnxModel,
  run: (inputs: Tensors) => Tensors,
  inputs: (() => Tensors)[],
) {
  const entriesOf = (tensors: Tensors, isOutput: boolean): object => {
    const entries = Object.entries(tensors).map(([name, tensor]) => {
      const data = Array.from(tensor.dataSync(), (value) =>
        Number.isFinite(value) ? value : String(value),
      );
      const largest = Math.max(
        1,
        ...data.filter((value) => typeof value === 'number').map(Math.abs),
      );
      return [
        name,
        {
          type: tensor.dtype,
          dims: tensor.shape,
          data,
          tolerance: tensor.dtype === 'float32' ? 1e-5 * largest : 0,
        },
      ] as const;
    });
    return Object.fromEntries(entries.filter(([name]) => isOutput || name in model.inputs));
  };
  const examples = inputs.map((make) =>
    tf.tidy(() => {
      const given = make();
      return JSON.stringify({
        inputs: entriesOf(given, false),
        outputs: entriesOf(run(given), true),
      });
    }),
  );
  await mkdir(folder, { recursive: true });
  await writeFile(join(folder, 'model.onnx'), model.bytes);
  for (const [index, example] of examples.entries())
    await writeFile(join(folder, `example${index}.json`), example);
}
