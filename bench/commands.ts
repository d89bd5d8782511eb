/**
 * `commands`: what users call besides training, each beside its peer, on the clock and in processor
 * time. `command-rows.ts` lists them. Linux only.
 */
import { join } from 'node:path';
import { LockstepError } from '@lockstep/shared';
import { openInputs } from './command-inputs.ts';
import { type CommandLine, type CommandRow, commandRows } from './command-rows.ts';
import { temporaryDirectory } from './coordinator.ts';
import { type Options, sizeNames } from './options.ts';
import { endedChildrenSeconds } from './process-usage.ts';
import { run } from './processes.ts';
import { findPyTorch, peer } from './pytorch.ts';
import type { Report, Table } from './report.ts';
import { median, spreadOf, whole, withRange } from './statistics.ts';
import { type Contestant, type Skip, skipNotes, takeTurns } from './turns.ts';

interface Usage {
  readonly clockSeconds: number;
  readonly processorSeconds: number;
}

interface Result {
  readonly name: string;
  readonly size: number;
  readonly ours: readonly Usage[];
  /** Empty if the peer was skipped. */
  readonly theirs: readonly Usage[];
}

/** The Python packages that make the inputs, and that most peers need. */
const commonPackages = ['numpy', 'pandas', 'pillow', 'onnxruntime'];
const timeoutMs = 900_000;

export async function commands(options: Options, logLine: (line: string) => void): Promise<Report> {
  const known = Object.keys(commandRows);
  const names = options.rows ?? known;
  if (!names.every((name) => known.includes(name)))
    throw new LockstepError('usage', `--rows takes these commands: ${known.join(', ')}.`);
  const about = {
    name: 'commands',
    title:
      'A command is timed from its start to its end, with an empty cache. A function is timed for one call, after it has warmed up. All may use every core.',
  };
  const skip = (fault: string): Report => ({
    ...about,
    tables: [],
    notes: [`Skipped. ${fault}`],
    results: [],
  });
  if (process.platform !== 'linux') return skip('It reads /proc, which only Linux has.');
  const { python } = options;
  const pyTorch = await findPyTorch(python);
  if (typeof pyTorch === 'string') return skip(pyTorch);
  const versions = await findVersions(python);
  const packageFault = (packages: readonly string[]): string | undefined => {
    const missing = packages.filter((name) => !versions.has(name));
    if (missing.length === 0) return undefined;
    return `Python lacks packages (--python). Install them with its pip: pip install ${missing.join(' ')}`;
  };
  const fault = packageFault(commonPackages);
  if (fault !== undefined) return skip(fault);

  const inputs = await openInputs(python, logLine);
  // Python compiles its modules at their first import, in the burn-in. Where it may not store them,
  // it would do so in every measurement.
  const environment = {
    PYTHONDONTWRITEBYTECODE: '',
    PYTHONPYCACHEPREFIX: (await temporaryDirectory()).path,
  };
  const results: Result[] = [];
  const skipped: Skip[] = [];
  for (const name of names)
    for (const sizeName of options.sizes) {
      const row = commandRows[name]!;
      const size = row.sizes[sizeNames.indexOf(sizeName)]!;
      const prepared = await row.prepare(inputs, size);
      const ours = (): Promise<Usage> => measure(row, prepared.ours, environment);
      const peerLine: CommandLine = (output) => [
        python,
        peer('command_peers.py'),
        name,
        output,
        String(size),
        ...prepared.theirs,
      ];
      const theirs = (): Promise<Usage> => measure(row, peerLine, environment);
      const contestants: Contestant<Usage>[] = [
        {
          name: `${name} ${size}`,
          workers: 1,
          burnIn: async () => undefined,
          measure: ours,
        },
        {
          name: `the peer of ${name}`,
          workers: 1,
          async burnIn() {
            const reason = packageFault(row.packages ?? []);
            if (reason === undefined && sizeName === options.sizes[0]) await theirs();
            return reason;
          },
          measure: theirs,
        },
      ];
      const turns = await takeTurns(contestants, options.repeats, logLine);
      const [own, other] = turns.measured;
      results.push({ name, size, ours: own!.samples, theirs: other?.samples ?? [] });
      skipped.push(...turns.skipped);
    }

  const tables = [tableOf(results)];
  const notes = [
    `PyTorch ${pyTorch.version}, ${commonPackages.map((name) => `${name} ${versions.get(name)}`).join(', ')}. ONNX Runtime runs Lockstep's export.`,
    ...(options.avx2 ? ['ONNX Runtime has no setting that leaves AVX-512 unused.'] : []),
    ...(options.processorTime ? ['Other programs may have been running.'] : []),
    ...skipNotes(skipped),
  ];
  return { ...about, tables, notes, results };
}

/** Returns the version of each package that a Python interpreter has, by its name in lower case. */
async function findVersions(python: string): Promise<Map<string, string>> {
  const probe =
    'import importlib.metadata as m, json; print(json.dumps([[d.name.lower(), d.version] for d in m.distributions()]))';
  return new Map(JSON.parse(await run(python, ['-c', probe])) as [string, string][]);
}

async function measure(
  row: CommandRow,
  commandLine: CommandLine,
  variables: NodeJS.ProcessEnv,
): Promise<Usage> {
  const directory = await temporaryDirectory();
  try {
    const [program, ...args] = commandLine(join(directory.path, 'output'));
    const environment = { ...variables, XDG_CACHE_HOME: join(directory.path, 'cache') };
    const secondsBefore = await endedChildrenSeconds();
    const startMs = performance.now();
    const printed = await run(program!, args, { environment, timeoutMs });
    if (row.isFunction === true) return JSON.parse(printed.trim().split('\n').at(-1)!) as Usage;
    return {
      clockSeconds: (performance.now() - startMs) / 1000,
      processorSeconds: (await endedChildrenSeconds()) - secondsBefore,
    };
  } finally {
    await directory.remove();
  }
}

function tableOf(results: readonly Result[]): Table {
  const cell = (usages: readonly Usage[]): string => {
    const ms = usages.map(({ clockSeconds }) => 1000 * clockSeconds);
    return withRange(spreadOf(ms), median(ms) < 10 ? 3 : 0);
  };
  const rows = results.map(({ name, size, ours, theirs }) => {
    const { unit, peerName } = commandRows[name]!;
    const ratio = (time: keyof Usage): string =>
      (median(ours.map((each) => each[time])) / median(theirs.map((each) => each[time]))).toFixed(
        2,
      );
    const comparison =
      theirs.length === 0
        ? ['', '', '']
        : [cell(theirs), ratio('clockSeconds'), ratio('processorSeconds')];
    return [name, `${unit}: ${whole(size)}`, peerName, cell(ours), ...comparison];
  });
  const ratios = ['Lockstep / peer', 'in processor time'];
  const columns = ['row', 'size', 'the peer is', 'Lockstep', 'peer', ...ratios];
  return { caption: 'Milliseconds on the clock: median (range)', columns, rows };
}
