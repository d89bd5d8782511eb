/**
 * The run that nothing ever disturbs, computed without cores, runtimes, messages or shared memory:
 * what every world must give, bit for bit.
 *
 * It has each shard computed by itself, and adds along the tree in its own way, so that a mistake in
 * the project's sums is not repeated here. The gradient of a shard, optimizers and the data order
 * are the project's: suites of their own check them.
 */
import {
  clipScale,
  formatsOf,
  initialFlat,
  shardSizes,
  shardStarts,
  squaredNorm,
  streams,
  updatedNetworks,
} from '@lockstep/shared';
import { createIdStream } from '@lockstep/data';
import { roundedReference } from '../../packages/shared/src/numbers/kernels/testing/reference.ts';
import { createTrained } from '../../packages/shared/src/optimizer/testing.ts';
import {
  ailmentOf,
  type Compiled,
  compiledFor,
  images,
  networks,
  pixels,
  type Run,
  sampleCount,
  withAilment,
} from './training.ts';

export interface ReferenceNetwork {
  readonly weights: Float32Array;
  readonly slots: Readonly<Record<string, Float32Array>>;
  readonly version: number;
}

export type ReferenceModel = ReadonlyMap<string, ReferenceNetwork>;

export interface ReferenceRound {
  readonly phase: string;
  readonly loss: number;
  readonly score: number;
  /** For each network that it updates. `rate`: its learning rate, if that has a schedule. */
  readonly updates: {
    network: string;
    norm: number;
    updateNorm: number;
    rate: number | undefined;
  }[];
}

interface ReferenceStep {
  /** The number of rounds by its end. */
  readonly rounds: number;
  /** The number of samples by its end. */
  readonly images: number;
  readonly lossLine: string;
  /** Its lines of evaluations.jsonl, in their order. */
  readonly evaluationLines: readonly string[];
  /** The first images of its preview. */
  readonly generated: Float32Array;
}

export interface Reference extends Compiled {
  /** Computes the run so far. Only these steps and their rounds can be asked for. */
  trainTo(steps: number): Promise<void>;
  /** The model after so many rounds. */
  modelAfter(rounds: number): ReferenceModel;
  /** Rounds count from 0. */
  round(index: number): ReferenceRound;
  /** Steps count from 1. Step 0 has no rounds and no samples. */
  step(number: number): ReferenceStep;
}

const references = new Map<string, Reference>();

export async function referenceOf(run: Run): Promise<Reference> {
  const key = JSON.stringify(run);
  if (!references.has(key)) references.set(key, createReference(run, await compiledFor(run)));
  return references.get(key)!;
}

/** The phase of each round of a step, written out, so that the project's counting is not repeated. */
function phasesOfStep(isLazy: boolean, step: number): number[] {
  if (!isLazy) return [0, 0, 1];
  if (step === 0) return [1];
  return step % 2 === 1 ? [0, 0, 1, 2] : [1, 2];
}

