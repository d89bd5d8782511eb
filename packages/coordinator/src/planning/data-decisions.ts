import {
  type DataDecisions,
  type Decision,
  newestReading,
  type StoredData,
} from '@lockstep/data/core';
import { maximumDataSpecBytes } from '@lockstep/shared';

/**
 * Merges new decisions about the data with those of a stored run, which keeps its version of the
 * rules. On each topic, the last decision counts.
 */
export function mergeDecisions(
  stored: DataDecisions | undefined,
  decisions: readonly Decision[],
): DataDecisions {
  const byTopic = new Map(
    [...(stored?.decisions ?? []), ...decisions].map((each) => [each.topic, each]),
  );
  return { reading: stored?.reading ?? newestReading, decisions: [...byTopic.values()] };
}

/**
 * The spec of a run's data for its WELCOME. Undefined if it is too long, as the list of a million
 * images from a former release is: such a run's workers need `--run-config`.
 */
export function specForWorkers({ spec }: StoredData): string | undefined {
  const json = spec && JSON.stringify(spec);
  // msgpack puts up to five bytes before a string.
  return json !== undefined && Buffer.byteLength(json) + 5 <= maximumDataSpecBytes
    ? json
    : undefined;
}
