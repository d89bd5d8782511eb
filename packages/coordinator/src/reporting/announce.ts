/**
 * The first log lines of a coordinator: what it trains, and where to see it. Default addresses get
 * no line.
 */
import { defaultRecipes } from '@lockstep/models/core';
import {
  commandFor,
  conditionOf,
  generatedClasses,
  type ImageStatistics,
  leavesHost,
  type Logger,
  mostCountedClasses,
  msg,
  option,
  type Recipe,
  scheduleFactor,
  splitEndpoint,
  withScheduleSteps,
} from '@lockstep/shared';
import type { DatasetInfo } from '@lockstep/data/core';
import { type Steering, valuesAfter } from '../options/changes.ts';
import { type Options, optionTable } from '../options/option-table.ts';
import { shortPath } from '../options/short-path.ts';
import type { OpenRun } from '../planning/start/open-run.ts';
import type { PreparedRun } from '../planning/plan.ts';
import type { Checkpoint } from '../storage/checkpoint/header.ts';
import { type Invitation, inviteMachines } from './invite-machines.ts';
import { summarizePlan } from './plan-table.ts';

export interface Addresses {
  /** Address at which workers connect. */
  readonly endpoint: string;
  /** Address of the HTTP server, such as 'http://127.0.0.1:9464'. */
  readonly url: string;
  readonly metricsPort: number;
  /** Address of the live page. */
  readonly link: string;
  /** Whether other hosts can read how the run goes without a token. */
  readonly isOpenToRead: boolean;
  /** Whether `--keys` is given. */
  readonly hasKeys: boolean;
  /** The folder of the user's default keys, if the run uses those. */
  readonly defaultKeys?: string | undefined;
}

export interface Announcement {
  readonly addresses: Addresses;
  readonly options: Pick<Options, 'bind' | 'data' | 'metricsPort' | 'spawn'> &
    Partial<Pick<Options, 'epsilon'>> &
    Invitation['options'];
  readonly devices: Invitation['devices'];
  readonly prepared: PreparedRun;
  readonly run: Pick<OpenRun, 'checkpoint' | 'directory' | 'steering'>;
  readonly log: Logger;
}

export function announce(announcement: Announcement): void {
  const { options, prepared, run: opened, log } = announcement;
  const { data } = options;
  const { recipe, dataset, plan } = prepared;
  const { run } = plan;
  const { checkpoint, directory } = opened;
  const resuming =
    checkpoint === undefined
      ? ''
      : ` Resuming after step ${checkpoint.cursor.step}.${describeRates(prepared, checkpoint, opened.steering)}`;
  log.info(`${describePlan(prepared, data === undefined)}${resuming}`);
  log.debug(summarizePlan(plan.values));
  if (data !== undefined) {
    const described = describeData(dataset, plan.recipeFile !== undefined);
    log.info(`Data: ${described.replace(data, () => shortPath(data))}`);
  }
  if (
    run.recipe?.given?.statistics !== undefined &&
    dataset.fields.some(({ name }) => name === 'label')
  )
    log.info(describeClasses(recipe, run.recipe.given.statistics));
  if (checkpoint === undefined && run.privacy === undefined && hasFewImages(prepared))
    log.info(
      `With only ${dataset.count} images, --recipe ${defaultRecipes.fewImages} is likely to give cleaner and larger images, and sooner (docs/guides/images.md).`,
    );
  log.info(`Run directory: ${shortPath(directory.path)}`);
  const { recipeFile, workerBytes } = plan;
  const code = prepared.code && { files: prepared.code.files, runDirectory: directory.path };
  announceAddresses(announcement, { run, workerBytes, recipeFile, code });
}

/** The plan in one sentence. `--dry-run` prints all of its values, and where they come from. */
function describePlan({ recipe, dataset, plan }: PreparedRun, isMnist: boolean): string {
  const { run, totalSteps, values, resolvedFlags } = plan;
  const count = (amount: unknown, noun: string): string =>
    `${String(amount)} ${noun}${amount === 1 ? '' : 's'}`;
  const samples = count(dataset.count, isMnist ? 'MNIST sample' : 'sample');
  const rate = values['learningRate']!.value;
  const parts = [
    `${count(totalSteps, 'step')} (${count(values['epochs']!.value, 'epoch')} of ${samples})`,
    `batch size ${run.batchSize} in ${count(run.shardCount, 'shard')} (micro-batches)`,
    // Networks whose rates differ are listed by name.
    typeof rate === 'number' ? `learning rate ${rate}` : `learning rates (${rate})`,
    // The settings may be the recipe's own for GPUs, which nobody has typed.
    ...(resolvedFlags.set === undefined ? [] : [`--set ${resolvedFlags.set.join(' ')}`]),
    `seed ${run.seed}`,
  ];
  return `Recipe ${recipe.name}: ${parts.join(', ')}.`;
}

