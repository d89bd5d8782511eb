import { type Decision, newestReading, type StoredData } from '@lockstep/data/core';
import { maximumDataSpecBytes } from '@lockstep/shared';
import type { LocatedData } from './plan.ts';

/** Merges new decisions about the data with those of a stored run. On each topic, the last counts. */
export function mergeDecisions(
  stored: StoredData | undefined,
  decisions: readonly Decision[],
): Decision[] {
  const all = [...(stored?.decisions ?? []), ...decisions];
  return [...new Map(all.map((each) => [each.topic, each])).values()];
}

/** What a run keeps about its data from now on. */
export function dataToStore(
  stored: StoredData | undefined,
  { spec, change, earlierStages = stored?.earlierStages }: LocatedData,
  decisions: readonly Decision[],
): StoredData {
  // The files were not looked at.
  if (spec === undefined) return stored!;
  return {
    reading: newestReading,
    spec,
    changes: change === undefined ? stored?.changes : [...(stored?.changes ?? []), change],
    beganIndependent: stored === undefined ? spec.isPrivate : stored.beganIndependent,
    ...(earlierStages && { earlierStages }),
    decisions: mergeDecisions(stored, decisions),
  };
}

/**
 * The spec of a run's data for its WELCOME. Undefined if it is too long: such a run's workers need
 * `--run-config`.
 */
export function specForWorkers({ spec }: StoredData): string | undefined {
  const json = spec && JSON.stringify(spec);
  // msgpack puts up to five bytes before a string.
  return json !== undefined && Buffer.byteLength(json) + 5 <= maximumDataSpecBytes
    ? json
    : undefined;
}
