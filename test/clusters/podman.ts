/**
 * Podman with storage of its own, and the images of deploy/docker built by it, without a registry:
 * their base is a Debian made by debootstrap with the Node and npm that run this test, and no more
 * than the image of Node's that the Containerfile names.
 *
 * LOCKSTEP_CONTAINER_STORE names a directory that keeps the storage, and so the image, for the next
 * time.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { realpathSync } from 'node:fs';
import { chmod, copyFile, cp, mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import { root } from '../support/harness.ts';

const programs = ['podman', 'runc', 'debootstrap'];
const missing = programs.find((program) => spawnSync(program, ['--version']).error !== undefined);
export const skipWithoutPodman =
  process.env['LOCKSTEP_REQUIRE_PODMAN'] === '1'
    ? false
    : missing === undefined
      ? process.getuid?.() !== 0 && 'debootstrap needs root'
      : `needs ${missing} (Debian: podman runc catatonit debootstrap)`;

export type Target = 'wasm' | 'cpu';

export interface Podman {
  /** Path of a program that runs this Podman, for other programs. */
  readonly program: string;
  /**
   * Runs a command of Podman and returns its standard output and error. Throws what it says where
   * it fails.
   */
  run(...args: readonly string[]): string;
  /** Returns the name of a target's image, which is built if it is not there. */
  image(target: Target): Promise<string>;
  /** Makes a directory that only the image's user can read. */
  ownDirectory(name: string): Promise<string>;
}

export async function startPodman(t: TestContext): Promise<Podman> {
  const directory = await mkdtemp(join(tmpdir(), 'lockstep-test-'));
  const kept = process.env['LOCKSTEP_CONTAINER_STORE'] ?? directory;
  const configuration = join(directory, 'containers.conf');
  // In a container, limits cannot be raised, and systemd is not there.
  await writeFile(
    configuration,
    '[engine]\ncgroup_manager = "cgroupfs"\nevents_logger = "file"\n[containers]\ndefault_ulimits = []\n',
  );
  const program = join(directory, 'podman');
  const global = `--storage-driver vfs --root ${join(kept, 'store')} --runroot ${join(kept, 'run')} --runtime runc`;
  await writeFile(
    program,
    `#!/bin/sh\nexport CONTAINERS_CONF=${configuration}\nexec podman ${global} "$@"\n`,
    { mode: 0o755 },
  );
  const run = (...args: readonly string[]): string => {
    const { status, stdout, stderr } = spawnSync(program, args, { encoding: 'utf8' });
    if (status !== 0) throw new Error(`podman ${args.join(' ')}: ${stderr}${stdout}`);
    return stdout + stderr;
  };
  t.after(() => {
    run('pod', 'rm', '--all', '--force');
    run('rm', '--all', '--force');
    run('volume', 'rm', '--all', '--force');
    return rm(directory, { recursive: true, force: true });
  });
  const has = (name: string): boolean =>
    run('images', '--format', '{{.Repository}}:{{.Tag}}').split('\n').includes(name);
  return {
    program,
    run,
    async image(target) {
      const name = `localhost/lockstep:${target}`;
      if (!has(base)) await makeBase(run, join(directory, 'base'));
      if (!has(name)) await build(run, join(directory, 'context'), target, name);
      return name;
    },
    async ownDirectory(name) {
      const path = join(directory, name);
      await mkdir(path, { mode: 0o700 });
      execFileSync('chown', ['10001:10001', path]);
      // So that it can be reached.
      await chmod(directory, 0o755);
      return path;
    },
  };
}

const base = 'localhost/node:base';

async function makeBase(run: Podman['run'], directory: string): Promise<void> {
  execFileSync(
    'debootstrap',
    ['--variant=minbase', '--include=libatomic1,libstdc++6', 'bookworm', directory],
    { stdio: 'ignore' },
  );
  await copyFile(process.execPath, join(directory, 'usr/local/bin/node'));
  const npm = dirname(
    dirname(realpathSync(execFileSync('which', ['npm'], { encoding: 'utf8' }).trim())),
  );
  await cp(npm, join(directory, 'usr/local/lib/node_modules/npm'), { recursive: true });
  for (const name of ['npm', 'npx'])
    await symlink(
      `../lib/node_modules/npm/bin/${name}-cli.js`,
      join(directory, 'usr/local/bin', name),
    );
  // Certificates of a proxy that this machine may be behind. Not where Debian's package puts its
  // own.
  const certificates = '/etc/proxy.crt';
  await copyFile('/etc/ssl/certs/ca-certificates.crt', join(directory, certificates));
  execFileSync('tar', ['-C', directory, '-cf', `${directory}.tar`, '.']);
  const trusting = ['NODE_EXTRA_CA_CERTS', 'PIP_CERT'].flatMap((name) => [
    '--change',
    `ENV ${name}=${certificates}`,
  ]);
  run('import', ...trusting, `${directory}.tar`, base);
}

async function build(
  run: Podman['run'],
  context: string,
  target: Target,
  name: string,
): Promise<void> {
  await mkdir(context, { recursive: true });
  execFileSync('npm', ['pack', '--workspaces', '--pack-destination', context], {
    cwd: root,
    stdio: 'ignore',
  });
  const file = ['--file', join(root, 'deploy/docker/Containerfile')];
  const flags = [
    '--layers=false',
    '--network',
    'host',
    '--format',
    'docker',
    '--build-arg',
    `NODE=${base}`,
  ];
  run('build', ...file, ...flags, '--target', target, '--tag', name, context);
}
