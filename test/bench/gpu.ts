/**
 * What a step with the defaults costs the host, on the stand-in for NVIDIA's driver
 * (test/gpu/stand-in), and what that predicts for A100s.
 *
 * Real programs train on TensorFlow's real CUDA build. Processor times are measured; the GPU's time
 * is a model (`gpu-prediction.ts`).
 */
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { Execution, RecipeArguments } from '@lockstep/shared';
import { shapes, writeEmptyLlama, writeLongChats } from '../gpu/stand-in/language-models.ts';
import {
  type Counts,
  countsBetween,
  countsOf,
  standIn,
  withoutCuda,
} from '../gpu/stand-in/stand-in.ts';
import { bins, serve, type Serving, temporaryDirectory } from './coordinator.ts';
import {
  a100,
  busySeconds,
  ddpSeconds,
  predictedSeconds,
  type Shape,
  type StepCosts,
} from './gpu-prediction.ts';
import { smolLm } from './lora.ts';
import type { Options } from './options.ts';
import { mainThreadSeconds, processorSeconds } from './process-usage.ts';
import { flagsOf, kill, lastLines, type Program, root, start } from './processes.ts';
import { peer } from './pytorch.ts';
import type { Report } from './report.ts';
import { kernelsOfHlo } from './roofline.ts';
import { median, whole } from './statistics.ts';
import { flagsFor } from './subjects.ts';

/**
 * Steps of the warm-up, and of a repeat: seconds of processor time, which Linux counts in
 * hundredths. With three repeats, those of `gan` are about a run with the defaults.
 */
