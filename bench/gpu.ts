/**
 * A step with the defaults for GPUs, on the stand-in for NVIDIA's driver (test/gpu/stand-in), whose
 * kernels take as long as predicted for an A100. Real programs train on TensorFlow's real CUDA
 * build, and `gpu-step.ts` measures their wall time. This file has the models, and the tables.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Execution, RecipeArguments } from '@lockstep/shared';
import { shapes, writeEmptyLlama, writeLongChats } from '../test/gpu/stand-in/language-models.ts';
import { withoutCuda } from '../test/gpu/stand-in/stand-in.ts';
import { temporaryDirectory } from './coordinator.ts';
import { a100, ddpSeconds } from './gpu-prediction.ts';
import { measureStep, type Step } from './gpu-step.ts';
import { smolLm } from './lora.ts';
import type { Options } from './options.ts';
import { flagsOf, lastLines, root, run, start } from './processes.ts';
import { peer } from './pytorch.ts';
import type { Report } from './report.ts';
import { whole } from './statistics.ts';
import { flagsFor } from './subjects.ts';

/**
 * Steps of the warm-up, and of a repeat: seconds of processor time, which Linux counts in
 * hundredths. With three repeats, those of `gan` are about a run with the defaults.
 */
const subjects = {
  'conv-gan': 450,
  'conv-gan-unconditional': 450,
  gan: 450,
  'pictures-64': 150,
  gpt: 50,
  gpt2: 5,
  llama: 2,
  '1b': 8,
  '1b-xla': 8,
  '8b': 3,
  '8b-xla': 3,
} as const;
type Subject = keyof typeof subjects;
const isMnistGan = (subject: Subject): boolean => subject === 'conv-gan' || subject === 'gan';
const quickOnes: readonly Subject[] = ['conv-gan', 'pictures-64', 'gpt', '1b'];
/**
 * The subjects that are LoRA on a Llama of a published size. They are measured on one GPU, beside
 * PEFT.
 */
const largeModels: Partial<
  Record<Subject, { readonly size: keyof typeof shapes; readonly execution: Execution }>
> = {
  '1b': { size: '1b', execution: 'graph' },
  '1b-xla': { size: '1b', execution: 'xla' },
  '8b': { size: '8b', execution: 'graph' },
  '8b-xla': { size: '8b', execution: 'xla' },
};

interface Measured extends Omit<Step, 'modelled'> {
  readonly subject: Subject;
  readonly workers: number;
  /** Of PyTorch's step. Undefined for `largeModels` without PEFT. */
  readonly peerSeconds: number | undefined;
}

function notesOf({ slowdown }: Options, results: readonly Measured[]): string[] {
  const scaled = ` This host is taken for ${slowdown} times as slow as the one that is predicted (\`--slowdown\`): the stand-in's times are stretched by that, and a step's time is divided by it. Processor times are as measured.`;
  const replayed =
    'This host lacks a core for each worker. So one is real, and each other answers after a time that the real one took in a recent round, drawn at random: a round waits for the slowest. They run the real protocol, on the same cores.';
  return [
    `The model: each operation takes the longest of its arithmetic at ${a100.flopsPerSecond / 1e12} TFLOP/s (twice that in 16 bits), its memory traffic at ${a100.memoryBytesPerSecond / 1e12} TB/s, and ${a100.kernelSeconds * 1e6} µs. A launch costs the worker ${a100.launchSeconds * 1e6} µs, and copies move ${a100.busBytesPerSecond / 1e9} GB/s.`,
    `A step is wall time, without grids and checkpoints.${slowdown === 1 ? '' : scaled}`,
    ...(results.some(({ isReplayed }) => isReplayed) ? [replayed] : []),
  ];
}
const peerNotes = {
  gpu: 'PyTorch is DDP under the same model, at its best: a host that costs nothing, and a ring over PCIe that hides behind the backward pass.',
  'gpu-llama':
    'PyTorch is PEFT under the same model, with a host that costs nothing: bfloat16, fused attention, and the same micro-batches of rows of 512 tokens. It computes logits for all tokens, and Lockstep for the answers, which take two thirds of a row.',
};

type Benchmark = (options: Options, logLine: (line: string) => void) => Promise<Report>;
const allSubjects = Object.keys(subjects) as Subject[];
export const gpu: Benchmark = (options, logLine) =>
  compare(
    'gpu',
    allSubjects.filter((each) => !(each in largeModels)),
    options,
    logLine,
  );
export const gpuLlama: Benchmark = (options, logLine) =>
  compare(
    'gpu-llama',
    allSubjects.filter((each) => each in largeModels),
    options,
    logLine,
  );

