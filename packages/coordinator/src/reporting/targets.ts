/**
 * Addresses of metrics, for Prometheus's `http_sd_configs`: the coordinator's, and those of workers
 * that have joined.
 */
import { hostname } from 'node:os';
import { hostAndPort, reachableAddress } from '@lockstep/shared';
import type { Plan } from '../training/core/plan.ts';
import { readyWorkers, type State } from '../training/core/state.ts';

export function coordinatorLabels(runId: string): { run_id: string; role: string } {
  return { run_id: runId, role: 'coordinator' };
}

export function targetsOf(
  { runId }: Pick<Plan, 'runId'>,
  own: { readonly host: string; readonly port: number },
  state: State | undefined,
  labelOf: (worker: string) => string,
  /**
   * The HOST:PORT that the client used. It replaces the name of this host, which the client may not
   * be able to resolve.
   */
  asked?: string,
) {
  const address = reachableAddress(own);
  const isEverywhere = address !== hostAndPort(own.host, own.port);
  const ownAddress = isEverywhere && asked !== undefined ? asked : address;
  const from = `${hostname()}:`;
  const asAsked = (target: string): string =>
    asked !== undefined && target.startsWith(from)
      ? `${asked.replace(/:\d+$/, '')}:${target.slice(from.length)}`
      : target;
  // A worker gets its label when it joins.
  const joined = state === undefined ? [] : readyWorkers(state);
  const workers = joined.flatMap(({ name, metricsAddress }) =>
    metricsAddress === undefined
      ? []
      : [
          {
            targets: [asAsked(metricsAddress)],
            labels: { run_id: runId, role: 'worker', worker: labelOf(name) },
          },
        ],
  );
  // Prometheus turns `__param_run` into /metrics?run=ID.
  return [
    { targets: [ownAddress], labels: { ...coordinatorLabels(runId), __param_run: runId } },
    ...workers,
  ];
}
