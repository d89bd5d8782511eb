/**
 * The three networks of the recipe `video`. All are dense, which a CPU computes several times as
 * fast as convolutions of the same size.
 */
import type { LayersModel, Tf } from '@lockstep/shared';
import type { Features } from '../../layers/chain.ts';

/** The sizes that the data and the settings have decided. */
export interface Sizes {
  readonly frames: number;
  /** The pixels of one frame. */
  readonly rows: number;
  readonly columns: number;
  readonly channels: number;
  readonly classes: number;
  readonly code: number;
  readonly width: number;
  /** Whether a frame's state has the position of its subject. */
  readonly follows: boolean;
  readonly drawingSteps: number;
  readonly temperature: number;
}

/** The flow gets its time as the sines and cosines of so many frequencies. */
export const waveCount = 8;

function layersOf({ layers }: Tf) {
  const dense = (
    name: string,
    input: Features,
    units: number,
    kernelInitializer: 'leCunNormal' | 'zeros' = 'leCunNormal',
  ): Features => layers.dense({ name, units, kernelInitializer }).apply(input) as Features;
  const swish = (name: string, input: Features, units: number): Features =>
    layers
      .dense({ name, units, activation: 'swish', kernelInitializer: 'heNormal' })
      .apply(input) as Features;
  const norm = (name: string, input: Features): Features =>
    layers.layerNormalization({ name }).apply(input) as Features;
  const add = (name: string, ...terms: Features[]): Features =>
    layers.add({ name }).apply(terms) as Features;
  const join = (name: string, ...parts: Features[]): Features =>
    layers.concatenate({ name }).apply(parts) as Features;
  const reshape = (name: string, input: Features, ...targetShape: number[]): Features =>
    layers.reshape({ name, targetShape }).apply(input) as Features;
  /**
   * Residual blocks with gated units (Shazeer 2020, arXiv:2002.05202). Their products combine what
   * is shown with where it is.
   */
  const blocks = (name: string, input: Features, count: number): Features => {
    const units = input.shape.at(-1)!;
    let features = input;
    for (let index = 1; index <= count; index += 1) {
      const block = `${name}${index}`;
      const normal = norm(`${block}-norm`, features);
      const factors = [
        swish(`${block}-gate`, normal, units),
        dense(`${block}-value`, normal, units),
      ];
      const product = layers.multiply({ name: `${block}-product` }).apply(factors) as Features;
      features = add(`${block}-sum`, features, dense(`${block}-out`, product, units, 'zeros'));
    }
    return norm(`${name}-norm`, features);
  };
  return { dense, swish, add, join, reshape, blocks };
}

/** From a frame without its mean, and that mean, to its code. */
export function encoderNetwork(
  tf: Tf,
  { rows, columns, channels, code, width }: Sizes,
): LayersModel {
  const { dense, add, blocks } = layersOf(tf);
  const frame = tf.input({ name: 'frame', shape: [rows * columns * channels] });
  const mean = tf.input({ name: 'mean', shape: [1] });
  const features = add('both', dense('pixels', frame, width), dense('brightness', mean, width));
  return tf.model({
    name: 'encoder',
    inputs: [frame, mean],
    outputs: dense('code', blocks('block', features, 1), code),
  });
}

/** From a code to the levels of its frame. */
export function decoderNetwork(
  tf: Tf,
  { rows, columns, channels, code, width }: Sizes,
): LayersModel {
  const { dense, swish, blocks } = layersOf(tf);
  const input = tf.input({ name: 'code', shape: [code] });
  const features = swish('parts', blocks('block', dense('first', input, width), 2), 2 * width);
  // Small weights, since the decoder would need many steps to unlearn the grain of usual ones.
  const kernelInitializer = tf.initializers.randomNormal({ stddev: 1e-3 });
  const levels = tf.layers
    .dense({ name: 'levels', units: rows * columns * channels, kernelInitializer })
    .apply(features) as Features;
  return tf.model({ name: 'decoder', inputs: input, outputs: levels });
}

/**
 * The velocity of the states. For the codes, the first half reads the whole clip, and the second
 * works on each frame, with the same weights for all. A subject's path has layers of its own:
 * beside the codes, its two numbers a frame would hardly be learned.
 */
export function flowNetwork(tf: Tf, { frames, classes, code, width, follows }: Sizes): LayersModel {
  const { dense, add, join, reshape, blocks } = layersOf(tf);
  const [ofClip, ofFrame, ofNote] = [1.5, 0.5, 0.25].map((share) => Math.ceil(share * width)) as [
    number,
    number,
    number,
  ];
  const condition = tf.input({ name: 'condition', shape: [2 * waveCount + classes] });
  /**
   * For each frame: its `length` numbers if they are noisy, the same if they are given, and whether
   * they are.
   */
  const inputOf = (name: string, length: number): Features =>
    tf.input({ name, shape: [frames, 2 * length + 1] });
  const read = (name: string, input: Features, units: number): Features => {
    const all = join(
      `${name}-all`,
      reshape(`${name}-flat`, input, frames * input.shape[2]!),
      condition,
    );
    return blocks(name, dense(`${name}-first`, all, units), 3);
  };
  const states = inputOf('states', code + (follows ? 2 : 0));
  const clip = read('clip', states, ofClip);
  const notes = reshape('note-of-each', dense('notes', clip, frames * ofNote), frames, ofNote);
  const common = reshape(
    'common-to-all',
    dense('common', join('clip-and-condition', clip, condition), ofFrame),
    1,
    ofFrame,
  );
  const each = add('each', dense('own', join('state-and-note', states, notes), ofFrame), common);
  const ofCodes = dense('code-velocity', blocks('frame', each, 2), code, 'zeros');
  if (!follows) return tf.model({ name: 'flow', inputs: [states, condition], outputs: ofCodes });
  const path = inputOf('positions', 2);
  const ofPath = reshape(
    'path-of-each',
    dense('path-velocity', read('path', path, ofFrame), 2 * frames, 'zeros'),
    frames,
    2,
  );
  return tf.model({
    name: 'flow',
    inputs: [states, condition, path],
    outputs: join('velocity', ofCodes, ofPath),
  });
}
