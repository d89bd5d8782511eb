/**
 * Replicas on four hosts of an ordinary network: 100 Mbit/s, 20 ms from one to another, and a
 * firewall that leaves only the manual's ports open. A real Prometheus watches.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { test, type TestContext } from 'node:test';
import { longOnly } from '../support/form.ts';
import {
  afterwards,
  endless,
  eventually,
  type Program,
  startRun,
  startWorker,
  within,
} from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { type Host, needsDelays, startHosts } from '../support/hosts.ts';
import { resultOf } from '../support/replicas.ts';
import { eventsNamed, recipeFile, stepsDone } from '../support/scenarios.ts';
import { skipWithoutPrometheus, startPrometheus } from '../support/prometheus.ts';

const coordinatorPort = 5555;
const meshPort = 5600;
const network = { megabits: 100, delayMs: 20, openPorts: [coordinatorPort, meshPort] };
const timeoutMs = 180_000;

/** Returns a port of this machine that leads to the port of the same number on a host. */
async function forwardedPort(
  t: TestContext,
  { enter: [command, ...words] }: Host,
): Promise<number> {
  const server = createServer((socket) => {
    const script = `exec 3<>/dev/tcp/127.0.0.1/${port}; cat <&3 & cat >&3; kill $!`;
    const relay = spawn(command, [...words, 'bash', '-c', script], {
      stdio: ['pipe', 'pipe', 'ignore'],
    });
    relay.stdout
      .pipe(socket.on('error', () => relay.stdin.end()))
      .pipe(relay.stdin.on('error', () => {}));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  afterwards(t, async () => void server.close());
  return port;
}

/** Sends SIGTERM to a program on a host: it is the child of the process that has entered there. */
function terminate({ child: { pid } }: Program): void {
  process.kill(Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')), 'SIGTERM');
}

const sum = (values: readonly number[]): number => values.reduce((all, each) => all + each, 0);

test(
  'replicas match the parameter server through a join, slow link, kill and partition',
  { skip: needsDelays || skipWithoutPrometheus || longOnly },
  async (t) => {
    const hosts = await startHosts(t, 4, network);
    const [first, second, third, fourth] = hosts as [Host, Host, Host, Host];
    // Wide enough that headers count for little.
    const recipe = [
      '--recipe',
      await recipeFile(t, (tiny) => tiny.replaceAll('units: 24', 'units: 64')),
    ];
    const settings = [...recipe, '--shards', '4', '--grid-every', '0', '--checkpoint-every', '0'];
    const metricsPort = await forwardedPort(t, first);
    const run = await startRun(t, {
      args: [
        ...settings,
        ...endless,
        '--workers',
        '3',
        '--insecure',
        '--metrics-port',
        String(metricsPort),
      ],
      bind: `tcp://0.0.0.0:${coordinatorPort}`,
      enter: first.enter,
      timeoutMs,
    });
    // The worker beside the coordinator connects as it does by default: through loopback.
    const startOn = (host: Host, name: string) => {
      const connect = `tcp://${host === first ? '127.0.0.1' : first.address}:${coordinatorPort}`;
      const args = [
        ...recipe,
        '--name',
        name,
        '--mesh-port',
        String(meshPort),
        '--connect',
        connect,
      ];
      return startWorker(t, run, args, host.enter);
    };
    const moreSteps = async (count: number) => stepsDone(run, (await run.losses()).length + count);
    const [beside, killed, cutOff] = await Promise.all([
      startOn(first, 'beside'),
      startOn(second, 'killed'),
      startOn(third, 'cut-off'),
    ]);
    const prometheus = await startPrometheus(t, `http://127.0.0.1:${metricsPort}/sd`, {
      firesAtOnce: 'LockstepStraggler',
    });
    const valueOf = async (query: string) =>
      (await prometheus.instant(query))[0]?.points[0]![1] ?? 0;
    await stepsDone(run, 3);
    assert.match(String((await eventsNamed(run, 'topology'))[0]!['reason']), /between hosts/);

    fourth.limit(4);
    const slow = await startOn(fourth, 'slow');
    const alerts = () => prometheus.instant('ALERTS{alertname="LockstepStraggler", cause="link"}');
    await eventually(
      run,
      'an alert on the slow link',
      async () => (await alerts()).length > 0,
      timeoutMs,
    );
    assert.deepEqual(
      (await alerts()).map(({ labels }) => labels['worker']),
      ['slow'],
    );
    fourth.limit(network.megabits);

    killed.child.kill('SIGKILL');
    await moreSteps(4);
    third.plug(false);
    await eventually(
      run,
      'the partition',
      async () => (await eventsNamed(run, 'worker-left')).length === 2,
    );
    await moreSteps(3);
    third.plug(true);
    await eventually(
      run,
      'its end',
      async () => (await eventsNamed(run, 'worker-joined')).length === 5,
    );
    await moreSteps(30);

    // Without workers nothing is sent, so Prometheus catches up with the interfaces.
    for (const worker of [beside, cutOff, slow]) terminate(worker);
    await eventually(
      run,
      'their end',
      async () => (await eventsNamed(run, 'worker-left')).length === 5,
    );
    await prometheus.until(
      'a scrape',
      async () => (await valueOf('sum(lockstep_worker_leaves_total)')) === 5,
    );
    // The coordinator counts what it sends and receives. The series of a lost worker has ended.
    const inMesh = await valueOf('sum(max_over_time(lockstep_mesh_sent_bytes_total[1h]))');
    const bytes =
      inMesh + (await valueOf('sum(lockstep_transferred_bytes_total{carrier="inline"})'));
    const sent = sum(await Promise.all(hosts.map(async (host) => (await host.bytes()).sent)));
    t.diagnostic(
      `Prometheus has ${bytes} bytes, ${inMesh} in the mesh; the interfaces have ${sent}`,
    );
    assert.ok(Math.abs(bytes / sent - 1) < 0.1, `${bytes} bytes of ${sent}`);
    assert.equal(await valueOf('lockstep_steps_lost_total'), 0, run.output());
    assert.deepEqual(await eventsNamed(run, 'mesh-paused'), []);

    terminate(run);
    await within(run, 'its end', run.exited);
    const length = ['--steps', String((await run.losses()).length + 1)];
    assert.deepEqual(
      await resultOf(
        await trainHere(t, { directory: run.directory, args: ['--resume', ...length] }),
      ),
      await resultOf(await trainHere(t, { args: [...settings, ...length, '--topology', 'star'] })),
    );
  },
);
