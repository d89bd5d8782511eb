/**
 * Generates texts with a recipe's `generate.decode`: the prompts at once, then a token at a time,
 * with a KV cache of a fixed size.
 */
import { setImmediate } from 'node:timers/promises';
import {
  type DecodeSpec,
  sequence,
  streams,
  type Tensor,
  textGenerator,
  uniform,
  type TextGenerationRequest,
} from '@lockstep/shared';
import type { PhaseInputs } from '@lockstep/tensorflow';
import { checkedTensor, chooseToken, readAndDispose, vocabularyOf } from '@lockstep/models/core';
import { inferencePass } from '../../networks/pass.ts';
import type { Compute, GenerateJob } from '../compute-interface.ts';
import type { ComputeContext } from '../compute-context.ts';
import { applyAll, type WeightsByNetwork } from '../recipe/recipe-functions.ts';

/**
 * The most texts, and the most tokens of each prompt, that are computed at once. They bound the
 * memory.
 */
const textsAtOnce = 4;
const promptTokensAtOnce = 128;

/** Computes the logits, followed by the tensors of the cache. */
type Step = (given: PhaseInputs) => readonly Tensor[];

/**
 * Creates the function that generates texts, as tokens [texts, length] without the prompts. Texts
 * that end early are filled up with `end`.
 */
export function createDecode(context: ComputeContext): Compute['generate'] {
  const { backend, recipe, held } = context;
  /** The texts of the base model, which never change. */
  let ofBase: { readonly request: string; readonly tokens: Float32Array } | undefined;
  return (job) =>
    held.run('generate', job.averages, async (weights) => {
      const eager = stepOf(context);
      const compiled = (backend.accelerator?.compile ?? backend.replay)?.(eager);
      const token = compiled?.run ?? eager;
      // Prompts are read once. Only a long piece is worth recording, where that makes it faster.
      const prompt: Step = (given) => {
        const isLong = given.inputs['tokens']!.shape[1] === promptTokensAtOnce;
        return (isLong && backend.compilingChangesBits === true ? token : eager)(given);
      };
      const generate = (used: WeightsByNetwork, count: number): Promise<Float32Array> =>
        decodeAll(context, { ...job, count }, used, { prompt, token });
      const zeros: Record<string, Tensor[]> = {};
      try {
        if (job.writing!.withBase !== true) return await generate(weights, job.count);
        const trained = await generate(weights, job.count / 2);
        const request = JSON.stringify([job.count, job.sampleSeed, job.writing]);
        if (ofBase?.request !== request) {
          for (const name of Object.keys(recipe.networks))
            zeros[name] = weights[name]!.map(({ shape }) => backend.tf.zeros(shape));
          ofBase = { request, tokens: await generate({ ...weights, ...zeros }, job.count / 2) };
        }
        return Float32Array.from([...trained, ...ofBase.tokens]);
      } finally {
        compiled?.close();
        backend.tf.dispose(zeros);
      }
    });
}

const decodeOf = ({ recipe }: Pick<ComputeContext, 'recipe'>): DecodeSpec =>
  textGenerator(recipe)!.decode!;

function stepOf(context: ComputeContext): Step {
  const { backend, recipe, networks } = context;
  const { tf } = backend;
  return ({ weights, inputs: { tokens, positions, ...cache } }) => {
    const inputs = {
      tf,
      networks: applyAll(networks, weights, inferencePass),
      tokens: tokens!,
      positions: positions!,
    };
    const found = decodeOf(context).step({ ...inputs, cache: Object.values(cache) });
    return [
      checkedTensor(tf, recipe, 'generate.decode: logits', found.logits, [
        tokens!.shape[0],
        vocabularyOf(recipe),
      ]),
      ...found.cache,
    ];
  };
}

interface Steps {
  readonly prompt: Step;
  readonly token: Step;
}

async function decodeAll(
  context: ComputeContext,
  job: GenerateJob,
  weights: WeightsByNetwork,
  steps: Steps,
): Promise<Float32Array> {
  const { count, sampleSeed = 0, writing, onToken, onProgress } = job;
  const { prompt, morePrompts = [], length, end = 0 } = writing!;
  const prompts = [prompt, ...morePrompts];
  const all = new Float32Array(count * length).fill(end);
  for (let start = 0; start < count; start += textsAtOnce) {
    const texts = Array.from({ length: Math.min(textsAtOnce, count - start) }, (_, index) => ({
      prompt: prompts[(start + index) % prompts.length]!,
      random: sequence(context.run.seed, streams.texts, sampleSeed, start + index),
    }));
    let written = 0;
    for await (const tokens of decode(context, writing!, texts, weights, steps)) {
      tokens.forEach((token, text) => (all[(start + text) * length + written] = token));
      if (start === 0) onToken?.(tokens[0]!, written);
      written += 1;
      await onProgress?.((start + (texts.length * written) / length) / count);
      // Lets the process send the token, and hear signals.
      await setImmediate();
    }
  }
  return all;
}

interface Text {
  readonly prompt: readonly number[];
  readonly random: ReturnType<typeof sequence>;
}

/** Yields the next token of each text, until all have ended. */
async function* decode(
  context: ComputeContext,
  writing: TextGenerationRequest,
  texts: readonly Text[],
  weights: WeightsByNetwork,
  steps: Steps,
) {
  const { tf } = context.backend;
  const { length, end, stops = [] } = writing;
  const longest = Math.max(...texts.map(({ prompt }) => prompt.length));
  const shapes = decodeOf(context).cacheShapes(longest + length);
  let cache: Tensor[] = shapes.map((shape) => tf.zeros([texts.length, ...shape]));
  const run = (step: Step, tokens: number[][], positions: number[][]): Promise<Float32Array> => {
    const [logits, ...updated] = tf.tidy(() => {
      const given = {
        tokens: tf.tensor(tokens, undefined, 'int32'),
        positions: tf.tensor(positions, undefined, 'int32'),
      };
      return [...step({ weights, inputs: { ...Object.fromEntries(cache.entries()), ...given } })];
    });
    tf.dispose(cache);
    cache = updated;
    return readAndDispose(logits!);
  };
  try {
    let logits!: Float32Array;
    for (let start = 0; start < longest; start += promptTokensAtOnce) {
      // Shorter prompts are padded at their beginning, so that all end together.
      const width = Math.min(promptTokensAtOnce, longest - start);
      const positions = texts.map(({ prompt }) =>
        Array.from({ length: width }, (_, index) =>
          Math.max(-1, start + index - longest + prompt.length),
        ),
      );
      const tokens = positions.map((row, text) =>
        row.map((position) => texts[text]!.prompt[position] ?? 0),
      );
      logits = await run(steps.prompt, tokens, positions);
    }
    const vocabulary = logits.length / texts.length;
    let last: number[] = [];
    for (let written = 0; ; written += 1) {
      last = texts.map(({ random }, text) => {
        const token = chooseToken(
          logits.subarray(text * vocabulary, (text + 1) * vocabulary),
          writing,
          uniform(random),
        );
        return end !== undefined && (last[text] === end || stops.includes(token)) ? end : token;
      });
      yield last;
      if (written + 1 === length || last.every((token) => token === end)) return;
      const positions = texts.map(({ prompt }) => [prompt.length + written]);
      logits = await run(
        steps.token,
        last.map((token) => [token]),
        positions,
      );
    }
  } finally {
    tf.dispose(cache);
  }
}
