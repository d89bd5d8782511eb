/** Observes what TensorFlow is asked to compute. Unlike its results, that does not depend on the processor. */
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { resolveArithmetic, sha256 } from '@lockstep/shared';
import type { Backend } from '@lockstep/tensorflow';
import { bindingOf } from '../../packages/tensorflow/src/native/binding/binding.ts';
import { createCompute } from '../../packages/worker/src/compute/compute.ts';
import type { Probe, Settings } from '../compatibility/switches.ts';
import { wholeRound } from '../numerics/two-workers.ts';
import { temporaryDirectory } from '../support/harness.ts';
import { writeSafetensors } from '../../packages/models/src/formats/testing.ts';

export async function observeOperations(
  t: TestContext,
  given: Backend,
  { isXla, isAfterGrappler, base, ...probe }: Probe,
  run: Settings,
): Promise<unknown[]> {
  const backend = isXla === true ? given.withXla!(resolveArithmetic(run)) : given;
  const path = join(await temporaryDirectory(t), 'model.safetensors');
  if (base !== undefined)
    writeSafetensors(path, {
      matrix: { dtype: 'BF16', shape: [...base], bytes: new Uint8Array(2 * base[0] * base[1]) },
    });
  const bases = base && { base: { sha256: '', files: [{ name: '', bytes: 0, sha256: '', path }] } };
  const recipe = probe.recipe(() => {});
  const compute = await createCompute({
    backend,
    recipe,
    run: { ...run, ...(bases && { bases }) },
  });
  for (const [name, { length, state }] of Object.entries(compute.manifests))
    compute.setWeights(name, 0, new Float32Array(length), state && new Float32Array(state.length));
  const binding = bindingOf(backend.tf)!;
  const seen: unknown[] = [compute.isNormInBlocks];
  const { addFunction, executeOp, loadGraphDef, loadSavedModel } = binding;
  // All after a phase's first graph depends on what Grappler makes of it.
  const stop = (...last: unknown[]): never => {
    seen.push(...last);
    throw new Error('observed');
  };
  const mocks = [
    // A graph's folder is named after the hash of its bytes.
    t.mock.method(binding, 'loadSavedModel', ((...all) =>
      isAfterGrappler === true
        ? (seen.push('a graph'), loadSavedModel(...all))
        : stop(...all)) satisfies typeof loadSavedModel),
    t.mock.method(
      binding,
      'loadGraphDef',
      ((...all) => (
        seen.push('its successor'),
        loadGraphDef(...all)
      )) satisfies typeof loadGraphDef,
    ),
    t.mock.method(binding, 'addFunction', ((name, bytes, ...rest) => {
      seen.push(sha256(bytes));
      addFunction(name, bytes, ...rest);
    }) satisfies typeof addFunction),
    t.mock.method(binding, 'executeOp', ((name, attributes, ...rest) => {
      const config = attributes.find((each) => each.name === 'config_proto');
      return config === undefined ? executeOp(name, attributes, ...rest) : stop(config.value);
    }) satisfies typeof executeOp),
  ];
  try {
    await compute.gradient({ ...wholeRound(recipe, 0, 0, { ...run, shardCount: 3 }), shards: [0] });
  } catch (error) {
    if (!String(error).includes('observed')) throw error;
  } finally {
    for (const each of mocks) each.mock.restore();
    compute.dispose();
  }
  return seen;
}
