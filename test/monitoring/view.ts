/**
 * What a reader sees on a dashboard: its panels, repeated as Grafana repeats them, with
 * Prometheus's answers in Grafana's texts and colours.
 */
import { type Display, displayOf, type Named } from './grafana-data.ts';
import type { Prometheus, Window } from '../support/prometheus.ts';
import { type Dashboard, type Panel, substituted } from './sources.ts';
import { intervalsOf, type Variables, variablesOf } from './variables.ts';

export interface PanelView extends Display {
  readonly panel: Panel;
  readonly data: readonly Named[];
}

export async function viewOf(
  dashboard: Dashboard,
  prometheus: Prometheus,
  window: Window,
  chosen?: Readonly<Record<string, string>>,
): Promise<PanelView[]> {
  const variables = await variablesOf(dashboard, prometheus, window, chosen);
  const panels = dashboard.panels.flatMap((panel) => repeated(panel, variables));
  const answers = await Promise.all(
    panels.map((panel) => dataOf(panel, variables, prometheus, window)),
  );
  return panels.map((panel, index) => ({
    panel,
    data: answers[index]!,
    ...displayOf(panel, answers[index]!),
  }));
}

/** A panel once for each value of its variable, side by side. */
function repeated(panel: Panel, { options }: Variables): Panel[] {
  const { repeat, gridPos, targets = [] } = panel;
  if (repeat === undefined) return [panel];
  const values = options[repeat]!;
  if (values.length === 0)
    return [{ ...panel, title: substituted(panel.title, { [repeat]: 'All' }) }];
  const w = gridPos.w / values.length;
  return values.map((value, index) => ({
    ...panel,
    title: substituted(panel.title, { [repeat]: value }),
    targets: targets.map((target) => ({
      ...target,
      expr: substituted(target.expr, { [repeat]: value }),
    })),
    gridPos: { ...gridPos, x: index * w, w },
  }));
}

async function dataOf(
  { targets = [] }: Panel,
  { values }: Variables,
  prometheus: Prometheus,
  window: Window,
): Promise<Named[]> {
  const answers = targets.map(async ({ expr, instant, interval, legendFormat = '' }) => {
    const query = substituted(expr, { ...values, ...intervalsOf(interval) });
    const found = await (instant
      ? prometheus.instant(query, window.to)
      : prometheus.range(query, window));
    return found.map((series) => ({
      name: legendFormat.replace(
        /\{\{(\w+)\}\}/g,
        (_, label: string) => series.labels[label] ?? '',
      ),
      series,
    }));
  });
  return (await Promise.all(answers)).flat();
}
