/**
 * The command line of `npm run bench`: names of benchmarks, and flags. Every mistake in it is
 * reported before anything is measured.
 */
import { parseArgs } from 'node:util';
import { LockstepError, system } from '@lockstep/shared';
import { type CarrierEntry, carriers } from './carriers.ts';
import { type SubjectName, subjects } from './subjects.ts';

export interface Options {
  /** Names of the benchmarks to run, in their order. */
  readonly names: readonly string[];
  readonly help: boolean;
  /** Whether to measure only briefly, to see that everything works. The figures are rough. */
  readonly quick: boolean;
  /** How many times each contestant is measured, in turn with the others. */
  readonly repeats: number;
  /** Numbers of workers to measure; undefined: each benchmark's own. */
  readonly workers: readonly number[] | undefined;
  /**
   * Numbers of coordinator threads for which `kernels` measures the arithmetic of a large network;
   * undefined: for none.
   */
  readonly threads: readonly number[] | undefined;
  /** Number of measured training steps. */
  readonly steps: number;
  /** How many times slower this host is than the one for which `gpu` predicts. */
  readonly slowdown: number;
  /** Speeds of the links that `links` measures, in megabits a second. */
  readonly speeds: readonly number[];
  /** Names of the rows that `links`, `large`, `models`, `fit`, `gpu` and `commands` measure; undefined: all. */
  readonly rows: readonly string[] | undefined;
  /** The inputs on which `commands` measures. */
  readonly sizes: readonly SizeName[];
  /** Name of the network that the benchmark `training` trains. */
  readonly recipe: SubjectName;
  /** Lockstep's backends to measure: keys of `backendArgs`. */
  readonly backends: readonly BackendChoice[];
  /** Ways for tensors to travel that are measured. */
  readonly carriers: readonly CarrierEntry[];
  /** Path of a Python interpreter that can import torch. */
  readonly python: string;
  /** Whether PyTorch is measured with torch.compile as well, which takes minutes to compile. */
  readonly torchCompile: boolean;
  /** Whether `main-job` and `training` count processor time instead of elapsed time. */
  readonly processorTime: boolean;
  /** Whether both sides leave AVX-512 unused, as on most laptops. */
  readonly avx2: boolean;
  /** File for the results as JSON. */
  readonly json: string | undefined;
  /** File for the constants that `kernels` measured, as `coordinator plan` reads them. */
  readonly constants: string | undefined;
  readonly markdown: string | undefined;
}

/** Coordinator flags for each name that `--backends` takes. */
export const backendArgs = {
  jit: ['--backend', 'jit'],
  wasm: ['--backend', 'wasm'],
  tensorflow: ['--backend', 'tensorflow'],
  'tensorflow-eager': ['--backend', 'tensorflow', '--execution', 'eager'],
  'tensorflow-star': ['--backend', 'tensorflow', '--topology', 'star'],
  'tensorflow-mesh': ['--backend', 'tensorflow', '--topology', 'mesh'],
} as const satisfies Readonly<Record<string, readonly string[]>>;
export type BackendChoice = keyof typeof backendArgs;

export const sizeNames = ['small', 'large'] as const;
type SizeName = (typeof sizeNames)[number];

const maximum = {
  repeats: 100,
  workers: 256,
  threads: 64,
  steps: 1_000_000,
  speed: 100_000,
};

/**
 * Parses the command line of `npm run bench`. Without names, all of the `known` benchmarks run.
 * Throws LockstepError('usage').
 */
