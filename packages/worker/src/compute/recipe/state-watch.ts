/**
 * Refuses a recipe whose functions have state, in every execution mode. It watches the fingerprint's calls.
 * It makes no call of its own, which would move a counter and so change the run's weights.
 */
import {
  placeInFrames,
  rememberVariables,
  type StatefulCall,
  watchCalls,
} from '@lockstep/models/core';
import { LockstepError, msg, option, type Recipe, type Tensor, type Tf } from '@lockstep/shared';
import type { Network } from '../../networks/networks.ts';
import { subjectOf } from '../../networks/subjects.ts';

interface Finding {
  /** The function of the recipe, such as "phase 'critic'". */
  readonly what: string;
  readonly kind: StatefulCall['kind'] | 'variable';
  /** What the function does, such as 'calls Math.random() in gan.ts:12'. */
  readonly deed: string;
}

const declareNoise =
  "Declare random numbers in the recipe's inputs, as in coin: { shape: [1, 1, 1], distribution: 'uniform' } for each image, and choose with tf.where(tf.less(coin, 0.05), a, b).";
const readStep =
  "To depend on the step, give the phase every or from, or add 'step' to its inputs and compute with that tensor.";
const remedies: Readonly<Record<Finding['kind'], string>> = {
  random: declareNoise,
  operation: declareNoise,
  clock: readStep,
  variable: readStep,
  keep: 'Tensors cannot be carried from step to step, as in a pool of earlier images: use those of this call, and create constants anew in each.',
};
/** The most findings in a message. */
const mostFindings = 4;

export type StateWatch = ReturnType<typeof createStateWatch>;

/** `recipe`: as its author wrote it, with no functions of Lockstep around the losses. */
export function createStateWatch(
  tf: Tf,
  recipe: Recipe,
  networks: Readonly<Record<string, Network>>,
) {
  const layers = Object.values(networks).flatMap((network) => network.layers ?? []);
  const functions = [
    ...recipe.phases.map(({ loss }) => loss),
    ...(recipe.evaluations ?? []).flatMap(({ metrics, weight }) => [metrics, weight]),
    recipe.generate,
  ];
  const findings: Finding[] = [];
  const compared = new Set<string>();
  let lastCall: string | undefined;
  let isWatching = false;

  const add = (what: string, kind: Finding['kind'], deed: string): void => {
    if (!findings.some((each) => each.what === what && each.deed === deed))
      findings.push({ what, kind, deed });
  };
  const noticeCall = (what: string, { kind, name, frames }: StatefulCall): void => {
    // TF.js and Lockstep read the clock and keep tensors for reasons of their own.
    const place = placeInFrames(kind === 'clock' || kind === 'keep' ? frames.slice(0, 1) : frames);
    if (place !== undefined) add(what, kind, `calls ${name}() in ${place}`);
  };
  const remediesFor = (found: readonly Finding[]): string =>
    [...new Set(found.map(({ kind }) => remedies[kind]))].join(' ');
  const refuseState = (): void => {
    const found = findings
      .filter(({ deed }, index) => findings.findIndex((each) => each.deed === deed) === index)
      .slice(0, mostFindings);
    if (found.length === 0) return;
    const deeds = found.map(({ what, deed }) => `${what} ${deed}`).join('; ');
    throw new LockstepError(
      'recipe-invalid',
      msg`${subjectOf(recipe, deeds)}. Such state does not work as written: a recorded graph repeats one call in every step, and with ${option({ execution: 'eager' })} each worker has its own. ${remediesFor(found)} If it only serves a log, remove it.`,
    );
  };

  return {
    /**
     * Watches the calls that `run` makes, and throws `recipe-invalid` if they have state. `fit` has
     * watched a script's model already.
     */
    async during<Result>(run: () => Promise<Result>): Promise<Result> {
      isWatching = recipe.isFromScript !== true;
      try {
        const result = await run();
        refuseState();
        return result;
      } finally {
        isWatching = false;
      }
    },
    /** Calls a function of the recipe. */
    call<Result>(
      what: string,
      inputs: Readonly<Record<string, Tensor>>,
      run: () => Result,
    ): Result {
      if (!isWatching) return run();
      const call = JSON.stringify([what, Object.values(inputs).map(({ shape }) => shape)]);
      // The first call with some shapes may fill a cache, so variables are compared in the second.
      const compares = call === lastCall && !compared.has(what);
      lastCall = call;
      const findChanged = compares ? rememberVariables(tf, functions, layers) : undefined;
      if (compares) compared.add(what);
      const result = watchCalls(tf, run, (found) => noticeCall(what, found));
      const { name, place } = findChanged?.() ?? {};
      if (name !== undefined)
        add(
          what,
          'variable',
          `changes the variable '${name}'${place === undefined ? '' : ` in ${place}`}`,
        );
      return result;
    },
    /** Sentences that say what state a function has, for an error that state can cause. */
    explain(what: string): string | undefined {
      const found = findings.filter((each) => each.what === what).slice(0, mostFindings);
      if (found.length === 0) return undefined;
      return `It ${found.map(({ deed }) => deed).join(', and ')}. ${remediesFor(found)}`;
    },
  };
}
