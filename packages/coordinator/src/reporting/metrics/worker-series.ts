/**
 * The series that name a worker, from its joining until its label expires. prom-client removes a
 * series only by all of its labels, so they are remembered here.
 */
import type { Instruments } from '@lockstep/shared';
import type { RecordEntry } from '../../training/core/reports.ts';
import { stragglerCauses, type WorkerLateness } from '../../training/core/stragglers.ts';
import { type metricTable, type WorkerPart, workerParts } from './table.ts';
import { createWorkerLabels, overflow } from './worker-labels.ts';

type InfoLabels = Readonly<Record<keyof typeof metricTable.workerInfo.labels, string>>;
type Entry<Event> = Extract<RecordEntry, { event: Event }>;

export function createWorkerSeries(
  instruments: Instruments<typeof metricTable>,
  nowMs: () => number,
) {
  const { workerInfo, workerCompute, workerAnswer, workerTime, workerLate, workerStraggler } =
    instruments;
  const labels = createWorkerLabels();
  /** The labels of lockstep_worker_info, for each worker label whose series have begun. */
  const begun = new Map<string, InfoLabels>();

  /** Ends the series that say how late a worker is. */
  function endStanding(worker: string): void {
    workerLate.remove({ worker });
    for (const cause of stragglerCauses) workerStraggler.remove({ worker, cause });
  }
  /** Ends all series of the labels that have expired. */
  function expire(): void {
    for (const worker of labels.expire(nowMs())) {
      workerInfo.remove(begun.get(worker)!);
      begun.delete(worker);
      for (const histogram of [workerCompute, workerAnswer]) histogram.remove({ worker });
      for (const part of workerParts) workerTime.remove({ worker, part });
      instruments.meshSentBytes.remove({ worker });
      endStanding(worker);
    }
  }
  return {
    expire,
    /** Begins a worker's series. One that comes back keeps what was counted under its label. */
    join({ worker: name, host, backend, device, carrier }: Entry<'worker-joined'>): void {
      expire();
      instruments.workerJoins.inc();
      const worker = labels.join({ name, host });
      const info = { worker, name, host, backend, device, carrier };
      const before = begun.get(worker);
      begun.set(worker, info);
      if (before === undefined) {
        for (const histogram of [workerCompute, workerAnswer]) histogram.zero({ worker });
        for (const part of workerParts) workerTime.inc({ worker, part }, 0);
        instruments.meshSentBytes.inc({ worker }, 0);
      } else workerInfo.remove(before);
      if (worker !== overflow) workerInfo.set(info, 1);
    },
    leave({ worker: name, cause }: Entry<'worker-left'>): void {
      instruments.workerLeaves.inc({ reason: cause });
      endStanding(labels.of(name));
      labels.leave(name, nowMs());
    },
    workerLabel: labels.of,
    /** Observes the seconds that a worker took to answer one WORK, and how many of them it computed. */
    workerAnswered(name: string, seconds: Readonly<Record<'answer' | 'compute', number>>): void {
      const worker = labels.of(name);
      workerCompute.observe({ worker }, seconds.compute);
      workerAnswer.observe({ worker }, seconds.answer);
    },
    /**
     * Adds the seconds that a worker computed, exchanged messages and waited in a round of
     * training.
     */
    workerTook(name: string, seconds: Readonly<Record<WorkerPart, number>>): void {
      const worker = labels.of(name);
      for (const part of workerParts) workerTime.inc({ worker, part }, seconds[part]);
    },
    /** Adds the bytes that a worker sent to other replicas. */
    workerSent: (name: string, bytes: number): void =>
      instruments.meshSentBytes.inc({ worker: labels.of(name) }, bytes),
    /** Sets by how many seconds a worker is late, and whether it is a straggler. */
    workerStands(name: string, { lateSeconds, cause }: WorkerLateness): void {
      const worker = labels.of(name);
      if (worker === overflow) return;
      workerLate.set({ worker }, lateSeconds);
      for (const each of stragglerCauses)
        workerStraggler.set({ worker, cause: each }, cause === each ? 1 : 0);
    },
  };
}
