/**
 * A run whose programs are restarted by the rules of what looks after them, as deploy/ sets them: a
 * Job's index, which is done after one success; a pod that is evicted and replaced; a container
 * that is restarted on failure. The run directory is on a volume without hard links, and the name
 * of the coordinator has only an IPv6 address.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import type { IJobSpec } from 'kubernetes-models/batch/v1/JobSpec';
import { parse, parseAllDocuments } from 'yaml';
import {
  bins,
  type Exit,
  launch,
  pauseVariable,
  type Program,
  root,
  type Run,
  startRun,
  temporaryDirectory,
  tinyRecipe,
  within,
} from '../support/harness.ts';
import { freePort, until } from '../support/processes.ts';
import { quick, steps, stepsDone, undisturbed } from '../support/scenarios.ts';

/** Decides, from how a process ended, whether it is started again, done or failed. */
type Rule = (exit: Exit) => 'again' | 'done' | 'failed';

const read = (file: string): string => readFileSync(join(root, 'deploy', file), 'utf8');

function jobOf(file: string): Rule {
  const objects = parseAllDocuments(read(file)).map(
    (each) => each.toJS() as { kind: string; spec: IJobSpec },
  );
  const { podFailurePolicy } = objects.find(({ kind }) => kind === 'Job')!.spec;
  const final = podFailurePolicy!.rules.flatMap(({ onExitCodes }) => onExitCodes?.values ?? []);
  return ({ code }) => (code === 0 ? 'done' : final.includes(code ?? 128) ? 'failed' : 'again');
}

function containerOf(service: string): Rule {
  const { services } = parse(read('compose/training.yaml'), { merge: true }) as {
    services: Record<string, { restart: string }>;
  };
  assert.equal(services[service]!.restart, 'on-failure');
  return ({ code }) => (code === 0 ? 'done' : 'again');
}

interface Kept<P extends Program> {
  readonly lives: P[];
  /** Exit code or signal of each process that was started, in order. */
  readonly ended: Promise<(Exit['code'] | Exit['signal'])[]>;
}

/**
 * Starts a program again and again as `rule` says; a bounded number of times, so that one which
 * always fails does not go on for ever.
 */
function keep<P extends Program>(rule: Rule, begin: () => Promise<P>): Kept<P> {
  const lives: P[] = [];
  const live = async (): Promise<(Exit['code'] | Exit['signal'])[]> => {
    const program = await begin();
    lives.push(program);
    const exit = await program.exited;
    const how = exit.code ?? exit.signal;
    return rule(exit) === 'again' && lives.length < 5 ? [how, ...(await live())] : [how];
  };
  return { lives, ended: live() };
}

const life = <P extends Program>({ lives }: Kept<P>, number: number): Promise<P> =>
  until(`life ${number}`, async () => lives[number - 1]);

/** A module that makes hard links fail, as on a volume of Azure Files, which has none. */
const withoutHardLinks = `
import promises from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
promises.link = async () => { throw Object.assign(new Error('ENOSYS: function not implemented, link'), { code: 'ENOSYS', errno: -38 }); };
syncBuiltinESMExports();`;

interface Address {
  readonly bind: string;
  readonly connect: string;
  /** Words put before the commands that use this address. */
  readonly enter: readonly string[];
}

/**
 * The coordinator's address, with a name, as workers find it in a cluster. The name has an IPv6
 * address alone if this machine lets these processes have a file of names of their own.
 */
async function addressOfCoordinator(t: TestContext): Promise<Address> {
  const port = await freePort();
  const hasIPv6 = Object.values(networkInterfaces()).some((addresses) =>
    addresses?.some(({ address }) => address === '::1'),
  );
  if (!hasIPv6 || process.getuid?.() !== 0)
    return { bind: `tcp://127.0.0.1:${port}`, connect: `tcp://localhost:${port}`, enter: [] };
  const names = join(await temporaryDirectory(t), 'hosts');
  await writeFile(names, '::1 lockstep\n');
  const enter = [
    'unshare',
    '--mount',
    'sh',
    '-c',
    'mount --bind "$0" /etc/hosts && exec "$@"',
    names,
  ];
  return { bind: `tcp://[::1]:${port}`, connect: `tcp://lockstep:${port}`, enter };
}

async function startPrograms(
  t: TestContext,
): Promise<{ coordinator: Kept<Run>; index: Kept<Program>; container: Kept<Program> }> {
  const { bind, connect, enter } = await addressOfCoordinator(t);
  const recipe = ['--recipe', tinyRecipe];
  const directory = join(await temporaryDirectory(t), 'run');
  // The run goes on only with both workers: so each comes back before the end.
  const args = [
    '--resume',
    ...quick,
    ...recipe,
    '--workers',
    '2',
    '--min-workers',
    '2',
    '--steps',
    String(steps),
  ];
  const environment = {
    NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(withoutHardLinks)}`,
  };
  const work = (name: string) => async (): Promise<Program> =>
    launch(
      t,
      [
        ...enter,
        process.execPath,
        bins.worker,
        '--connect',
        connect,
        '--name',
        name,
        '--backend',
        'jit',
        ...recipe,
      ] as [string, ...string[]],
      {
        [pauseVariable]: '30',
      },
    );
  return {
    coordinator: keep(jobOf('kubernetes/base/coordinator.yaml'), () =>
      startRun(t, { args, bind, directory, environment }),
    ),
    index: keep(jobOf('kubernetes/base/workers.yaml'), work('worker-0')),
    container: keep(containerOf('worker-1'), work('worker-1')),
  };
}

test('a run completes with the same weights after its coordinator is evicted and restarted', async (t) => {
  const { coordinator, index, container } = await startPrograms(t);
  const evicted = await life(coordinator, 1);
  await stepsDone(evicted, 5);
  evicted.child.kill('SIGTERM');
  await evicted.exited;
  const stoppedAt = (await evicted.losses()).length;
  assert.ok(stoppedAt < steps, `evicted in the middle, after step ${stoppedAt}`);
  const next = await life(coordinator, 2);
  await stepsDone(next, stoppedAt + 5);
  assert.deepEqual([index.lives.length, container.lives.length], [1, 1], 'both have waited');
  index.lives[0]!.child.kill('SIGTERM');
  container.lives[0]!.child.kill('SIGKILL');

  const ended = await within(
    next,
    'the end of all',
    Promise.all([coordinator.ended, index.ended, container.ended]),
    300_000,
  );
  assert.deepEqual(ended, [
    [21, 0],
    [21, 0],
    ['SIGKILL', 0],
  ]);
  assert.deepEqual((await next.summary()).weightsSha256, (await undisturbed(t)).weightsSha256);
});
