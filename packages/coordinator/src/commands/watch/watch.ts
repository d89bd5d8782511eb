/**
 * `coordinator watch`: serves the live page of runs from their directories, and changes nothing
 * there.
 */
import { resolve } from 'node:path';
import {
  createLogger,
  filePath,
  listOf,
  LockstepError,
  type OptionTable,
  readOptions,
  readToken,
  stopSignals,
} from '@lockstep/shared';
import { startHttpServer } from '../../reporting/http/server.ts';
import { createLiveFeed } from '../../reporting/live/live-feed.ts';
import { pageRoutes } from '../../reporting/live/page-routes.ts';
import { createRunView } from '../../reporting/live/run-view.ts';
import { optionTable } from '../../options/option-table.ts';
import { holdsRun } from '../../storage/run/run-directory.ts';

const { metricsHost, metricsUrl, metricsToken } = optionTable;
const watchTable = {
  runDir: {
    describe: 'Run directories. Several runs are compared',
    placeholder: 'PATH ...',
    check: listOf(filePath),
  },
  metricsPort: {
    ...optionTable.metricsPort,
    default: 0,
    describe: 'HTTP port of the page (0: any free one)',
  },
  metricsHost,
  metricsUrl,
  metricsToken,
} as const satisfies OptionTable;
const maximumRuns = 16;
const usage = {
  name: 'coordinator watch',
  synopsis: '--run-dir DIR ... [OPTIONS]',
  purpose: 'Shows runs in a browser, finished or not, from their files. Changes nothing.',
  examples: [['coordinator watch --run-dir runs/one runs/two', 'compare two runs']],
} as const;

export async function watch(argv: readonly string[]): Promise<number> {
  const options = await readOptions(argv, watchTable, usage);
  const paths = (options.runDir ?? []).map((path) => resolve(path));
  if (paths.length === 0 || paths.length > maximumRuns)
    throw new LockstepError(
      'usage',
      `coordinator watch needs 1 to ${maximumRuns} run directories: --run-dir DIR.`,
    );
  for (const path of paths)
    if (!(await holdsRun(path)))
      throw new LockstepError(
        'usage',
        `--run-dir ${path} holds no run: give the directory of one.`,
      );
  const log = createLogger({ level: 'info' });
  const runs = paths.map((path) => createRunView(path));
  const warn = (sentence: string): void => log.warn(sentence);
  const feed = createLiveFeed(runs, warn);
  const { metricsHost: host, metricsPort: port, metricsUrl: publicUrl } = options;
  const token =
    options.metricsToken === undefined ? undefined : await readToken(options.metricsToken);
  const linkUsed = (link: string): void => log.info(`Live page for another browser at ${link}`);
  const http = await startHttpServer({
    host,
    port,
    publicUrl,
    token,
    linkUsed,
    routes: pageRoutes(runs, feed),
    warn,
  });
  log.info(`Live page at ${http.link()} (Ctrl-C ends it)`);
  await stopSignals(log);
  await feed.end();
  await http.close();
  return 0;
}
