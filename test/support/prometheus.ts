/**
 * A real Prometheus with the configuration of deploy/: started on a free port, asked over its HTTP
 * API, gone after the test.
 */
import { spawnSync } from 'node:child_process';
import { readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { stringify } from 'yaml';
import { eventually, launch, type Program, temporaryDirectory } from './harness.ts';
import { deploy, readYaml } from '../monitoring/sources.ts';

const isThere = spawnSync('prometheus', ['--version']).error === undefined;
/**
 * Why tests that need Prometheus are skipped, for their `skip` option. `prometheus` comes with
 * `promtool`, so one variable demands both.
 */
export const skipWithoutPrometheus =
  isThere || process.env['LOCKSTEP_REQUIRE_PROMTOOL'] === '1'
    ? false
    : 'prometheus is not on PATH (Debian: prometheus)';

/** One series of Prometheus's answer. */
export interface Series {
  readonly labels: Readonly<Record<string, string>>;
  /** Values with their times, as [seconds since 1970, value]. */
  readonly points: readonly (readonly [number, number])[];
}

/** A time range, in seconds since 1970. */
export interface Window {
  readonly from: number;
  readonly to: number;
}

/** The time range with which the dashboards open. */
export function lastMinutes(): Window {
  const to = Date.now() / 1000;
  return { from: to - 15 * 60, to };
}

export interface Prometheus {
  /**
   * Asks Prometheus's HTTP API, and returns the answer's `data`; throws what Prometheus has to say
   * against the question.
   */
  ask(path: string, parameters?: Readonly<Record<string, string>>): Promise<unknown>;
  /**
   * Evaluates an expression over a time range, with a point each second; or at one time, by default
   * now.
   */
  range(expr: string, window: Window): Promise<Series[]>;
  instant(expr: string, time?: number): Promise<Series[]>;
  /**
   * Waits until `probe` is true. It asks twice a second, since answers change only with a scrape.
   */
  until(what: string, probe: () => Promise<boolean>): Promise<void>;
  /**
   * Has these pods scraped as well, as Prometheus's operator has the PodMonitor of
   * deploy/kubernetes scrape them.
   */
  scrapePods(pods: readonly Pod[]): Promise<void>;
}

interface Config {
  readonly rule_files: readonly string[];
  readonly scrape_configs: readonly { readonly http_sd_configs: readonly object[] }[];
}

/** Address at which a pod serves metrics, and the labels that Kubernetes gives it. */
export interface Pod {
  readonly address: string;
  readonly labels: Readonly<Record<string, string>>;
}

export interface PrometheusOptions {
  /**
   * File of the token that Prometheus shows to the coordinator; it also chooses the configuration
   * for tokens.
   */
  readonly tokenFile?: string;
  /** An alert that fires at once, without the minutes for which it would be pending. */
  readonly firesAtOnce?: string;
}

/**
 * The scrape configuration that the operator makes of the PodMonitor, but for how pods are found:
 * there is no Kubernetes to ask.
 */
function podMonitorScrape(podsFile: string, tokenFile: string | undefined): object {
  const { metadata, spec } = readYaml(
    join(deploy, 'kubernetes/overlays/monitoring/pod-monitor.yaml'),
  ) as PodMonitor;
  const [{ relabelings }] = spec.podMetricsEndpoints as [(typeof spec.podMetricsEndpoints)[0]];
  const snakeCase = (key: string): string =>
    key.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
  return {
    job_name: `podMonitor/lockstep/${metadata.name}/0`,
    ...(tokenFile !== undefined && {
      authorization: { type: 'Bearer', credentials_file: tokenFile },
    }),
    file_sd_configs: [{ files: [podsFile] }],
    relabel_configs: [
      { target_label: 'job', replacement: `lockstep/${metadata.name}` },
      ...relabelings.map((each) =>
        Object.fromEntries(Object.entries(each).map(([key, value]) => [snakeCase(key), value])),
      ),
    ],
  };
}

interface PodMonitor {
  readonly metadata: { readonly name: string };
  readonly spec: {
    readonly podMetricsEndpoints: readonly { readonly relabelings: readonly object[] }[];
  };
}

const podsFileIn = (directory: string): string => join(directory, 'pods.json');

export async function startPrometheus(
  t: TestContext,
  serviceDiscovery: string,
  { tokenFile, firesAtOnce }: PrometheusOptions = {},
): Promise<Prometheus> {
  const directory = await temporaryDirectory(t);
  const name = tokenFile === undefined ? 'prometheus.yaml' : 'prometheus-with-token.yaml';
  const committed = JSON.parse(
    JSON.stringify(readYaml(join(deploy, 'prometheus', name))),
    (key, value: unknown) => (key === 'credentials_file' ? tokenFile : value),
  ) as Config;
  for (const file of committed.rule_files) {
    const rules = await readFile(join(deploy, 'prometheus', file), 'utf8');
    const hurried =
      firesAtOnce === undefined
        ? rules
        : rules.replace(new RegExp(`(alert: ${firesAtOnce}\n[^]*?for:) \\w+`), '$1 0s');
    await writeFile(join(directory, file), hurried);
  }
  // The job for further runs has fixed ports, which tests do not use.
  const scrapes = committed.scrape_configs.slice(0, 1).map((each) => ({
    ...each,
    http_sd_configs: each.http_sd_configs.map((one) => ({ ...one, url: serviceDiscovery })),
  }));
  const config = {
    ...committed,
    scrape_configs: [...scrapes, podMonitorScrape(podsFileIn(directory), tokenFile)],
  };
  return launchPrometheus(t, directory, stringify(config));
}

/** Starts a user's own Prometheus, with the text of its configuration and Lockstep's rules. */
export async function startOwnPrometheus(t: TestContext, config: string): Promise<Prometheus> {
  const rules = ['recording.yaml', 'alerts.yaml'].map((file) => join(deploy, 'prometheus', file));
  const added = stringify({ global: { evaluation_interval: '2s' }, rule_files: rules });
  return launchPrometheus(t, await temporaryDirectory(t), `${config}\n${added}`);
}

async function launchPrometheus(
  t: TestContext,
  directory: string,
  config: string,
): Promise<Prometheus> {
  await writeFile(join(directory, 'prometheus.yaml'), config);
  const program = launch(t, [
    'prometheus',
    `--config.file=${directory}/prometheus.yaml`,
    `--storage.tsdb.path=${directory}/data`,
    '--web.listen-address=127.0.0.1:0',
  ]);
  const address = await eventually(
    program,
    'address',
    () => /msg="Listening on".* address=(\S+)/.exec(program.output())?.[1],
  );
  // It listens before it can answer.
  await eventually(program, 'readiness', async () => (await fetch(`http://${address}/-/ready`)).ok);
  return client(`http://${address}/api/v1`, program, podsFileIn(directory));
}

function client(api: string, program: Program, podsFile: string): Prometheus {
  const ask: Prometheus['ask'] = async (path, parameters = {}) => {
    const response = await fetch(`${api}/${path}?${new URLSearchParams(parameters).toString()}`);
    const { status, error, data } = (await response.json()) as {
      status: string;
      error?: string;
      data: unknown;
    };
    if (status !== 'success')
      throw new Error(`Prometheus on ${path} ${JSON.stringify(parameters)}: ${error}`);
    return data;
  };
  return {
    ask,
    range: async (expr, { from, to }) =>
      series(
        await ask('query_range', { query: expr, start: String(from), end: String(to), step: '1' }),
      ),
    instant: async (expr, time) =>
      series(
        await ask('query', { query: expr, ...(time !== undefined && { time: String(time) }) }),
      ),
    async until(what, probe) {
      await eventually(program, what, async () => (await probe()) || sleep(500, false));
    },
    async scrapePods(pods) {
      const groups = pods.map(({ address, labels }) => ({
        targets: [address],
        labels: { ...labels, __meta_kubernetes_namespace: 'lockstep' },
      }));
      await writeFile(`${podsFile}.new`, JSON.stringify(groups));
      await rename(`${podsFile}.new`, podsFile);
    },
  };
}

function series(data: unknown): Series[] {
  type Point = [number, string];
  const { result } = data as {
    result: { metric: Record<string, string>; values?: Point[]; value?: Point }[];
  };
  return result.map(({ metric, values, value }) => ({
    labels: metric,
    points: (values ?? [value!]).map(
      ([time, text]) => [time, Number(text.replace('Inf', 'Infinity'))] as const,
    ),
  }));
}
