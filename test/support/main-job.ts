/** The README's main job in small: a narrow `conv-gan` on MNIST, and what it gives on `jit`. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { sha256 } from '@lockstep/shared';
import type { Finished } from './harness.ts';

export const steps = 6;
/** The four shards have 3, 3, 2 and 2 samples. */
export const batchSize = 10;
export const flags =
  `--recipe conv-gan --set width=2 --shards 4 --batch-size ${batchSize} --steps ${steps}`.split(
    ' ',
  );

/** The hashes of this run with one worker. Only a change of the numbers may change them. */
export const stored = {
  weightsSha256: {
    generator: '8cf856f51092691fd7cafbeb96bb76f431c9272342de4049bf46bc3440529557',
    discriminator: '556531dd66ccbd19153fce81d9d057f547874525598d3096a168b56a9adee886',
  },
  lossesSha256: '404e2fb8b6521966e535914b6dee26cec54b63f20bd939aedb2a8de5d12aadc8',
};

/** The generator's running statistics and moving average, with which samples are drawn. */
export const storedOfGenerator = {
  state: '7b53a9635a3f65f102f7e68eaf6087b2ffd4a8b08e0c47619b7fb0886991db29',
  average: '11944f013b9d68323d8e11098fbd981f138a83750520e909b8e01c1819c0face',
};

/** The main job's hashes on `wasm`, which a processor without AVX2 gets. */
export const storedOnWasm = {
  weightsSha256: {
    generator: 'c360f4327ef8f585f61840ba98334c9966bf350ab98e423ef3dbfe0ebb22fcbc',
    discriminator: '88f40781fb5cfaecf666b53e0dfc386a1e11485aaf1d744947854f91a0e525b8',
  },
  lossesSha256: '2996f6084b5e8ce69baac6389bc1dbc31a66e2f57ecc366dfdcab71f29942928',
};
export const storedOfGeneratorOnWasm = {
  state: '7b53a9635a3f65f102f7e68eaf6087b2ffd4a8b08e0c47619b7fb0886991db29',
  average: 'ca1ac5355607a9d4ce74ad0154d9aa68bdb49894ac0ec4820333fb373f8e6f9e',
};

/** Waits for the end of a run. */
export async function hashesOf(run: Finished) {
  const { weightsSha256 } = await run.completed();
  return {
    weightsSha256,
    lossesSha256: sha256(await readFile(join(run.directory, 'losses.jsonl'))),
  };
}
