/** Which fields of a layer its copy needs. */
import { isOwnClass, type Layer } from '@lockstep/models/core';
import type { LayersModel, Tf } from '@lockstep/shared';

/** They record how a layer was made and used. A copy keeps records of its own. */
const records = new Set(
  'id name inboundNodes outboundNodes _refCount _callHook _addedWeightNames initialWeights fastWeightInitDuringBuild'.split(
    ' ',
  ),
);
/** What recurrent layers and their cells keep of their last call. */
const ofLastCall = new Set(
  'states_ keptStates stateSpec dropoutMask recurrentDropoutMask'.split(' '),
);
const ofSequential = new Set(['model', '_updatable', 'stopTraining_', 'history', 'loss']);

/** The fields that each call of a layer overwrites, with the values that its copy starts with. */
export const scratchFields = new WeakMap<object, Readonly<Record<string, null | undefined>>>();

/** Whether a field still has the value that every new layer has, and so its copy too. */
function isAsInNewLayer(blank: object, layer: Layer, name: string): boolean {
  const [initial, value] = [blank, layer].map((each): unknown => Reflect.get(each, name));
  const areEmpty = [initial, value].every((each) => Array.isArray(each) && each.length === 0);
  return name in blank && (initial === value || areEmpty);
}

/** `compiled`: a model that has all the fields which TensorFlow.js gives to models. */
export function fieldsOfLayer(tf: Tf, layer: Layer, compiled: LayersModel): string[] {
  const names = Object.keys(layer).filter((name) => !records.has(name));
  const isOwn = isOwnClass(layer.constructor);
  // A model is made anew from its graph.
  if (layer instanceof tf.LayersModel) {
    const isAdded = (name: string): boolean =>
      isOwn && layer !== compiled && !(name in compiled) && !ofSequential.has(name);
    return names.filter((name) => name === 'trainable_' || isAdded(name));
  }
  const isRecurrent = layer instanceof tf.RNN || layer instanceof tf.layers.RNNCell;
  // Models that differ only in the seeds of their initializers share their compiled code.
  const Initializer = Object.getPrototypeOf(tf.initializers.zeros().constructor) as Function;
  const isInitializer = (name: string): boolean =>
    !isOwn && layer.built && Reflect.get(layer, name) instanceof Initializer;
  const blank = Reflect.construct(tf.layers.Layer, [{ name: 'blank' }]) as object;
  return names.filter(
    (name) =>
      !(isRecurrent && ofLastCall.has(name)) &&
      !isInitializer(name) &&
      !isAsInNewLayer(blank, layer, name),
  );
}
