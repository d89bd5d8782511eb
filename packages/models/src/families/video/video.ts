/**
 * Generates short clips, continues them, and fills in missing frames and holes. It is a latent flow
 * model in two parts, which train together:
 *
 * - An autoencoder turns each frame into a short code and back. It alone sees pixels, so frames are
 *   as clean as its reconstructions.
 * - A flow leads from noise to the codes of all frames at once (Lipman et al. 2022,
 *   arXiv:2210.02747). In training some frames are given to it, the first ones or any, so the same
 *   network predicts and interpolates (Voleti et al. 2022, arXiv:2205.09853).
 *
 * If a subject travels over a plain ground, the autoencoder sees it centred, and its position is
 * generated beside its code.
 */
import { defineRecipe, type RealSpec, type Recipe, type Tensor, type Tf } from '@lockstep/shared';
import { flowLoss, predictionErrors, reconstructionLoss, repeats } from './losses.ts';
import { type Model, modelOf, type Networks } from './model.ts';
import { decoderNetwork, encoderNetwork, flowNetwork, type Sizes } from './networks.ts';
import { edited, generated } from './sampling.ts';

/**
 * About how many clips both parts read in all epochs together. With a third of them, sprites
 * flicker.
 */
const clipsRead = 384_000;
/** The most epochs of a run. With more, the networks learn the training clips by heart. */
const mostEpochs = 1000;

const defaults = {
  /** Number of frames of a clip. */
  frames: 8,
  /** The longer side of a frame, in pixels. */
  side: 32,
  /** About how many frames a second are read of files that have more. */
  fps: 10,
  /**
   * For sprite sheets, the size of a frame, such as 64x64. `auto`: found from the gaps between the
   * sprites.
   */
  cell: 'auto',
  /**
   * Whether the model follows a subject over a plain ground: `true`, `false`, or `auto` if most
   * videos have one.
   */
  follow: 'auto',
  /** Length of the code of a frame. */
  code: 32,
  /** Number of units of the hidden layers, or twice the levels of a frame if that is less. */
  width: 256,
  /** Number of steps from noise to a clip. */
  drawingSteps: 24,
  /**
   * Deviation of the noise that sampling begins with. 1 makes clips as varied as the model can,
   * less makes them more typical.
   */
  temperature: 0.8,
};

/** A tall image, with its frames one below the other. */
type ClipSpec = RealSpec & {
  readonly medium?: { readonly frames: number; readonly follows: boolean };
};

export const video = defineRecipe<typeof defaults>(
  ({ data, samples, settings }): Recipe => {
    const { label } = data;
    checkSettings(settings);
    // Without data, as when its settings are listed, a recipe is given no clips.
    const clip = (data['clip'] ?? { shape: [16, 4, 1] }) as ClipSpec;
    const { frames, follows } = clip.medium ?? { frames: 4, follows: true };
    const [tall, columns, channels] = clip.shape as [number, number, number];
    const width = Math.min(settings.width, (2 * tall * columns * channels) / frames);
    const sizes: Sizes = {
      ...settings,
      width,
      frames,
      rows: tall / frames,
      columns,
      channels,
      classes: label.classes,
      follows,
    };
    const model = (tf: Tf, networks: Networks): Model => modelOf(tf, networks, sizes);
    const asImages = (tf: Tf, clips: Tensor): Tensor => tf.reshape(clips, [-1, ...clip.shape]);
    const state = [frames, settings.code + (follows ? 2 : 0)];
    const epochs = Math.min(mostEpochs, Math.ceil(clipsRead / samples));
    const schedule = { kind: 'cosine', warmupSteps: 50, to: 0.01 } as const;
    const optimizer = {
      kind: 'adam',
      learningRate: 2e-3,
      beta2: 0.99,
      clipNorm: 1,
      schedule,
    } as const;
    return defineRecipe({
      name: 'video',
      batchSize: 32,
      epochs,
      onGpu: { batchSize: 256, epochs: 8 * epochs },
      ...(label.classes === 1 && { gridRows: 2 }),
      data: { clip: { ...clip, range: [0, 1] }, label },
      inputs: {
        noise: { shape: state, distribution: 'normal' },
        jitter: { shape: [frames, settings.code], distribution: 'normal' },
        noises: { shape: [repeats, ...state], distribution: 'normal' },
        /** For each of `noises`: the time of the flow, and which frames are given. */
        dice: { shape: [repeats, 3 + frames], distribution: 'uniform' },
      },
      networks: {
        encoder: (tf) => encoderNetwork(tf, sizes),
        decoder: (tf) => decoderNetwork(tf, sizes),
        flow: (tf) => flowNetwork(tf, sizes),
      },
      phases: [
        {
          name: 'frames',
          updates: ['encoder', 'decoder'],
          inputs: ['clip', 'jitter', 'step'],
          loss: ({ tf, networks, clip, jitter, step }) =>
            reconstructionLoss(tf, model(tf, networks), clip, jitter, step),
        },
        {
          name: 'motion',
          updates: 'flow',
          inputs: ['clip', 'label', 'noises', 'dice'],
          loss: ({ tf, networks, clip, label, noises, dice }) =>
            flowLoss(tf, model(tf, networks), clip, label, noises, dice),
        },
      ],
      evaluations: [
        {
          name: 'test',
          inputs: ['clip', 'label', 'noise'],
          metrics: ({ tf, networks, clip, label, noise }) =>
            predictionErrors(tf, model(tf, networks), clip, label, noise),
        },
      ],
      optimizers: { encoder: optimizer, decoder: optimizer, flow: optimizer },
      conditionedOn: 'label',
      generate: ({ tf, networks, noise, label }) =>
        asImages(tf, generated(tf, model(tf, networks), noise, label)),
      edit: ({ tf, networks, noise, label }, source) =>
        asImages(tf, edited(tf, model(tf, networks), noise, label, source)),
    });
  },
  defaults,
  { medium: 'video' },
);

function checkSettings({ drawingSteps, temperature }: typeof defaults): void {
  if (!(Number.isInteger(drawingSteps) && drawingSteps > 0))
    throw new Error(`drawingSteps must be a whole number of at least 1, not ${drawingSteps}`);
  if (!(temperature >= 0)) throw new Error(`temperature must be at least 0, not ${temperature}`);
}
