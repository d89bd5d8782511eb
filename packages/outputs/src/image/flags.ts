import { resnetBase } from '@lockstep/models/core';
import { filePath, type OptionTable, whole } from '@lockstep/shared';
import { classFlag, editingFlags, promptFlag } from '../common/flags.ts';
import { styleFlags } from './styles.ts';

export const sampleFlags = { ...classFlag, ...promptFlag, ...styleFlags, ...editingFlags } as const;

/** The first of these that a model was not trained against scores it. */
export const defaultFeatures = [resnetBase().from!, 'hf:timm/resnet50.a1_in1k'] as const;

export const evaluateFlags = {
  test: {
    default: 10_000,
    describe: 'Most images of the test split to compare with',
    check: whole(1, 1_000_000),
  },
  features: {
    defaultDescription: `${defaultFeatures[0]}, ${defaultFeatures[1]} for a model that was trained against that, or none with --classifier`,
    describe:
      'Pretrained ResNet for FID, KID, precision and recall: hf:OWNER/NAME, a folder, or none',
    placeholder: 'PLACE',
    check: filePath,
  },
  classifier: {
    defaultDescription: 'no such scores',
    describe:
      'Run directory of a classifier, for FID-like scores in its features (--recipe classifier trains one for MNIST)',
    check: filePath,
  },
} as const satisfies OptionTable;
