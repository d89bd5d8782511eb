/**
 * docs/reference/metrics.md, made from both programs' tables: a test keeps the file equal to this
 * text (`UPDATE_GOLDEN=1` rewrites it).
 *
 * Responsible for: the text.
 */
import type { MetricDeclaration } from '@lockstep/shared';
import { metricTable as coordinatorTable } from '../../packages/coordinator/src/reporting/metrics/table.ts';
import { metricTable as workerTable } from '../../packages/worker/src/metrics/table.ts';

const introduction = `# Metrics

<!-- Made from packages/coordinator/src/reporting/metrics/table.ts and packages/worker/src/metrics/table.ts. Do not edit: run its test with UPDATE_GOLDEN=1. -->

| at | is |
|---|---|
| \`/metrics\` of the coordinator (\`--metrics-host\`, \`--metrics-port\`) | the [first table](#metrics-of-the-coordinator), in the Prometheus text format |
| \`/metrics\` of a worker (\`--metrics-port\`; by default if spawned, or on a GPU beside its coordinator) | the [second table](#metrics-of-a-worker) |
| \`/sd\` of the coordinator | the list of both for Prometheus's \`http_sd_configs\` ([set it up](../guides/monitoring.md#prometheus-and-grafana)) |

- **Types.** Names that end in \`_total\` are counters, metrics with buckets are histograms, all others gauges. Counters start at 0 with each process; \`lockstep_run_step\` is the step of the whole run. Gauges are absent until they have a value.
- **Labels of the run.** \`/sd\` gives each target \`run_id\` and \`role\`. If Prometheus scrapes the coordinator without it, the coordinator adds both to every series, except at \`/metrics?labels=none\`. It knows Prometheus by the header \`X-Prometheus-Scrape-Timeout-Seconds\`, so \`curl\` does not see them.
- **Units** are seconds, bytes and images.
- **Limits.** Values are renewed at most four times a second. More than twenty requests a second from one address are answered with 429.
- **Process metrics** (\`process_*\`, \`nodejs_*\`) come from [prom-client](https://github.com/prometheus/client_js), without its gauges in \`_total\`, and begin with the first scrape. Of the event loop's delay there is \`nodejs_eventloop_lag_p99_seconds\`, from the second scrape on, without the 100 ms between two samples.
`;

export const tables = { coordinator: coordinatorTable, worker: workerTable };

/** Writes the whole of docs/reference/metrics.md. */
export function documentMetrics(): string {
  const sectionOf = (title: string, table: object): string =>
    [
      `## ${title}\n`,
      '| metric | labels | meaning |',
      '|---|---|---|',
      ...Object.values(table).map(rowOf),
      '',
    ].join('\n');
  return [
    introduction,
    sectionOf('Metrics of the coordinator', coordinatorTable),
    sectionOf('Metrics of a worker', workerTable),
    'GPUs are asked through `nvidia-smi`, at most every five seconds.\n',
  ].join('\n');
}

function rowOf({ name, help, labels, buckets }: MetricDeclaration): string {
  const named = Object.entries(labels).map(
    ([label, values]) =>
      `\`${label}\`${typeof values === 'string' ? '' : ` (${values.join(', ')})`}`,
  );
  const range = buckets === undefined ? '' : ` Buckets from ${buckets[0]} to ${buckets.at(-1)}.`;
  return `| \`${name}\` | ${named.join(', ')} | ${help.replaceAll('|', '\\|')}${range} |`;
}
