/**
 * The table of translations: for a kernel of TF.js, by its name, the nodes of ONNX that compute it.
 *
 * To add one, write its entry in the file of its kind. `test/onnx/operations.test.ts` then compares
 * it with TF.js in ONNX Runtime, on the random calls of `test/numerics/operations.ts`, and fails if
 * none of these reaches it.
 */
import type { Translations } from './call.ts';
import { elementwise } from './elementwise.ts';
import { images } from './images.ts';
import { products } from './products.ts';
import { reductions } from './reductions.ts';
import { shapes } from './shapes.ts';

export const translations: Translations = {
  ...elementwise,
  ...reductions,
  ...shapes,
  ...products,
  ...images,
};