async function compare(
  name: keyof typeof peerNotes,
  offered: readonly Subject[],
  ...[options, logLine]: Parameters<Benchmark>
): Promise<Report> {
  const title =
    "A step with the defaults for GPUs, on the stand-in. The GPU's times are predicted, and all else is measured.";
  if (withoutCuda !== false)
    return { name, title, tables: [], notes: [`Skipped: ${withoutCuda}.`], results: [] };
  const results: Measured[] = [];
  const isWanted = (each: Subject): boolean =>
    options.rows?.includes(each) ?? (!options.quick || quickOnes.includes(each));
  for (const subject of offered.filter(isWanted)) {
    // The MNIST GANs keep the star with several workers, so they are measured in both ways.
    const topologiesOf = (workers: number): string[] =>
      isMnistGan(subject) && workers > 1 ? ['auto', 'mesh'] : ['auto'];
    const rows = (options.workers ?? (subject in largeModels ? [1] : [1, 4])).flatMap((workers) =>
      topologiesOf(workers).map((topology) => ({ workers, topology })),
    );
    for (const row of rows) {
      logLine(`${subject}, workers ${row.workers}`);
      const measured = await measure(subject, row, options);
      results.push(measured);
      logLine(`  ${JSON.stringify(measured)}`);
    }
  }
  const ms = (seconds: number): string =>
    seconds < 0.1 ? (1000 * seconds).toFixed(1) : whole(1000 * seconds);
  const megabytes = (bytes: number): string => (bytes / 1e6).toFixed(1);
  const nameOf = ({ subject, batchSize, workers, way }: Measured): string =>
    `${subject}, batch ${batchSize}, ${workers} GPU${workers > 1 ? 's' : ''}${way === 'star' ? ', star' : ''}`;
  const first = ({ subject }: Measured): Measured =>
    results.find((each) => each.subject === subject)!;
  const measured = results.map((each) => {
    const {
      launches,
      uploads,
      uploadedBytes,
      downloads,
      downloadedBytes,
      workerSeconds,
      coordinatorSeconds,
    } = each.costs;
    const copies = [
      `${Math.round(uploads)} (${megabytes(uploadedBytes)})`,
      `${Math.round(downloads)} (${megabytes(downloadedBytes)})`,
    ];
    return [
      nameOf(each),
      whole(launches),
      ...copies,
      ms(workerSeconds),
      `${ms(coordinatorSeconds)} (${ms(each.costs.mainThreadSeconds)})`,
    ];
  });
  const predicted = results.map((each) => {
    const { costs, batchSize, peerSeconds } = each;
    return [
      nameOf(each),
      ms(costs.busyNanoseconds / 1e9),
      ms(costs.stepSeconds),
      whole(batchSize / costs.stepSeconds),
      (first(each).costs.stepSeconds / costs.stepSeconds).toFixed(1),
      peerSeconds === undefined ? '-' : ms(peerSeconds),
    ];
  });
  return {
    // The tables of a single model have a place of their own in the document.
    name: options.rows?.length === 1 ? `${name}-${options.rows[0]}` : name,
    title,
    tables: [
      {
        caption: 'Measured: a step, for each worker',
        columns: [
          '',
          'launches',
          'uploads (MB)',
          'downloads (MB)',
          'worker, ms',
          'coordinator (main thread), ms',
        ],
        rows: measured,
      },
      {
        caption: 'Predicted for A100s',
        columns: ['', 'GPU, ms', 'a step, ms', 'samples/s', 'speed-up', 'PyTorch, ms'],
        rows: predicted,
      },
    ],
    notes: [
      ...notesOf(options, results),
      peerNotes[name],
      ...(await describeHostOfDdp(options, results)),
    ],
    results,
  };
}

/** Says what DDP's step of `conv-gan` takes with its own host time, if this Python has PyTorch. */
async function describeHostOfDdp(
  { python, slowdown }: Options,
  results: readonly Measured[],
): Promise<string[]> {
  const rows = results.filter(({ subject }) => subject === 'conv-gan');
  if (rows.length === 0) return [];
  if (!(await hasModule(python, 'torch')))
    return ["DDP's host time is not measured: --python has no PyTorch."];
  const { seconds, kernels } = JSON.parse(
    await run(python, [peer('ddp_host.py')], { timeoutMs: 600_000 }),
  ) as Record<'seconds' | 'kernels', number>;
  const hostSeconds = seconds / slowdown + kernels * a100.launchSeconds;
  const steps = rows.map(
    ({ workers, peerSeconds }) =>
      `${(1000 * Math.max(hostSeconds, peerSeconds!)).toFixed(1)} ms on ${workers}`,
  );
  return [
    `Eager DDP's own host takes ${(1000 * hostSeconds).toFixed(1)} ms for a step of conv-gan with its ${kernels} launches, measured on tiny tensors in a group of one, and scaled alike. If that overlaps perfectly with the GPU, its step takes ${[...new Set(steps)].join(' and ')} GPUs.`,
  ];
}

