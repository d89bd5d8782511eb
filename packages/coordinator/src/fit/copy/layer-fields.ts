/** Which fields of a layer its copy needs. */
import { isOwnClass, type Layer, trainingFields } from '@lockstep/models/core';
import type { Tf } from '@lockstep/shared';

/** The fields that record how a layer was made and used. A copy keeps records of its own. */
const records = new Set(
  'id name inboundNodes outboundNodes _refCount fastWeightInitDuringBuild'.split(' '),
);
/** The fields of a model that follow from its graph, from which its copy is made. */
const ofGraph = new Set(
  [
    'containerNodes inputs outputs layers layersByDepth nodesByDepth internalContainerRefs',
    'inputLayers inputLayersNodeIndices inputLayersTensorIndices inputNames internalInputShapes',
    'outputLayers outputLayersNodeIndices outputLayersTensorIndices outputNames internalOutputShapes',
    'feedInputShapes feedInputNames feedOutputNames _built',
  ].flatMap((line) => line.split(' ')),
);
/** What recurrent layers and their cells keep of their last call. */
const ofLastCall = new Set(
  'states_ keptStates stateSpec dropoutMask recurrentDropoutMask'.split(' '),
);

/** The fields that each call of a layer overwrites, with the values that its copy starts with. */
export const scratchFields = new WeakMap<object, Readonly<Record<string, null | undefined>>>();

/** Whether a field still has the value that every new layer has, and so its copy too. */
function isAsInNewLayer(blank: object, layer: Layer, name: string): boolean {
  if (!Object.hasOwn(blank, name)) return false;
  const [initial, value] = [blank, layer].map((each): unknown => Reflect.get(each, name));
  const areEmpty = [initial, value].every((each) => Array.isArray(each) && each.length === 0);
  return initial === value || areEmpty;
}

/** Lists the fields that a layer's copy gets. */
export function fieldsOfLayer(tf: Tf, layer: Layer): string[] {
  const isModel = layer instanceof tf.LayersModel;
  const isRecurrent = layer instanceof tf.RNN || layer instanceof tf.layers.RNNCell;
  const blank = Reflect.construct(tf.layers.Layer, [{ name: 'blank' }]) as object;
  return Object.getOwnPropertyNames(layer).filter(
    (name) =>
      !records.has(name) &&
      !(isModel && (ofGraph.has(name) || trainingFields.includes(name))) &&
      !(isRecurrent && ofLastCall.has(name)) &&
      !isAsInNewLayer(blank, layer, name),
  );
}

/**
 * Whether a field has only served to give a layer its first weights. It is not sent, so that models
 * which differ only in the seeds of their initializers share their compiled code.
 */
export function isSpent(tf: Tf, layer: Layer, name: string, value: unknown): boolean {
  if (!layer.built) return false;
  const Initializer = Object.getPrototypeOf(tf.initializers.zeros().constructor) as Function;
  return (
    name === 'initialWeights' || (value instanceof Initializer && !isOwnClass(layer.constructor))
  );
}
