import { sizeText, wireBytes } from '@lockstep/shared';
import { formatFlags } from '../../options/advice.ts';
import { costsWith } from './costs.ts';
import { type Arrangement, type Cluster, type Estimate, estimate } from './estimate.ts';

type PlannedCluster = Cluster & Required<Pick<Cluster, 'threads' | 'costs'>>;

/**
 * The text that `coordinator plan` prints. `samples`: how many one GPU computes in
 * `computeSeconds`.
 */
export function describePlan(cluster: PlannedCluster, samples: number): string {
  const options = arrangements(cluster).map((arrangement) => estimate(cluster, arrangement));
  const best = bestOf(cluster, options);
  const { threads, costs } = cluster;
  const { threads: known } = costsWith(costs, threads);
  const count = (number: number): string => (number === 1 ? 'one thread' : `${number} threads`);
  const assumed =
    known === threads
      ? ''
      : `; for ${count(threads)} by arithmetic (docs/benchmarks/communication.md)`;
  const measured = `Constants of ${costs.machine}, measured with ${count(known)} (${costs.date})${assumed}.`;
  const batches = batchesFor(cluster, best, samples);
  const gpus = cluster.hosts * cluster.gpus;
  return [
    ...batchTable(gpus, batches),
    '',
    advice(cluster, best, batches),
    adviseDryRun(batches.at(-1)!, gpus),
    '',
    ...tableOf(cluster, options),
    '',
    measured,
  ].join('\n');
}

/**
 * Ways to connect the workers of a cluster, the default first. On one host, a worker for each GPU
 * is as fast as one for all.
 */
function arrangements({ hosts, gpus }: Cluster): readonly Arrangement[] {
  const workers = hosts > 1 && gpus > 1 ? [false, true] : [false];
  return workers.flatMap((isHostOneWorker) =>
    (['mesh', 'star'] as const).map((topology) => ({ topology, isHostOneWorker })),
  );
}

function tableOf({ hosts, computeSeconds }: Cluster, options: readonly Estimate[]): string[] {
  const row = (name: string, cell: (option: Estimate) => string): string =>
    name.padEnd(40) + options.map((option) => cell(option).padStart(10)).join('');
  const isSummed = options.some(({ isHostOneWorker }) => isHostOneWorker);
  const network = [
    ...(isSummed
      ? [row('A worker for each', ({ isHostOneWorker }) => (isHostOneWorker ? 'host' : 'GPU'))]
      : []),
    row('Gradients over the busiest link', ({ gradientBytes }) => size(gradientBytes)),
    row('Weights over the busiest link', ({ weightBytes }) => size(weightBytes)),
    row('Time of the network', ({ linkSeconds }) => time(linkSeconds)),
    row('Meanwhile, messages of a worker', ({ exchangeSeconds }) => time(exchangeSeconds)),
    row('Meanwhile, messages of the coordinator', ({ messageSeconds }) => time(messageSeconds)),
  ];
  return [
    row('A step of the smallest batch', ({ topology }) => topology),
    ...(hosts > 1 ? network : []),
    row('Each worker copies and adds tensors', ({ workerSeconds }) => time(workerSeconds)),
    row('The coordinator adds gradients', ({ addingSeconds }) => time(addingSeconds)),
    row('Updating the weights', ({ updatingSeconds }) => time(updatingSeconds)),
    row('Round trips', ({ tripSeconds }) => time(tripSeconds)),
    row('A step', ({ stepSeconds }) => time(stepSeconds)),
    row('Of that, computing', ({ stepSeconds }) => percent(computeSeconds / stepSeconds)),
    row("The coordinator's memory", ({ coordinatorBytes }) => size(coordinatorBytes)),
  ];
}

/** A batch is large enough if this share of a step is spent on computing gradients. */
const goodShare = 0.8;
/** Sizes of the batches to compare, relative to the smallest. */
const factors = [1, 2, 4, 8, 16, 32];

function bestOf({ computeSeconds }: Cluster, options: readonly Estimate[]): Estimate {
  const isGood = ({ stepSeconds }: Estimate): boolean => computeSeconds / stepSeconds >= goodShare;
  return options.find(isGood) ?? options.toSorted((a, b) => a.stepSeconds - b.stepSeconds)[0]!;
}

type Batch = ReturnType<typeof batchesFor>[number];

/**
 * Batches up to the first that is large enough. Only the time of computing grows with them.
 * `share`: that of computing in a step.
 */
