/** Started on the stand-in by recurrent.test.ts. */
import { test } from 'node:test';
import { loadBackend } from '@lockstep/tensorflow';
import { compareWithTfjs, randomRecurrentModel } from '../../numerics/random-recurrent.ts';

test('random recurrent layers', async () => {
  const { tf } = (await loadBackend('cuda', undefined)).backend;
  for (let seed = 0; seed < 6; seed += 1)
    await compareWithTfjs(tf, `seed ${seed}`, () => randomRecurrentModel(tf, seed));
});
