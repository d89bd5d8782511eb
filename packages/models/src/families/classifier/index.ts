/** Classifiers of images. */
import type { Family } from '../family.ts';
import { classifier } from './classifier.ts';

export const classifiers: Family = { recipes: { classifier } };
