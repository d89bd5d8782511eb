/** Starts what shows people and programs how a run is going: metrics, live page and progress. */
import { isLoopback, type Recipe, systemClock, version } from '@lockstep/shared';
import type { Options } from '../options/option-table.ts';
import type { Addresses } from '../reporting/announce.ts';
import type { Callback } from '../reporting/callback.ts';
import { createLastScrape } from '../reporting/http/last-scrape.ts';
import { createRoutes } from '../reporting/http/routes.ts';
import { type HttpServer, startHttpServer } from '../reporting/http/server.ts';
import { createLivePage } from '../reporting/live/live-page.ts';
import { createMetrics, type Metrics } from '../reporting/metrics/metrics.ts';
import type { Progress } from '../reporting/progress.ts';
import { statusOf } from '../reporting/status.ts';
import { targetsOf } from '../reporting/targets.ts';
import type { WorkerTimes } from '../reporting/worker-times.ts';
import type { RunDirectory } from '../storage/run/run-directory.ts';
import type { Plan } from '../training/core/plan.ts';
import type { State } from '../training/core/state.ts';
import type { Runtime } from '../training/runtime.ts';
import type { Cleanups } from '../machine/cleanups.ts';
import type { RunKeys } from '../machine/keys/run-keys.ts';
import { adviseOnMetricsPort, openFirstFree, type PortChoices } from './ports.ts';
import type { Program } from './program.ts';

export interface ReportedRun {
  readonly recipe: Recipe;
  readonly plan: Plan;
  /** The number of steps that are done already. */
  readonly step: number;
  readonly endpoint: string;
  /** Undefined until the session has started. */
  readonly runtime: () => Runtime | undefined;
}

export interface Reporting {
  readonly metrics: Metrics;
  readonly progress: Progress;
  readonly livePage: Callback;
  readonly addresses: Addresses;
}

interface ServerSettings {
  readonly options: Options;
  readonly keys: RunKeys | undefined;
  /** The token that readers of the HTTP port need; undefined if everybody may read it. */
  readonly metricsToken: string | undefined;
  readonly program: Program;
  readonly ports: PortChoices;
}

export async function startReporting(
  { options, keys, metricsToken, program, ports }: ServerSettings,
  { recipe, plan, step, endpoint, runtime }: ReportedRun,
  directory: RunDirectory,
  workerTimes: () => WorkerTimes | undefined,
  cleanups: Cleanups,
): Promise<Reporting> {
  const { log, startHttpServer: startServer = startHttpServer } = program;
  const { nowMs } = systemClock;
  const about = {
    name: recipe.name,
    networks: plan.networks,
    phases: plan.phases.map(({ name }) => name),
  };
  const metrics = createMetrics({
    recipe: about,
    runId: plan.runId,
    version,
    seed: options.seed,
    nowMs,
  });
  metrics.planned({
    term: plan.term,
    step,
    steps: plan.totalSteps,
    workersWanted: plan.workersWanted,
  });
  const progress = program.startProgress!({ step, nowMs: nowMs() });
  cleanups.defer(() => progress.stop());
  const { registry, workerLabel } = metrics;
  const state = (): State | undefined => runtime()?.state;
  const workerSources = {
    standing: (worker: string) => workerTimes()?.standing(worker),
    workerLabel,
    nowMs,
  };
  const status = () => statusOf(plan, recipe.name, state(), workerSources);
  const targets = (asked: string | undefined) => targetsOf(plan, http, state(), workerLabel, asked);
  const live = createLivePage({
    directory,
    recipe,
    status,
    workerTimes,
    log,
  });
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
        ...createRoutes({ runId: plan.runId, registry, lastScrape, status, targets, nowMs }),
        ...live.routes,
      },
      warn: log.warn,
      isInBackground: program.whenNeeded !== undefined,
    });
  const http = await openFirstFree(ports.metricsPort, serve, () => adviseOnMetricsPort(options));
  cleanups.defer(http.close, lastScrape.wait, live.end);
  const addresses = {
    endpoint,
    url: http.url,
    metricsPort: http.port,
    link: http.link(),
    isOpenToRead: metricsToken === undefined && !isLoopback(http.host),
    hasKeys: options.keys !== undefined,
    defaultKeys: keys?.isDefault === true ? keys.directory : undefined,
  };
  return { metrics, progress, livePage: live.stats, addresses };
}
