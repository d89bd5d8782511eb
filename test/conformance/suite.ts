/**
 * The conformance suite: one backend against TF.js's plain `cpu` backend, in one process.
 *
 * Responsible for: values and gradients within the tolerance, equal bits from equal inputs, and no
 * tensor left over.
 * Not responsible for: speed, or which backends exist. Where a backend cannot be loaded its tests
 * are skipped, with the reason as name; where it is required, they fail instead.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type BackendName, LockstepError } from '@lockstep/shared';
import type { Backend } from '../../packages/tensorflow/src/backend/backend.ts';
import { loadBackend } from '../../packages/tensorflow/src/load/load-backend.ts';
import {
  evaluate,
  type Outcome,
  outcomeDifference,
  referenceTf,
} from '../../packages/tensorflow/src/backend/testing/evaluate.ts';
import { computations } from './computations.ts';

/**
 * Largest difference allowed, relative to the largest element of the tensor. float32 has a unit
 * roundoff of 6e-8; sums here have up to a few hundred terms, and backends add them in different
 * orders. Measured: at most 3e-6.
 */
const tolerance = 1e-5;

/**
 * Declares the tests that compare a backend with TF.js's own; it must load if `required`. A process
 * holds one TensorFlow, so one call per test file.
 */
export async function conformance(
  name: BackendName,
  { required = false, tried = computations } = {},
): Promise<void> {
  const references = await referenceOutcomes(tried);
  const backend = await load(name);
  if (backend instanceof LockstepError && required) throw backend;
  const skip = backend instanceof LockstepError ? backend.message : false;
  describe(`backend ${name}`, { skip }, () => {
    if (!(backend instanceof LockstepError)) declareTests(backend, tried, references);
  });
}

/**
 * Values and gradients by TF.js's `cpu` backend, before any other backend is loaded: a repaired
 * gradient replaces TF.js's on every backend, and would otherwise check itself.
 */
async function referenceOutcomes(tried: typeof computations): Promise<Outcome[]> {
  const tf = await referenceTf();
  const outcomes: Outcome[] = [];
  for (const computation of tried) outcomes.push(await evaluate(tf, computation));
  return outcomes;
}

async function load(name: BackendName): Promise<Backend | LockstepError> {
  try {
    return (await loadBackend(name, undefined)).backend;
  } catch (error) {
    if (error instanceof LockstepError) return error;
    throw error;
  }
}

function declareTests(
  { tf }: Backend,
  tried: typeof computations,
  references: readonly Outcome[],
): void {
  for (const [index, computation] of tried.entries()) {
    it(`${computation.name}: values and gradients match the cpu backend, deterministically and without leaks`, async () => {
      const outcome = await evaluate(tf, computation);
      const difference = outcomeDifference(outcome, references[index]!);
      assert.ok(difference <= tolerance, `differs from cpu by ${difference}`);
      const counts = [tf.memory().numTensors, storedTensors(tf)];
      assert.deepEqual(bits(await evaluate(tf, computation)), bits(outcome));
      assert.deepEqual([tf.memory().numTensors, storedTensors(tf)], counts);
    });
  }
}

/** Number of tensors that the backend itself holds: kernels work below the engine's own count. */
function storedTensors(tf: Backend['tf']): number {
  return (tf.backend() as unknown as { numDataIds: () => number }).numDataIds();
}

/** Bytes of a value and its gradients, to compare them with their NaNs and signs of zeros. */
function bits({ value, gradients }: Outcome): Buffer[] {
  return [value, ...gradients].map((each) =>
    Buffer.from(each.buffer, each.byteOffset, each.byteLength),
  );
}
