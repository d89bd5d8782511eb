/**
 * A real Slurm of two nodes on this machine, started for a test and gone after it: Debian's
 * slurmctld, slurmd, slurm-client, slurm-wlm-basic-plugins and munge, installed, or unpacked
 * (`dpkg-deb --extract`) with their libraries where LOCKSTEP_SLURM says.
 *
 * It counts memory by the CPU, as many clusters do, and hands out four GPUs a node. These are empty
 * device files, and no control group enforces anything.
 *
 * Everything is its own: directory, ports, key and configuration. Nothing runs as another user.
 */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { hostname, userInfo } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import {
  afterwards,
  eventually,
  launch,
  type Program,
  root as project,
  temporaryDirectory,
} from '../support/harness.ts';
import { freePort } from '../support/processes.ts';

const root = process.env['LOCKSTEP_SLURM'] ?? '/';
const libraries = join(
  root,
  'usr/lib',
  process.arch === 'arm64' ? 'aarch64-linux-gnu' : 'x86_64-linux-gnu',
);
const plugins = join(libraries, 'slurm-wlm');
const daemon = (name: string): string => join(root, 'usr/sbin', name);
const isThere = ['slurmctld-wlm', 'slurmd-wlm', 'munged'].every((name) => existsSync(daemon(name)));
export const skipWithoutSlurm =
  isThere || process.env['LOCKSTEP_REQUIRE_SLURM'] === '1'
    ? false
    : 'needs Slurm (test/clusters/slurm.ts)';

export const gpusPerNode = 4;

export interface Slurm {
  /** Environment for programs that use this Slurm: PATH, SLURM_CONF. */
  readonly environment: NodeJS.ProcessEnv;
  /** Runs a command of Slurm in the project's directory, and resolves with what it says. */
  run(command: string, ...args: readonly string[]): Promise<string>;
}

export async function startSlurm(t: TestContext): Promise<Slurm> {
  const directory = await temporaryDirectory(t);
  const at = (name: string): string => join(directory, name);
  const environment = {
    SLURM_CONF: at('slurm.conf'),
    PATH: `${join(root, 'usr/bin')}:${process.env['PATH']}`,
    ...(root === '/' ? {} : { LD_LIBRARY_PATH: `${libraries}:${plugins}` }),
  };
  for (const name of ['state', 'n1', 'n2', 'munge', 'cgroup'])
    await mkdir(at(name), { mode: 0o700 });
  await writeFile(at('munge/key'), randomBytes(1024), { mode: 0o400 });
  const ports = [await freePort(), await freePort(), await freePort()] as const;
  await writeFile(at('slurm.conf'), configuration(directory, ports));
  const run = async (command: string, ...args: readonly string[]): Promise<string> => {
    const options = { cwd: project, env: { ...process.env, ...environment } };
    return (await promisify(execFile)(command, [...args], options)).stdout.trim();
  };
  for (let gpu = 0; gpu < gpusPerNode; gpu += 1) await symlink('/dev/null', at(`gpu${gpu}`));
  await writeFile(at('gres.conf'), `Name=gpu Type=fake File=${at('gpu')}[0-${gpusPerNode - 1}]\n`);
  // Either setting keeps slurmd away from the machine's control groups.
  const year = Number(/\d+/.exec(await run('sinfo', '--version'))![0]);
  const cgroups = year >= 24 ? 'disabled' : `cgroup/v1\nCgroupMountpoint=${at('cgroup')}`;
  await writeFile(at('cgroup.conf'), `CgroupPlugin=${cgroups}\n`);
  // The daemons read gres.conf only if they run under their usual names.
  for (const name of ['slurmctld', 'slurmd']) await symlink(daemon(`${name}-wlm`), at(name));
  const start = (...command: [string, ...string[]]): Program => launch(t, command, environment);
  const own = ['socket', 'key', 'pid', 'seed', 'log'].map(
    (name) => `--${fileOption(name)}=${at(`munge/${name}`)}`,
  );
  const munged = start(daemon('munged'), '--foreground', '--force', ...own);
  await eventually(munged, 'its socket', () => existsSync(at('munge/socket')));
  const controller = start(at('slurmctld'), '-D', '-c');
  for (const node of ['n1', 'n2'])
    start(at('slurmd'), '-D', '-N', node, '-d', daemon('slurmstepd-wlm'));
  // Before the daemons are ended: they leave the processes of jobs alone, and without them this
  // would wait for a minute.
  afterwards(
    t,
    async () =>
      void (await run('scancel', '--full', '--signal=KILL', `--user=${userInfo().username}`).catch(
        () => {},
      )),
  );
  await eventually(
    controller,
    'two idle nodes',
    async () => (await run('sinfo', '-h', '-t', 'idle', '-o', '%D').catch(() => '')) === '2',
  );
  return { environment, run };
}

function fileOption(name: string): string {
  return name === 'socket' ? name : `${name}-file`;
}

function configuration(
  directory: string,
  [controllerPort, ...nodePorts]: readonly [number, number, number],
): string {
  const { username } = userInfo();
  const nodes = nodePorts.map(
    (port, index) =>
      `NodeName=n${index + 1} NodeHostname=${hostname()} NodeAddr=127.0.0.1 Port=${port} Sockets=2 CoresPerSocket=4 RealMemory=8000 Gres=gpu:fake:${gpusPerNode} State=UNKNOWN`,
  );
  return [
    'ClusterName=lockstep',
    `SlurmctldHost=${hostname()}(127.0.0.1)`,
    `SlurmctldPort=${controllerPort}`,
    // Ports of runs come from the numbers of jobs: not those of another test's.
    `FirstJobId=${controllerPort}`,
    `SlurmUser=${username}`,
    `SlurmdUser=${username}`,
    'AuthType=auth/munge',
    `AuthInfo=socket=${directory}/munge/socket`,
    'CredType=cred/munge',
    `PluginDir=${plugins}`,
    `StateSaveLocation=${directory}/state`,
    `SlurmdSpoolDir=${directory}/%n`,
    `SlurmctldPidFile=${directory}/slurmctld.pid`,
    `SlurmdPidFile=${directory}/%n.pid`,
    'MpiDefault=none',
    'ProctrackType=proctrack/pgid',
    'TaskPlugin=task/none',
    'SelectType=select/cons_tres',
    'SelectTypeParameters=CR_Core_Memory',
    'DefMemPerCPU=500',
    'GresTypes=gpu',
    'SchedulerParameters=batch_sched_delay=0,sched_interval=1',
    'JobAcctGatherType=jobacct_gather/none',
    'AccountingStorageType=accounting_storage/none',
    'SlurmdParameters=config_overrides',
    'ReturnToService=2',
    'KillWait=5',
    ...nodes,
    'PartitionName=all Nodes=n[1-2] Default=YES MaxTime=INFINITE State=UP',
    '',
  ].join('\n');
}
