/** `--set` for the commands that use a trained model. */
import type { StoredRun } from '@lockstep/outputs';
import { type BackendChoice, listOf, type OptionTable, settingsOf, text } from '@lockstep/shared';
import { toStoredRun } from './stored-run.ts';
import type { TrainedRun } from './trained-run.ts';

export const settingsTable = {
  set: {
    describe:
      'Other settings of the recipe that leave its networks alone, such as --set guidance=3',
    placeholder: 'NAME=VALUE ...',
    check: listOf(text),
  },
} as const satisfies OptionTable;

interface SettingsFlags {
  readonly set?: readonly string[] | undefined;
  readonly backend: BackendChoice;
}

/** Throws `usage` or `recipe-invalid`, naming the setting. */
export async function modelWithSettings(
  model: StoredRun,
  { set, backend }: SettingsFlags,
): Promise<StoredRun> {
  if (set === undefined) return model;
  const settings = settingsOf(model.settings.recipe.given?.settings ?? {}, set, 'the recipe');
  const { loadForInference } = await import('@lockstep/tensorflow');
  const { createSettingsChanger } = await import('@lockstep/outputs/predict');
  const { tf } = await loadForInference(backend, model.backend);
  return (await createSettingsChanger(tf, model)(settings)).model;
}

/** As `modelWithSettings`, for a run whose workers make the recipe from its plan. */
export async function runWithSettings(run: TrainedRun, flags: SettingsFlags): Promise<TrainedRun> {
  if (flags.set === undefined) return run;
  const { recipe, settings } = await modelWithSettings(toStoredRun(run), flags);
  const { prepared } = run;
  return { ...run, prepared: { ...prepared, recipe, plan: { ...prepared.plan, run: settings } } };
}
