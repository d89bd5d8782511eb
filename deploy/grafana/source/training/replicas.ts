import { colors, numbered } from '../colors.ts';
import type { Row } from '../frame.ts';
import { counts, lines, state } from '../panels.ts';
import { run, worker } from './selectors.ts';
import { whyEmpty } from '../why-empty.ts';

export const replicas: Row = {
  title: 'Replicas',
  panels: [
    state(
      {
        title: 'Topology',
        description:
          'Who adds the gradients: the coordinator (star), or the workers (replicas). paused: loans fail again and again, and the log says why.',
        width: 3,
      },
      [
        { name: 'paused', color: colors.trouble, expr: `lockstep_mesh_paused{${run}} == 1` },
        {
          name: 'replicas',
          color: 'text',
          expr: `lockstep_topology{${run}, way="replicas"} == 1`,
        },
        { name: 'star', color: 'text', expr: `lockstep_topology{${run}, way="star"} == 1` },
      ],
    ),
    lines(
      {
        title: 'Bytes per second to other replicas',
        whyEmpty: whyEmpty.replicas,
        description:
          'Gradients that each worker sends to other hosts. None in a star; tensors in shared memory are not counted. The time on each link is in the row on stragglers.',
        unit: 'Bps',
        width: 7,
      },
      {
        '{{worker}}': `sum by (worker) (rate(lockstep_mesh_sent_bytes_total{${worker}}[$__rate_interval]))`,
      },
      { from: 0, series: numbered },
    ),
    counts(
      {
        title: 'Loans of the model',
        description:
          'Since the coordinator started, by their end. Those that are complete or recalled have lost nothing. Steps of those that were lost, or whose replicas differed, are computed again.',
        width: 7,
      },
      {
        '{{outcome}}': `sum by (outcome) (lockstep_loans_total{${run}})`,
        'steps computed again': `sum(lockstep_steps_lost_total{${run}})`,
      },
      {
        troubles: 'lost|differed|steps computed again',
        series: ['complete', 'recalled', 'fruitless'],
      },
    ),
    lines(
      {
        title: 'Time spent moving the model',
        description:
          'Share of the time in which training waits for the model to reach replicas or to come back. Rarer checkpoints, evaluations and grids make it less.',
        unit: 'percentunit',
        width: 7,
      },
      {
        '{{direction}}': `sum by (direction) (rate(lockstep_model_transfer_seconds_total{${run}}[$__rate_interval]))`,
      },
      { from: 0, series: ['lend', 'return'] },
    ),
  ],
};
