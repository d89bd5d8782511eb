/**
 * Runs `lockstep-native` the way a person does, in a store and with a PATH of the test's own.
 *
 * Responsible for: the child process, and the fake programs and modules that stand for a broken
 * machine.
 */
import { spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';

const script = fileURLToPath(
  new URL('../../packages/worker/bin/lockstep-native.js', import.meta.url),
);

const offline = { PIP_CONFIG_FILE: '/dev/null', PIP_NO_INDEX: '1' };

export interface Machine {
  readonly directory: string;
  /** Directory of the native builds, for LOCKSTEP_NATIVE_DIR. */
  readonly store: string;
  /** The only folder on the machine's PATH. */
  readonly bin: string;
}

/** Creates an empty machine: no program on its PATH. */
export function emptyMachine(context: TestContext): Machine {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-native-test-'));
  context.after(() => rmSync(directory, { recursive: true, force: true }));
  const machine = { directory, store: join(directory, 'store'), bin: join(directory, 'bin') };
  mkdirSync(machine.store);
  mkdirSync(machine.bin);
  return machine;
}

/**
 * Puts a shell script on the machine's PATH. `#!/bin/sh` has builtins only, since nothing else is
 * on that PATH.
 */
export function addProgram(machine: Machine, name: string, body: string): void {
  const path = join(machine.bin, name);
  writeFileSync(path, `#!/bin/sh\n${body}\n`);
  chmodSync(path, 0o755);
}

/** Puts an installation into the machine's store whose record lacks its libraries. */
export function addEarlierBuild(machine: Machine): void {
  mkdirSync(join(machine.store, 'tensorflow'));
  writeFileSync(join(machine.store, 'tensorflow', 'build.json'), '{"key":"before","files":[]}');
}

export function currentBuild(machine: Machine): string {
  return JSON.parse(readFileSync(join(machine.store, 'tensorflow', 'build.json'), 'utf8')).key;
}

export interface Outcome {
  readonly status: number | null;
  readonly output: string;
  readonly errors: string;
}

export interface RunOptions {
  readonly environment?: Readonly<Record<string, string>>;
  /** JavaScript that runs before `lockstep-native`. */
  readonly preload?: string;
}

/**
 * Runs `lockstep-native` on a machine, without a package index, and with only the environment that
 * is named here.
 */
export function runNative(
  machine: Machine,
  flags: readonly string[],
  { environment = {}, preload }: RunOptions = {},
): Outcome {
  const imports =
    preload === undefined
      ? []
      : ['--import', `data:text/javascript,${encodeURIComponent(preload)}`];
  const { status, stdout, stderr } = spawnSync(process.execPath, [...imports, script, ...flags], {
    encoding: 'utf8',
    timeout: 120_000,
    env: {
      PATH: machine.bin,
      HOME: machine.directory,
      LOCKSTEP_NATIVE_DIR: machine.store,
      ...offline,
      ...environment,
    },
  });
  return { status, output: stdout, errors: stderr };
}
