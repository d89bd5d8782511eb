/** Generates tokens in this process, with a KV cache where the model allows one. */
import {
  allLayers,
  composeAttention,
  composeGelu,
  composeLayerNormalization,
  createGrowingTexts,
  decodeAll,
  decodeStep,
  logitsOf,
  type NextLogits,
  readAndDispose,
  type SampleJob,
  textsAtOnce,
  watchPositions,
  writeAllTexts,
} from '@lockstep/models/core';
import { type Apply, type Recipe, type Tensor, textGenerator, type Tf } from '@lockstep/shared';
import type { StoredRun } from '../common/stored-run.ts';
import { openNetworks } from './load-networks.ts';

type Networks = Readonly<Record<string, Apply>>;

/** `guard` runs the recipe's code. */
export function openWriting(
  tf: Tf,
  run: StoredRun,
  guard: <Result>(compute: () => Result) => Result,
) {
  const spec = textGenerator(run.recipe)!;
  const { context, stride = 1, decode } = spec;
  const recipe = {
    ...run.recipe,
    generate: {
      ...spec,
      logits: (given: never) => guard(() => spec.logits(given)),
      decode: decode && {
        ...decode,
        // Each size of the cache is compiled, so requests share few sizes.
        cacheShapes: (length: number) =>
          decode.cacheShapes(
            Math.max(length, Math.min(context, 2 ** Math.ceil(Math.log2(length)))),
          ),
      },
    },
  } as Recipe;
  const { withNetworks, compile, dispose } = openNetworks(tf, run, (model) => {
    for (const layer of allLayers(model)) {
      composeAttention(tf, layer, true);
      composeLayerNormalization(tf, layer);
      composeGelu(tf, layer);
      watchPositions(layer);
    }
  });
  const nextToken = compile((networks, inputs) =>
    decodeStep(tf, recipe, networks as Networks, inputs),
  );
  const lastLogits = compile((networks, { tokens }) => [
    tf.slice(logitsOf(tf, run.recipe, networks as Networks, tokens!), [0, context - 1], [-1, 1]),
  ]);

  function openTexts(networks: Networks) {
    const growing = createGrowingTexts(tf, recipe, () => networks);
    const next: NextLogits = (tokens, count, position) => {
      if (stride > 1 || position < context - 1) return growing.next(tokens, count, position);
      // Once a text fills the context, each token moves all others, and no KV cache helps.
      const given = (): Tensor => tf.tensor2d(tokens, [count, context], 'int32');
      return readAndDispose(guard(() => tf.tidy(() => lastLogits({ tokens: given() })[0]!)));
    };
    return { next, dispose: growing.dispose };
  }

  let loading: Promise<Networks> | undefined;
  /** A trial on one token loads the networks that write. */
  const load = (): Promise<Networks> =>
    withNetworks((networks) => {
      tf.tidy(() => void logitsOf(tf, recipe, networks as Networks, tf.zeros([1, 1], 'int32')));
      return networks as Networks;
    });

  async function generate(job: SampleJob): Promise<Float32Array> {
    const networks = await (loading ??= load());
    if (decode === undefined)
      return writeAllTexts(recipe, job, textsAtOnce(recipe, run.settings, true), () =>
        openTexts(networks),
      );
    return decodeAll(tf, recipe, job, {
      // Prompts are read once, and have any length.
      prompt: (inputs) => guard(() => decodeStep(tf, recipe, networks, inputs)),
      token: (inputs) => guard(() => nextToken(inputs)),
    });
  }
  return { generate, dispose };
}
