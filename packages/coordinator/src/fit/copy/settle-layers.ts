/**
 * Calls the script's own layers once before a model is first described, since a first call may build
 * inner layers and fill caches. So a restarted script finds the same description.
 */
import {
  allLayers,
  type Layer,
  layerSettings,
  listedWeights,
  weightsInOrder,
} from '@lockstep/models/core';
import { type LayersModel, optimizeLater, type Tf } from '@lockstep/shared';
import { withCompiledKernels } from '@lockstep/tensorflow';
import { isLarge } from '../script/check-budget.ts';
import { scratchFields } from './layer-fields.ts';
import { warnOnce } from '../script/notices.ts';
import { layerProbes, type Probe, runProbe } from './probes.ts';
import { trainedWeights } from '../script/script-tf.ts';

const settled = new WeakSet<object>();

export function settleLayers(tf: Tf, model: LayersModel): void {
  if (settled.has(model)) return;
  settled.add(model);
  const probes = layerProbes(tf, model);
  if (probes.length === 0) return;
  const inputs = model.inputs.map(({ shape }) => ({
    shape: shape.slice(1).map((size) => size ?? 1),
  }));
  // The checks run the compiler once, and optimizing it would take longer than they do.
  if (isLarge(model, inputs)) optimizeLater();
  withCompiledKernels(tf, () => {
    for (const [layer, probe] of probes) findScratchFields(tf, layer, probe);
  });
  const known = new Set([...listedWeights(model), ...trainedWeights(model)]);
  const unlisted = weightsInOrder(model).find((weight) => weight.trainable && !known.has(weight));
  if (unlisted !== undefined)
    warnOnce(
      `The weight '${unlisted.originalName}' is not trained, as with model.fit, since the layer that holds it does not list it. To train it, build the inner layer in build(), and add its weights to this.trainableWeights.`,
    );
}

/**
 * Finds the fields that a layer overwrites in each call with something about its input, such as its
 * shape. Their values would make the model's description depend on the last batch. It calls the layer
 * on made-up batches of 2 samples, of 3, and on the first batch again, and compares each field by its
 * contents after each call. If the first call has changed no field at all, it stops there.
 *
 * A field of the layer or of an inner one is scratch if it is equal after the first and the third call,
 * and different after the second. `scratchFields` gets each layer that has any, with the values that
 * its copy starts with: null for a field that was null before the calls, and otherwise undefined.
 *
 * Invariant: state that builds up over calls, or a cache that is filled once, is never scratch.
 *
 * Example: with this `call`, and `rows` null at first, the layer gets `{ rows: null, shape: undefined }`.
 *
 *     this.rows = x.shape[0];     2, 3, 2: scratch
 *     this.shape = x.shape;       [2, 4], [3, 4], [2, 4]: scratch
 *     this.width = x.shape[1];    4, 4, 4: copied as it is
 *     this.calls += 1;            1, 2, 3: copied as it is
 */
function findScratchFields(tf: Tf, layer: Layer, probe: Probe): void {
  const layers = [layer, ...allLayers(layer)];
  const describe = () => layerSettings(layer, { layers });
  function describeAfterCall(samples: number) {
    runProbe(tf, probe, samples);
    return describe();
  }
  const values = layers.map((each) => new Map(Object.entries(each)));
  const before = describe();
  const first = describeAfterCall(2);
  if (JSON.stringify(before) === JSON.stringify(first)) return;
  const other = describeAfterCall(3);
  const again = describeAfterCall(2);
  for (const [index, each] of layers.entries()) {
    const isScratch = (name: string): boolean =>
      first[index]![name] === again[index]![name] && first[index]![name] !== other[index]![name];
    const names = Object.keys(each).filter(isScratch);
    const initial = names.map((name) => [
      name,
      values[index]!.get(name) === null ? null : undefined,
    ]);
    if (names.length > 0) scratchFields.set(each, Object.fromEntries(initial));
  }
}
