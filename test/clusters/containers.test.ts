/**
 * The image of deploy/docker, built and run: as containers, and as the pods of deploy/kubernetes.
 * Root file systems are read-only, and nobody is root. The weights are those of a run without
 * containers.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import type { IPodTemplateSpec } from 'kubernetes-models/v1/PodTemplateSpec';
import { Pod } from 'kubernetes-models/v1/Pod';
import { parse, stringify } from 'yaml';
import { coordinatorPod, workerPod } from '../../deploy/kubernetes/source/pods.ts';
import { bins, root, startRun, type Summary } from '../support/harness.ts';
import { freePort, until } from '../support/processes.ts';
import { pythonPrograms } from '../support/python.ts';
import { longOnly } from '../support/form.ts';
import { type Podman, skipWithoutPodman, startPodman } from './podman.ts';

const settings = [
  '--recipe',
  'gan',
  '--shards',
  '2',
  '--batch-size',
  '16',
  '--grid-every',
  '0',
  '--checkpoint-every',
  '0',
];
const closed = [
  '--read-only',
  '--tmpfs',
  '/tmp',
  '--cap-drop',
  'all',
  '--security-opt',
  'no-new-privileges',
  '--network',
  'host',
];
const timeLimit = { timeout: 40 * 60_000, skip: longOnly || skipWithoutPodman };

async function undisturbed(t: TestContext, steps: number): Promise<Summary['weightsSha256']> {
  const args = [
    ...settings,
    '--workers',
    '1',
    '--spawn',
    '--backend',
    'wasm',
    '--steps',
    String(steps),
  ];
  return (await (await startRun(t, { args, timeoutMs: 600_000 })).completed()).weightsSha256;
}

function summaryIn(directory: string): Summary {
  return JSON.parse(readFileSync(join(directory, 'summary.json'), 'utf8')) as Summary;
}

async function says(podman: Podman, container: string, pattern: RegExp): Promise<void> {
  await until(`${pattern} from ${container}`, async () =>
    pattern.test(podman.run('logs', container)),
  );
}

test('container image', timeLimit, async (t) => {
  const podman = await startPodman(t);
  const image = await podman.image('wasm');
  const start = (
    name: string,
    flags: readonly string[],
    command: readonly string[],
    of = image,
  ): string => podman.run('run', '--detach', '--name', name, ...closed, ...flags, of, ...command);

  await t.test('trains in containers that are restarted after failure or eviction', async () => {
    const steps = 300;
    const runs = await podman.ownDirectory('runs');
    const endpoint = `tcp://127.0.0.1:${await freePort()}`;
    // Containers are restarted, and share their keys, as deploy/compose has it.
    const restarted = ['--restart', 'on-failure', '--env', 'XDG_CONFIG_HOME=/runs/.config'];
    const options = [
      '--resume',
      '--run-dir',
      '/runs/one',
      '--workers',
      '2',
      '--min-workers',
      '2',
      '--bind',
      endpoint,
      '--metrics-port',
      '0',
      '--log-level',
      'debug',
    ];
    const coordinate = ['coordinator', ...options, ...settings, '--steps', String(steps)];
    const work = (name: string, ...flags: readonly string[]): string =>
      start(
        name,
        [...restarted, '--volume', `${runs}:/runs:ro`, ...flags],
        ['worker', '--connect', endpoint, '--name', name, '--backend', 'wasm'],
      );
    const signal = (name: string, code: NodeJS.Signals): true =>
      process.kill(Number(podman.run('inspect', '--format', '{{.State.Pid}}', name)), code);

    start('kept', [...restarted, '--pid', 'host', '--volume', `${runs}:/runs`], coordinate);
    work('a', '--pid', 'host');
    work('b');
    await says(podman, 'kept', / a exchanges tensors through shared memory\./);
    await says(podman, 'kept', / b exchanges tensors in messages\./);
    await says(podman, 'kept', /Training with 2 workers/);
    signal('kept', 'SIGTERM');
    await says(podman, 'kept', /Stopped after step \d+: stopped by SIGTERM[^]* b joined: /);
    signal('b', 'SIGKILL');
    const states = (): string =>
      podman.run(
        'inspect',
        '--format',
        '{{.State.Status}} {{.State.ExitCode}} {{.RestartCount}}',
        'kept',
        'a',
        'b',
      );
    await until('the end of all', async () => /^(exited 0 \d\s+){3}$/.test(states()), 600_000);
    assert.deepEqual(states().trim().split('\n'), ['exited 0 1', 'exited 0 0', 'exited 0 1']);
    assert.deepEqual(summaryIn(join(runs, 'one')).weightsSha256, await undisturbed(t, steps));
  });

  await t.test('the cpu target computes with native TensorFlow', async () => {
    const runs = await podman.ownDirectory('native');
    const args = [
      '--run-dir',
      '/runs/one',
      '--spawn',
      '--workers',
      '1',
      '--backend',
      'tensorflow',
      '--steps',
      '5',
      '--metrics-port',
      '0',
    ];
    start(
      'native',
      ['--volume', `${runs}:/runs`],
      ['coordinator', ...args, ...settings],
      await podman.image('cpu'),
    );
    assert.equal(podman.run('wait', 'native').trim(), '0', podman.run('logs', 'native'));
    assert.equal(summaryIn(join(runs, 'one')).steps, 5);
  });

  await t.test('trains to completion under compose, with a volume for the run', async (t) => {
    const programs = await pythonPrograms(t, 'podman-compose');
    if (programs === undefined) return;
    await podman.image('cpu');
    const endpoint = `tcp://127.0.0.1:${await freePort()}`;
    const file = join(root, 'deploy/compose/training.yaml');
    const { services } = parse(readFileSync(file, 'utf8'), { merge: true }) as {
      services: Record<string, { command: string[] }>;
    };
    const coordinates = ['--bind', endpoint, '--metrics-port', '0', ...settings, '--steps', '5'];
    // On free ports and with few steps, in a file of its own, as a person would.
    const changed = Object.entries(services).map(([name, { command }]) => {
      return [
        name,
        {
          command: [
            ...command,
            ...(name === 'coordinator' ? coordinates : ['--connect', endpoint]),
          ],
        },
      ];
    });
    const own = join(await podman.ownDirectory('compose'), 'own.yaml');
    await writeFile(own, stringify({ services: Object.fromEntries(changed) as object }));
    const compose = (...args: readonly string[]): void => {
      const common = [
        '--podman-path',
        podman.program,
        '--project-name',
        'trained',
        '--file',
        file,
        '--file',
        own,
      ];
      execFileSync(join(programs, 'podman-compose'), [...common, ...args], { stdio: 'ignore' });
    };
    t.after(() => compose('down', '--volumes'));
    compose('up', '--detach', '--no-build');
    const names = Object.keys(services).map((name) => `trained_${name}_1`);
    const states = (): string =>
      podman.run('inspect', '--format', '{{.State.Status}} {{.State.ExitCode}}', ...names);
    await until('the end of all', async () => /^(exited 0\s+){3}$/.test(states()), 600_000);
    assert.match(podman.run('logs', names[0]!), /Worker worker-1 joined[^]*Done: 5 steps/);
  });

  await t.test('runs like Kubernetes pods, with keys, and answers the health probes', async () => {
    const runs = await podman.ownDirectory('volume');
    const keys = await podman.ownDirectory('keys');
    execFileSync(process.execPath, [bins.coordinator, 'keys', '--keys', keys]);
    execFileSync('chown', ['-R', '10001:10001', keys]);
    const port = await freePort();
    const metrics = await freePort();
    const steps = 60;
    const places = { runs, keys };
    const play = async (
      name: string,
      template: IPodTemplateSpec,
      more: readonly string[],
    ): Promise<void> => {
      const path = join(runs, `../${name}.yaml`);
      await writeFile(
        path,
        stringify(JSON.parse(JSON.stringify(podOf({ name, image }, template, places, more)))),
      );
      podman.run('kube', 'play', path);
    };
    const addresses = ['--bind', `tcp://0.0.0.0:${port}`, '--metrics-port', String(metrics)];
    await play('one', coordinatorPod(2), [...addresses, ...settings, '--steps', String(steps)]);
    await until('a coordinator that lives', async () => (await probe(metrics, 'healthz')) === 200);
    assert.equal(await probe(metrics, 'readyz'), 503);
    for (const index of ['0', '1'])
      await play(`worker-${index}`, workerPod('127.0.0.1'), [
        '--connect',
        `tcp://127.0.0.1:${port}`,
        '--name',
        `worker-${index}`,
        '--metrics-port',
        '0',
      ]);
    await says(podman, 'one-coordinator', /Done: 60 steps/);
    assert.match(podman.run('logs', 'one-coordinator'), /Worker worker-0 joined/);
    assert.deepEqual(summaryIn(join(runs, 'run')).weightsSha256, await undisturbed(t, steps));
  });
});

async function probe(port: number, path: string): Promise<number | undefined> {
  return fetch(`http://127.0.0.1:${port}/${path}`).then(
    ({ status }) => status,
    () => undefined,
  );
}

/**
 * Turns a pod of deploy/kubernetes into one that Podman 4.3 can run: volumes become directories,
 * variables in arguments are filled in, probes are left out.
 */
function podOf(
  { name, image }: { readonly name: string; readonly image: string },
  template: IPodTemplateSpec,
  places: Readonly<Record<string, string>>,
  more: readonly string[],
): Pod {
  const { containers, volumes = [], ...spec } = template.spec!;
  const [{ args, securityContext, volumeMounts, ...container }] = containers as [
    Required<(typeof containers)[0]>,
  ];
  const { name: containerName, command } = container;
  return new Pod({
    metadata: { name, ...template.metadata },
    spec: {
      ...spec,
      hostNetwork: true,
      containers: [
        {
          name: containerName,
          image,
          command,
          args: [...args, ...more],
          securityContext,
          volumeMounts,
        },
      ],
      volumes: volumes.map((volume) =>
        volume.name in places
          ? { name: volume.name, hostPath: { path: places[volume.name]!, type: 'Directory' } }
          : volume,
      ),
    },
  });
}