const subjects = {
  'conv-gan': 450,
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

const patienceMs = 900_000;
const pollMs = 100;

interface Measured {
  readonly subject: Subject;
  readonly workers: number;
  readonly batchSize: number;
  readonly shape: Shape;
  readonly costs: StepCosts;
  /**
   * Of the forward and backward passes of a step. Undefined for other subjects than `largeModels`,
   * and without PEFT.
   */
  readonly peftSeconds: number | undefined;
}

/** What `gpu-model.ts` prints. */
type Modelled = Pick<Shape, 'rounds' | 'gradientBytes'> & { readonly seconds: number };

const notes = [
  `The model: each operation takes the longest of its arithmetic at ${a100.flopsPerSecond / 1e12} TFLOP/s (twice that in 16 bits), its memory traffic at ${a100.memoryBytesPerSecond / 1e12} TB/s, and ${a100.kernelSeconds * 1e6} µs. A launch costs the worker ${a100.launchSeconds * 1e6} µs more than on the stand-in, and copies move ${a100.busBytesPerSecond / 1e9} GB/s.`,
  "A step is the longer of the worker's and the GPU's time, and the copies. Replicas copy in both directions at once, and wait twice a round for a message; in a star, the coordinator's main thread comes on top. Returns of the model are left out.",
];
const peerNotes = {
  gpu: 'PyTorch is DDP under the same model, at its best: a host that costs nothing, and a ring over PCIe that hides behind the backward pass.',
  'gpu-llama':
    'PyTorch is PEFT under the same model, with a host that costs nothing: bfloat16, fused attention, and the same micro-batches of rows of 512 tokens. It computes logits for all tokens, and Lockstep for the answers, which take two thirds of a row.',
};

type Benchmark = (options: Options, say: (line: string) => void) => Promise<Report>;
const allSubjects = Object.keys(subjects) as Subject[];
export const gpu: Benchmark = (options, say) =>
  compare(
    'gpu',
    allSubjects.filter((each) => !(each in largeModels)),
    options,
    say,
  );
export const gpuLlama: Benchmark = (options, say) =>
  compare(
    'gpu-llama',
    allSubjects.filter((each) => each in largeModels),
    options,
    say,
  );

async function compare(
  name: keyof typeof peerNotes,
  offered: readonly Subject[],
  ...[options, say]: Parameters<Benchmark>
): Promise<Report> {
  const title =
    'A step with the defaults for GPUs, on the stand-in. Counts and processor times are measured, the rest is predicted.';
  if (withoutCuda !== false)
    return { name, title, tables: [], notes: [`Skipped: ${withoutCuda}.`], results: [] };
  const results: Measured[] = [];
  const isWanted = (each: Subject): boolean =>
    options.rows?.includes(each) ?? (!options.quick || quickOnes.includes(each));
  for (const subject of offered.filter(isWanted)) {
    const known: { modelled?: Modelled } = {};
    // The MNIST GANs keep the star with several workers, so they are measured in both ways.
    const topologiesOf = (workers: number): string[] =>
      isMnistGan(subject) && workers > 1 ? ['auto', 'mesh'] : ['auto'];
    const rows = (options.workers ?? (subject in largeModels ? [1] : [1, 4])).flatMap((workers) =>
      topologiesOf(workers).map((topology) => ({ workers, topology })),
    );
    for (const row of rows) {
      say(`${subject}, workers ${row.workers}`);
      const measured = await measure(subject, row, options, known);
      results.push(measured);
      say(`  ${JSON.stringify(measured)}`);
    }
  }
  const ms = (seconds: number): string =>
    seconds < 0.1 ? (1000 * seconds).toFixed(1) : whole(1000 * seconds);
  const megabytes = (bytes: number): string => (bytes / 1e6).toFixed(1);
  const nameOf = ({ subject, batchSize, workers, shape }: Measured): string =>
    `${subject}, batch ${batchSize}, ${workers} GPU${workers > 1 ? 's' : ''}${shape.way === 'star' ? ', star' : ''}`;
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
    const { costs, shape, batchSize } = each;
    const seconds = predictedSeconds(costs, shape);
    const speedUp = (predictedSeconds(first(each).costs, first(each).shape) / seconds).toFixed(1);
    const passes = each.subject in largeModels ? each.peftSeconds : costs.deviceSeconds;
    const ofPeer =
      passes === undefined ? '-' : ms(ddpSeconds({ ...costs, deviceSeconds: passes }, shape));
    return [
      nameOf(each),
      ms(busySeconds(costs, shape)),
      ms(seconds),
      whole(batchSize / seconds),
      speedUp,
      ofPeer,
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
    notes: [...notes, peerNotes[name]],
    results,
  };
}

async function flagsOfSubject(subject: Subject, directory: string): Promise<string[]> {
  if (isMnistGan(subject)) return flagsOf({ recipe: subject });
  const large = largeModels[subject];
  if (large !== undefined) {
    const [model, data] = [
      await writeEmptyLlama(join(directory, 'model'), shapes[large.size]),
      join(directory, 'chats.jsonl'),
    ];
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

/** `known`: the model of the subject's step, once it has been found. */
async function measure(
  subject: Subject,
  { workers, topology }: { workers: number; topology: string },
  { repeats, python }: Options,
  known: { modelled?: Modelled },
): Promise<Measured> {
  const { path, remove } = await temporaryDirectory();
  const environment = await standIn(path, { gpus: workers });
  const flags = flagsOf({
    workers,
    topology,
    steps: 1_000_000,
    'join-timeout': patienceMs / 1000,
    'worker-timeout': patienceMs / 1000,
  });
  const enter = ['env', `PATH=${environment['PATH']}`];
  const coordinator = await serve(
    [...(await flagsOfSubject(subject, path)), ...flags],
    `ipc://${path}/coordinator`,
    path,
    { enter },
  );
  const isXla = largeModels[subject]?.execution === 'xla';
  const dumping = isXla
    ? { XLA_FLAGS: `--xla_dump_to=${path}/hlo --xla_dump_hlo_module_re=cluster` }
    : {};
  const programs = Array.from({ length: workers }, (_, index) =>
    start(
      process.execPath,
      [bins.worker, ...flagsOf({ gpu: index, connect: coordinator.endpoint })],
      {
        environment: { ...environment, ...dumping },
      },
    ),
  );
  const samples: Omit<StepCosts, 'deviceSeconds'>[] = [];
  try {
    let before = await usageAfter(subjects[subject], coordinator, programs, path);
    for (let repeat = 0; repeat < repeats; repeat += 1) {
      const after = await usageAfter(before.steps + subjects[subject], coordinator, programs, path);
      const steps = after.steps - before.steps;
      const counts = countsBetween(before.counts, after.counts, steps);
      const workerSeconds =
        (after.workerSeconds - before.workerSeconds) / steps - counts.ownNanoseconds / 1e9;
      samples.push({
        ...counts,
        workerSeconds,
        coordinatorSeconds: (after.coordinatorSeconds - before.coordinatorSeconds) / steps,
        mainThreadSeconds: (after.mainSeconds - before.mainSeconds) / steps,
      });
      before = after;
    }
  } finally {
    await Promise.all(programs.map(({ child, ended }) => kill(child, ended, 0)));
    await coordinator.stop();
  }
  const config = join(path, 'run/config.json');
  const { batchSize, shards: all } = JSON.parse(await readFile(config, 'utf8')) as {
    batchSize: number;
    shards: number;
  };
  const { seconds: ofGraph, ...step } = (known.modelled ??= await modelled(config, environment));
  const seconds = isXla ? await secondsOfXla(join(path, 'hlo')) : ofGraph;
  const way = /"way":"(star|replicas)"/.exec(
    await readFile(join(path, 'run/events.jsonl'), 'utf8'),
  )![1] as Shape['way'];
  const shape = { way, workers, shards: Math.ceil(all / workers), ...step };
  const ofPeft =
    subject in largeModels
      ? await secondsOfPeft(python, join(path, 'model'), batchSize / all, await recomputes(config))
      : undefined;
  await remove();
  const names = Object.keys(samples[0]!) as (keyof (typeof samples)[number])[];
  const medians = Object.fromEntries(
    names.map((name) => [name, median(samples.map((each) => each[name]))]),
  );
  const costs = { ...medians, deviceSeconds: shape.shards * seconds } as StepCosts;
  return {
    subject,
    workers,
    batchSize,
    shape,
    costs,
    peftSeconds: ofPeft && shape.shards * ofPeft,
  };
}

/**
 * Waits until so many steps are done. Returns what has been used by the end of a step: of one
 * worker, the mean of all.
 */
async function usageAfter(
  wanted: number,
  coordinator: Serving,
  workers: readonly Program[],
  directory: string,
) {
  const deadlineMs = performance.now() + patienceMs;
  const pids = workers.map(({ child }) => child.pid!);
  // From the file: a scrape would cost the coordinator processor time, and may be 250 ms old.
  const countSteps = async (): Promise<number> =>
    (await readFile(join(directory, 'run/losses.jsonl'), 'utf8').catch(() => '')).split('\n')
      .length - 1;
  while ((await countSteps()) < wanted) {
    coordinator.check();
    const ended = workers.find(({ child }) => child.exitCode !== null || child.signalCode !== null);
    if (ended !== undefined || performance.now() > deadlineMs)
      throw new Error(`A worker does not train:\n${lastLines(ended ?? workers[0]!)}`);
    await sleep(pollMs);
  }
  // At the same place in a step each time: a large model has few steps in a repeat.
  const earlier = await countSteps();
  let steps = earlier;
  while (steps === earlier && performance.now() < deadlineMs) {
    await sleep(1);
    steps = await countSteps();
  }
  const counts: Counts = countsOf(directory, pids[0]!);
  const [workerSeconds, coordinatorSeconds] = await Promise.all([
    processorSeconds(pids),
    processorSeconds([coordinator.pid]),
  ]);
  return {
    steps,
    counts,
    workerSeconds: workerSeconds! / pids.length,
    coordinatorSeconds: coordinatorSeconds!,
    mainSeconds: (await mainThreadSeconds(coordinator.pid))!,
  };
}

async function modelled(
  config: string,
  environment: Readonly<Record<string, string>>,
): Promise<Modelled> {
  const file = fileURLToPath(new URL('gpu-model.ts', import.meta.url));
  const program = start(
    process.execPath,
    ['--conditions=source', '--import', 'tsx', file, config],
    { environment },
  );
  if ((await program.ended).code !== 0)
    throw new Error(`The model of the GPU failed:\n${lastLines(program)}`);
  return JSON.parse(program.stdout()) as Modelled;
}

/** Of one shard, by what XLA has compiled for it. */
async function secondsOfXla(dump: string): Promise<number> {
  const modules = (await readdir(dump)).filter((name) =>
    name.endsWith('gpu_after_optimizations.txt'),
  );
  if (modules.length !== 1)
    throw new Error(`XLA has compiled a shard in ${modules.length} pieces, and not in one.`);
  return kernelsOfHlo(await readFile(join(dump, modules[0]!), 'utf8')).reduce(
    (sum, { seconds }) => sum + seconds,
    0,
  );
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
  if ((await start(python, ['-c', 'import peft']).ended.catch(() => undefined))?.code !== 0)
    return undefined;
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
