import { type DataDecisions, type Decision, newestReading } from '@lockstep/data';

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
