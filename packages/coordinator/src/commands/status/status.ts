/** `coordinator status`: says where a run stands, live or ended. */
import {
  createLogger,
  forOutput,
  type OptionTable,
  printable,
  readOptions,
  truth,
} from '@lockstep/shared';
import { findRuns, runDirTable } from '../find-runs.ts';
import { formatStatus } from './format-status.ts';
import { readStatus } from './read-status.ts';

const statusTable = {
  ...runDirTable,
  json: { describe: 'Print a JSON object, for scripts', check: truth },
} as const satisfies OptionTable;

const usage = {
  name: 'coordinator status',
  synopsis: '[RUN] [OPTIONS]',
  positional: 'runDir',
  purpose:
    'Shows the progress of a run, live or ended, which checkpoints it has, and how much disk it will need.',
  examples: [
    ['coordinator status', 'the newest run in runs/'],
    ['coordinator status runs/mine --json', 'one run, for a script'],
  ],
} as const;

export async function status(argv: readonly string[]): Promise<number> {
  const { runDir, json } = await readOptions(argv, statusTable, usage);
  const log = createLogger({ level: 'info', destination: process.stderr });
  const [path] = await findRuns(runDir);
  const found = await readStatus(path, log.info);
  console.log(
    json
      ? forOutput(JSON.stringify(found, undefined, 2))
      : printable(formatStatus(found, Date.now())),
  );
  return 0;
}
