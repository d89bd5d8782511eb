const secondMs = 1000;
/**
 * Most addresses whose requests are counted separately in a second. Further ones share one limit.
 */
const maxAddresses = 1024;

/**
 * Creates a function that counts a request from an address, and returns whether it is within the
 * limit for this second.
 */
export function createRateLimit(
  maxPerSecond: number,
  nowMs: () => number,
): (address: string) => boolean {
  const counts = new Map<string, number>();
  let startMs = -Infinity;
  return (address) => {
    const now = nowMs();
    if (now - startMs >= secondMs) {
      startMs = now;
      counts.clear();
    }
    const key = counts.has(address) || counts.size < maxAddresses ? address : '';
    const count = (counts.get(key) ?? 0) + 1;
    counts.set(key, count);
    return count <= maxPerSecond;
  };
}
