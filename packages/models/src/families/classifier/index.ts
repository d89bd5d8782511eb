/** Classifiers of images. */
import type { Family } from '../family.ts';
import { classifier } from './classifier.ts';
import { smallClassifier } from './small-classifier.ts';

export const classifiers: Family = { recipes: { classifier, 'small-classifier': smallClassifier } };
