/**
 * No weight depends on a function of `Math` whose last bits differ between systems. Lint rules keep
 * these functions out of Lockstep's own sources; this shows it for all that runs, TensorFlow.js
 * included. Sampling may use them: no weight follows from a sample.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { loadRecipe, recipeNames } from '@lockstep/models';
import { longOnly } from '../support/form.ts';
import { largeRecipes, readyCompute, wasm } from '../support/numerics.ts';

/** All that ECMAScript calls "implementation-approximated". */
const approximated =
  'acos acosh asin asinh atan atanh atan2 cbrt cos cosh exp expm1 hypot log log1p log10 log2 pow sin sinh tan tanh'.split(
    ' ',
  );

/** The places from which `work` calls such a function. */
async function callersIn(work: () => Promise<unknown>): Promise<string[]> {
  const math = Math as unknown as Record<string, (...numbers: number[]) => number>;
  const originals = Object.fromEntries(approximated.map((name) => [name, math[name]!]));
  const callers = new Set<string>();
  for (const name of approximated)
    math[name] = (...numbers) => {
      if (callers.size < 10)
        callers.add(`Math.${name} ${new Error().stack!.split('\n')[2]!.trim()}`);
      return originals[name]!(...numbers);
    };
  await work().finally(() => Object.assign(math, originals));
  return [...callers];
}

/** Recipes that only the long form has, since others have their layers and losses. */
const variations = ['gan-seed', 'dense-gan', 'aae', 'diffusion', 'music', 'video'];

describe('platform-independent math', () => {
  test('the check detects a call of Math.cos', async () => {
    assert.match((await callersIn(async () => Math.cos(1))).join(), /^Math\.cos at /);
  });

  for (const name of recipeNames.filter((each) => !largeRecipes.includes(each))) {
    test(
      `${name} calls no platform-dependent Math function in training or evaluation`,
      { skip: variations.includes(name) && longOnly },
      async () => {
        await wasm();
        const callers = await callersIn(async () => {
          const { generate: _, ...recipe } = (await loadRecipe(name)).recipe;
          const compute = await readyCompute(recipe, 2, 1);
          await compute.fingerprint();
          compute.dispose();
        });
        assert.deepEqual(callers, []);
      },
    );
  }
});
