/** Starts what shows people and programs how a run is going: metrics, live page and progress. */
import { isLoopback, type Recipe, version } from '@lockstep/shared';
import type { Addresses } from '../reporting/announce.ts';
import { createLastScrape } from '../reporting/http/last-scrape.ts';
import { createRoutes } from '../reporting/http/routes.ts';
import { type HttpServer, startHttpServer } from '../reporting/http/server.ts';
import { createLivePage } from '../reporting/live/live-page.ts';
import { createMetrics } from '../reporting/metrics/metrics.ts';
import { statusOf } from '../reporting/status.ts';
import { targetsOf } from '../reporting/targets.ts';
import { createWorkerTimes } from '../reporting/worker-times.ts';
import type { RunDirectory } from '../storage/run/run-directory.ts';
import type { Plan } from '../training/core/plan.ts';
import type { State } from '../training/core/state.ts';
import type { Runtime } from '../training/runtime.ts';
import type { Cleanups } from '../machine/cleanups.ts';
import type { Host } from './host.ts';
import { adviseOnMetricsPort, openFirstFree } from './ports.ts';

export interface ReportedRun {
  readonly recipe: Recipe;
  readonly plan: Plan;
  /** The number of steps that are done already. */
  readonly step: number;
  readonly endpoint: string;
  /** Undefined until the session has started. */
  readonly runtime: () => Runtime | undefined;
}

export async function startReporting(
  { options, access: { keys, metricsToken }, program, ports, clock: { nowMs } }: Host,
  { recipe, plan, step, endpoint, runtime }: ReportedRun,
  directory: RunDirectory,
  cleanups: Cleanups,
) {
  const { log, startHttpServer: startServer = startHttpServer } = program;
  const { runId, networks } = plan;
  const about = { name: recipe.name, networks, phases: plan.phases.map(({ name }) => name) };
  const metrics = createMetrics({ recipe: about, runId, version, seed: options.seed, nowMs });
  metrics.planned(plan, step);
  const times = createWorkerTimes(metrics, log, nowMs);
  const progress = program.startProgress!({ step, nowMs: nowMs() });
  cleanups.defer(() => progress.stop());
  const { registry, workerLabel } = metrics;
  const state = (): State | undefined => runtime()?.state;
  const workerSources = { standing: times.standing, workerLabel, nowMs };
  const status = () => statusOf(plan, recipe.name, state(), workerSources);
  const targets = (asked: string | undefined) => targetsOf(plan, http, state(), workerLabel, asked);
  const live = createLivePage({ directory, recipe, status, means: times.means, log });
  const lastScrape = createLastScrape();
  await program.earlyHealth?.close();
  const serve = (port: number): Promise<HttpServer> =>
    startServer({
      host: options.metricsHost,
      port,
      publicUrl: options.metricsUrl,
      token: metricsToken,
      linkUsed: (link) => log.info(`Live page for another browser at ${link}`),
      routes: {
        ...createRoutes({ runId, registry, lastScrape, status, targets, nowMs }),
        ...live.routes,
      },
      warn: log.warn,
      isInBackground: program.whenNeeded !== undefined,
    });
  const http = await openFirstFree(ports.metricsPort, serve, () => adviseOnMetricsPort(options));
  cleanups.defer(http.close, lastScrape.wait, live.end);
  const addresses: Addresses = {
    endpoint,
    url: http.url,
    metricsPort: http.port,
    link: http.link(),
    isOpenToRead: metricsToken === undefined && !isLoopback(http.host),
    hasKeys: options.keys !== undefined,
    defaultKeys: keys?.isDefault === true ? keys.directory : undefined,
  };
  return { metrics, times, progress, livePage: live.stats, addresses };
}
