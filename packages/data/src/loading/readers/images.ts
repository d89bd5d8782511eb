/** Images, and .npy files of which each holds one sample. */
import type { Dataset } from '../../common/dataset.ts';
import { type ImageSets, openImages } from '../../images/image-dataset.ts';
import { inferImages } from '../../images/infer-images.ts';
import { openSampleArrays } from '../../images/sample-arrays.ts';
import type { SampleSet } from '../../layouts/sample-set.ts';
import type { ImagesSpec } from '../../specs/images.ts';
import { selected } from '../apply-spec.ts';
import { type DataPlan, type FoundSamples, refuseTestSplit, splitOnDisk } from '../found.ts';
import type { Reader } from '../reader.ts';

export const imageReader: Reader<ImagesSpec, FoundSamples> = {
  infer: async (found, request, listings) => inferImages(found, request, listings),
  open(spec, plan) {
    const { files } = plan.spec;
    const excluded = 'selection' in files ? files.selection.exclude : undefined;
    const sets = plan.found as FoundSamples & ImageSets;
    const request = { recipe: plan.recipe, isPrivate: plan.spec.isPrivate };
    return openSamples(plan, (set) => openImages(spec, set, sets, request, excluded));
  },
};

export const sampleArrayReader: Reader<{ kind: 'sample-arrays' }, FoundSamples> = {
  infer: async () => ({ kind: 'sample-arrays' }),
  open: (_, plan) => openSamples(plan, async (set) => openSampleArrays(set)),
};

async function openSamples(
  plan: DataPlan<FoundSamples>,
  open: (set: SampleSet) => Promise<Dataset>,
): Promise<Dataset> {
  const set = plan.found[splitOnDisk(plan)] ?? refuseTestSplit(plan);
  const groups = set.groups && { keys: set.groups, classes: set.labels?.numbers };
  return {
    ...selected({ ...(await open(set)), groups }, plan),
    paths: plan.found.train.files.map(({ path }) => path),
  };
}
