/**
 * Charts over steps. Each curve of one run has its colour; of several runs, each run has its
 * colour, and its curves have different dashes.
 */
import UPlot from 'uplot';
import type { Curves } from '../live/messages.ts';
import { groupBySize, powersOfTen, typicalSize } from './axes.ts';
import { byId, element, setText } from './elements.ts';
import { formatCount, formatFigure, formatTick, perSecond } from './format.ts';
import { labelOf, type Run } from './runs.ts';

interface ChartKind {
  readonly title: (names: readonly string[]) => string;
  readonly curves: (run: Run) => Curves;
  readonly prefix: string;
  /** Which of the curves with this prefix it shows. Default: all. */
  readonly shows?: (name: string) => boolean;
  /**
   * A logarithmic axis shows curves of any size. Otherwise those of very different sizes get charts
   * of their own.
   */
  readonly isLogarithmic?: boolean;
  /** Whether the values have no noise, or are means, so that a running mean would only lag. */
  readonly isExact?: boolean;
}

const fid = 'quality fid';
const coverage = 'quality coverage';

const kinds: readonly ChartKind[] = [
  {
    title: (names) => (names.length === 1 ? 'Loss' : 'Losses'),
    curves: (run) => run.curves,
    prefix: 'loss.',
  },
  {
    title: () => 'Distance to real images',
    curves: (run) => run.evaluations,
    prefix: '',
    shows: (name) => name === fid,
    isLogarithmic: true,
  },
  {
    title: () => 'Variety',
    curves: (run) => run.evaluations,
    prefix: '',
    shows: (name) => name === coverage,
  },
  {
    title: (names) => (isGan(names) ? 'Discriminator' : 'Metrics'),
    curves: (run) => run.curves,
    prefix: 'metrics.',
  },
  {
    title: () => 'Learning rate',
    curves: (run) => run.curves,
    prefix: 'learningRate.',
    isExact: true,
  },
  {
    title: () => 'Privacy budget spent',
    curves: (run) => run.curves,
    prefix: 'privacy.',
    isExact: true,
  },
  {
    title: () => 'Evaluations',
    curves: (run) => run.evaluations,
    prefix: '',
    shows: (name) => name !== fid && name !== coverage,
  },
  {
    title: ([rate = '', ...others]) =>
      others.length > 0 ? 'Speed' : perSecond(rate.replace('PerSecond', '')),
    curves: (run) => run.speed,
    prefix: '',
    isExact: true,
  },
  {
    title: () => 'Gradient norms',
    curves: (run) => run.curves,
    prefix: 'gradientNorm.',
    isLogarithmic: true,
  },
];
/** Usual names for the metrics of the built-in recipes, as charts show them. */
const names: Readonly<Record<string, string>> = {
  [fid]: 'fid',
  [coverage]: 'coverage',
  realScore: 'D(x)',
  fakeScore: 'D(G(z))',
  imagesPerSecond: 'images/s',
  tokensPerSecond: 'tokens/s',
  samplesPerSecond: 'samples/s',
};
const isScore = (name: string): boolean => name === 'realScore' || name === 'fakeScore';
const isGan = (found: readonly string[]): boolean => found.length > 0 && found.every(isScore);
/** One for each of the most runs that `coordinator watch` compares. */
const colours = 16;
const dashes = [[], [7, 5], [2, 4]];
const height = 190;
/** Number of points from which a chart draws a curve pale, with a smooth line over it. */
const smoothFrom = 80;
/** Share of a curve's points over which its smooth line is a mean. */
const smoothShare = 1 / 50;

interface Line {
  readonly label: string;
  readonly colour: number;
  readonly dash: number;
  readonly steps: readonly number[];
  readonly values: readonly (number | null)[];
  readonly isSmoothed: boolean;
}

