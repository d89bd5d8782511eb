/** Computes the evaluation `quality` of a checkpoint on a local worker, as its run does. */
import { evaluationName, qualityIndex, type QualityScores } from '@lockstep/shared';
import { sinkOf } from '../../reporting/fact.ts';
import { firstEvaluation } from '../../training/core/cursor.ts';
import { type HeldOut, openHeldOut } from '../../training/data/held-out.ts';
import { finishedRun, type GenerateSettings, runTask } from './generate.ts';
import type { TrainedRun } from './trained-run.ts';

export async function scoreQualityWith(
  run: TrainedRun,
  images: number,
  settings: GenerateSettings,
): Promise<QualityScores> {
  const { recipe, plan: stored } = run.prepared;
  const { seed, batchSize } = stored.run;
  // What there is to say of the data was said when the run was read.
  const reading = { request: stored.request, recipe, seed, batchSize, recompute: false };
  const alone = await openHeldOut([], { ...reading, say: () => {} }, images);
  try {
    // Workers know the evaluation by its index. Those before it are neither opened nor computed.
    const index = qualityIndex(recipe);
    const heldOut: HeldOut = {
      ...alone,
      until: (batch) => alone.until({ ...batch, evaluation: 0 }),
      at: (batch) => alone.at({ ...batch, evaluation: 0 }),
    };
    const evaluations = Array.from({ length: index + 1 }, (_, each) => ({
      name: evaluationName(recipe, each),
      samples: images,
    }));
    const finished = await finishedRun(run, { count: 0 });
    const plan = { ...finished.plan, evaluate: { everySteps: 0, evaluations } };
    const evaluation = firstEvaluation(plan, finished.start.cursor, index)!;
    await heldOut.until(evaluation);
    let scores: QualityScores | undefined;
    await runTask(run, settings, {
      ...finished,
      plan,
      start: { ...finished.start, evaluation, gridDue: false },
      heldOut,
      recorder: sinkOf({
        'complete-evaluation': ({ line }) => void (scores = line.metrics as QualityScores),
      }),
    });
    return scores!;
  } finally {
    await alone.close();
  }
}
