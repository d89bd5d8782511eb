/**
 * Refuses code of a script that does something else in each call. Workers record a step once and
 * repeat it, so a counter would stand still, and a coin be tossed once.
 */
import { watchCalls, weightsInOrder } from '@lockstep/models/core';
import type { Tf } from '@lockstep/shared';
import { withCompiledKernels } from '@lockstep/tensorflow';
import { describeModel, firstChange } from '../copy/model-recipe.ts';
import type { ModelWithBatch } from '../copy/model-source.ts';
import { distinctLayerProbes, hasBuiltInLosses, lossProbe, runProbe } from '../copy/probes.ts';
import { refuse } from '../script/script-tf.ts';

/** Whether `run` draws random numbers, other than through TF.js's operations, which workers seed. */
function callsRandom(tf: Tf, run: () => void): boolean {
  let hasCalled = false;
  watchCalls(tf, run, ({ kind }) => (hasCalled ||= kind === 'random'));
  return hasCalled;
}

export function refuseOwnState({ tf, model, fields, batchSize }: ModelWithBatch): void {
  const ofLoss = hasBuiltInLosses(model)
    ? []
    : [['A loss or a metric', lossProbe(tf, model, fields)] as const];
  const ofLayers = distinctLayerProbes(tf, model);
  if (ofLoss.length + ofLayers.length === 0) return;
  const callAll = (): void => {
    const named = ofLayers.map(([{ name }, probe]) => [`The layer '${name}'`, probe] as const);
    for (const [subject, probe] of [...ofLoss, ...named])
      if (callsRandom(tf, () => runProbe(tf, probe, 2) ?? runProbe(tf, probe, batchSize)))
        refuse(
          `${subject} calls Math.random(), and workers would repeat its first result in every step. Draw a number for each sample with tf.randomUniform, and compute with that tensor.`,
        );
  };
  const weights = weightsInOrder(model);
  const values = weights.map(({ val }) => val.dataId);
  // The first call may fill a cache.
  const change = withCompiledKernels(tf, () => {
    callAll();
    const before = describeModel(tf, model);
    callAll();
    return firstChange(before, describeModel(tf, model));
  });
  const written = weights.find(({ val }, index) => val.dataId !== values[index]);
  if (written !== undefined)
    refuse(
      `A layer or a loss writes the weight '${written.originalName}', and workers change weights only by the optimizer and by batch normalization. Write it in a callback, such as onBatchEnd.`,
    );
  if (change !== undefined) refuseChangingState(change);
}

/** `change`: the phrase for a value that each computation of the model changes. */
export function refuseChangingState(change: string): never {
  refuse(
    `${change} changes whenever the model is computed, but on workers it would keep its first value. Change it from outside, in a callback such as onEpochBegin.`,
  );
}
