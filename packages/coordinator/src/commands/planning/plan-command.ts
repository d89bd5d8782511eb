/** `coordinator plan`: which batch a number of GPUs needs, and how long a step should take. */
import {
  choice,
  filePath,
  matching,
  type OptionTable,
  real,
  threadsBeside,
  truth,
  defaultShardSamples,
  whole,
  wireFormats,
  readOptions,
} from '@lockstep/shared';
import { readCosts, defaultCosts } from './costs.ts';
import { describePlan } from './describe.ts';

/** Assumed number of CPU cores for each GPU of a host. Most hosts have more. */
const coresPerGpu = 4;
const unitBits = { Mb: 1e6, Gb: 1e9 } as const;

const planTable = {
  hosts: { default: 2, describe: 'Number of machines', check: whole(1, 1024) },
  gpus: { default: 1, describe: 'GPUs in each machine', check: whole(1, 64) },
  parameters: {
    default: 1e6,
    describe: 'Parameters of all networks together, such as 100e6',
    check: real(1, 1e12),
  },
  stepMs: {
    default: 100,
    describe: 'Milliseconds in which one GPU computes its share of a batch',
    check: real(0, 1e7),
  },
  gpuCopies: {
    describe: "Add a worker's copies to and from its GPU, where --step-ms is the GPU's time alone",
    check: truth,
  },
  samples: {
    default: defaultShardSamples,
    describe: 'Samples that one GPU computes in --step-ms',
    check: whole(1, 2 ** 20),
  },
  link: {
    default: '10Gb',
    describe: "Speed of each machine's network in bits a second, such as 100Mb or 25Gb",
    placeholder: 'SPEED',
    check: matching(/^\d{1,6}(\.\d{1,3})?[MG]b$/, 'a number of Mb or Gb, such as 25Gb'),
  },
  phases: {
    default: 2,
    describe: 'Updates of networks in a step: two for a plain GAN',
    check: whole(1, 1000),
  },
  wire: {
    default: 'float32',
    describe: "Format in which tensors are sent, as in the coordinator's --wire",
    check: choice(wireFormats),
  },
  threads: {
    defaultDescription:
      'those of a host with four cores for each GPU; with --constants, the most in the file',
    describe: 'Threads of the coordinator, as in its --threads',
    check: whole(1, 1024),
  },
  constants: {
    defaultDescription: "those of this project's test machine",
    describe:
      'File with the speed of your processors, from npm run bench -- kernels --threads 1,2,4,8 --constants FILE',
    check: filePath,
  },
} as const satisfies OptionTable;

const usage = {
  name: 'coordinator plan',
  purpose:
    'Estimates the time of a step, and says what limits it and which --batch-size and --shards the GPUs need.',
  examples: [
    [
      'coordinator plan --hosts 1 --gpus 8 --parameters 100e6 --step-ms 400',
      'one machine with eight GPUs',
    ],
    [
      'coordinator plan --hosts 8 --gpus 8 --parameters 100e6 --link 25Gb',
      'eight such machines, on a faster network',
    ],
  ],
} as const;

export async function plan(argv: readonly string[]): Promise<number> {
  const { link, stepMs, constants, samples, threads, ...options } = await readOptions(
    argv,
    planTable,
    usage,
  );
  const linkBitsPerSecond =
    Number(link.slice(0, -2)) * unitBits[link.slice(-2) as keyof typeof unitBits];
  const costs = constants === undefined ? defaultCosts : await readCosts(constants);
  const defaultThreads =
    constants === undefined
      ? threadsBeside(0, coresPerGpu * options.gpus)
      : costs.secondsPerByte.at(-1)!.threads;
  const cluster = {
    ...options,
    linkBitsPerSecond,
    computeSeconds: stepMs / 1000,
    threads: threads ?? defaultThreads,
    costs,
  };
  console.log(describePlan(cluster, samples));
  return 0;
}