export function createCharts() {
  // The charts of a kind stand together, however many it comes to need.
  const groups = kinds.map((kind) => ({
    kind,
    container: element('div', { className: 'chart-group' }),
    charts: [] as Chart[],
  }));
  byId('charts').append(...groups.map(({ container }) => container));
  const redraw = (): void =>
    groups.flatMap(({ charts }) => charts).forEach((chart) => chart.redraw());
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', redraw);
  return {
    draw(runs: readonly Run[]): void {
      for (const { kind, container, charts } of groups) {
        const byAxis = namesByAxis(kind, runs);
        while (charts.length < byAxis.length) charts.push(createChart(kind, container));
        charts.forEach((chart, index) => chart.draw(runs, byAxis[index] ?? []));
      }
    },
  };
}

type Chart = ReturnType<typeof createChart>;

function createChart(kind: ChartKind, container: HTMLElement) {
  const figure = element('figure', { className: 'chart' });
  const caption = element('figcaption');
  const plot = element('div', { className: 'plot' });
  plot.setAttribute('role', 'img');
  figure.append(caption, plot);
  container.append(figure);
  let lines: Line[] = [];
  let shape = '';
  let uplot: UPlot | undefined;

  function showValues(index: number | null | undefined): void {
    const data = uplot?.data;
    const values = lines.map((line, position) =>
      typeof index === 'number'
        ? data?.[position + 1]?.[index]
        : line.values.findLast((value) => value !== null),
    );
    caption
      .querySelectorAll('.value')
      .forEach((node, position) => setText(node, formatFigure(values[position])));
  }
  function begin(title: string): void {
    uplot?.destroy();
    caption.replaceChildren(
      element('span', { className: 'name', text: title }),
      ...lines.map(legendOf),
    );
    const hooks = { setCursor: [(chart: UPlot) => showValues(chart.cursor.idx)] };
    uplot = new UPlot({ ...optionsOf(kind, lines, plot.clientWidth), hooks }, undefined, plot);
  }
  new ResizeObserver(() => uplot?.setSize({ width: plot.clientWidth, height })).observe(plot);

  return {
    draw(runs: readonly Run[], shown: readonly string[]): void {
      lines = linesOf(kind, runs, shown);
      figure.hidden = lines.length === 0;
      if (figure.hidden) return;
      const title = kind.title(shown);
      const nowShape = [
        title,
        isSmoothed(lines),
        ...lines.map(({ label, colour, dash }) => `${label} ${colour} ${dash}`),
      ].join('\n');
      if (nowShape !== shape) begin(title);
      shape = nowShape;
      const tables = [(line: Line) => line.values, smoothed].flatMap((valuesOf) =>
        lines.map((line) => [[...line.steps], [...valuesOf(line)]]),
      );
      uplot!.setData(UPlot.join(tables as UPlot.AlignedData[]));
      showValues(uplot!.cursor.idx);
      const last = lines
        .map(
          ({ label, values }) =>
            `${label} ${formatFigure(values.findLast((value) => value !== null))}`,
        )
        .join(', ');
      const first = formatCount(uplot!.data[0][0]);
      plot.setAttribute('aria-label', `${title} from step ${first} on, last values: ${last}`);
    },
    redraw: () => uplot?.redraw(),
  };
}

/** The names of a kind's curves, for each of its charts. */
function namesByAxis(
  { curves, prefix, shows, isLogarithmic }: ChartKind,
  runs: readonly Run[],
): string[][] {
  const sizes = new Map<string, number>();
  for (const [key, values] of runs.flatMap((run) => Object.entries(curves(run).series))) {
    if (!key.startsWith(prefix)) continue;
    const name = key.slice(prefix.length);
    if (shows?.(name) === false) continue;
    sizes.set(
      name,
      Math.max(sizes.get(name) ?? 0, isLogarithmic === true ? 1 : typicalSize(values)),
    );
  }
  // D(x) and D(G(z)) are read against each other, also when one of them is near 0.
  const scores = [...sizes.keys()].filter(isScore);
  for (const name of scores) sizes.delete(name);
  return [...(scores.length === 0 ? [] : [scores]), ...groupBySize(sizes)];
}

