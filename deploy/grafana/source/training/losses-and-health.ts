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
        whyEmpty: 'None yet, or the recipe reports only losses',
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
        whyEmpty:
          'No evaluation on held-out data: the recipe has none, or the run lacks --evaluate-every',
        description:
          'A metric over a split that is not trained on, such as the test accuracy of a classifier (--evaluate-every).',
        unit: 'short',
        width: 24,
      },
      {
        '{{evaluation}}': `lockstep_evaluation_metric{${run}, name=~"$evaluation_metric", name!~"fid|coverage"}`,
      },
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
        whyEmpty: 'Constant: the recipe has no schedule',
        description: 'Of networks whose recipe has a schedule. A rate of 0 trains nothing.',
        unit: 'short',
        width: 6,
      },
      { '{{network}}': `lockstep_learning_rate{${run}}` },
      { from: 0, series: networks },
    ),
    lines(
      {
        title: 'Update norms',
        description: 'How far a commit moved the weights of its network.',
        unit: 'short',
        width: 6,
      },
      { '{{phase}}': `lockstep_update_norm{${run}}` },
      { from: 0, series: networks },
    ),
    counts(
      {
        title: 'Rounds that were not finite',
        description:
          'Losses or gradients that were infinite or NaN, and were computed once more. If that did not help, the run has ended, or left the round out (--on-nonfinite skip).',
        width: 6,
      },
      { '{{phase}}': `sum by (phase) (lockstep_nonfinite_rounds_total{${run}})` },
      { troubles: '.+' },
    ),
    counts(
      {
        title: 'Collapse',
        description:
          '1 while the run is much worse than it was, or generates only noise: by the quality of its images, or by its loss. The checkpoint from before is kept.',
        width: 6,
      },
      { '{{sign}}': `lockstep_run_collapsed{${run}}` },
      { troubles: '.+' },
    ),
    lines(
      {
        title: 'Privacy budget',
        whyEmpty: 'This run is not private (--epsilon)',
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
