/** Finds tokens of a chat template that a base has never trained, so that a recipe trains them. */
import type { StoredTokenizer } from '@lockstep/data/core';
import { untrainedTokens } from '@lockstep/models/core';
import {
  type BaseSpec,
  LockstepError,
  type Needs,
  type RecipeArguments,
  type RunBases,
} from '@lockstep/shared';
import { type BaseSources, findBases } from './initial-weights/bases.ts';
import type { PlanContext } from './plan.ts';

export interface TokenRows {
  /** The recipe's arguments with the ids of these tokens. Absent if none are trained. */
  readonly given?: RecipeArguments;
  /** The bases, if they were found, and perhaps downloaded, for this. */
  readonly bases?: RunBases | undefined;
}

/** Decides the setting that `needs.untrainedTokens` names. Refuses a recipe that needs one, and has none. */
export async function planTokenRows(
  args: RecipeArguments | undefined,
  { packedRows, untrainedTokens: setting }: Needs,
  sources: BaseSources,
  tokenizer: StoredTokenizer | undefined,
  { log, stored }: Pick<PlanContext, 'log' | 'stored'>,
): Promise<TokenRows> {
  if (packedRows === undefined || args?.base === undefined || tokenizer === undefined) return {};
  const isUndecided =
    stored === undefined &&
    Object.values<BaseSpec>(sources.recipe.bases ?? {}).some(
      (each) => each.needsTrainedTokens === true,
    );
  if (setting === undefined && !isUndecided) return {};
  const value = setting === undefined ? 'auto' : args.settings[setting];
  const isChat = 'indices' in args.data;
  if (!isChat || args.settings['lora'] === false || (value !== 'auto' && value !== 'none'))
    return {};
  const bases = await findBases(sources, undefined, log);
  const [base] = Object.values(bases ?? {});
  if (base === undefined) return {};
  const { chatFormatOf } = await import('@lockstep/data/chats');
  const format = await chatFormatOf(tokenizer);
  const ids = await untrainedTokens(
    args.base.config,
    base.files.map(({ path }) => path),
    format,
  );
  if (ids.length === 0) return { bases };
  const problem = `The base has never trained tokens of its chat template: ${ids.map((id) => format.tokenizer.decode([id])).join(' ')}.`;
  const danger = `${problem} The model may not learn to stop. Take the model whose name ends in -Instruct, or`;
  if (setting === undefined)
    throw new LockstepError(
      'recipe-invalid',
      `${danger} give adaptLlama the option tokens: '${ids.join()}', which trains their rows too.`,
    );
  if (value === 'none') {
    log.warn(`${danger} leave out --set ${setting}=none.`);
    return { bases };
  }
  log.info(
    `${problem} Their rows are trained too, so that the model learns to stop (--set ${setting}=none).`,
  );
  const settings = { ...args.settings, [setting]: ids.join() };
  return { given: { ...args, settings }, bases };
}