export function parseOptions(args: readonly string[], known: readonly string[]): Options {
  const { values, positionals } = parse(args);
  const unknown = positionals.find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw usage(`There is no benchmark '${unknown}'. Benchmarks are ${known.join(', ')}.`);
  if (values.constants !== undefined && values.threads === undefined)
    throw usage(
      '--constants says where to write what --threads measures: add --threads 1,2,4,8 to kernels.',
    );
  const processorTime = values['processor-time'] ?? false;
  const countsProcessorTime = (name: string): boolean =>
    ['main-job', 'models', 'first-step', 'commands'].includes(name) ||
    (name === 'training' && values.recipe !== 'llama');
  if (processorTime && !(positionals.length > 0 && positionals.every(countsProcessorTime)))
    throw usage(
      '--processor-time needs the name main-job, models, first-step or commands, or training without --recipe llama.',
    );
  if (processorTime && !system.isLinux) throw usage('--processor-time needs Linux.');
  const quick = values.quick ?? false;
  return {
    names: positionals.length === 0 ? known : known.filter((name) => positionals.includes(name)),
    help: values.help ?? false,
    quick,
    repeats: whole('--repeats', values.repeats ?? (quick ? '2' : '5'), maximum.repeats),
    workers: values.workers?.split(',').map((each) => whole('--workers', each, maximum.workers)),
    threads: values.threads?.split(',').map((each) => whole('--threads', each, maximum.threads)),
    steps: whole('--steps', values.steps ?? (quick ? '40' : '600'), maximum.steps),
    slowdown: factor('--slowdown', values.slowdown ?? '1'),
    speeds: (values.speeds ?? '100,1000')
      .split(',')
      .map((each) => whole('--speeds', each, maximum.speed)),
    rows: values.rows?.split(','),
    sizes: values.sizes?.split(',').map(size) ?? (quick ? ['small'] : sizeNames),
    recipe: recipeNamed(values.recipe ?? 'conv-gan'),
    backends: (values.backends ?? 'jit').split(',').map(backend),
    carriers: values.carriers?.split(',').map(carrier) ?? carriers,
    python: values.python ?? 'python3',
    torchCompile: values['no-torch-compile'] !== true,
    processorTime,
    avx2: values.avx2 ?? false,
    json: values.json,
    constants: values.constants,
    markdown: values.markdown,
  };
}

function parse(args: readonly string[]) {
  const text = { type: 'string' } as const;
  const flag = { type: 'boolean' } as const;
  const options = {
    help: flag,
    quick: flag,
    repeats: text,
    workers: text,
    threads: text,
    steps: text,
    slowdown: text,
    speeds: text,
    rows: text,
    sizes: text,
    recipe: text,
    backends: text,
    carriers: text,
    python: text,
    'no-torch-compile': flag,
    'processor-time': flag,
    avx2: flag,
    json: text,
    constants: text,
    markdown: text,
  };
  try {
    return parseArgs({ args: [...args], options, allowPositionals: true, strict: true });
  } catch (error) {
    throw usage((error as Error).message);
  }
}

function whole(name: string, value: string, most: number): number {
  const number = Number(value);
  if (/^\d+$/.test(value) && number >= 1 && number <= most) return number;
  throw usage(`${name} takes whole numbers from 1 to ${most}, not '${value}'.`);
}

function factor(name: string, value: string): number {
  if (/^\d+(\.\d+)?$/.test(value) && Number(value) > 0) return Number(value);
  throw usage(`${name} takes a number above 0, such as 1.5, not '${value}'.`);
}

export function recipeNamed(name: string): SubjectName {
  if (Object.hasOwn(subjects, name)) return name as SubjectName;
  throw usage(
    `--recipe takes ${Object.keys(subjects).join(', ')}, which the PyTorch peer has too, not '${name}'.`,
  );
}

function size(name: string): SizeName {
  const found = sizeNames.find((each) => each === name);
  if (found !== undefined) return found;
  throw usage(`--sizes takes small, large, or both with a comma, not '${name}'.`);
}

function backend(name: string): BackendChoice {
  if (Object.hasOwn(backendArgs, name)) return name as BackendChoice;
  throw usage(
    `--backends takes ${Object.keys(backendArgs).join(', ')}, or several with commas, not '${name}'.`,
  );
}

function carrier(name: string): CarrierEntry {
  const found = carriers.find((entry) => entry.name === name);
  if (found !== undefined) return found;
  throw usage(
    `--carriers takes ${carriers.map((entry) => entry.name).join(', ')}, or several with commas, not '${name}'.`,
  );
}

function usage(sentence: string): LockstepError {
  return new LockstepError('usage', `${sentence} See npm run bench -- --help.`);
}
