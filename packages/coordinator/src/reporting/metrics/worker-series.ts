/**
 * Begins and ends the series that name a worker. prom-client removes a series only by all of its
 * labels, so they are remembered here.
 */
import type { Instruments } from '@lockstep/shared';
import { stragglerCauses } from '../../training/core/stragglers.ts';
import { type metricTable, workerParts } from './table.ts';
import { overflow } from './worker-labels.ts';

type InfoLabels = Readonly<Record<keyof typeof metricTable.workerInfo.labels, string>>;

interface WorkerSeries {
  /**
   * Begins the series of a worker that joins. A worker that comes back keeps what was counted under
   * its label.
   */
  readonly begin: (info: InfoLabels) => void;
  /** Ends the series that say how late a worker is. */
  readonly endStanding: (worker: string) => void;
  /** Ends all series with this worker label. */
  readonly end: (worker: string) => void;
}

export function createWorkerSeries(instruments: Instruments<typeof metricTable>): WorkerSeries {
  const { workerInfo, workerCompute, workerAnswer, workerTime, workerLate, workerStraggler } =
    instruments;
  /** The labels of lockstep_worker_info, for each worker label whose series have begun. */
  const begun = new Map<string, InfoLabels>();

  function begin(info: InfoLabels): void {
    const { worker } = info;
    const before = begun.get(worker);
    begun.set(worker, info);
    if (before === undefined) {
      for (const histogram of [workerCompute, workerAnswer]) histogram.zero({ worker });
      for (const part of workerParts) workerTime.inc({ worker, part }, 0);
      instruments.meshSentBytes.inc({ worker }, 0);
    } else workerInfo.remove(before);
    if (worker !== overflow) workerInfo.set(info, 1);
  }
  function endStanding(worker: string): void {
    workerLate.remove({ worker });
    for (const cause of stragglerCauses) workerStraggler.remove({ worker, cause });
  }
  function end(worker: string): void {
    workerInfo.remove(begun.get(worker)!);
    begun.delete(worker);
    for (const histogram of [workerCompute, workerAnswer]) histogram.remove({ worker });
    for (const part of workerParts) workerTime.remove({ worker, part });
    instruments.meshSentBytes.remove({ worker });
    endStanding(worker);
  }
  return { begin, endStanding, end };
}
