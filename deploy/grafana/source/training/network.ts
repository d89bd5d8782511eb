import type { Row } from '../frame.ts';
import { counts, lines } from '../panels.ts';
import { run } from './selectors.ts';

export const network: Row = {
  title: 'Network',
  panels: [
    lines(
      {
        title: 'Bytes per second',
        description:
          'Exchanged with workers: inline, whole messages; shm, tensors in shared memory, which cost the network nothing.',
        unit: 'Bps',
        width: 12,
      },
      {
        '{{carrier}} {{direction}}': `sum by (carrier, direction) (rate(lockstep_transferred_bytes_total{${run}}[$__rate_interval]))`,
      },
      { from: 0, series: ['inline sent', 'inline received', 'shm sent', 'shm received'] },
    ),
    counts(
      {
        title: 'Results that did not count',
        description:
          'Since the coordinator started, by what did not match. A few are normal after a worker was lost; many at all times are not. Tensors that were damaged on their way point at a network or a machine to check.',
        width: 12,
      },
      {
        '{{reason}}': `sum by (reason) (lockstep_results_dropped_total{${run}})`,
        'damaged, {{direction}}': `sum by (direction) (lockstep_damaged_messages_total{${run}})`,
      },
      { troubles: 'damaged, .+' },
    ),
  ],
};
