import {
  type BaseSpec,
  type BaseWeight,
  type BaseWeights,
  LockstepError,
  type RunBase,
} from '@lockstep/shared';
import { tensorsOfBase } from './base-files.ts';
import { readValues } from './base-tensors.ts';

/**
 * Reads all weights of a base as float32, and converts them as the recipe says. Throws
 * `init-invalid` if it cannot use them.
 *
 * @example
 * const base = await describeBase('hf:timm/resnet18.a1_in1k', say);
 * const weights = await readBaseWeights('resnet', base, resnetBase());
 */
export async function readBaseWeights(
  name: string,
  { files }: RunBase,
  { convert, rename, bits }: BaseSpec = {},
): Promise<BaseWeights> {
  const published: Record<string, BaseWeight> = {};
  for (const each of await tensorsOfBase(
    files.map(({ path }) => path),
    rename,
  ))
    published[each.name] = { shape: each.shape, values: await readValues(each, bits?.(each.name)) };
  try {
    return convert?.(published) ?? published;
  } catch (cause) {
    const problem = cause instanceof Error ? cause.message : String(cause);
    throw new LockstepError(
      'init-invalid',
      `The base model '${name}' cannot be used: ${problem}.`,
      {
        cause,
      },
    );
  }
}
