/**
 * Normal noise that a GPU makes of uniform numbers. For noise as large as an image, the logarithms and sines would be a third of the host's
 * time. The random words are those of a CPU, and so is the noise, but for its last bits.
 */
import { elementCount, type Recipe, type Tensor, type Tf } from '@lockstep/shared';
import type { Accelerator } from '@lockstep/tensorflow';

/** Fewest numbers in a sample's noise for which the GPU is faster: it takes a dozen launches. */
const shortestRow = 1024;

export type DeviceNoise = ReturnType<typeof createDeviceNoise>;

export function createDeviceNoise(tf: Tf, accelerator: Accelerator, { inputs }: Pick<Recipe, 'inputs'>) {
  const { run, close } = accelerator.compile(({ inputs: { uniforms } }) => [boxMuller(tf, uniforms!)]);
  return {
    /** The recipe's inputs that the host draws as uniform numbers. They come in pairs, which must not span two samples. */
    names: Object.keys(inputs).filter((name) => {
      const length = elementCount(inputs[name]!.shape);
      return inputs[name]!.distribution === 'normal' && length >= shortestRow && length % 2 === 0;
    }),
    /** Call it inside `tf.tidy`. */
    normalsOf: (uniforms: Tensor): Tensor => run({ weights: {}, inputs: { uniforms } })[0]!,
    close,
  };
}

/** As `assembly/normals.ts` of the shared package, in float32: each pair of numbers in [0, 1) becomes a pair of normals. */
function boxMuller(tf: Tf, uniforms: Tensor): Tensor {
  const [first, second] = tf.split(tf.reshape(uniforms, [-1, 2]), 2, 1) as [Tensor, Tensor];
  const radius = tf.sqrt(tf.mul(tf.log(tf.add(first, 2 ** -24)), -2));
  const angle = tf.mul(second, 2 * Math.PI);
  return tf.reshape(tf.mul(radius, tf.concat([tf.cos(angle), tf.sin(angle)], 1)), uniforms.shape);
}