/** Names the learning rates with which a resumed run goes on, unless they are the initial ones. */
function describeRates(
  { recipe, ownOptimizers, plan }: PreparedRun,
  { cursor: { step }, networks }: Checkpoint,
  { changes }: Steering,
): string {
  const { scheduleSteps = plan.scheduleSteps ?? 1, ...changed } = valuesAfter(changes, step);
  const { optimizers } = withScheduleSteps({ ...recipe, optimizers: ownOptimizers }, scheduleSteps);
  const rates = Object.entries(optimizers).map(([name, { schedule, learningRate }]) => {
    const initial = plan.resolvedFlags.learningRate ?? learningRate;
    const { plateauFactor = 1 } = networks.find((each) => each.name === name)!.optimizer.scalars;
    const factor = (schedule === undefined ? 1 : scheduleFactor(schedule, step)) * plateauFactor;
    const now = (changed.learningRate ?? initial) * (changed.learningRateFactor ?? 1) * factor;
    return { initial, now };
  });
  if (step >= plan.totalSteps || rates.every(({ initial, now }) => initial === now)) return '';
  const numbers = new Set(rates.map(({ now }) => Number(now.toPrecision(3))));
  return ` The learning rate is now ${[...numbers].join(' and ')}.`;
}

/** Says what has become of the labels, for a recipe that uses them if they are classes. */
function describeClasses(recipe: Recipe, { classCounts }: ImageStatistics): string {
  const { classes } = conditionOf(recipe);
  if (classes !== undefined)
    return `The model is conditioned on the labels: ${generatedClasses(recipe).length} classes.`;
  return classCounts === undefined
    ? `The labels are not used: they do not give each image one of at most ${mostCountedClasses} classes.`
    : 'The labels are not used.';
}

/** Says where workers and people can connect, and warns if strangers can too. */
export function announceAddresses(
  announcement: Omit<Announcement, 'prepared' | 'run'>,
  model: Omit<Invitation, 'options' | 'devices'>,
): void {
  const { addresses, options, devices, log } = announcement;
  const { endpoint, url, link, isOpenToRead, hasKeys, defaultKeys } = addresses;
  const { bind, metricsPort, spawn } = options;
  const isDefault =
    spawn &&
    [bind, endpoint].every((each) => each === optionTable.bind.default) &&
    [metricsPort, addresses.metricsPort].every((each) => each === optionTable.metricsPort.default);
  if (!isDefault) log.info(`Listening at ${endpoint}. Metrics at ${url}/metrics`);
  log.info(`Live page at ${link}`);
  if (isOpenToRead)
    log.warn(
      msg`${url} can be reached from other hosts, and any of them can read how the run goes (${option('metricsToken')}).`,
    );
  // Debian and Ubuntu give a machine's own name the address 127.0.1.1.
  if (leavesHost(bind) && !leavesHost(endpoint))
    log.warn(
      msg`${option({ bind })} is ${endpoint} on this machine (see /etc/hosts), which other hosts cannot reach. To let them join, use ${option({ bind: bind.replace(/\/\/.*:/, '//0.0.0.0:') })}, or this machine's address in their network.`,
    );
  if (hasKeys) log.info('Only workers with a key can join (--key), and messages are encrypted.');
  else if (defaultKeys !== undefined && options.epsilon !== undefined)
    log.info(
      `Only you can join this run or read its pages. Workers of other accounts need --key with a copy of worker.key, and Prometheus needs metrics.token, both in ${defaultKeys}.`,
    );
  else if (defaultKeys !== undefined && !spawn)
    log.info(
      `Only you can join this run. Workers of other accounts or containers need --key with a copy of worker.key in ${defaultKeys}.`,
    );
  else if (leavesHost(endpoint))
    log.warn(
      msg`${endpoint} can be reached from other hosts, and any of them can join the run (${option('insecure')}): use it in a trusted network only.`,
    );
  if (leavesHost(endpoint)) inviteMachines(endpoint, { options, devices, ...model }, log);
  else if (!spawn && !leavesHost(bind) && splitEndpoint(endpoint) !== undefined) {
    const open = {
      bind: `tcp://0.0.0.0:${splitEndpoint(endpoint)!.port}`,
      keys: options.keys ?? 'keys',
    };
    const first = hasKeys ? '' : `run '${commandFor('coordinator')} keys', and `;
    log.info(
      msg`Only workers on this machine can connect. For others, ${first}use ${option(open)}.`,
    );
  }
}

/**
 * The most images for which a GAN is advised. With more, a diffusion model has enough to learn
 * from.
 */
const fewImages = 1000;

/**
 * Whether a run of the usual recipe for images has few, and no captions, which that for few images
 * does not read.
 */
function hasFewImages({ recipe, plan: { recipeFile }, dataset }: PreparedRun): boolean {
  return (
    recipeFile === undefined &&
    recipe.name === defaultRecipes.images &&
    recipe.conditionedOn === 'label' &&
    dataset.count <= fewImages
  );
}

/**
 * Describes a data set: 'IDX files in /data: image 28 x 28'. Whoever wrote the recipe needs every
 * field with its type: 'label uint8'.
 */
function describeData(
  { source, fields }: Pick<DatasetInfo, 'source' | 'fields'>,
  isOwnRecipe: boolean,
): string {
  const shown = fields.filter(({ shape }) => isOwnRecipe || shape.length > 1);
  const described = shown.map(({ name, shape, dtype }) =>
    [name, shape.join(' x '), isOwnRecipe ? dtype : ''].filter(Boolean).join(' '),
  );
  return described.length === 0 ? source : `${source}: ${described.join(', ')}`;
}
