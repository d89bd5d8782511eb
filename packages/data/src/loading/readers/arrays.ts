/** Files of arrays, each of which holds a field of many samples, and data modules. */
import { inferArrays } from '../../arrays/infer-arrays.ts';
import type { ArraysSpec } from '../../specs/arrays.ts';
import { encodedAs } from '../../specs/rows.ts';
import { selected } from '../apply-spec.ts';
import { openArrays } from '../array-formats.ts';
import { filesOfSplit, type FoundSplits, refuseOtherFormat, splitOnDisk } from '../found.ts';
import type { Reader } from '../reader.ts';

export const arrayReader: Reader<ArraysSpec, FoundSplits> = {
  infer: async ({ train }, { encoding }) => ({
    ...inferArrays(train.paths),
    ...encodedAs(encoding),
  }),
  async open(spec, plan) {
    const split = splitOnDisk(plan);
    const files = filesOfSplit(plan.found, split);
    const { format, paths } = files;
    if (format === 'table' || format === 'text') refuseOtherFormat(plan.found, files);
    return { ...selected(await openArrays(spec, format, files, split), plan), paths };
  },
};
