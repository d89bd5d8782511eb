/**
 * A trained model in a browser: the functions of the recipe with the exported networks. It runs on
 * TF.js's WebAssembly backend with the worker's repairs, so that it draws what a worker draws;
 * where that fails, on plain JavaScript, slowly.
 */
import {
  type Apply,
  conditionOf,
  conditionRows,
  type DataClass,
  generatedClasses,
  gridColumns,
  listClasses,
  pictureGenerator,
  type Recipe,
  type RecipeArguments,
  splitRows,
  type Wanted,
} from '@lockstep/shared';
import * as tf from '@tensorflow/tfjs';
import { setWasmPaths } from '@tensorflow/tfjs-backend-wasm';
import { repairKernels, useRepairs } from '@lockstep/tensorflow';
import {
  applyOf,
  buildTrained,
  composeAttention,
  composeLayerNormalization,
  createInputTensors,
  declareClass,
  loadOnDemand,
  type NetworkBuilder,
  registerLayers,
  watchPositions,
} from '@lockstep/models/core';
import type { ExportedRun } from '../exported-run.ts';
import { fetchFile } from './fetch-file.ts';
import type { Latent } from './latent.ts';
import { drawStyledWith } from './styles.ts';

// In a browser, the classes of TF.js look like a user's. No recipe has registered one of its own yet.
for (const [type] of Object.values(tf.serialization.SerializationMap.getMap().classNameMap))
  declareClass(type.prototype as object, type.className);

export type Model = Awaited<ReturnType<typeof loadModel>>;

/**
 * The classes that can be drawn: those of `conditionedOn`, or one for each row of a grid if a field
 * has as many.
 */
export function classesOf(recipe: Recipe, given?: RecipeArguments): DataClass[] {
  const { classes, captions } = conditionOf(recipe);
  if (captions !== undefined || classes?.classes === 1) return [];
  if (classes !== undefined) return generatedClasses(recipe, given);
  const { data = {}, gridRows = 0 } = recipe;
  return Object.values(data).some((field) => 'classes' in field && field.classes === gridRows)
    ? listClasses({ classes: gridRows })
    : [];
}

export async function loadModel(recipe: Recipe, { networks: paths }: ExportedRun, latent: Latent) {
  const { backend, made } = await withNetworks(recipe, paths, (networks) => {
    const draw = drawWith(recipe, networks, latent);
    draw([latent.vectorOf(0)], 0);
    return { draw, drawStyled: recipe.styles && drawStyledWith(recipe, networks, latent) };
  });
  return { backend, ...made };
}

/** Calls `make` with the exported networks on the first backend on which it does not fail. */
export async function withNetworks<T>(
  recipe: Recipe,
  paths: ExportedRun['networks'],
  make: (networks: Readonly<Record<string, Apply>>) => T,
): Promise<{ readonly backend: string; readonly made: T }> {
  setWasmPaths('./');
  // Threads would need headers that a plain web server does not send.
  tf.env().set('WASM_HAS_MULTITHREAD_SUPPORT', false);
  repairKernels(tf);
  useRepairs(tf);
  registerLayers(tf);
  let fault: unknown;
  for (const backend of ['wasm', 'cpu']) {
    try {
      if (!(await tf.setBackend(backend))) continue;
      const load = (name: string): Promise<Apply> =>
        loadNetwork(recipe.networks[name]!, paths[name]!);
      const made = await loadOnDemand(Object.keys(paths), load)(make);
      return { backend, made };
    } catch (error) {
      fault = error;
    }
  }
  throw fault instanceof Error
    ? fault
    : new Error(
        'TensorFlow.js cannot start in this browser, neither on WebAssembly nor on plain JavaScript',
      );
}

async function loadNetwork(build: NetworkBuilder, path: string): Promise<Apply> {
  const { weightData, weightSpecs } = await tf.io.http(path, { fetchFunc: fetchFile }).load!();
  const model = await buildTrained(tf, build, tf.io.decodeWeights(weightData!, weightSpecs!));
  for (const layer of model.layers) {
    composeAttention(tf, layer);
    composeLayerNormalization(tf, layer);
    watchPositions(layer);
  }
  return applyOf(tf, model);
}

function drawWith(recipe: Recipe, networks: Readonly<Record<string, Apply>>, latent: Latent) {
  // If the row of the grid decides the class, one row is drawn at a time, after the rows of the
  // classes before it.
  const hasClasses = recipe.conditionedOn === undefined && classesOf(recipe).length > 0;
  const tensorsOf = createInputTensors(tf, recipe);
  return (vectors: readonly Float32Array[], wanted: Wanted): Float32Array[] => {
    const before = hasClasses
      ? Array<Float32Array>(Number(wanted) * gridColumns).fill(vectors[0]!)
      : [];
    const portion = hasClasses ? gridColumns : vectors.length;
    const images: Float32Array[] = [];
    for (let start = 0; start < vectors.length; start += portion) {
      const rows = latent.rowsOf([...before, ...vectors.slice(start, start + portion)]);
      const count = before.length + Math.min(portion, vectors.length - start);
      const values = tf.tidy(() => {
        const inputs = tensorsOf({ ...rows, ...conditionRows(recipe, 0, count, wanted) }, count);
        return pictureGenerator(recipe)!({
          tf,
          networks,
          ...inputs,
        } as never).dataSync<'float32'>();
      });
      images.push(...splitRows(values.slice(), count).slice(before.length));
    }
    return images;
  };
}
