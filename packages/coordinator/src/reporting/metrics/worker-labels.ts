/**
 * The labels of workers in metrics: a bounded number, and the same ones when a worker is started
 * again.
 *
 * A given name is its own label. A name that the worker made itself, from its host, its process and
 * a few digits, is new after each start: such a worker gets the first free slot. A label is kept
 * for a minute after its worker has left, so that a worker that comes back goes on in its own
 * series.
 */

/** The label in metrics of all workers beyond the maximum number. */
export const overflow = 'other';
export const maximumLabels = 256;
export const labelGraceMs = 60_000;

interface LabelledWorker {
  readonly name: string;
  readonly label: string;
  readonly isSlot: boolean;
  leftMs: number | undefined;
}

export function createWorkerLabels() {
  /** The workers that have a label, by their names. */
  const workers = new Map<string, LabelledWorker>();
  function freeSlot(holders: ReadonlyMap<string, LabelledWorker>): string {
    for (let number = 0; ; number += 1) {
      const holder = holders.get(`slot-${number}`);
      if (holder === undefined || (holder.isSlot && holder.leftMs !== undefined))
        return `slot-${number}`;
    }
  }
  return {
    /** Returns the label of a worker that joins. */
    join({ name, host }: { readonly name: string; readonly host: string }): string {
      const known = workers.get(name);
      if (known !== undefined) {
        known.leftMs = undefined;
        return known.label;
      }
      const isSlot = name.startsWith(`${host}-`) && /-[0-9a-f]{6}$/.test(name);
      const holders = new Map([...workers.values()].map((worker) => [worker.label, worker]));
      const label = isSlot ? freeSlot(holders) : name;
      const holder = holders.get(label);
      if (holder !== undefined) workers.delete(holder.name);
      if (workers.size >= maximumLabels) return overflow;
      workers.set(name, { name, label, isSlot, leftMs: undefined });
      return label;
    },
    /** The label of a worker in metrics; `overflow` for one that has not joined. */
    of: (name: string): string => workers.get(name)?.label ?? overflow,
    leave(name: string, nowMs: number): void {
      const worker = workers.get(name);
      if (worker !== undefined) worker.leftMs = nowMs;
    },
    /** Forgets workers that left more than a minute ago, and returns their labels. */
    expire(nowMs: number): string[] {
      const expired = [...workers].filter(
        ([, { leftMs }]) => leftMs !== undefined && nowMs - leftMs >= labelGraceMs,
      );
      for (const [name] of expired) workers.delete(name);
      return expired.map(([, { label }]) => label);
    },
  };
}
