import { numbered } from '../colors.ts';
import type { Row } from '../frame.ts';
import { counts, lines, table } from '../panels.ts';
import { run, worker } from './selectors.ts';

export const stragglers: Row = {
  title: 'Stragglers and why',
  panels: [
    counts(
      {
        title: 'Stragglers',
        description:
          '1 while a worker is late again and again. compute: it computes longer than the others; link: its messages take longer. The others wait for it, or compute its shards as well.',
        width: 12,
      },
      { '{{worker}}: {{cause}}': `lockstep_worker_straggler{${worker}}` },
      { troubles: '.+' },
    ),
    lines(
      {
        title: 'Later than the median worker',
        description: 'By how much each answers later, in the median over its last rounds.',
        unit: 's',
        width: 12,
      },
      { '{{worker}}': `lockstep_worker_late_seconds{${worker}}` },
      { series: numbered },
    ),
    lines(
      {
        title: 'Compute time by worker',
        description: 'Mean seconds that a worker computed for one order, as it reports it.',
        unit: 's',
        width: 8,
      },
      { '{{worker}}': meanByWorker('lockstep_worker_compute_seconds') },
      { from: 0, series: numbered },
    ),
    lines(
      {
        title: 'Answer time by worker',
        description:
          'Mean seconds from an order to its answer: what it computed, and what its link took.',
        unit: 's',
        width: 8,
      },
      { '{{worker}}': meanByWorker('lockstep_worker_answer_seconds') },
      { from: 0, series: numbered },
    ),
    lines(
      {
        title: "Where the workers' time goes",
        description:
          'Shares of all their time in rounds: compute, link (messages under way), waiting (for other workers and the coordinator).',
        unit: 'percentunit',
        width: 8,
      },
      {
        '{{part}}': `sum by (part) (rate(lockstep_worker_time_seconds_total{${worker}}[$__rate_interval])) / ignoring (part) group_left () sum(rate(lockstep_worker_time_seconds_total{${worker}}[$__rate_interval]))`,
      },
      { stacked: true, from: 0, series: ['compute', 'link', 'waiting'] },
    ),
    counts(
      {
        title: 'Workers that joined, left and were refused',
        description:
          'Since the coordinator started, by reason. left: by itself, also after an error. disconnected: its process or its network died. In quarantine: late again and again, so that it gets work only when nobody else can. Refusals are named as in docs/reference/exit-codes.md.',
        width: 8,
      },
      {
        joined: `sum(lockstep_worker_joins_total{${run}})`,
        left: `sum(lockstep_worker_leaves_total{${run}, reason="left"})`,
        'lost: {{reason}}': `sum by (reason) (lockstep_worker_leaves_total{${run}, reason!="left"})`,
        'in quarantine': `sum(lockstep_worker_quarantines_total{${run}})`,
        'handshake refused: {{reason}}': `sum by (reason) (lockstep_handshake_refusals_total{${run}})`,
        'refused: {{code}}': `sum by (code) (lockstep_worker_refusals_total{${run}})`,
      },
      { series: ['joined', 'left'], troubles: 'lost: .+|in quarantine|.*refused: .+' },
    ),
    counts(
      {
        title: 'Work done twice',
        description:
          'Since the coordinator started: shards assigned again because their worker was lost, copied because it was late, and audited (--audit). They cost time, never bits.',
        width: 4,
      },
      {
        reassigned: `sum(lockstep_shards_reassigned_total{${run}})`,
        copied: `sum(lockstep_shards_copied_total{${run}})`,
        audited: `sum(lockstep_shards_audited_total{${run}})`,
      },
      { series: ['reassigned', 'copied', 'audited'] },
    ),
    counts(
      {
        title: 'Wrong answers',
        description:
          'Audits (--audit) whose answers differed, and workers found wrong. The log and events.jsonl name them; the runbook says what to do.',
        width: 12,
      },
      {
        'answers that differed': `sum(lockstep_audit_differences_total{${run}})`,
        'workers found wrong': `sum(lockstep_workers_wrong_total{${run}})`,
      },
      { troubles: '.+' },
    ),
    table(
      {
        title: 'Who is here',
        description:
          'Workers that have joined, with their device and how their tensors are carried.',
        unit: 'none',
        width: 12,
      },
      `lockstep_worker_info{${worker}}`,
      ['__name__', 'job', 'instance', 'role', 'run_id', 'Value'],
    ),
  ],
};

function meanByWorker(metric: string): string {
  return `sum by (worker) (rate(${metric}_sum{${worker}}[$__rate_interval])) / sum by (worker) (rate(${metric}_count{${worker}}[$__rate_interval]))`;
}
