/**
 * Tells of a call of `fit` or `fitDataset` whose model does not learn, by the rules for recipes. Each
 * call is judged alone: a script that makes many short ones may train a GAN or an agent, whose losses
 * need not fall.
 */
import { type LayersModel, manualPage, type Replay } from '@lockstep/shared';
import {
  type Evidence,
  type Expectation,
  fewestSteps,
  findVerdict,
  needsReplay,
} from '../../session/callbacks/learning-verdict.ts';
import { createLossState, judgeLoss } from '../../storage/run/loss-watch.ts';
import { learningRateOf } from '../copy/script-optimizer.ts';
import { warnOnce } from '../script/notices.ts';
import type { Rows } from '../script/rows.ts';
import { trainedWeights } from '../script/script-tf.ts';
import { unwatched } from '../script/weight-watch.ts';
import type { Context } from './calls.ts';

/**
 * Whether a model is as its initializers have left it. Training gives each element of a bias another
 * value. Before, a bias has one value, or two in an LSTM.
 */
function isUntrained(model: LayersModel): boolean {
  const biases = trainedWeights(model).filter(({ shape }) => shape.length === 1);
  const values = biases.map((bias) => bias.read().dataSync());
  return values.some(({ length }) => length > 2) && values.every((each) => new Set(each).size <= 2);
}

/** The number of classes, if the targets may be labels or their one-hot rows. */
function countClasses({ outputs }: LayersModel, { fields }: Rows): number | undefined {
  const classes = Math.max(2, outputs[0]!.shape.at(-1) ?? 0);
  const { values } = fields.find(({ name }) => name === 'y0')!;
  const isLabel = (value: number): boolean => Number.isInteger(value) && value < classes;
  return outputs.length === 1 && values.subarray(0, 4096).every(isLabel) ? classes : undefined;
}

export class LearningWatch {
  private readonly context: Context;
  private readonly totalSteps: number;
  private readonly beforeWarning: () => void;
  private readonly losses = createLossState();
  private evidence: Evidence = {};
  /** Undefined before the first step, and in a call that is too short to be judged. */
  private expected: Expectation | undefined;
  private step = 0;
  private highestRate = 0;
  private hasWarned = false;

  /** `totalSteps`: infinite for a dataset of unknown length. */
  constructor(context: Context, totalSteps: number, beforeWarning: () => void) {
    this.context = context;
    this.totalSteps = totalSteps;
    this.beforeWarning = beforeWarning;
  }

  /** Looks at the model after the script's callbacks, which may have changed it. */
  beforeTraining(rows: Rows): void {
    const { totalSteps, context } = this;
    const { model } = context.call;
    if (totalSteps < fewestSteps) return;
    this.expected ??= {
      totalSteps,
      warmupSteps: 0,
      classes: countClasses(model, rows),
      isClassifier: true,
      isWeighted: rows.fields.some(({ name }) => name === 'w0'),
      isPretrained: context.trainer.steps > 0 || !unwatched(() => isUntrained(model)),
      isBuiltIn: false,
      isFromScript: true,
    };
    // A warm-up lasts as long as callbacks raise the learning rate, and may begin at 0.
    const rate = unwatched(() => learningRateOf(model.optimizer));
    if (rate > 0 && rate <= this.highestRate) return;
    this.highestRate = rate;
    this.expected = { ...this.expected, warmupSteps: rate > 0 ? this.step : Infinity };
  }

  addStep(loss: number, updateNorm: number | undefined): void {
    this.step += 1;
    judgeLoss(this.losses, this.step, loss, ['fit']);
    if (updateNorm !== undefined && updateNorm >= (this.evidence.updateNorm ?? 0))
      this.evidence = { ...this.evidence, updateNorm };
  }

  /**
   * Replays `rows` if the losses are suspect for the first time, and warns once. `mayWarmUp`: whether
   * callbacks have yet to show if they raise the learning rate between epochs.
   */
  async judge(rows: Rows, replay: () => Promise<Replay>, mayWarmUp: boolean): Promise<void> {
    const { expected, evidence, step } = this;
    if (expected === undefined || this.hasWarned) return;
    if (evidence.replay === undefined && needsReplay(this.losses, expected))
      this.evidence = { ...evidence, replay: await replay(), samples: rows.ids.length };
    if (step < this.totalSteps && !mayWarmUp)
      this.hasWarned = this.warn(`The model is not learning by step ${step}`, expected);
  }

  conclude(): void {
    if (this.expected !== undefined)
      this.warn('The model has not learned', { ...this.expected, totalSteps: this.step });
  }

  private warn(subject: string, expected: Expectation): boolean {
    const found = findVerdict(this.losses, expected, this.evidence);
    if (found === undefined) return false;
    this.beforeWarning();
    warnOnce(`${subject}: ${found} See ${manualPage('guides/not-learning.md')}.`);
    return true;
  }
}