function linesOf(kind: ChartKind, runs: readonly Run[], found: readonly string[]): Line[] {
  return runs.flatMap((run, runIndex) => {
    const { steps, series } = kind.curves(run);
    return found.flatMap((name, index) => {
      const values = series[kind.prefix + name];
      if (values === undefined) return [];
      const label = names[name] ?? labelOf(name, run.head);
      const isOne = runs.length === 1;
      return [
        {
          label: isOne ? label : `${run.head.name}: ${label}`,
          colour: (isOne ? index : runIndex) % colours,
          dash: isOne ? 0 : index % dashes.length,
          steps,
          isSmoothed: kind.isExact !== true && values.length >= smoothFrom,
          // A logarithm of 0 cannot be drawn.
          values:
            kind.isLogarithmic === true
              ? values.map((value) => (value !== null && value > 0 ? value : null))
              : values,
        },
      ];
    });
  });
}

const isSmoothed = (lines: readonly Line[]): boolean => lines.some((line) => line.isSmoothed);

/**
 * The smooth line over a curve: an exponential moving average; nothing for a curve that has none.
 */
function smoothed({ values, isSmoothed: hasLine }: Line): (number | null)[] {
  if (!hasLine) return values.map(() => null);
  const weight = 1 / Math.max(1, values.length * smoothShare);
  // Dividing by the sum of the weights keeps the first value from dominating the start, as in
  // TensorBoard.
  let sum = 0;
  let weights = 0;
  return values.map((value) => {
    if (value !== null) [sum, weights] = [sum * (1 - weight) + value, weights * (1 - weight) + 1];
    return weights === 0 ? null : sum / weights;
  });
}

function legendOf({ label, colour, dash }: Line): HTMLElement {
  const item = element('span');
  const swatch = element('span', { className: 'swatch', colour });
  swatch.style.borderTopStyle = ['solid', 'dashed', 'dotted'][dash]!;
  item.append(swatch, `${label} `, element('span', { className: 'value' }));
  return item;
}

/**
 * Makes a function that reads a colour from the page's style, since the theme may change. `alpha`
 * has two hexadecimal digits.
 */
const styleOf =
  (name: string, alpha = '') =>
  () =>
    getComputedStyle(document.documentElement).getPropertyValue(name).trim() + alpha;

function optionsOf(
  { isLogarithmic = false }: ChartKind,
  lines: readonly Line[],
  width: number,
): UPlot.Options {
  const axis: UPlot.Axis = {
    stroke: styleOf('--muted'),
    font: '12px system-ui, sans-serif',
    grid: { stroke: styleOf('--rule'), width: 1 },
    ticks: { show: false },
  };
  const lineOf = ({ label, colour, dash }: Line, alpha: string, width: number): UPlot.Series => ({
    label,
    stroke: styleOf(`--line-${colour}`, alpha),
    width,
    // Dashes in a thin, pale line cannot be seen.
    dash: alpha === '' ? dashes[dash]! : [],
    spanGaps: true,
    // A line needs two points.
    points: {
      show: ({ data }, series) => Array.from(data[series]!).filter(Number.isFinite).length === 1,
      size: 7,
      fill: styleOf(`--line-${colour}`),
    },
  });
  const isPale = isSmoothed(lines);
  return {
    width,
    height,
    // The right side has room for half of a label such as 10,000,000.
    padding: [8, 34, 0, 0],
    legend: { show: false },
    cursor: { sync: { key: 'step' }, drag: { x: false, y: false } },
    scales: { x: { time: false }, y: isLogarithmic ? { distr: 3 } : {} },
    axes: [
      { ...axis, size: 26, gap: 4, space: 70 },
      {
        ...axis,
        size: 52,
        gap: 4,
        values: (_, splits) => splits.map(formatTick),
        ...(isLogarithmic && {
          splits: (_, __, lowest, highest) => powersOfTen(lowest, highest),
          filter: (_, splits) => splits,
        }),
      },
    ],
    series: [
      {},
      ...lines.map((line) => lineOf(line, isPale ? '50' : '', isPale ? 1 : 1.5)),
      ...lines.map((line) => lineOf(line, '', 2)),
    ],
  };
}
