/** Checks every call of a script, and looks after its workers afterwards. */
import { type LayersModel, LockstepError, type Tf } from '@lockstep/shared';
import { type Journal, openJournal } from '../journal/journal.ts';
import { type Call, ModelTrainer } from '../trainer/model-trainer.ts';
import { checkOptions, type FitOptions } from '../script/options.ts';
import { compiledOf, internalsOf, tensorFlowOf } from '../script/script-tf.ts';
import { settleLayers } from '../copy/settle-layers.ts';

export interface Context {
  readonly tf: Tf;
  /** The model that the script has given. `call.model` is the compiled one within it. */
  readonly given: LayersModel;
  readonly call: Call;
  readonly trainer: ModelTrainer;
  /** Undefined without a run directory. */
  readonly journal: Journal | undefined;
}

const known = new WeakMap<LayersModel, { readonly tf: Tf; readonly trainer: ModelTrainer }>();
/** The journals that may have unsaved steps, and the calls under way. */
const journals = new Set<Journal>();
let callCount = 0;
let idleTimer: NodeJS.Timeout | undefined;

/**
 * Journals are saved when the script has made no call for so many ticks. A script that computes
 * between two calls delays the ticks.
 */
const idleTicks = 10;
const tickMs = 100;

function saveWhenIdle(ticks = idleTicks): void {
  if (ticks > 0) {
    idleTimer = setTimeout(saveWhenIdle, tickMs, ticks - 1);
    return;
  }
  for (const journal of journals) journal.saveLater();
  journals.clear();
}

export async function inCall<Result>(
  given: LayersModel,
  options: FitOptions,
  run: (context: Context) => Promise<Result>,
): Promise<Result> {
  checkOptions(options);
  options.signal?.throwIfAborted();
  const tf = known.get(given)?.tf ?? tensorFlowOf(given);
  const model = compiledOf(tf, given);
  if (internalsOf(model).isTraining)
    throw new LockstepError(
      'usage',
      'This model is already being trained: await the other call first.',
    );
  settleLayers(tf, model);
  if (!known.has(given))
    known.set(given, { tf, trainer: new ModelTrainer(tf, model.optimizer.iterations) });
  const { trainer } = known.get(given)!;
  const abort = (): void => void trainer.close(options.signal!.reason);
  internalsOf(model).isTraining = true;
  options.signal?.addEventListener('abort', abort);
  clearTimeout(idleTimer);
  callCount += 1;
  let journal: Journal | undefined;
  try {
    journal = options.runDir === undefined ? undefined : await openJournal(options.runDir);
    if (journal !== undefined) journals.add(journal);
    const call = {
      model,
      options,
      batchSize: 0,
      isShuffled: false,
      samples: 1,
      lastStep: trainer.steps + 1,
      announce: () => {},
    };
    return await run({ tf, given, call, trainer, journal });
  } catch (error) {
    journal?.fail();
    await trainer.close();
    throw error;
  } finally {
    await journal?.release();
    options.signal?.removeEventListener('abort', abort);
    internalsOf(model).isTraining = false;
    trainer.release();
    callCount -= 1;
    if (callCount === 0 && journals.size > 0) saveWhenIdle();
  }
}
