import { hostname } from 'node:os';
import { join } from 'node:path';
import { type Recipe, systemClock, version } from '@lockstep/shared';
import type { Options } from '../options/option-table.ts';
import type { Console } from '../reporting/console.ts';
import { createGpuAdvice } from '../reporting/gpu-advice.ts';
import type { EarlyHealth } from '../reporting/http/early-health.ts';
import { createLastScrape } from '../reporting/http/last-scrape.ts';
import { createRoutes } from '../reporting/http/routes.ts';
import { type HttpServer, startHttpServer } from '../reporting/http/server.ts';
import { createLivePage } from '../reporting/live/live-page.ts';
import { createMetrics } from '../reporting/metrics/metrics.ts';
import { createNetworkAdvice } from '../reporting/network-advice.ts';
import { statusOf } from '../reporting/status.ts';
import { targetsOf } from '../reporting/targets.ts';
import { createTensorBoardWriter } from '../reporting/tensorboard/writer.ts';
import type { Recorder } from '../reporting/recorder.ts';
import type { RunDirectory } from '../storage/run/run-directory.ts';
import type { Plan } from '../training/core/plan.ts';
import type { State } from '../training/core/state.ts';
import { epsilonAfter } from '../training/privacy/spent.ts';
import type { Runtime } from '../training/runtime.ts';

/** Functions that stop the servers, locks and local workers of a run, the last one first. */
export type Ends = (() => unknown)[];

export interface ReportingOptions extends Console {
  readonly options: Options;
  readonly recipe: Recipe;
  readonly directory: RunDirectory;
  /**
   * The token that readers of the HTTP port need (live page, metrics); undefined if everybody may
   * read it.
   */
  readonly metricsToken: string | undefined;
  /** Holds the HTTP port until the run is ready to serve it. */
  readonly earlyHealth?: EarlyHealth | undefined;
  /** Whether the process may end while the port is open. */
  readonly isInBackground?: boolean;
}

export type Reporting = Awaited<ReturnType<typeof startReporting>>;

/**
 * Starts what shows people and programs how the run is going: live page, metrics, progress and
 * TensorBoard's files.
 */
export async function startReporting(
  session: ReportingOptions,
  plan: Plan,
  step: number,
  served: () => { readonly runtime: Runtime; readonly recorder: Recorder } | undefined,
  ends: Ends,
) {
  const { options, recipe, directory, log } = session;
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
  if (plan.run.privacy !== undefined) {
    metrics.instruments.privacyEpsilon.set({ kind: 'budget' }, plan.run.privacy.epsilon);
    metrics.instruments.privacyEpsilon.set({ kind: 'spent' }, epsilonAfter(plan)!(step));
  }
  const progress = session.startProgress({ step, nowMs: nowMs() });
  ends.push(() => progress.stop());
  const { registry, workerLabel } = metrics;
  const state = (): State | undefined => served()?.runtime.state;
  const workerSources = {
    standing: (worker: string) => served()?.recorder.standing(worker),
    workerLabel,
    nowMs,
  };
  const status = () => statusOf(plan, recipe.name, state(), workerSources);
  const targets = (asked: string | undefined) => targetsOf(plan, http, state(), workerLabel, asked);
  const live = createLivePage({
    directory,
    recipe,
    status,
    workerTimes: () => served()?.recorder,
    log,
  });
  const lastScrape = createLastScrape();
  await session.earlyHealth?.close();
  const http: HttpServer = await startHttpServer({
    host: options.metricsHost,
    port: options.metricsPort,
    publicUrl: options.metricsUrl,
    token: session.metricsToken,
    linkUsed: (link) => log.info(`Live page for another browser at ${link}`),
    routes: {
      ...createRoutes({ runId: plan.runId, registry, lastScrape, status, targets, nowMs }),
      ...live.routes,
    },
    warn: log.warn,
    isInBackground: session.isInBackground === true,
  });
  ends.push(http.close, lastScrape.wait, live.end);
  const sinks = [live.stats, ...createSinks(session, plan, step)];
  return { metrics, progress, http, sinks };
}

/** Creates the sinks that need no server: advice, and TensorBoard's files. */
function createSinks({ options, directory, log }: ReportingOptions, plan: Plan, step: number) {
  const tensorboard = {
    directory: join(directory.path, 'tensorboard'),
    term: plan.term,
    step,
    log,
  };
  return [
    createGpuAdvice(plan.run, log),
    createNetworkAdvice(plan, hostname(), log),
    ...(options.tensorboard ? [createTensorBoardWriter(tensorboard)] : []),
  ];
}
