/**
 * Tries advice before it is printed: applies it to the user's command line, and plans the run that
 * this gives. Pure.
 */
import { LockstepError, msg, option, type OptionValues, type UserMessage } from '@lockstep/shared';
import { type Advice, applyAdvice, formatCommand } from '../../options/advice.ts';
import type { CommandLine } from '../../options/command-line.ts';
import type { Options } from '../../options/option-table.ts';
import {
  type Base,
  checkBatch,
  fileOptions,
  resolveOptions,
} from '../../options/resolve-options.ts';
import { labelOf, listed } from '../plan-values.ts';
import type { PreparedRun, RunPlan } from '../plan.ts';

/** What there is advice about. test/commands/advice.test.ts must follow that of each topic. */
export const topics = [
  'missing-gpus',
  'idle-workers',
  'uneven-shards',
  'small-shards',
  'idle-cores',
  'few-updates',
  'no-scores',
  'waiting-gpus',
  'slow-network',
  'batch-normalization',
  'unreached-phase',
  'unreached-decay',
  'spent-schedule',
  'overfitting',
  'collapse',
  'changed-resume',
  'taken-directory',
] as const;

/** A problem of a run, and what might cure it. */
export interface Finding {
  readonly topic: (typeof topics)[number];
  /** The message if no remedy passes its trial. */
  readonly problem: string;
  /** The first that passes its trial is printed. */
  readonly remedies: readonly Remedy[];
}

export interface Remedy extends Advice {
  /** The whole message, with either the flags to add or the command that has them. */
  describe(words: { readonly flags: UserMessage; readonly command: string }): UserMessage | string;
  /** Words after which the command ends the message, where it is easiest to copy. */
  readonly lead?: string;
}

/** The command to which advice applies. */
export interface Situation {
  readonly commandLine: CommandLine;
  /** The file of options that the advised command reads. */
  readonly base: Base | undefined;
  /**
   * Absent for a pool, and for a run that is refused before its data is read. Advice is then tried
   * on the options alone, among which a stored run has its batch, shards and steps.
   */
  readonly prepared?: Pick<PreparedRun, 'plan' | 'planWith' | 'dataset'>;
  /** Whether a plan is free of a problem, and has none that the present one lacks. */
  readonly isCured?: (topic: Finding['topic'], options: Options, plan: RunPlan) => boolean;
}

/** The situation of a pool, whose batch and length its script decides. */
export const withoutPlanner: Situation = {
  commandLine: { typed: {}, resume: false },
  base: undefined,
};

/** Returns the message for a finding, with a remedy that works and all else that it changes. */
export function advise({ topic, problem, remedies }: Finding, situation: Situation): UserMessage {
  for (const remedy of remedies) {
    const commandLine = applyAdvice(situation.commandLine, remedy);
    const changes = tryCommand(commandLine, topic, situation)?.filter(
      ({ name }) => !(name in commandLine.typed),
    );
    if (changes === undefined) continue;
    const words = {
      flags: option(remedy.add as OptionValues),
      command: formatCommand(commandLine),
    };
    const named = changes.map(
      ({ name, before, after }) => `the ${labelOf(name)} from ${before} to ${after}`,
    );
    const effects = named.length === 0 ? '' : ` That also changes ${listed(named)}.`;
    const ending = remedy.lead === undefined ? '' : ` ${remedy.lead}: ${words.command}`;
    return msg`${remedy.describe(words)}${effects}${ending}`;
  }
  return msg`${problem}`;
}

interface Change {
  readonly name: string;
  readonly before: string | number | boolean | undefined;
  readonly after: Change['before'];
}

/** Returns the values that a command changes, or undefined if it is refused or is no cure. */
function tryCommand(
  commandLine: CommandLine,
  topic: Finding['topic'],
  { base, prepared, isCured }: Situation,
): Change[] | undefined {
  try {
    const options = resolveOptions(commandLine, base);
    if (prepared === undefined) {
      checkBatch(options.batchSize ?? Infinity, options.shards ?? 1);
      return [
        { name: 'shards', before: base && fileOptions(base).shards, after: options.shards },
      ].filter(differs);
    }
    const plan = prepared.planWith(options, commandLine.resume && base !== undefined);
    if (isRisky(plan, prepared) || isCured?.(topic, options, plan) === false) return undefined;
    // A trial keeps the data and the weights that are open, however its options spell their paths.
    // Epochs that are computed back from the same steps differ only by rounding.
    const ignored = ['data', 'initFrom', ...(hasSameSteps(plan, prepared.plan) ? ['epochs'] : [])];
    return Object.entries(prepared.plan.values)
      .filter(([name]) => !ignored.includes(name))
      .map(([name, { value }]) => ({ name, before: value, after: plan.values[name]?.value }))
      .filter(differs);
  } catch (error) {
    if (error instanceof LockstepError) return undefined;
    throw error;
  }
}

const differs = ({ before, after }: Change): boolean => before !== after;

const hasSameSteps = (one: RunPlan, other: RunPlan): boolean =>
  one.totalSteps === other.totalSteps && one.run.batchSize === other.run.batchSize;

/** Whether a plan that is accepted may still run out of memory, or learn worse. */
function isRisky(tried: RunPlan, { plan, dataset }: NonNullable<Situation['prepared']>): boolean {
  const changesNoise = plan.run.privacy !== undefined && !hasSameSteps(tried, plan);
  const repeatsSamples = tried.run.batchSize > Math.max(plan.run.batchSize, dataset.count);
  return changesNoise || repeatsSamples || (tried.workerBytes ?? 0) > (plan.workerBytes ?? 0);
}
