/** Plants one bug after the other in the simulated programs, and looks for a world that notices. */
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bundleTests } from '../../scripts/bundle-tests.mjs';
import type { PlantedBug } from './planted-bugs.ts';

const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))));
/** Within the project, so that the programs find their packages. */
const cache = join(root, 'node_modules/.cache');
/**
 * Number of simulated worlds in one process, and the time it has for them. A bug may also make
 * everything stand still, or turn for ever: so many worlds end within this time on any machine, if
 * they end.
 */
const worldsAtATime = 100;
const limitMs = 600_000;

export interface Hunt {
  readonly bugs: readonly PlantedBug[];
  /** Number of simulated worlds of which one must notice the bug. */
  readonly worlds: number;
  readonly logLine: (line: string) => void;
}

/** Plants each bug by itself, on every core, and returns how many were found. */
export async function huntPlantedBugs({ bugs, worlds, logLine }: Hunt): Promise<number> {
  mkdirSync(cache, { recursive: true });
  const directory = mkdtempSync(join(cache, 'planted-'));
  const waiting = [...bugs.entries()];
  let count = 0;
  const hunt = async (): Promise<void> => {
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
      const [index, bug] = next;
      const found = await whatFails(
        await plant(bug, join(directory, String(index))),
        bug.world,
        worlds,
      );
      logLine(
        found === undefined
          ? `NOT FOUND             ${bug.name}`
          : `${found.how.padEnd(21)} ${bug.name}\n${' '.repeat(22)}${found.why}`,
      );
      if (found !== undefined) count += 1;
    }
  };
  try {
    await Promise.all(Array.from({ length: availableParallelism() }, hunt));
    return count;
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** Bundles the simulation with this bug in it. Returns the program's path. */
async function plant({ file, find, replace }: PlantedBug, directory: string): Promise<string> {
  const place = join(root, file);
  const edit = (path: string, source: string): string =>
    path === place ? source.replace(find, () => replace) : source;
  const [program] = await bundleTests({ main: join(root, 'test/simulation/main.ts') }, directory, {
    edit,
  });
  return program!;
}

interface Found {
  readonly how: string;
  readonly why: string;
}

/** Simulates the world that is known to notice the bug, and then the others, until one fails. */
async function whatFails(
  program: string,
  known: number | undefined,
  worlds: number,
): Promise<Found | undefined> {
  let found = known === undefined ? undefined : await simulateSome(program, known, 1);
  for (let from = 1; found === undefined && from <= worlds; from += worldsAtATime)
    found = await simulateSome(program, from, Math.min(worldsAtATime, worlds - from + 1));
  return found;
}

function simulateSome(program: string, from: number, count: number): Promise<Found | undefined> {
  const args = [program, '--worlds', String(count), '--from', String(from), '--share', '0/1'];
  return new Promise((resolve, reject) => {
    execFile(process.execPath, args, { timeout: limitMs }, (error, _, stderr) => {
      if (error === null) return resolve(undefined);
      const why =
        stderr
          .split('\n')
          .find((line) => /^\w*Error\b/.test(line) && !line.startsWith('WorldFailure')) ?? '';
      const world = /World (\d+) fails/.exec(stderr)?.[1];
      if (world !== undefined)
        return resolve({ how: `found by world ${world}`, why: why.slice(0, 160) });
      if (error.killed === true) return resolve({ how: `no end in ${limitMs / 1000} s`, why });
      reject(new Error(`No world begins with this bug:\n${stderr}`));
    });
  });
}