const hasModule = async (python: string, name: string): Promise<boolean> =>
  (await start(python, ['-c', `import ${name}`]).ended.catch(() => undefined))?.code === 0;

async function flagsOfSubject(subject: Subject, directory: string): Promise<string[]> {
  if (subject === 'conv-gan-unconditional')
    return flagsOf({ set: 'classes=false', 'quality-images': 0 });
  if (isMnistGan(subject)) return flagsOf({ recipe: subject, 'quality-images': 0 });
  const large = largeModels[subject];
  if (large !== undefined) {
    const model = await writeEmptyLlama(join(directory, 'model'), shapes[large.size]);
    const data = join(directory, 'chats.jsonl');
    // Its rows are all zeros, and would be taken for tokens that were never trained.
    const settings = { set: 'tokens=none', execution: large.execution, 'evaluate-every': 0 };
    return flagsOf({ 'init-from': model, data: await writeLongChats(data, 600), ...settings });
  }
  if (subject === 'pictures-64') return flagsOf(await flagsFor(subject));
  if (subject === 'llama')
    return flagsOf({
      'init-from': smolLm,
      data: await writeChats(directory),
      set: 'context=512',
      'evaluate-every': 0,
    });
  const text = join(directory, 'text.txt');
  const license = await readFile(join(root, 'LICENSE'), 'utf8');
  // For gpt2, enough for the largest batch that GPUs take.
  await writeFile(text, license.repeat(subject === 'gpt2' ? Math.ceil(30e6 / license.length) : 20));
  return flagsOf({
    recipe: subject,
    data: text,
    ...(subject === 'gpt2' && { tokenizer: 'hf:openai-community/gpt2' }),
  });
}

/**
 * Chats of about 160 tokens, half of them answers: three fill a row, and all give the largest batch
 * that GPUs take.
 */
async function writeChats(directory: string): Promise<string> {
  const chat = (index: number): string =>
    JSON.stringify({ prompt: `${index}${' cat'.repeat(60)}`, completion: `A${' dog'.repeat(75)}` });
  const file = join(directory, 'chats.jsonl');
  await writeFile(file, Array.from({ length: 13_000 }, (_, index) => `${chat(index)}\n`).join(''));
  return file;
}

async function measure(
  subject: Subject,
  row: { readonly workers: number; readonly topology: string },
  options: Options,
): Promise<Measured> {
  const { path, remove } = await temporaryDirectory();
  const { workers } = row;
  const flags = await flagsOfSubject(subject, path);
  const isXla = largeModels[subject]?.execution === 'xla';
  const run = { ...row, flags, directory: path, steps: subjects[subject], isXla };
  const { modelled, ...step } = await measureStep(run, options);
  const shardSeconds =
    subject in largeModels
      ? await secondsOfPeft(
          options.python,
          join(path, 'model'),
          step.batchSize / step.shards,
          await recomputes(join(path, 'run/config.json')),
        )
      : modelled.seconds;
  await remove();
  const peerSeconds =
    shardSeconds && ddpSeconds(Math.ceil(step.shards / workers) * shardSeconds, workers, modelled);
  return { subject, workers, ...step, peerSeconds };
}

async function recomputes(config: string): Promise<boolean> {
  const { about } = JSON.parse(await readFile(config, 'utf8')) as {
    about: { given: RecipeArguments };
  };
  return about.given.settings['recompute'] === 'true';
}

/** Of one micro-batch. Undefined if this Python has no PEFT. */
async function secondsOfPeft(
  python: string,
  model: string,
  rows: number,
  recompute: boolean,
): Promise<number | undefined> {
  if (!(await hasModule(python, 'peft'))) return undefined;
  const given = [
    model,
    rows,
    512,
    recompute,
    a100.flopsPerSecond,
    a100.memoryBytesPerSecond,
    a100.kernelSeconds,
  ].map(String);
  const program = start(python, [peer('peft_roofline.py'), ...given]);
  if ((await program.ended).code !== 0)
    throw new Error(`The model of PEFT failed:\n${lastLines(program)}`);
  return (JSON.parse(program.stdout()) as { seconds: number }).seconds;
}
