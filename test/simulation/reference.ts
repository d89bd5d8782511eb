/**
 * The run that nothing ever disturbs, computed without cores, runtimes or messages: what every
 * world must give, bit for bit.
 *
 * It adds with `Math.fround` along the tree, so that a mistake in the project's own sums is not
 * repeated here. Optimizers and the data order are the project's: suites of their own check them.
 */
import {
  clipScale,
  formatsOf,
  initialFlat,
  shardSizes,
  shardStarts,
  squaredNorm,
  streams,
} from '@lockstep/shared';
import { createIdStream } from '@lockstep/data';
import { roundedReference } from '../../packages/shared/src/numbers/kernels/testing/reference.ts';
import { createTrained } from '../../packages/shared/src/optimizer/testing.ts';
import {
  ailmentOf,
  dataset,
  gradientOfShard,
  manifests,
  networks,
  phases,
  pixels as pixelsPerSample,
  recipe,
  type Run,
  scoreOfSamples,
  type Weights,
} from './training.ts';

export interface Reference {
  /** Copies of the weights after so many committed rounds. */
  weightsAfter(rounds: number): Weights;
  roundsAfter(steps: number): number;
  versionsAfter(rounds: number): Readonly<Record<string, number>>;
  /** The line of losses.jsonl for a step, from step 1. */
  lossLine(step: number): string;
  /** The lines of evaluations.jsonl for a step, in their order. */
  evaluationLines(step: number): string[];
}

const references = new Map<string, Reference>();

export function referenceOf(run: Run): Reference {
  const key = JSON.stringify(run);
  const found = references.get(key) ?? createReference(run);
  references.set(key, found);
  return found;
}

/** The phase of each round of a step, written out, so that the project's counting is not repeated. */
function phasesOfStep(isLazy: boolean, step: number): number[] {
  if (!isLazy) return [0, 0, 1];
  if (step === 0) return [1];
  return step % 2 === 1 ? [0, 0, 1, 2] : [1, 2];
}

function createReference(run: Run): Reference {
  const optimizers = new Map(
    networks.map((name, index) => {
      const initial = initialFlat(manifests[name]!, run.seed, streams.initialWeights + index);
      return [name, createTrained(recipe.optimizers[name]!, initial)];
    }),
  );
  const versions = Object.fromEntries(networks.map((name) => [name, 0]));
  const snapshot = (): { weights: Weights; versions: Record<string, number> } => ({
    weights: new Map(networks.map((name) => [name, optimizers.get(name)!.weights.slice()])),
    versions: { ...versions },
  });
  const after = [snapshot()];
  const lines: string[] = [];
  /** The number of rounds after so many steps. */
  const rounds = [0];
  const stream = createIdStream(run.seed, dataset.count);
  let position = 0;

  interface Outcome {
    readonly loss: number;
    readonly norms: Record<string, number>;
    readonly score: number;
    /** Learning rates of the networks that have a schedule. */
    readonly rates: Record<string, number>;
  }
  const nextRound = (phase: number, isSameBatch: boolean): Outcome => {
    const round = after.length - 1;
    const { name, updates, readsData } = phases[phase]!;
    if (isSameBatch) position -= run.batchSize;
    const ids = readsData ? stream.idsAt(position, run.batchSize) : new Uint32Array(0);
    position += ids.length;
    const { total, loss, score } = batchGradient(run, after.at(-1)!.weights, phase, round, ids);
    const isSkipped = ailmentOf(run, round) !== undefined;
    const norms: Record<string, number> = {};
    const rates: Record<string, number> = {};
    let start = 0;
    for (const network of updates) {
      const rate = optimizers.get(network)!.rateAt?.(lines.length);
      if (rate !== undefined) rates[network] = rate;
      const own = total.slice(start, (start += manifests[network]!.length));
      const norm = (norms[updates.length === 1 ? name : `${name}/${network}`] = isSkipped
        ? NaN
        : Math.sqrt(squaredNorm(own)));
      if (isSkipped) continue;
      optimizers.get(network)!.apply(own, {
        scale: clipScale(norm, recipe.optimizers[network]!.clipNorm),
        step: lines.length,
      });
      versions[network]! += 1;
    }
    after.push(snapshot());
    return { loss, norms, score, rates };
  };
  const nextStep = (): void => {
    const line = {
      step: lines.length + 1,
      images: 0,
      loss: {},
      gradientNorm: {},
      metrics: {},
      learningRate: {},
    };
    const isLazy = run.hasLazyPhases === true;
    const order = phasesOfStep(isLazy, lines.length);
    for (const phase of order) {
      const { loss, norms, score, rates } = nextRound(phase, phase === 2 && order.includes(0));
      const { name } = phases[phase]!;
      Object.assign(line.loss, { [name]: loss });
      Object.assign(line.gradientNorm, norms);
      Object.assign(line.learningRate, rates);
      Object.assign(line.metrics, {
        [phase === (isLazy ? 1 : 0) ? 'score' : `${name}/score`]: score,
      });
    }
    lines.push(JSON.stringify({ ...line, images: position }));
    rounds.push(after.length - 1);
  };
  const roundsAfter = (steps: number): number => {
    while (lines.length < steps) nextStep();
    return rounds[steps]!;
  };

  const weightsAfter = (count: number): Weights => {
    while (after.length <= count) nextStep();
    return after[count]!.weights;
  };

  return {
    weightsAfter,
    roundsAfter,
    evaluationLines: (step) => evaluationLines(run, step, weightsAfter(roundsAfter(step))),
    versionsAfter(count) {
      while (after.length <= count) nextStep();
      return after[count]!.versions;
    },
    lossLine(step) {
      while (lines.length < step) nextStep();
      return lines[step - 1]!;
    },
  };
}

