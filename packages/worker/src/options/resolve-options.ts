import { hostname } from 'node:os';
import {
  backendsWhere,
  defaultsOf,
  flagOf,
  type HelpGroup,
  LockstepError,
  type PeerId,
  readOptions,
  runsOn,
} from '@lockstep/shared';
import { type Options, optionTable } from './option-table.ts';

const groups: readonly HelpGroup<keyof Options>[] = [
  {
    title: 'Options',
    common: ['connect', 'key', 'gpu', 'processes', 'backend', 'recipe', 'name'],
    others: [
      'threads',
      'meshPort',
      'meshAddress',
      'persistent',
      'reconnectTimeout',
      'stopTimeout',
      'logLevel',
      'metricsPort',
      'metricsHost',
      'metricsToken',
    ],
  },
  {
    title: 'Reading the data here instead of receiving it',
    common: [],
    others: [
      'data',
      'pictureSize',
      'fields',
      'columns',
      'encoding',
      'sheet',
      'decimal',
      'tokenizer',
      'runConfig',
      'holdOut',
      'folders',
    ],
  },
];
const usage = {
  name: 'worker',
  purpose:
    'Computes gradients for a coordinator, on one GPU or on the CPU. It can be started before the coordinator.',
  groups,
  examples: [
    ['worker --gpu 0', 'join the coordinator on this machine with GPU 0'],
    ['worker', 'the same with a free GPU, or with the CPU if there is no GPU'],
    [
      'worker --gpu 1 --connect tcp://trainer:5555 --key worker.key',
      "join the host 'trainer', with a copy of its keys/worker.key",
    ],
    [
      'worker --processes 0 --connect tcp://trainer:5555 --key worker.key',
      'the same with all GPUs or cores of this machine as one worker',
    ],
    ['worker --gpu 0 --backend jit', 'use GPU 0 without TensorFlow, with the bits of a CPU'],
    ['worker --backend webgpu', 'use the first GPU of any vendor'],
    ['worker --backend wasm', 'use one CPU core, without any native library'],
  ],
} as const;

/** Options that say how --data is read: those that --run-config replaces, and all. */
const replacedOptions = ['pictureSize', 'fields', 'holdOut', 'folders'] as const;
const readingOptions = [
  ...replacedOptions,
  'columns',
  'encoding',
  'sheet',
  'decimal',
  'tokenizer',
  'runConfig',
] as const;

/**
 * Parses and checks the worker's command line. `warn` is called for options that have no effect.
 */
export async function resolveOptions(
  argv: readonly string[],
  warn: (sentence: string) => void,
): Promise<Options> {
  const options = await readOptions(argv, optionTable, usage, warn);
  const defaults = defaultsOf(optionTable);
  const warnOf = (names: readonly (keyof Options)[], circumstance: string): void => {
    for (const name of names.filter((each) => options[each] !== defaults[each]))
      warn(`${flagOf(name)} has no effect ${circumstance}.`);
  };
  if (options.data === undefined) warnOf(readingOptions, 'without --data');
  else if (options.runConfig !== undefined) warnOf(replacedOptions, 'beside --run-config');
  if (options.gpu !== undefined) checkGpu(options.gpu, options);
  if (/:\d+$/.test(options.meshAddress ?? '') && !/^\d+$/.test(options.meshPort ?? ''))
    throw new LockstepError(
      'usage',
      `--mesh-address ${options.meshAddress} names a port: add --mesh-port with the local port that it is forwarded to.`,
    );
  return Object.freeze(options);
}

/**
 * The name of a worker without --name. It ends with digits of `peer`: host and process can be equal
 * in containers, and names cannot.
 */
export function defaultName({ gpu }: Pick<Options, 'gpu'>, peer: PeerId): string {
  const device = gpu === undefined ? process.pid : `gpu${gpu.split(',')[0]!.replaceAll('/', '-')}`;
  return `${hostname()}-${device}-${peer.slice(0, 6)}`;
}

/**
 * Checks that --gpu fits --backend and --processes. With --gpu, `auto` is the backend that can use
 * that GPU.
 */
function checkGpu(gpu: string, { backend, processes }: Options): void {
  const refuse = (problem: string): never => {
    throw new LockstepError('usage', `--gpu ${gpu}${problem}`);
  };
  const count = gpu.split(',').length;
  if (processes !== 1 && processes !== count)
    refuse(
      ` selects ${count === 1 ? 'one GPU' : `${count} GPUs`}, but --processes ${processes} needs one for each process. Drop one of them, or list a GPU for each process.`,
    );
  if (backend === 'auto' || runsOn(backend, 'nvidia-gpu')) return;
  if (runsOn(backend, 'any-gpu') && count > 1)
    refuse(`: --backend ${backend} takes one adapter. Start a worker for each.`);
  if (runsOn(backend, 'any-gpu') && !/^\d+$/.test(gpu))
    refuse(`: only NVIDIA's GPUs have UUIDs. Give --backend ${backend} the index of an adapter.`);
  const others = backendsWhere((traits) => traits.runsOn.some((device) => device !== 'cpu'));
  if (runsOn(backend, 'cpu'))
    refuse(
      ` contradicts --backend ${backend}, which runs on the CPU. Drop one of them, or use --backend ${others}.`,
    );
}
