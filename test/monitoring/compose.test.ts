/**
 * monitoring.yaml without Docker's engine: Compose reads it, and its commands and health checks run
 * on this machine.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cp, readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually, launch, temporaryDirectory } from '../support/harness.ts';
import { skipWithoutPrometheus } from '../support/prometheus.ts';
import { dashboards, deploy, readYaml } from './sources.ts';

interface Service {
  readonly user: string;
  readonly cap_add: readonly string[];
  readonly command: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  readonly healthcheck: { readonly test: string };
}

interface Project {
  readonly name: string;
  readonly services: Readonly<Record<'prometheus' | 'grafana', Service>>;
}

const { prometheus, grafana } = (readYaml(join(deploy, 'compose/monitoring.yaml')) as Project)
  .services;
const limits = { timeout: 60_000, encoding: 'utf8' } as const;
const works = (program: string, ...args: string[]): boolean =>
  spawnSync(program, args, limits).status === 0;
const compose = ([['docker', 'compose'], ['docker-compose']] as [string, ...string[]][]).find(
  (command) => works(...command, 'version', '--format', 'json'),
);

const withPort = (text: string, port: number): string =>
  text.replace(/\$\{\w+_PORT:-\d+\}/, String(port));

async function isHealthy(
  t: TestContext,
  { healthcheck }: Service,
  port: number,
  environment?: NodeJS.ProcessEnv,
): Promise<boolean> {
  const check = launch(t, ['sh', '-c', withPort(healthcheck.test, port)], environment);
  return (await check.exited).code === 0;
}

/** Starts a server that gives these answers by path, and an empty list for others. Returns its port. */
async function serve(t: TestContext, answers: Record<string, unknown> = {}): Promise<number> {
  const server = createServer(({ url }, response) =>
    response.end(JSON.stringify(answers[url!] ?? [])),
  );
  t.after(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

test(
  'Compose accepts the monitoring files, and all default ports can be overridden',
  { skip: compose === undefined && 'Docker Compose is not installed' },
  () => {
    const [program, ...first] = compose!;
    const env = { ...process.env, PROMETHEUS_PORT: '9191', GRAFANA_PORT: '3131' };
    const files: string[] = [];
    for (const file of ['monitoring.yaml', 'training.yaml', 'gpu.yaml']) {
      files.push('--file', join(deploy, 'compose', file));
      const text = execFileSync(program, [...first, ...files, 'config', '--format', 'json'], {
        ...limits,
        env,
      });
      const { name, services } = JSON.parse(text) as Project;
      const { GF_SERVER_HTTP_PORT, PROMETHEUS_PORT } = services.grafana.environment;
      assert.deepEqual([name, GF_SERVER_HTTP_PORT, PROMETHEUS_PORT], ['lockstep', '3131', '9191']);
      assert.doesNotMatch(text, /:(9090|3000)\b/);
    }
  },
);

describe(
  'Compose health checks',
  { skip: !works('sh', '-c', 'command -v wget') && 'needs wget' },
  () => {
    test('an unrelated server on the port fails both checks', async (t) => {
      const port = await serve(t);
      for (const service of [prometheus, grafana])
        assert.equal(await isHealthy(t, service, port), false);
    });

    test("Grafana's check passes on a mock API and ignores a proxy", async (t) => {
      const answers = dashboards.map(
        (dashboard) => [`/api/dashboards/uid/${dashboard.uid}`, { dashboard }] as const,
      );
      const proxy = { http_proxy: `http://127.0.0.1:${await serve(t)}`, no_proxy: '' };
      assert.ok(await isHealthy(t, grafana, await serve(t, Object.fromEntries(answers)), proxy));
    });

    const capabilities = ['-all', ...prometheus.cap_add.map((name) => `+${name.toLowerCase()}`)];
    const asService = [
      'setpriv',
      `--reuid=${prometheus.user}`,
      `--bounding-set=${capabilities.join()}`,
      '--no-new-privs',
    ] as const;
    const skip =
      skipWithoutPrometheus || (!works(...asService, 'true') && 'needs root and setpriv');

    test(
      'Prometheus becomes healthy in a clone that only its owner can read',
      { skip },
      async (t) => {
        const directory = await temporaryDirectory(t);
        const config = join(directory, 'etc/prometheus/prometheus.yaml');
        await cp(join(deploy, 'prometheus'), join(directory, 'etc/prometheus'), {
          recursive: true,
        });
        await writeFile(
          config,
          (await readFile(config, 'utf8')).replace(':9464', `:${await serve(t)}`),
        );
        execFileSync('chown', ['-R', '1000:1000', directory], limits);
        execFileSync('chmod', ['-R', 'go-rwx', directory], limits);
        const args = prometheus.command.map((flag) =>
          withPort(flag, 0).replace('=/', `=${directory}/`),
        );
        const server = launch(t, [...asService, 'prometheus', ...args]);
        const port = await eventually(
          server,
          'its port',
          () => /msg="Listening on".* address=\S+:(\d+)/.exec(server.output())?.[1],
        );
        await eventually(
          server,
          'its health',
          async () => (await isHealthy(t, prometheus, Number(port))) || sleep(200, false),
        );
        assert.deepEqual([grafana.user, grafana.cap_add], [prometheus.user, prometheus.cap_add]);
      },
    );
  },
);
