/**
 * The pass of a phase: noise for its layers, and the batch statistics that they report. Noise is a
 * hidden input, since a compiled phase needs every number that changes as an input. Running the
 * loss once shows what its layers draw, in the order in which it calls them.
 */
import type { Rows } from '@lockstep/models/core';
import {
  elementCount,
  type InputSpec,
  LockstepError,
  type Tensor,
  type Tf,
} from '@lockstep/shared';
import type { Network } from '../../networks/networks.ts';
import { type ForwardPass, plainPass } from '../../networks/pass.ts';

export interface LayerNoise {
  /** Shape and distribution of the noise for one sample of the batch, which may be several rows. */
  readonly spec: InputSpec;
  readonly shape: readonly number[];
}

/**
 * Draws the noise of a layer call, the `index`-th of a phase, for all samples of a shard. The
 * caller frees it.
 */
export type DrawNoise = (spec: InputSpec, index: number) => Float32Array;

/**
 * Most calls in a phase that draw noise. Each has its own random stream: there are 4,096 for
 * layers, and 1,024 in a fingerprint.
 */
const maximumDraws = 1024;

/** The input name of a layer's noise. The space keeps it from clashing with declared inputs. */
export const noiseName = (index: number): string => `noise ${index}`;

/**
 * Runs a loss once to find the noise that its layers draw. Throws `recipe-invalid` for noise that
 * samples share.
 */
export function findNoise(
  tf: Tf,
  count: number,
  where: string,
  run: (pass: ForwardPass) => void,
): LayerNoise[] {
  const found: LayerNoise[] = [];
  const refuse = (problem: string): never => {
    throw new LockstepError('recipe-invalid', `${where}: ${problem}.`);
  };
  const noise: ForwardPass['noise'] = (distribution, shape) => {
    const perPosition = elementCount(shape) / count;
    if (shape[0]! % count !== 0)
      refuse(
        `a layer draws noise of shape [${shape.join(', ')}] for ${count} samples, which cannot be split by sample: call the network with whole batches, and give the layer no noiseShape that shares noise between samples`,
      );
    if (found.length === maximumDraws)
      refuse(
        `the layers draw random noise (as dropout does) more than ${maximumDraws} times in one call, which is the limit`,
      );
    found.push({ spec: { shape: [perPosition], distribution }, shape });
    return tf.mul(tf.ones([...shape]), 0.5);
  };
  tf.tidy(() => run({ ...plainPass, noise }));
  return found;
}

export function noiseInputs(
  tf: Tf,
  draws: readonly LayerNoise[],
  rows: readonly Float32Array[],
): Record<string, Tensor> {
  return Object.fromEntries(
    draws.map(({ shape }, index) => [noiseName(index), tf.tensor(rows[index]!, [...shape])]),
  );
}

/** The inputs of a shard as plain arrays: its rows, and the noise of its layers. */
export function withNoise(rows: Rows, drawn: readonly Float32Array[]): Rows {
  const inputs = { ...rows };
  drawn.forEach((values, index) => (inputs[noiseName(index)] = values));
  return inputs;
}

export function createPhasePass(tf: Tf, inputs: Readonly<Record<string, Tensor>>) {
  let draws = 0;
  const reported = new Map<object, Tensor[]>();
  const pass: ForwardPass = {
    training: true,
    noise() {
      const found = inputs[noiseName(draws)];
      // The loss does not call the same layers each time.
      if (found === undefined)
        throw new LockstepError(
          'recipe-invalid',
          `the layers draw random noise ${draws} times in one call and more often in another: apply the same layers in every call`,
        );
      draws += 1;
      return found;
    },
    moment(state, value, fold) {
      const values = reported.get(state) ?? [];
      const earlier = fold && values.pop();
      // The tape's own tidy would dispose it before the phase ends.
      const kept = tf.keep(earlier ? fold(earlier, value.flatten()) : value.flatten());
      earlier?.dispose();
      reported.set(state, [...values, kept]);
    },
  };
  return {
    pass,
    /**
     * Returns the batch statistics that layers have reported, times `weight`: for a layer that was
     * called several times, the mean of its calls. Throws `recipe-invalid` if a layer was not
     * called.
     */
    statistics: (networks: readonly Network[], weight: number, where: string): Tensor[] =>
      networks.flatMap(({ state, manifest }) =>
        state.map((key, index) => {
          const values = reported.get(key);
          if (values === undefined)
            throw new LockstepError(
              'recipe-invalid',
              `${where}: its loss does not use '${manifest.state!.parameters[index]!.name}', which the phase updates.`,
            );
          const sum = values.reduce((total, value) => tf.add(total, value));
          return tf.mul(sum, weight / values.length);
        }),
      ),
    dispose: (): void => tf.dispose([...reported.values()].flat()),
  };
}
