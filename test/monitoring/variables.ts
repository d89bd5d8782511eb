/**
 * The values that a dashboard's variables have when it is opened or refreshed, by Grafana's rules
 * and from Prometheus's answers.
 */
import type { Prometheus, Window } from '../support/prometheus.ts';
import { type Dashboard, substituted, type Variable } from './sources.ts';

export interface Variables {
  /** What each variable is replaced by in a query. */
  readonly values: Readonly<Record<string, string>>;
  /** What the reader can choose from, in order. */
  readonly options: Readonly<Record<string, readonly string[]>>;
}

/**
 * `chosen`: what the reader has chosen. Other variables have all their values if they can, and
 * otherwise their first.
 */
export async function variablesOf(
  { templating }: Dashboard,
  prometheus: Prometheus,
  window: Window,
  chosen: Readonly<Record<string, string>> = {},
): Promise<Variables> {
  const values: Record<string, string> = { __range: `${Math.ceil(window.to - window.from)}s` };
  const options: Record<string, string[]> = {};
  for (const variable of (templating.list ?? []).filter(({ type }) => type === 'query')) {
    const { name, definition, allValue } = variable;
    options[name] = await optionsOf(variable, substituted(definition!, values), prometheus, window);
    values[name] = chosen[name] ?? allValue ?? options[name][0] ?? '';
  }
  return { values, options };
}

async function optionsOf(
  { regex, sort }: Variable,
  query: string,
  prometheus: Prometheus,
  { from, to }: Window,
): Promise<string[]> {
  const [, selector, label] = /^label_values\((.*), (\w+)\)$/.exec(query) ?? [];
  if (selector !== undefined)
    return (await prometheus.ask(`label/${label}/values`, {
      'match[]': selector,
      start: String(from),
      end: String(to),
    })) as string[];
  const result = await prometheus.instant(/^query_result\((.*)\)$/.exec(query)![1]!, to);
  const pattern = new RegExp(regex!.slice(1, -1));
  const values = result.flatMap(({ labels }) =>
    Object.entries(labels).flatMap(
      ([name, value]) => pattern.exec(`${name}="${value}"`)?.[1] ?? [],
    ),
  );
  return sort === 0 ? values : values.toSorted();
}

/**
 * The intervals of a query, as Grafana has them for a short time range: one scrape, and four for a
 * rate.
 */
export function intervalsOf(scrapedEvery = '2s'): Record<string, string> {
  return { __interval: scrapedEvery, __rate_interval: `${4 * Number.parseInt(scrapedEvery)}s` };
}
