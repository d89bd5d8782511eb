/** `fit`: a script with Lockstep's `fit`, beside the same script with `model.fit`. */
import { fileURLToPath } from 'node:url';
import { backendFault, build } from './coordinator.ts';
import type { Options } from './options.ts';
import { run } from './processes.ts';
import type { Report } from './report.ts';
import { median, spreadOf, withRange } from './statistics.ts';

const script = fileURLToPath(new URL('fit-script.mjs', import.meta.url));
/** The batches of an epoch are about a second of work for each way. */
const models = [
  {
    name: 'convolutional',
    shown: 'convolutional, batch 128',
    batches: { fit: 15, 'model.fit': 10 },
  },
  {
    name: 'lstm',
    shown: 'LSTM of 20 time steps, batch 32',
    batches: { fit: 300, 'model.fit': 40 },
  },
  { name: 'dense', shown: 'tiny dense, batch 32', batches: { fit: 1000, 'model.fit': 500 } },
] as const;
const ways = ['model.fit', 'fit'] as const;

const callsScript = fileURLToPath(new URL('fit-calls.mjs', import.meta.url));
const calls = {
  pause: 'after a pause of 1.5 s',
  sizes: 'with a batch size that changes',
  models: 'on twenty new models of the same layers',
} as const;
type CallSeconds = Record<keyof typeof calls, number[]>;

/** Measures calls on one small batch, as reinforcement learning and searches make them. */
async function tableOfCalls(repeats: number): Promise<Report['tables'][number]> {
  const results: Record<Sample['way'], CallSeconds[]> = { fit: [], 'model.fit': [] };
  for (let repeat = 0; repeat < repeats; repeat += 1)
    for (const way of repeat % 2 === 0 ? ways : ways.toReversed()) {
      const output = await run(process.execPath, [callsScript, way]);
      results[way].push(JSON.parse(output.trim().split('\n').at(-1)!) as CallSeconds);
    }
  const rows = Object.entries(calls).map(([name, shown]) => [
    shown,
    ...ways.map((way) => {
      const seconds = results[way].flatMap((each) => each[name as keyof CallSeconds]);
      return withRange(spreadOf(seconds.map((each) => 1000 * each)));
    }),
  ]);
  const columns = ['a call', '`model.fit`', '`fit`'];
  return { caption: 'Milliseconds for a call on one batch, after the first', columns, rows };
}

interface Sample {
  readonly model: string;
  readonly way: (typeof ways)[number];
  readonly rate: number;
  readonly startSeconds: number;
}

export async function fit(
  { repeats, quick, rows }: Options,
  logLine: (line: string) => void,
): Promise<Report> {
  await build();
  const about = {
    name: 'fit',
    title:
      "A script with Lockstep's `fit` and its default workers, and with `model.fit` on the same TensorFlow and all cores.",
  };
  const fault = await backendFault('tensorflow');
  if (fault !== undefined)
    return { ...about, tables: [], notes: [`Skipped. ${fault}`], results: [] };
  const chosen = models.filter(({ name }) => rows?.includes(name) ?? true);
  const results: Sample[] = [];
  for (let repeat = 0; repeat < repeats; repeat += 1)
    for (const { name, batches } of chosen)
      for (const way of repeat % 2 === 0 ? ways : ways.toReversed()) {
        const count = Math.ceil(batches[way] / (quick ? 5 : 1));
        const output = await run(process.execPath, [script, name, way, String(count)]);
        const sample = {
          model: name,
          way,
          ...JSON.parse(output.trim().split('\n').at(-1)!),
        } as Sample;
        logLine(`${name}, ${way}: ${Math.round(sample.rate)} samples/s`);
        results.push(sample);
      }
  const table = chosen.map(({ name, shown }) => {
    const of = (way: Sample['way'], figure: 'rate' | 'startSeconds'): number[] =>
      results.filter((each) => each.model === name && each.way === way).map((each) => each[figure]);
    const ratio = median(of('fit', 'rate')) / median(of('model.fit', 'rate'));
    return [
      shown,
      ...ways.map((way) => withRange(spreadOf(of(way, 'rate')))),
      ratio.toFixed(2),
      withRange(spreadOf(of('fit', 'startSeconds')), 1),
    ];
  });
  const columns = [
    'model',
    '`model.fit`',
    '`fit`',
    'ratio',
    "seconds until `fit`'s first step is done",
  ];
  return {
    ...about,
    // The table of calls alone has a place of its own in the document.
    name: chosen.length === 0 ? 'fit-calls' : about.name,
    tables: [
      ...(chosen.length > 0
        ? [{ caption: 'Samples per second: median (range)', columns, rows: table }]
        : []),
      ...((rows?.includes('calls') ?? true) ? [await tableOfCalls(repeats)] : []),
    ],
    notes: chosen.length > 0 ? ['Rates are those of the second and third epoch.'] : [],
    results,
  };
}
