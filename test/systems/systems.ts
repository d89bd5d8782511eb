/**
 * Other systems, played on Linux: Node for Windows under Wine, arm64 and older x64 processors under
 * qemu, and a faked macOS. `npm run setup:systems` unpacks Wine and qemu; without it their tests are
 * skipped by name, or fail where LOCKSTEP_REQUIRE_SYSTEMS=1 (CI).
 */
import { spawn } from 'node:child_process';
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import {
  afterwards,
  type Exit,
  type Program,
  root,
  temporaryDirectory,
} from '../support/harness.ts';

export interface PlayedSystem {
  /** The program that takes the arguments of `node`. */
  readonly node: string;
  /** The arguments that come before those. */
  readonly first?: readonly string[];
  readonly environment?: NodeJS.ProcessEnv;
  /** Why its tests are skipped, for their `skip` option. */
  readonly skip: string | false;
}

/** Longest time for what an emulator does, on a busy machine. */
export const timeoutMs = 900_000;

function unpacked(name: string, program = 'node'): PlayedSystem {
  const folder = join(process.env['LOCKSTEP_SYSTEMS'] ?? join(root, '.native/systems'), name);
  const isThere =
    existsSync(join(folder, 'ready')) || process.env['LOCKSTEP_REQUIRE_SYSTEMS'] === '1';
  return {
    node: join(folder, program),
    skip: !isThere && `no Node for ${name}: run npm run setup:systems (Debian on x64)`,
  };
}

export const windows = unpacked('windows');
export const arm64 = unpacked('arm64');
const olderX64 = (cpu: string): PlayedSystem => ({
  ...unpacked('x64', 'qemu'),
  first: ['-cpu', `${cpu},check=off`, process.execPath],
});
/** It has AVX2 and FMA, but no AVX-512. */
export const haswell = olderX64('Haswell');
/** It has AVX, but neither AVX2 nor FMA. */
export const sandyBridge = olderX64('SandyBridge');
export const macos: PlayedSystem = {
  node: process.execPath,
  environment: { NODE_OPTIONS: `--import ${new URL('macos.mjs', import.meta.url).href}` },
  skip: process.platform !== 'linux' && 'is played only on Linux',
};
/** The system that the tests run on. */
export const real: PlayedSystem = { node: process.execPath, skip: false };

/**
 * Starts Node on a system, as `launch` does. Its output goes through a file: under Wine, Node
 * cannot write to a pipe of Linux.
 */
export async function startOn(
  t: TestContext,
  { node, first = [], environment }: PlayedSystem,
  args: readonly string[],
  {
    cwd = root,
    variables = {},
  }: { readonly cwd?: string; readonly variables?: NodeJS.ProcessEnv } = {},
): Promise<Program> {
  const path = join(await temporaryDirectory(t), 'output');
  const log = openSync(path, 'a');
  const child = spawn(node, [...first, ...args], {
    cwd,
    env: { ...process.env, ...environment, ...variables },
    stdio: ['ignore', log, log],
  });
  closeSync(log);
  const exited = new Promise<Exit>((resolve) =>
    child.once('close', (code, signal) => resolve({ code, signal })),
  );
  const command = [node, ...first, ...args].join(' ');
  const output = (): string => readFileSync(path, 'utf8');
  afterwards(t, async () => {
    child.kill('SIGKILL');
    await exited;
    if ((t as { passed?: boolean }).passed === false)
      console.error(`--- ${command}\n${output().split('\n').slice(-50).join('\n')}`);
  });
  return { command, child, output, exited };
}
