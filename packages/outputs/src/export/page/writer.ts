/** A trained model of tokens in a browser. */
import { type Recipe, textGenerator, type TextGenerationRequest } from '@lockstep/shared';
import { createGrowingTexts, logitsOf, writeTexts } from '@lockstep/models/core';
import * as tf from '@tensorflow/tfjs';
import type { ExportedRun } from '../exported-run.ts';
import { withNetworks } from './model.ts';

export interface Writer {
  readonly backend: string;
  /** Yields the tokens that `coordinator sample --seed sampleSeed` generates first. */
  readonly write: (sampleSeed: number, writing: TextGenerationRequest) => AsyncGenerator<number>;
}

export async function loadWriter(recipe: Recipe, run: ExportedRun): Promise<Writer> {
  const { backend, made: networks } = await withNetworks(recipe, run.networks, (networks) => {
    tf.tidy(() => void logitsOf(tf, recipe, networks, tf.zeros([1, 1], 'int32')));
    return networks;
  });
  async function* write(
    sampleSeed: number,
    writing: TextGenerationRequest,
  ): AsyncGenerator<number> {
    const spec = textGenerator(recipe)!;
    const growing = createGrowingTexts(tf, recipe, () => networks);
    try {
      for await (const [token] of writeTexts(
        { seed: run.seed, sampleSeed, start: 0, count: 1 },
        writing,
        spec,
        growing.next,
      )) {
        yield token!;
        // Lets the browser draw the page and handle clicks.
        await new Promise((resolve) => setTimeout(resolve));
      }
    } finally {
      growing.dispose();
    }
  }
  return { backend, write };
}
