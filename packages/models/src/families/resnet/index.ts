/** Pretrained ResNets as frozen bases, and a classifier on their features. */
import type { RecipeFunction } from '@lockstep/shared';
import type { Family } from '../family.ts';
import { resnetClassifier } from './resnet-classifier.ts';

// Its settings have fixed types, and `RecipeFunction` takes any.
export const resnets: Family = {
  recipes: { 'resnet-classifier': resnetClassifier as unknown as RecipeFunction },
};
