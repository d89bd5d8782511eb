/** The functions with which 0.16.0 added shards in one pass, in terms of `inPlace`. Workers do not use them. */
import type { Tf } from '@lockstep/shared';
import type { InPlacePhase, PhaseFunction, PhaseInputs } from '../backend/backend.ts';

/** `findLast` returns the phase for the last inputs that it was given. */
export function formerSums(
  tf: Tf,
  inPlace: (inputs: PhaseInputs) => InPlacePhase | undefined,
  findLast: () => Pick<InPlacePhase, 'joins'> | undefined,
): Required<Pick<PhaseFunction, 'mostShards' | 'sumShards'>> {
  return {
    mostShards: () => [8, 7, 6, 5, 4, 3, 2].find((count) => findLast()?.joins(count)) ?? 1,
    sumShards(shards, memoryFor) {
      const pass = inPlace(shards[0]!)!.compile(shards.length)(shards.map(({ inputs }) => inputs));
      try {
        const sum = pass.finish(shards[0]!.weights, memoryFor);
        const tables = sum.tables.map(({ start, end, addends }) => ({
          start,
          addends: addends.map(({ values, rows }) => ({
            size: end - start,
            values: tf.tensor(values, [rows.length, values.length / rows.length]),
            rows: tf.tensor(rows),
          })),
        }));
        return { ...sum, tables };
      } finally {
        pass.close();
      }
    },
  };
}
