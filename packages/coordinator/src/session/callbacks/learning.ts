/** Tells of a run that does not learn: as soon as that is clear, and again at its end. */
import { type Logger, manualPage, type Replay } from '@lockstep/shared';
import type { Callback, StartedRun } from '../../reporting/callback.ts';
import { handleEvents } from '../../reporting/run-events.ts';
import { type CollapseWatch, findLastingCollapse } from '../../storage/run/collapse.ts';
import { blockSteps } from '../../storage/run/loss-watch.ts';
import {
  type Expectation,
  expectationOf,
  findCheckStep,
  findVerdict,
  needsReplay,
} from './learning-verdict.ts';
import type { Watched } from './watched.ts';

/**
 * Workers are handed hundreds of short steps ahead, so a replay that was requested only once the loss
 * is suspect could come after the run's end. It is booked at the start, for so many steps after the
 * check of the loss, which cancels it in a healthy run.
 */
const stepsToCancel = 10;

/** Undefined for a private run, whose epsilon covers neither its losses nor a replay. */
export function warnOfNoLearning(
  watch: CollapseWatch,
  { planned: { recipe, plan, options } }: Watched,
  log: Logger,
): Callback | undefined {
  if (plan.run.privacy !== undefined) return undefined;
  const expected: Expectation = {
    ...expectationOf(recipe),
    totalSteps: plan.totalSteps,
    isPretrained: options.initFrom !== undefined || Object.keys(recipe.bases ?? {}).length > 0,
    isBuiltIn: plan.recipeFile === undefined,
  };
  const seePage = (): string => `See ${manualPage('guides/not-learning.md')}.`;
  let started: StartedRun;
  let step = 0;
  let hasBegun = false;
  /** The step after which the loss decides on the replay that is booked, until that is settled. */
  let checkStep: number | undefined;
  let replay: Replay | undefined;
  let updateNorm: number | undefined;
  let hasWarned = false;

  /** A resumed run is given a block of steps, since its learning rate may have been corrected. */
  const isJudged = (): boolean => step >= started.step + blockSteps;
  /** A collapse has its own warning. */
  const verdict = (): string | undefined =>
    isJudged() && findLastingCollapse(watch) === undefined
      ? findVerdict(watch.losses, expected, { replay, samples: plan.run.batchSize, updateNorm })
      : undefined;

  function bookReplay(): void {
    const found = findCheckStep(watch.losses, expected, started.step);
    if (found === undefined || found + stepsToCancel >= plan.totalSteps) return;
    checkStep = found;
    started.requestReplay(found + stepsToCancel);
  }

  function judge(): void {
    if (hasWarned || checkStep !== undefined || step === plan.totalSteps) return;
    const found = verdict();
    if (found === undefined) return;
    hasWarned = true;
    const reason = `The model is not learning by step ${step}: ${found} Training continues.`;
    log.warn(`${reason} ${seePage()}`);
    started.record({ event: 'not-learning', step, reason });
  }

  return {
    onStart: (run) => void (started = run),
    onEvent: handleEvents({
      begin() {
        if (!hasBegun && plan.phases.length === 1) bookReplay();
        hasBegun = true;
      },
      'apply-round'({ round: { networks } }) {
        if (networks[0]?.updateNorm === undefined) return;
        const norm = Math.hypot(...networks.map((each) => each.updateNorm ?? 0));
        updateNorm = Math.max(updateNorm ?? 0, norm);
      },
      'report-step'({ line }) {
        ({ step } = line);
        if (step === checkStep && !needsReplay(watch.losses, expected)) {
          started.cancelReplay(step + stepsToCancel);
          checkStep = undefined;
        }
        if (watch.losses.lastBlock?.step === step) judge();
      },
      'report-replay'(event) {
        if (checkStep === undefined) return;
        checkStep = undefined;
        ({ replay } = event);
        if (replay.failure !== undefined) log.debug(`The replay has failed: ${replay.failure}`);
        judge();
      },
    }),
    onEnd(completed) {
      // A run that was complete already has not been started.
      const found = completed?.wasComplete === true ? undefined : verdict();
      if (found !== undefined) log.warn(`The last model does not learn: ${found} ${seePage()}`);
    },
  };
}