function createReference(run: Run, compiled: Compiled): Reference {
  const { recipe, compute } = compiled;
  const optimizers = new Map(
    networks.map((name, index) => {
      const initial = initialFlat(
        compute.manifests[name]!,
        run.seed,
        streams.initialWeights + index,
      );
      return [name, { ...createTrained(recipe.optimizers[name]!, initial), version: 0 }];
    }),
  );
  const snapshot = (): ReferenceModel =>
    new Map(
      [...optimizers].map(([name, { weights, state, version }]) => [
        name,
        { weights: weights.slice(), slots: copyOf(state().slots), version },
      ]),
    );
  const models = [snapshot()];
  const rounds: ReferenceRound[] = [];
  const steps = [{ rounds: 0, images: 0 } as ReferenceStep];
  const stream = createIdStream(run.seed, sampleCount);
  let position = 0;

  /** Has the networks compute with the newest weights, as `--wire` rounds them or as they are. */
  function setWeights(isRounded: boolean): void {
    const format = isRounded ? formatsOf(run.wire).weight : undefined;
    for (const [name, { weights }] of models.at(-1)!)
      compute.setWeights(name, 0, rounded(weights, format));
  }

  async function trainRound(phase: number, isSameBatch: boolean): Promise<ReferenceRound> {
    const [round, step] = [rounds.length, steps.length - 1];
    const { name, inputs, updates } = recipe.phases[phase]!;
    if (isSameBatch) position -= run.batchSize;
    const ids = inputs.includes('real') ? [...stream.idsAt(position, run.batchSize)] : [];
    position += ids.length;
    setWeights(true);
    const { total, loss, score } = await batchGradient(run, compiled, phase, round, ids);
    const isSkipped = ailmentOf(run, round) !== undefined;
    let start = 0;
    const update = (network: string): ReferenceRound['updates'][number] => {
      const optimizer = optimizers.get(network)!;
      const rate = optimizer.rateAt?.(step);
      const own = total.slice(start, (start += optimizer.weights.length));
      if (isSkipped) return { network, norm: NaN, updateNorm: 0, rate };
      const norm = Math.sqrt(squaredNorm(own));
      optimizer.apply(own, { scale: clipScale(norm, recipe.optimizers[network]!.clipNorm), step });
      optimizer.version += 1;
      const before = models.at(-1)!.get(network)!.weights;
      const updateNorm = Math.hypot(...optimizer.weights.map((each, at) => each - before[at]!));
      return { network, norm, updateNorm, rate };
    };
    rounds.push({ phase: name, loss, score, updates: updatedNetworks({ updates }).map(update) });
    models.push(snapshot());
    return rounds.at(-1)!;
  }

  async function trainStep(): Promise<void> {
    const step = steps.length;
    const line = { step, images: 0, loss: {}, gradientNorm: {}, metrics: {}, learningRate: {} };
    const order = phasesOfStep(run.hasLazyPhases, step - 1);
    for (const index of order) {
      const { phase, loss, score, updates } = await trainRound(
        index,
        index === 2 && order.includes(0),
      );
      Object.assign(line.loss, { [phase]: loss });
      for (const { network, norm, rate } of updates) {
        const key = updates.length === 1 ? phase : `${phase}/${network}`;
        Object.assign(line.gradientNorm, { [key]: norm });
        if (rate !== undefined) Object.assign(line.learningRate, { [network]: rate });
      }
      const isFirst = index === (run.hasLazyPhases ? 1 : 0);
      Object.assign(line.metrics, { [isFirst ? 'score' : `${phase}/score`]: score });
    }
    setWeights(false);
    steps.push({
      rounds: rounds.length,
      images: position,
      lossLine: JSON.stringify({ ...line, images: position }),
      evaluationLines: await evaluate(run, compiled, step),
      generated: await compute.generate({ count: 64 }),
    });
  }

  return {
    ...compiled,
    async trainTo(count) {
      while (steps.length <= count) await trainStep();
    },
    modelAfter: (count) => models[count]!,
    round: (index) => rounds[index]!,
    step: (number) => steps[number]!,
  };
}

const copyOf = (slots: ReferenceNetwork['slots']): ReferenceNetwork['slots'] =>
  Object.fromEntries(Object.entries(slots).map(([name, flat]) => [name, flat.slice()]));

function rounded(flat: Float32Array, format: ReturnType<typeof formatsOf>['weight']): Float32Array {
  return format === undefined ? flat : roundedReference(flat, { format, count: flat.length });
}

/** Returns the lines of evaluations.jsonl: every sample once, in the order of the split, in float64. */
async function evaluate(run: Run, { recipe, compute }: Compiled, step: number): Promise<string[]> {
  const lines: string[] = [];
  for (const [evaluation, { name, split = 'test' }] of recipe.evaluations!.entries()) {
    let sum = 0;
    for (let start = 0; start < sampleCount; start += run.batchSize) {
      const rows = { start, count: Math.min(run.batchSize, sampleCount - start) };
      const sizes = shardSizes(rows.count, Math.min(rows.count, run.shardCount));
      const samples = images[split].slice(start * pixels, (start + rows.count) * pixels);
      const shards = [...sizes.keys()];
      for (const { shard, metrics } of await compute.evaluate({
        evaluation,
        rows,
        shards,
        samples,
      }))
        sum += metrics['score']! * sizes[shard]!;
    }
    const metrics = { score: sum / sampleCount };
    lines.push(JSON.stringify({ step, evaluation: name, split, samples: sampleCount, metrics }));
  }
  return lines;
}

async function batchGradient(
  run: Run,
  { compute }: Compiled,
  phase: number,
  round: number,
  ids: readonly number[],
): Promise<{ total: Float32Array; loss: number; score: number }> {
  const starts = shardStarts(run.batchSize, run.shardCount);
  const format = formatsOf(run.wire).gradient;
  let loss = 0;
  let score = 0;
  let level: Float32Array[] = [];
  for (const [shard, size] of shardSizes(run.batchSize, run.shardCount).entries()) {
    const own = ids.slice(starts[shard], starts[shard]! + size);
    const samples = Uint8Array.from(
      own.flatMap((id) => [...images.train.subarray(id * pixels, (id + 1) * pixels)]),
    );
    const answer = await compute.gradient({ phase, round, shards: [shard], samples });
    const { flats, outcomes } = withAilment(answer, run, round);
    loss += outcomes[0]!.loss * size;
    score += outcomes[0]!.metrics['score']! * size;
    level.push(flats[0]!);
  }
  while (level.length > 1) {
    level = level.flatMap((flat, index) => {
      if (index % 2 === 1) return [];
      const sibling = level[index + 1];
      if (sibling === undefined) return [flat];
      return [
        rounded(
          flat.map((value, at) => value + sibling[at]!),
          format,
        ),
      ];
    });
  }
  return { total: level[0]!, loss: loss / run.batchSize, score: score / run.batchSize };
}
