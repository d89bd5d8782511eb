/** `models`: the models of `tutorial-models.ts` in Lockstep, and in PyTorch (`peers/pytorch_models.py`). */
import { backendFault, build, temporaryDirectory, train } from './coordinator.ts';
import type { Options } from './options.ts';
import { flagsOf, run } from './processes.ts';
import { stepProcessorSeconds } from './processor-time.ts';
import { findPyTorch, peer } from './pytorch.ts';
import type { Report } from './report.ts';
import { median, spreadOf, withRange } from './statistics.ts';
import { findModel, type ModelSpec, tutorialModels, writeModel } from './tutorial-models.ts';

/** Neither side measures its first steps. */
const warmUpSteps = 10;
const peerSeconds = 2;

/** Samples per second. */
type Rates = Readonly<Record<'pyTorch' | 'lockstep', number>>;

export async function models(options: Options, logLine: (line: string) => void): Promise<Report> {
  const names = options.rows ?? Object.keys(tutorialModels);
  const specs = names.map(findModel);
  await build();
  const about = {
    name: 'models',
    title:
      'One worker on `jit` with the default shards, and eager PyTorch in one process. Each has one thread.',
  };
  const pyTorch = await findPyTorch(options.python);
  const skipped = (fault: string): Report => ({
    ...about,
    tables: [],
    notes: [`Skipped. ${fault}`],
    results: [],
  });
  if (typeof pyTorch === 'string') return skipped(pyTorch);
  const fault = await backendFault('jit');
  if (fault !== undefined) return skipped(fault);

  const results = names.map((name) => ({ name, samples: [] as Rates[] }));
  for (let repeat = 0; repeat < options.repeats; repeat += 1)
    for (const [index, { name, samples }] of results.entries()) {
      samples.push(await measure(specs[index]!, options));
      logLine(`${name}: ${JSON.stringify(samples.at(-1))}`);
    }
  const ratios = results.map(
    ({ samples }) =>
      median(samples.map((each) => each.lockstep)) / median(samples.map((each) => each.pyTorch)),
  );
  const mean = ratios.reduce((product, ratio) => product * ratio) ** (1 / ratios.length);
  const rows = results.map(({ name, samples }, index) => [
    name,
    ...(['pyTorch', 'lockstep'] as const).map((side) =>
      withRange(spreadOf(samples.map((each) => each[side]))),
    ),
    ratios[index]!.toFixed(2),
  ]);
  const table = {
    caption: `Samples per second${options.processorTime ? ' of processor time' : ''}: median (range)`,
    columns: ['model', 'PyTorch', 'Lockstep', 'ratio'],
    rows: [...rows, ['geometric mean', '', '', mean.toFixed(2)]],
  };
  const notes = [
    `PyTorch ${pyTorch.version}. After ${warmUpSteps} steps, both train as many as PyTorch does in ${peerSeconds} seconds.`,
    ...(options.processorTime
      ? ["Other programs may have been running. Lockstep's time includes the coordinator's."]
      : []),
  ];
  return { ...about, tables: [table], notes, results };
}

async function measure(spec: ModelSpec, { python, processorTime }: Options): Promise<Rates> {
  const job = JSON.stringify({ ...spec, warmUpSteps, seconds: peerSeconds, processorTime });
  const output = await run(python, [peer('pytorch_models.py'), job]);
  const { steps, rate } = JSON.parse(output) as Record<'steps' | 'rate', number>;
  const directory = await temporaryDirectory();
  try {
    const flags = [
      '--spawn',
      ...writeModel(spec, directory.path),
      ...flagsOf({
        backend: 'jit',
        workers: 1,
        'worker-threads': 1,
        steps: processorTime ? 1e6 : warmUpSteps + steps,
      }),
    ];
    const lockstep = processorTime
      ? spec.batchSize / (await stepProcessorSeconds(flags, steps))
      : (await train(flags)).imagesPerSecond;
    return { pyTorch: rate, lockstep };
  } finally {
    await directory.remove();
  }
}
