/** A run that gives every panel of the dashboards something to show. */

export const settings = [
  '--workers',
  '4',
  '--shards',
  '4',
  '--batch-size',
  '16',
  '--steps',
  '1000000',
  '--grid-every',
  '0',
  '--checkpoint-every',
  '20',
  '--evaluate-every',
  '50',
];

/**
 * Matches questions that may have no answer: most machines that run tests have no GPU, the run is
 * not private, has no mirror and does not score its images, and no worker leaves by itself. All
 * others must have one.
 */
export const unanswered =
  /: (GPU|Which GPUs|Privacy budget|FID of|Coverage of|Workers that left|Age of the mirrored|Steps that the mirror|lockstep_mirror_)/;

/**
 * Adds an evaluation and a schedule to the tiny recipe, for the panels of evaluations and learning
 * rates.
 */
export const evaluated = (tiny: string): string =>
  tiny.replace('learningRate: 1e-3', "learningRate: 1e-3, schedule: { kind: 'cosine' }").replace(
    '  optimizers:',
    `  evaluations: [
    { name: 'test', inputs: ['real'], metrics: ({ tf, networks, real }) => ({ score: tf.mean(tf.sigmoid(networks.discriminator(real))) }) },
  ],
  optimizers:`,
  );
