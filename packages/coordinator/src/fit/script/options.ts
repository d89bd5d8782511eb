import { checkOptionValues, LockstepError } from '@lockstep/shared';
import { type Options, optionTable } from '../../options/option-table.ts';
import { suggestOption } from '../../options/suggest-option.ts';
import type { TrainOptions } from '../../session/run-in-program.ts';
import { scriptSyntax } from './notices.ts';

/** The options of `train` that suit `fit`. The script itself decides what the others would. */
const names = [
  'workers',
  'minWorkers',
  'spawn',
  'gpus',
  'shards',
  'seed',
  'backend',
  'execution',
  'precision',
  'wire',
  'arithmeticWithout',
  'allowMixedNumerics',
  'audit',
  'carrier',
  'topology',
  'threads',
  'workerThreads',
  'joinTimeout',
  'workerTimeout',
  'bind',
  'meshPort',
  'keys',
  'encrypt',
  'insecure',
  'metricsPort',
  'metricsHost',
  'metricsUrl',
  'metricsToken',
  'runDir',
  'tensorboard',
  'trace',
  'logLevel',
  'log',
  'signal',
] as const satisfies readonly (keyof TrainOptions)[];

/**
 * How Lockstep trains a script's model: options of `train`, such as `workers` and `runDir`.
 *
 * @interface
 */
export type FitOptions = Pick<TrainOptions, (typeof names)[number]> & {
  /** Resumes from `runDir` although the samples differ, for a script that draws them anew at each start. */
  readonly resumeOnOtherSamples?: boolean | undefined;
  /** Splits batches although the loss is no mean over samples. Each shard then has a loss of its own, unlike in `model.fit`. */
  readonly isPerShard?: boolean | undefined;
  /** Goes on where Lockstep cannot check that the workers' copy, or the model and the callbacks' state in `runDir`, are the script's. */
  readonly allowUnchecked?: boolean | undefined;
};

/** The options that `train` lacks. */
const ownNames = ['resumeOnOtherSamples', 'isPerShard', 'allowUnchecked'] as const;
const allNames: readonly string[] = [...names, ...ownNames];

export function checkOptions(options: FitOptions): void {
  const other = Object.keys(options).find((name) => !allNames.includes(name));
  if (other !== undefined)
    throw new LockstepError(
      'usage',
      `lockstep.${other} is not an option here. ${suggestOption(other, allNames, 'FitOptions')}`,
    );
  for (const name of ownNames)
    if (options[name] !== undefined && typeof options[name] !== 'boolean')
      throw new LockstepError('usage', `lockstep.${name} must be true or false.`);
  checkOptionValues(optionTable, tableOptionsIn(options), scriptSyntax.name);
}

/** Picks the options that the coordinator's command line has too. */
export function tableOptionsIn(options: FitOptions): Partial<Options> {
  return Object.fromEntries(Object.entries(options).filter(([name]) => name in optionTable));
}
