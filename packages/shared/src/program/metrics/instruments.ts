/**
 * Builds a program's metrics from its table (`metrics/table.ts` of the coordinator and of the
 * worker).
 */
import type { Counter, Gauge, Histogram, Registry } from 'prom-client';
import { loadPromClient } from './load-prom-client.ts';

/**
 * The possible values of a metric's label: these, the names of the recipe's networks or phases, or
 * any (`open`).
 */
export type LabelValues = readonly string[] | keyof RecipeNames | 'open';

type LabelTable<L extends string> = Readonly<Record<L, LabelValues>>;

export interface MetricDeclaration {
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly name: string;
  readonly help: string;
  readonly labels: LabelTable<string>;
  /** Upper bounds of a histogram's buckets, ascending. */
  readonly buckets?: readonly number[];
}

export type MetricTable = Readonly<Record<string, MetricDeclaration>>;

const declare =
  <T extends MetricDeclaration['type']>(type: T) =>
  <L extends string = never>(name: string, help: string, labels = {} as LabelTable<L>) => ({
    type,
    name,
    help,
    labels,
  });

export const counter = declare('counter');
export const gauge = declare('gauge');
export const histogram = <L extends string = never>(
  buckets: readonly number[],
  name: string,
  help: string,
  labels?: LabelTable<L>,
) => ({
  ...declare('histogram')(name, help, labels),
  buckets,
});

type Labels<D extends MetricDeclaration> = keyof D['labels'] & string;

type Instrument<L extends string> = {
  counter: Counter<L>;
  gauge: Gauge<L>;
  histogram: Histogram<L>;
};
export type Instruments<T extends MetricTable> = {
  readonly [K in keyof T]: Instrument<Labels<T[K]>>[T[K]['type']];
};

export interface RecipeNames {
  readonly networks: readonly string[];
  readonly phases: readonly string[];
}

/** Creates a registry without metrics. */
export function createRegistry(): Registry {
  const Registry = loadPromClient('Registry');
  return new Registry();
}

/**
 * Creates the metrics of a table. Counters and histograms begin at 0 if their labels' values are
 * known; gauges are absent until they are set.
 */
export function createInstruments<T extends MetricTable>(
  table: T,
  registry: Registry,
  recipe: RecipeNames,
): Instruments<T> {
  const built = Object.entries(table).map(([key, declaration]) => [
    key,
    createInstrument(declaration, registry, recipe),
  ]);
  return Object.fromEntries(built) as Instruments<T>;
}

function createInstrument(
  declaration: MetricDeclaration,
  registry: Registry,
  recipe: RecipeNames,
): Counter | Gauge | Histogram {
  const { type, name, help, labels, buckets } = declaration;
  const configuration = { name, help, labelNames: Object.keys(labels), registers: [registry] };
  if (type === 'gauge') {
    const Gauge = loadPromClient('Gauge');
    const metric = new Gauge(configuration);
    // prom-client starts a gauge without labels at 0, which would read as a measured value.
    metric.remove({});
    return metric;
  }
  if (type === 'counter') {
    const Counter = loadPromClient('Counter');
    const metric = new Counter(configuration);
    for (const series of knownSeries(declaration, recipe)) metric.inc(series, 0);
    return metric;
  }
  if (buckets === undefined)
    throw new Error(`the Prometheus histogram ${name} declares no buckets`);
  const Histogram = loadPromClient('Histogram');
  const metric = new Histogram({ ...configuration, buckets: [...buckets] });
  for (const series of knownSeries(declaration, recipe)) metric.zero(series);
  return metric;
}

/** Every combination of a metric's label values; none if a label is open. */
function knownSeries({ labels }: MetricDeclaration, recipe: RecipeNames): Record<string, string>[] {
  const valuesOf = (values: LabelValues): readonly string[] => {
    if (values === 'open') return [];
    return typeof values === 'string' ? recipe[values] : values;
  };
  return Object.entries(labels).reduce<Record<string, string>[]>(
    (series, [label, values]) =>
      series.flatMap((each) => valuesOf(values).map((value) => ({ ...each, [label]: value }))),
    [{}],
  );
}
