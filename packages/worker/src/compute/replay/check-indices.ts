/**
 * Refuses an index of `oneHot` beyond its depth in the first batch. TF.js makes a row of zeros of it,
 * for which the gradient of a cross-entropy is wrong.
 */
import { createInputTensors } from '@lockstep/models/core';
import { locateRound, LockstepError, type Tensor } from '@lockstep/shared';
import type { PhaseInputs } from '@lockstep/tensorflow';
import { plainPass } from '../../networks/pass.ts';
import type { ComputeContext } from '../compute-context.ts';
import { createDataRows } from '../inputs/rows.ts';
import { type KernelCall, watchKernels } from '../privacy/watch-kernels.ts';
import { applyAll, callLoss, whereIs } from '../recipe/recipe-functions.ts';
import { withoutComputing } from '../recipe/without-computing.ts';
import type { Round } from '../round/round-device.ts';
import { placeOf } from './find-cause.ts';
import { findSite, type Site } from './record-pass.ts';

interface OneHot {
  readonly site: Site;
  readonly indices: Tensor;
  readonly depth: number;
}

/** Whether a round is checked. Whether a private run stops must not depend on its samples. */
export function checksIndices({ recipe, run, runner }: ComputeContext, round: Round): boolean {
  return (
    runner.callsOneHot(round.phase) &&
    run.privacy === undefined &&
    locateRound(recipe.phases, round.round).step === 0
  );
}

/** Throws `recipe-invalid`. On `jit` it computes only what does not depend on trained weights. */
export async function checkIndices(context: ComputeContext, round: Round): Promise<void> {
  const { backend, recipe, networks, held } = context;
  const { tf } = backend;
  const phase = recipe.phases[round.phase]!;
  const weights = held.tensors();
  const calls: OneHot[] = [];
  try {
    for (const shard of round.shards) {
      const declared = round.random.take(round.round, shard, phase.inputs);
      const rows = { ...declared, ...createDataRows()(round.fieldsOf(shard)) };
      tf.tidy(() => {
        const inputs = createInputTensors(tf, recipe)(rows, round.sizes[shard]!);
        withoutComputing(backend, networks, { weights, inputs: {} }, (given) =>
          collectOneHots(context, round.phase, { ...given, inputs }, calls),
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

/** Calls a loss, and adds to `calls` those of `oneHot` whose indices do not depend on weights. */
function collectOneHots(
  { backend: { tf }, recipe, networks }: ComputeContext,
  phase: number,
  { weights, inputs }: PhaseInputs,
  calls: OneHot[],
): void {
  const learned = new WeakSet(Object.values(weights).flatMap((all) => all.map((x) => x.dataId)));
  function ran({ name, inputs: given, attributes, outputs }: KernelCall): void {
    if (Object.values(given).some(({ dataId }) => learned.has(dataId)))
      for (const { dataId } of outputs) learned.add(dataId);
    else if (name === 'OneHot') {
      const indices = tf.keep(given['indices']!.clone());
      calls.push({ site: findSite(tf, name), indices, depth: attributes['depth'] as number });
    }
  }
  const noise = (_: unknown, shape: readonly number[]): Tensor => tf.mul(tf.ones([...shape]), 0.5);
  const applied = (): ReturnType<typeof applyAll> =>
    applyAll(networks, weights, { ...plainPass, noise });
  watchKernels(tf, { ran }, () =>
    tf.tidy(
      () => void callLoss({ tf, recipe, networks }, recipe.phases[phase]!, applied(), inputs),
    ),
  );
}
