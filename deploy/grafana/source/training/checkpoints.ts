import type { Row } from '../frame.ts';
import { counts, lines } from '../panels.ts';
import { run } from './selectors.ts';
import { whyEmpty } from '../why-empty.ts';

export const checkpoints: Row = {
  title: 'Checkpoints',
  panels: [
    lines(
      {
        title: 'Age of the newest checkpoint',
        whyEmpty: whyEmpty.checkpoints,
        description: 'What a resume would lose.',
        unit: 's',
        width: 6,
      },
      { age: `time() - max(lockstep_checkpoint_last_success_timestamp_seconds{${run}})` },
      { from: 0 },
    ),
    lines(
      {
        title: 'Time to write a checkpoint',
        whyEmpty: whyEmpty.checkpoints,
        description: 'Mean in the interval, fsync included.',
        unit: 's',
        width: 6,
      },
      {
        mean: `sum(rate(lockstep_checkpoint_duration_seconds_sum{${run}}[$__rate_interval])) / sum(rate(lockstep_checkpoint_duration_seconds_count{${run}}[$__rate_interval]))`,
      },
      { from: 0 },
    ),
    lines(
      {
        title: 'Size of a checkpoint',
        whyEmpty: whyEmpty.checkpoints,
        description: 'All of its files together.',
        unit: 'bytes',
        width: 6,
      },
      { size: `max(lockstep_checkpoint_size_bytes{${run}})` },
      { from: 0 },
    ),
    counts(
      {
        title: 'Failed checkpoints',
        description:
          'Those that could not be written since the coordinator started. The one before stays valid.',
        width: 6,
      },
      { failed: `sum(lockstep_checkpoint_failures_total{${run}})` },
      { troubles: '.+' },
    ),
    lines(
      {
        title: 'Age of the mirrored checkpoint',
        whyEmpty: whyEmpty.mirror,
        description: 'What the loss of the machine would lose.',
        unit: 's',
        width: 12,
      },
      { age: `time() - max(lockstep_mirror_checkpoint_timestamp_seconds{${run}})` },
      { from: 0 },
    ),
    lines(
      {
        title: 'Steps that the mirror lacks',
        whyEmpty: whyEmpty.mirror,
        description: 'Steps since the newest checkpoint that is whole in the bucket.',
        unit: 'short',
        width: 12,
      },
      { steps: `max(lockstep_run_step{${run}}) - max(lockstep_mirror_checkpoint_step{${run}})` },
      { from: 0 },
    ),
  ],
};