/**
 * Evaluates the weights and returns the lines of evaluations.jsonl: every sample once, in the order
 * of the split, in float64.
 */
function evaluationLines(run: Run, step: number, weights: Weights): string[] {
  return recipe.evaluations!.map(({ name, split = 'test' }, evaluation) => {
    let sum = 0;
    for (let start = 0; start < dataset.count; start += run.batchSize) {
      const count = Math.min(run.batchSize, dataset.count - start);
      let first = start;
      for (const size of shardSizes(count, Math.min(count, run.shardCount))) {
        const pixels = new Uint8Array(size * pixelsPerSample);
        const from = first;
        dataset.read(
          'image',
          Uint32Array.from({ length: size }, (_, index) => from + index),
          pixels,
        );
        sum += scoreOfSamples(weights, evaluation, first, pixels) * size;
        first += size;
      }
    }
    return JSON.stringify({
      step,
      evaluation: name,
      split,
      samples: dataset.count,
      metrics: { score: sum / dataset.count },
    });
  });
}

function batchGradient(
  run: Run,
  weights: Weights,
  phase: number,
  round: number,
  ids: Uint32Array,
): { total: Float32Array; loss: number; score: number } {
  const sizes = shardSizes(run.batchSize, run.shardCount);
  const starts = shardStarts(run.batchSize, run.shardCount);
  const { gradient, weight } = formatsOf(run.wire);
  const rounded = (flat: Float32Array, format = gradient): Float32Array =>
    format === undefined ? flat : roundedReference(flat, { format, count: flat.length });
  const seen =
    weight === undefined
      ? weights
      : new Map([...weights].map(([name, flat]) => [name, rounded(flat, weight)]));
  let loss = 0;
  let score = 0;
  let level = sizes.map((size, shard) => {
    const own = ids.length === 0 ? ids : ids.subarray(starts[shard], starts[shard]! + size);
    const pixels = new Uint8Array(own.length * pixelsPerSample);
    dataset.read('image', own, pixels);
    const { flat, outcome } = gradientOfShard(run, seen, { phase, round, shard }, pixels);
    loss += outcome.loss * size;
    score += outcome.metrics['score']! * size;
    return rounded(flat);
  });
  while (level.length > 1) {
    level = level.flatMap((flat, index) => {
      if (index % 2 === 1) return [];
      const sibling = level[index + 1];
      return [
        sibling === undefined ? flat : rounded(flat.map((value, at) => value + sibling[at]!)),
      ];
    });
  }
  return { total: level[0]!, loss: loss / run.batchSize, score: score / run.batchSize };
}
