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
 * Models for which TensorFlow has no code come last. If the memory of a GPU is unknown, as that of a
 * MIG instance, the number of cards counts instead.
 */
export function rankGpus<Each extends Card>(
  gpus: readonly Each[],
  details: readonly CardDetails[],
): Each[] {
  const byUuid = new Map(details.map((each) => [each.uuid, each]));
  const knowsMemory = gpus.every(({ uuid }) => byUuid.get(uuid)?.memoryBytes !== undefined);
  const models = [...new Set(gpus.map(({ name }) => name))].map((model) => {
    const cards = gpus.filter(({ name }) => name === model);
    const { memoryBytes, computeCapability } = byUuid.get(cards[0]!.uuid) ?? {};
    const canTrain = computeCapability === undefined || tensorflowFit(computeCapability) !== 'none';
    // In whole GiB, since cards that are sold with one size differ by some MiB.
    const size = knowsMemory ? Math.round(memoryBytes! / 2 ** 30) : 1;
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
