/** `coordinator sample` for images. */
import { defaultCondition, LockstepError } from '@lockstep/shared';
import { readCondition } from '../common/condition.ts';
import { joinSuffix, slugify } from '../common/file-names.ts';
import { checkSampleFlags } from '../common/flags.ts';
import type { CommandContext, SamplingPlan, TypedFlags } from '../common/output-kind.ts';
import { planEditing } from './editing.ts';
import { imageFiles } from './files.ts';
import { sampleFlags } from './flags.ts';
import { imageLayout } from './layout.ts';
import { planStyles } from './styles.ts';

export async function planImages(
  { model, log }: CommandContext,
  flags: TypedFlags<typeof sampleFlags>,
): Promise<SamplingPlan> {
  const { recipe } = model;
  const styles = planStyles(recipe, flags);
  const { count = styles?.count ?? 64 } = flags;
  const layout = imageLayout(model, count);
  const named = readCondition(recipe, flags, log);
  checkSampleFlags(flags, Object.keys(sampleFlags), recipe, 'images');
  const editing = await planEditing(model, flags);
  if (styles !== undefined && editing !== undefined)
    throw new LockstepError(
      'usage',
      '--from cannot be combined with --path, --mix or --truncation: drop one of them.',
    );
  const isPlain = styles === undefined && editing === undefined;
  const pictureClass = named ?? (isPlain ? defaultCondition(recipe) : undefined);
  return {
    noun: 'images',
    request: { count, pictureClass, styling: styles?.styling, ...editing?.request },
    suffix: joinSuffix(slugify(flags.prompt ?? flags.class ?? ''), styles?.suffix, editing?.suffix),
    files: (values) => (styles?.files ?? imageFiles)(values, layout),
  };
}
