/**
 * Has a recipe train the rows of the chat template's tokens, if its base has never trained them.
 */
import { chatFormatOf } from '@lockstep/data';
import { loadRecipe, untrainedTokens } from '@lockstep/models';
import type { RunBases, Logger } from '@lockstep/shared';
import type { ChosenRecipe } from './choose-recipe.ts';
import type { About } from './config-file.ts';
import { findBases } from './initial-weights/bases.ts';
import { findTokenizer } from './resources.ts';

/**
 * The recipe, for a new run with the setting of `needs.untrainedTokens` decided. For that it finds,
 * and may download, its `bases`.
 */
export async function withTokenRows(
  chosen: ChosenRecipe,
  about: About | undefined,
  say: Logger,
): Promise<ChosenRecipe & { readonly bases?: RunBases | undefined }> {
  const { recipe, file, given, needs, options } = chosen;
  if (about !== undefined || needs.packedRows === undefined || given?.base === undefined)
    return chosen;
  const setting = needs.untrainedTokens;
  const asked = setting === undefined ? 'none' : given.settings[setting];
  const isChat = 'indices' in given.data;
  if (!isChat || given.settings['lora'] === false || (asked !== 'auto' && asked !== 'none'))
    return chosen;
  const tokenizer = await findTokenizer(options, () => {});
  if (tokenizer === undefined) return chosen;
  const bases = await findBases(
    { recipe, recipeFile: file, initFrom: options.initFrom },
    undefined,
    say,
  );
  const [base] = Object.values(bases ?? {});
  if (base === undefined) return chosen;
  const format = await chatFormatOf(tokenizer);
  const ids = await untrainedTokens(
    given.base.config,
    base.files.map(({ path }) => path),
    format,
  );
  if (ids.length === 0) return { ...chosen, bases };
  const problem = `The base has never trained tokens of its chat template: ${ids.map((id) => format.tokenizer.decode([id])).join(' ')}.`;
  if (asked === 'none') {
    const advice =
      setting === undefined
        ? `give adaptLlama the option tokens: '${ids.join()}'`
        : `leave out --set ${setting}=none`;
    say(
      `${problem} The model may not learn to stop. Take the model whose name ends in -Instruct, or ${advice}.`,
      true,
    );
    return { ...chosen, bases };
  }
  say(
    `${problem} Their rows are trained too, so that the model learns to stop (--set ${setting}=none).`,
  );
  const settings = { ...given.settings, [setting!]: ids.join() };
  return {
    ...chosen,
    bases,
    ...(await loadRecipe(file ?? recipe.name, () => ({ ...given, settings }))),
  };
}
