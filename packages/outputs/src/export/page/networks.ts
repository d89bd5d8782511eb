/** networks.js of an export: loads the networks that have layers which TensorFlow.js lacks. */
import { buildTrained } from '@lockstep/models/core';
import type { LayersModel, Tf } from '@lockstep/shared';
import type { ExportedRun } from '../exported-run.ts';
import { fetchFile } from './fetch-file.ts';
import { recipeOf } from './recipe.ts';

const addressOf = (path: string): string => new URL(path, import.meta.url).href;

/**
 * Builds a network with the caller's TensorFlow.js, and gives it the exported weights.
 *
 * @public The user's code imports it from an export's folder.
 */
export async function loadNetwork(tf: Tf, name: string): Promise<LayersModel> {
  const run = (await (await fetchFile(addressOf('export.json'))).json()) as ExportedRun;
  const path = run.networks[name];
  if (path === undefined)
    throw new Error(`There is no network '${name}', only ${Object.keys(run.networks).join(', ')}.`);
  const { weightData, weightSpecs } = await tf.io.http(addressOf(path), { fetchFunc: fetchFile })
    .load!();
  const { networks } = await recipeOf(tf, run);
  return buildTrained(tf, networks[name]!, tf.io.decodeWeights(weightData!, weightSpecs!));
}
