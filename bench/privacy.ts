/**
 * `privacy`: DP-SGD on the recipe `small-classifier` in Lockstep, and on the same network in Opacus
 * (`peers/pytorch_opacus.py`).
 */
import { backendFault, build, train } from './coordinator.ts';
import { backendArgs, type Options } from './options.ts';
import { flagsOf, run } from './processes.ts';
import { findPyTorch, peer } from './pytorch.ts';
import type { Report } from './report.ts';
import { median, spreadOf, withRange } from './statistics.ts';
import { type Contestant, skipNotes, takeTurns } from './turns.ts';

const batch = 1024;
/**
 * Opacus's ways to clip: from the gradient of each sample, or from norms and a second backward
 * pass.
 */
const modes = ['hooks', 'ghost'];
/** Neither measures its first steps. */
const warmUpSteps = 10;

export async function privacy(
  { python, backends, repeats, ...options }: Options,
  logLine: (line: string) => void,
): Promise<Report> {
  await build();
  const steps = warmUpSteps + options.steps;
  const pyTorch = await findPyTorch(python);
  const version = await run(python, [
    '-c',
    "from importlib.metadata import version; print(version('opacus'))",
  ]).catch(() => undefined);
  const peerFault =
    typeof pyTorch === 'string'
      ? pyTorch
      : version === undefined
        ? 'Install it: pip install opacus.'
        : undefined;
  const contestants = (options.workers ?? [1, 2]).flatMap((workers): Contestant<number>[] => [
    ...backends.map((choice) => ({
      name: `Lockstep ${choice}`,
      workers,
      burnIn: () => backendFault(backendArgs[choice][1]),
      async measure() {
        const flags = flagsOf({
          recipe: 'small-classifier',
          epsilon: 3,
          'batch-size': batch,
          workers,
          'worker-threads': 1,
          steps,
        });
        return (await train(['--spawn', ...backendArgs[choice], ...flags])).imagesPerSecond;
      },
    })),
    ...modes.map((mode) => ({
      name: `Opacus, ${mode}`,
      workers,
      burnIn: async () => peerFault,
      async measure() {
        const output = await run(python, [
          peer('pytorch_opacus.py'),
          ...flagsOf({ mode, workers, batch, steps }),
        ]);
        return (
          JSON.parse(output.trim().split('\n').at(-1)!) as { readonly imagesPerSecond: number }
        ).imagesPerSecond;
      },
    })),
  ]);
  const { measured, skipped } = await takeTurns(contestants, repeats, logLine);
  const rows = measured.map(({ name, workers, samples }) => {
    const peers = measured.filter(
      (each) => each.name.startsWith('Opacus') && each.workers === workers,
    );
    const fastest = Math.max(...peers.map((each) => median(each.samples)));
    return [
      name,
      String(workers),
      withRange(spreadOf(samples)),
      peers.length === 0 ? '-' : (median(samples) / fastest).toFixed(2),
    ];
  });
  return {
    name: 'privacy',
    title: `DP-SGD on a network of two convolutions and two dense layers: Poisson batches of ${batch} images, one thread a worker; ${options.steps} steps after the first ${warmUpSteps}.`,
    tables: [
      {
        caption: 'Medians (range)',
        columns: ['', 'workers', 'images/s', "times the faster Opacus's"],
        rows,
      },
    ],
    notes: [
      ...(typeof pyTorch === 'string' || version === undefined
        ? []
        : [`PyTorch ${pyTorch.version}, Opacus ${version.trim()}.`]),
      ...skipNotes(skipped),
    ],
    results: [...measured, ...skipped],
  };
}
