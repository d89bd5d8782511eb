/**
 * Orders GPUs of several models for training. A run uses one model, and the first card on the bus is
 * often a small one for the screen.
 */
import { tensorflowFit } from './cuda-support.ts';

interface Card {
  readonly uuid: string;
  readonly name: string;
}

interface CardDetails {
  readonly uuid: string;
  readonly memoryBytes: number | undefined;
  readonly computeCapability: string | undefined;
}

/**
 * Puts first the model whose cards have the most memory together, and of two such the newer one.
 * Models for which TensorFlow has no code come last. If the memory of a GPU is unknown, the number of
 * cards counts instead.
 */
export function rankGpus<Each extends Card>(
  gpus: readonly Each[],
  details: readonly CardDetails[],
): Each[] {
  const byUuid = new Map(details.map((each) => [each.uuid, each]));
  const gibibytesOf = ({ uuid, name }: Card): number | undefined => {
    const bytes = byUuid.get(uuid)?.memoryBytes;
    // In whole GiB, since cards that are sold with one size differ by some MiB.
    return bytes === undefined ? instanceGibibytes(name) : Math.round(bytes / 2 ** 30);
  };
  const knowsMemory = gpus.every((gpu) => gibibytesOf(gpu) !== undefined);
  const models = [...new Set(gpus.map(({ name }) => name))].map((model) => {
    const cards = gpus.filter(({ name }) => name === model);
    const { computeCapability } = byUuid.get(cards[0]!.uuid) ?? {};
    const canTrain = computeCapability === undefined || tensorflowFit(computeCapability) !== 'none';
    const size = knowsMemory ? gibibytesOf(cards[0]!)! : 1;
    return {
      cards,
      capacity: canTrain ? cards.length * size : 0,
      generation: Number(computeCapability ?? 0),
    };
  });
  return models
    .toSorted((a, b) => b.capacity - a.capacity || b.generation - a.generation)
    .flatMap(({ cards }) => cards);
}

/**
 * Reads the memory of a MIG instance from its profile: `3g.40gb` has 40 GB, of which the compute
 * instance `1c.3g.40gb` counts a third, since it shares them.
 */
function instanceGibibytes(name: string): number | undefined {
  const [, computeSlices, slices, size] = / MIG (?:(\d+)c\.)?(\d+)g\.(\d+)gb/.exec(name) ?? [];
  if (size === undefined) return undefined;
  return (Number(size) * Number(computeSlices ?? slices)) / Number(slices);
}