function batchesFor({ hosts, gpus, computeSeconds }: Cluster, best: Estimate, samples: number) {
  const otherSeconds = best.stepSeconds - computeSeconds;
  const batches = factors.map((factor) => {
    const stepSeconds = computeSeconds * factor + otherSeconds;
    return {
      size: hosts * gpus * samples * factor,
      stepSeconds,
      share: (computeSeconds * factor) / stepSeconds,
    };
  });
  const enough = batches.findIndex(({ share }) => share >= goodShare);
  return enough < 0 ? batches : batches.slice(0, enough + 1);
}

function batchTable(gpus: number, batches: readonly Batch[]): string[] {
  const row = (name: string, ...cells: readonly string[]): string =>
    name.padEnd(40) + cells.map((cell) => cell.padStart(12)).join('');
  return [
    row(
      gpus === 1 ? 'For one GPU' : `For ${gpus} GPUs, a shard for each`,
      'a step',
      'computing',
      'speed-up',
    ),
    ...batches.map(({ size: batch, stepSeconds, share }) =>
      row(
        `  ${flagsOf(batch, gpus)}`,
        time(stepSeconds),
        percent(share),
        `${(gpus * share).toFixed(1)} x`,
      ),
    ),
  ];
}

/** Flags that give each GPU one shard of the batch. */
function flagsOf(batchSize: number, gpus: number): string {
  return formatFlags({ batchSize, shards: gpus });
}

/** This command knows no recipe and no data, so it leaves the trial of its advice to the planner. */
function adviseDryRun({ size }: Batch, gpus: number): string {
  const flags = formatFlags({ dryRun: true, batchSize: size, shards: gpus });
  return `If your recipe's own batch is larger, keep it. To see what else a batch changes, add to your command: ${flags}`;
}

function advice({ hosts, gpus, wire }: Cluster, best: Estimate, batches: readonly Batch[]): string {
  const together = best.isHostOneWorker ? `worker --processes ${gpus} on each host` : undefined;
  const changes = [
    hosts > 1 || best.topology === 'star' ? `--topology ${best.topology}` : undefined,
    together,
  ].filter((change) => change !== undefined);
  const arrangement = changes.length === 0 ? [] : [`Use ${changes.join(', and ')}.`];
  const first = batches[0]!;
  const last = batches.at(-1)!;
  if (first.share >= goodShare)
    return [...arrangement, `${flagsOf(first.size, hosts * gpus)} is enough.`].join(' ');
  const limit = limitOf(best);
  const wait = `With small batches most of a step is waiting for ${limit}.`;
  const remedy =
    last.share >= goodShare
      ? `Take the largest batch that your model learns well from, up to ${last.size}.`
      : 'No batch of a sensible size makes up for that: take fewer GPUs.';
  const fewer =
    limit === 'the network' && wireBytes(wire).gradient >= 2
      ? [
          '--wire bf16-both sends gradients and weights in half the bytes, fp8-int8 in a quarter (docs/guides/clusters.md).',
        ]
      : [];
  return [...arrangement, wait, remedy, ...fewer].join(' ');
}

/** Names the slowest part of a training step, apart from computing gradients. */
function limitOf(option: Estimate): string {
  const { tripSeconds, linkSeconds, coordinatorSeconds, exchangeSeconds, workerSeconds } = option;
  const isCopiedByGpus = option.topology === 'mesh' && !option.isHostOneWorker;
  const parts = [
    ['round trips', tripSeconds],
    ['the network', linkSeconds],
    ["the coordinator's processor", coordinatorSeconds],
    ["the workers' processors", Math.max(exchangeSeconds, isCopiedByGpus ? 0 : workerSeconds)],
    ["the GPUs' copies", isCopiedByGpus ? workerSeconds : 0],
  ] as const;
  return parts.toSorted((a, b) => b[1] - a[1])[0]![0];
}

function percent(share: number): string {
  return `${Math.round(100 * share)} %`;
}

function time(seconds: number): string {
  if (seconds === 0) return '-';
  if (seconds < 1) return `${(1000 * seconds).toFixed(seconds < 0.01 ? 1 : 0)} ms`;
  return `${seconds.toFixed(seconds < 10 ? 1 : 0)} s`;
}

function size(bytes: number): string {
  return bytes === 0 ? '-' : sizeText(bytes);
}
