/** `coordinator watch`: serves the live page of runs from their directories. */
import { resolve } from 'node:path';
import {
  createLogger,
  filePath,
  listOf,
  LockstepError,
  type Logger,
  type OptionTable,
  readOptions,
  readToken,
  stopSignals,
} from '@lockstep/shared';
import { startHttpServer } from '../../reporting/http/server.ts';
import { createLiveFeed } from '../../reporting/live/live-feed.ts';
import { pageRoutes } from '../../reporting/live/page-routes.ts';
import { createRunView } from '../../reporting/live/run-view.ts';
import { createToken } from '../../machine/keys/run-keys.ts';
import type { ConfigFile } from '../../options/resolve-options.ts';
import { readRunConfig } from '../../storage/run/run-directory.ts';
import { optionTable } from '../../options/option-table.ts';
import { findRuns } from '../find-runs.ts';

const { metricsHost, metricsUrl, metricsToken } = optionTable;
const watchTable = {
  runDir: {
    defaultDescription: 'the newest in runs/',
    describe: 'Run directories, or folders of runs. Several runs are compared',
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
  synopsis: '[RUN ...] [OPTIONS]',
  positional: 'runDir',
  purpose: 'Shows runs in a browser, finished or not, from their files.',
  examples: [
    ['coordinator watch', 'show the newest run'],
    ['coordinator watch runs/one runs/two', 'compare two runs'],
    ['coordinator watch runs', 'compare all runs in a folder'],
  ],
} as const;

export async function watch(argv: readonly string[]): Promise<number> {
  const options = await readOptions(argv, watchTable, usage);
  const log = createLogger({ level: 'info' });
  const paths = await choosePaths(options.runDir, log);
  const runs = paths.map((path) => createRunView(path));
  const warn = (sentence: string): void => log.warn(sentence);
  const feed = createLiveFeed(runs, warn);
  const { metricsHost: host, metricsPort: port, metricsUrl: publicUrl } = options;
  const token = await chooseToken(options.metricsToken, paths);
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

/** The pages of a private run always need a token, which the printed link has. */
async function chooseToken(
  file: string | undefined,
  paths: readonly string[],
): Promise<string | undefined> {
  if (file !== undefined) return readToken(file);
  for (const path of paths) {
    const config = (await readRunConfig(path).catch(() => undefined)) as ConfigFile | undefined;
    if (config?.epsilon !== undefined) return createToken();
  }
  return undefined;
}

async function choosePaths(named: readonly string[] | undefined, log: Logger): Promise<string[]> {
  if (named === undefined) {
    const [newest] = await findRuns(undefined);
    log.info(`Taking ${newest}, the newest run.`);
    return [resolve(newest)];
  }
  if (named.length === 0 || named.length > maximumRuns)
    throw new LockstepError(
      'usage',
      `coordinator watch needs 1 to ${maximumRuns} run directories: --run-dir DIR.`,
    );
  const paths: string[] = [];
  for (const path of named) paths.push(...(await findRuns(path)));
  if (paths.length > maximumRuns)
    log.info(`Showing ${maximumRuns} of ${paths.length} runs, the newest of a folder first.`);
  return paths.slice(0, maximumRuns).map((path) => resolve(path));
}
