/** `coordinator sample` for images. */
import {
  defaultCondition,
  generatedClasses,
  gridColumns,
  LockstepError,
  msg,
  option,
} from '@lockstep/shared';
import { logClassesLeftOut } from '../common/class-coverage.ts';
import { readCondition } from '../common/condition.ts';
import { joinSuffix, slugify } from '../common/file-names.ts';
import { checkSampleFlags } from '../common/flags.ts';
import type { SamplingContext, SamplingPlan, TypedFlags } from '../common/output-kind.ts';
import { planEditing } from './editing.ts';
import { imageFiles, splitImages } from './files.ts';
import { sampleFlags } from './flags.ts';
import { imageLayout } from './layout.ts';
import { planStyles } from './styles.ts';

/** A row of images for each class, within bounds: a diffusion model takes long for each image. */
const defaultCount = (classes: number): number =>
  Math.min(128, Math.max(64, classes * gridColumns));

export async function planImages(
  context: SamplingContext,
  flags: TypedFlags<typeof sampleFlags>,
): Promise<SamplingPlan> {
  const { model, log } = context;
  const { recipe } = model;
  const styles = planStyles(recipe, flags);
  const named = readCondition(recipe, flags, log, model);
  checkSampleFlags(flags, Object.keys(sampleFlags), recipe, 'images');
  const editing = await planEditing(model, flags);
  if (styles !== undefined && editing !== undefined)
    throw new LockstepError(
      'usage',
      msg`${option('from')} cannot be combined with ${option('path')}, ${option('mix')} or ${option('truncation')}: drop one of them.`,
    );
  const isPlain = styles === undefined && editing === undefined;
  const pictureClass = named ?? (isPlain ? defaultCondition(recipe) : undefined);
  const rows = pictureClass === undefined ? generatedClasses(recipe).length : 0;
  const { count = styles?.count ?? defaultCount(rows) } = flags;
  const layout = imageLayout(model, count);
  const request = { count, pictureClass, styling: styles?.styling, ...editing?.request };
  logClassesLeftOut(context, request);
  return {
    noun: 'images',
    request,
    suffix: joinSuffix(slugify(flags.prompt ?? flags.class ?? ''), styles?.suffix, editing?.suffix),
    files: (values) => (styles?.files ?? imageFiles)(values, layout),
    images: (values) => splitImages(values, layout),
  };
}
