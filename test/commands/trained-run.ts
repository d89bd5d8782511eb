/** One short run of the tiny GAN, for the tests of `sample`, `evaluate` and `export`. */
import { mkdtempSync, rmSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { filesOf, type RunFiles, temporaryDirectory } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';

/** The flags of that run. It has the checkpoints of steps 2 and 4. */
export const training =
  '--steps 4 --batch-size 16 --keep 9 --checkpoint-every 2 --grid-every 0'.split(' ');

let original: Promise<string> | undefined;

/** Returns a copy of the run, which the test may change. The first call of a process trains it. */
export async function trainedRun(t: TestContext): Promise<RunFiles & { directory: string }> {
  const directory = join(await temporaryDirectory(t), 'run');
  await cp(await (original ??= train(t)), directory, { recursive: true });
  return { ...filesOf(directory), directory };
}

async function train(t: TestContext): Promise<string> {
  const scratch = mkdtempSync(join(tmpdir(), 'lockstep-trained-'));
  process.once('exit', () => rmSync(scratch, { recursive: true, force: true }));
  return (await trainHere(t, { args: training, directory: join(scratch, 'run') })).directory;
}
