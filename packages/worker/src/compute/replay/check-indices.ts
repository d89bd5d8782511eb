/**
 * Refuses an index of `oneHot` beyond its depth in the first batch. TF.js makes a row of zeros of it,
 * for which the gradient of a cross-entropy is wrong.
 */
import { createInputTensors } from '@lockstep/models/core';
import { locateRound, LockstepError, type Phase, type Tensor } from '@lockstep/shared';
import type { PhaseInputs } from '@lockstep/tensorflow';
import { plainPass } from '../../networks/pass.ts';
import type { ComputeContext } from '../compute-context.ts';
import type { KernelCall } from '../sample-flow/watch-kernels.ts';
import { applyAll, callLoss, whereIs } from '../recipe/recipe-functions.ts';
import { watchOneHots } from '../recipe/watch-one-hots.ts';
import { withoutComputing } from '../recipe/without-computing.ts';
import type { Round } from '../round/round-device.ts';
import { placeOf } from './find-cause.ts';
import { findSite, type Site } from './record-pass.ts';

interface OneHot {
  readonly site: Site;
  readonly indices: Tensor;
  readonly depth: number;
}

/** Each phase is checked in its first step. Whether a private run stops must not depend on its samples. */
export function checksIndices({ recipe, run, runner }: ComputeContext, round: Round): boolean {
  return (
    runner.oneHotInputs(round.phase).size > 0 &&
    run.privacy === undefined &&
    locateRound(recipe.phases, round.round).step === (recipe.phases[round.phase]!.from ?? 0)
  );
}

/** Throws `recipe-invalid`. On `jit` it computes only what depends on no more than the labels. */
export async function checkIndices(context: ComputeContext, round: Round): Promise<void> {
  const { backend, recipe, networks, runner, held } = context;
  const { tf } = backend;
  const phase = recipe.phases[round.phase]!;
  const weights = held.tensors();
  const needed = runner.oneHotInputs(round.phase);
  const calls: OneHot[] = [];
  try {
    for (const shard of round.shards) {
      const { rows } = round.readRows(shard);
      tf.tidy(() => {
        const inputs = createInputTensors(tf, recipe)(rows, round.sizes[shard]!);
        const others = Object.entries(inputs).filter(([name]) => !needed.has(name));
        withoutComputing(
          backend,
          networks,
          { weights, inputs: Object.fromEntries(others) },
          (given) =>
            collectOneHots(
              context,
              phase,
              { ...given, inputs: { ...inputs, ...given.inputs } },
              calls,
            ),
        );
      });
    }
    for (const call of calls) {
      const index = (await call.indices.data<'int32'>()).find((each) => each >= call.depth);
      if (index === undefined) continue;
      const { layer, line } = placeOf(recipe, call.site);
      const place = [layer, line].flatMap((each) => (each === undefined ? [] : ` in ${each}`));
      const subject = `${whereIs(recipe, 'phase', phase)}: oneHot${place.join('')}`;
      throw new LockstepError(
        'recipe-invalid',
        `${subject} has got the index ${index} in the first batch, and its depth of ${call.depth} allows only 0 to ${call.depth - 1}. Count the labels from 0, or raise the number of classes. For a row of zeros, as for a label to ignore, give the index -1.`,
      );
    }
  } finally {
    tf.dispose(calls.map(({ indices }) => indices));
  }
}

/** Calls a loss, and adds its calls of `oneHot` to `calls`. */
function collectOneHots(
  { backend: { tf }, recipe, networks }: ComputeContext,
  phase: Phase,
  given: PhaseInputs,
  calls: OneHot[],
): void {
  function collect({ name, inputs, attributes }: KernelCall): void {
    const indices = tf.keep(inputs['indices']!.clone());
    calls.push({ site: findSite(tf, name), indices, depth: attributes['depth'] as number });
  }
  const noise = (_: unknown, shape: readonly number[]): Tensor => tf.mul(tf.ones([...shape]), 0.5);
  watchOneHots({ tf, recipe }, given, collect, () =>
    tf.tidy(() => {
      const applied = applyAll(networks, given.weights, { ...plainPass, noise });
      callLoss({ tf, recipe, networks }, phase, applied, given.inputs);
    }),
  );
}
