import type { Row } from '../frame.ts';
import { counts, lines } from '../panels.ts';
import { run } from './selectors.ts';

const networks = ['discriminator', 'generator'];

export const lossesAndHealth: Row = {
  title: 'Losses and GAN health',
  panels: [
    lines(
      {
        title: 'Loss: $phase',
        description: 'Mean over the global batch in the last committed round of the phase.',
        unit: 'short',
        width: 24,
      },
      { '{{network}}': `lockstep_loss{${run}, phase=~"$phase"}` },
      { forEach: 'phase' },
    ),
    lines(
      {
        title: 'Metric: $metric',
        description:
          'What the recipe reports beside its losses. For a GAN, realScore is D(x) and fakeScore is D(G(z)): 1 and 0 mean that the discriminator has won, 0.5 each that it cannot tell.',
        unit: 'short',
        width: 24,
      },
      { '{{phase}}': `lockstep_recipe_metric{${run}, name=~"$metric"}` },
      { forEach: 'metric' },
    ),
    lines(
      {
        title: 'Evaluation: $evaluation_metric',
        description:
          'A metric over a split that is not trained on, such as the test accuracy of a classifier (--evaluate-every).',
        unit: 'short',
        width: 24,
      },
      { '{{evaluation}}': `lockstep_evaluation_metric{${run}, name=~"$evaluation_metric"}` },
      { forEach: 'evaluation_metric' },
    ),
    lines(
      {
        title: 'Gradient norm: $phase',
        description:
          'Before clipping. A norm that sinks towards 0 means that its network learns nothing any more; one that soars foretells numbers that are not finite.',
        unit: 'short',
        width: 24,
      },
      { '{{network}}': `lockstep_gradient_norm{${run}, phase=~"$phase"}` },
      { from: 0, forEach: 'phase' },
    ),
    lines(
      {
        title: 'Learning rates',
        description: 'Of networks whose recipe has a schedule. A rate of 0 trains nothing.',
        unit: 'short',
        width: 8,
      },
      { '{{network}}': `lockstep_learning_rate{${run}}` },
      { from: 0, series: networks },
    ),
    lines(
      {
        title: 'Update norms',
        description: 'How far a commit moved the weights of its network.',
        unit: 'short',
        width: 8,
      },
      { '{{phase}}': `lockstep_update_norm{${run}}` },
      { from: 0, series: networks },
    ),
    counts(
      {
        title: 'Rounds that were not finite',
        description:
          'Losses or gradients that were infinite or NaN, and were computed once more. If that did not help, the run has ended, or left the round out (--on-nonfinite skip).',
        width: 8,
      },
      { '{{phase}}': `sum by (phase) (lockstep_nonfinite_rounds_total{${run}})` },
      { troubles: '.+' },
    ),
    lines(
      {
        title: 'Privacy budget',
        description:
          'Of a run with --epsilon: the epsilon that it has spent so far, and its budget. Other runs have none.',
        unit: 'short',
        width: 24,
      },
      { '{{kind}}': `lockstep_privacy_epsilon{${run}}` },
      { from: 0, series: ['spent', 'budget'] },
    ),
  ],
};
