/**
 * Curves of bounded size, whatever the length of a run: if there are too many points, the means of
 * neighbours replace them.
 */

/** The points from number `from` on, with a value or null for each in every curve. */
export interface CurvePoints {
  readonly from: number;
  readonly steps: readonly number[];
  readonly series: Readonly<Record<string, readonly (number | null)[]>>;
}

/** A store as JSON. `counts`: how many values each mean stands for. */
export interface SavedCurves extends CurvePoints {
  readonly stride: number;
  readonly counts: Readonly<Record<string, readonly number[]>>;
}

/** A line of losses.jsonl or evaluations.jsonl, unchecked. */
type Line = Readonly<Record<string, unknown>>;

interface Point {
  /**
   * Number of this point in a chart's curves, from 0. The point stands for `stride` steps, from
   * `index * stride + 1` on.
   */
  index: number;
  lastStep: number;
  /** Sum and number of each curve's values in the steps of this point, by the curve's name. */
  readonly sums: Map<string, { readonly sum: number; readonly count: number }>;
}

export type CurveStore = ReturnType<typeof createCurveStore>;

/** Most points of a curve: more than a screen has columns for. */
const maximumPoints = 1024;
/** Most curves that are kept. Their names come from a recipe. */
const maximumSeries = 64;

export function createCurveStore(limit = maximumPoints, saved?: SavedCurves) {
  const names = new Set(Object.keys(saved?.series ?? {}));
  let points = saved === undefined ? [] : pointsOf(saved);
  let stride = saved?.stride ?? 1;
  /**
   * Number of the first point that `news` has not returned yet; undefined if nothing has changed
   * since.
   */
  let firstNew: number | undefined = 0;
  const namesOfLast = new Set<string>();

  function halve(): void {
    stride *= 2;
    const merged: Point[] = [];
    for (const point of points) {
      point.index = Math.floor((point.lastStep - 1) / stride);
      const before = merged.at(-1);
      if (before?.index === point.index) {
        before.lastStep = point.lastStep;
        for (const [name, { sum, count }] of point.sums) addTo(before, name, sum, count);
      } else merged.push(point);
    }
    points = merged;
    firstNew = 0;
  }

  function curves(from: number): CurvePoints {
    const shown = points.slice(from);
    const valuesOf = (name: string) => shown.map(({ sums }) => mean(sums.get(name)));
    return {
      from,
      steps: shown.map(({ lastStep }) => lastStep),
      series: Object.fromEntries([...names].map((name) => [name, valuesOf(name)])),
    };
  }

  return {
    /**
     * Adds the values of a step to their curves, by name. Ignores earlier steps, repeated values,
     * and those that are no finite numbers.
     */
    add(step: number, stats: Readonly<Record<string, unknown>>): void {
      const last = points.at(-1);
      if (last !== undefined && step < last.lastStep) return;
      let isNew = step !== last?.lastStep;
      if (isNew) namesOfLast.clear();
      const index = Math.floor((step - 1) / stride);
      const point = last?.index === index ? last : { index, lastStep: step, sums: new Map() };
      for (const [name, value] of Object.entries(stats)) {
        if (names.size < maximumSeries) names.add(name);
        if (
          !names.has(name) ||
          namesOfLast.has(name) ||
          typeof value !== 'number' ||
          !Number.isFinite(value)
        )
          continue;
        namesOfLast.add(name);
        addTo(point, name, value, 1);
        isNew = true;
      }
      if (!isNew) return;
      point.lastStep = step;
      if (point !== last) points.push(point);
      firstNew = Math.min(firstNew ?? Infinity, points.length - 1);
      if (points.length > limit) halve();
    },
    all: (): CurvePoints => curves(0),
    save(): SavedCurves {
      const countsOf = (name: string) => points.map(({ sums }) => sums.get(name)?.count ?? 0);
      const counts = Object.fromEntries([...names].map((name) => [name, countsOf(name)]));
      return { ...curves(0), stride, counts };
    },
    /** Points that are new or changed since the last call; undefined if there are none. */
    news(): CurvePoints | undefined {
      if (firstNew === undefined) return undefined;
      const news = curves(firstNew);
      firstNew = undefined;
      return news;
    },
  };
}

/** Adds a line of losses.jsonl, as curves such as `loss.generator`. Ignores a damaged one. */
export function addLossLine(curves: CurveStore, { step, ...groups }: Line): void {
  if (typeof step !== 'number') return;
  const stats = Object.entries(groups).flatMap(([group, values]) => named(values, `${group}.`));
  curves.add(step, Object.fromEntries(stats));
}

/** Adds a line of evaluations.jsonl, as curves such as `test loss`. Ignores a damaged one. */
export function addEvaluationLine(curves: CurveStore, { step, evaluation, metrics }: Line): void {
  if (typeof step !== 'number' || typeof evaluation !== 'string') return;
  curves.add(step, Object.fromEntries(named(metrics, `${evaluation} `)));
}

function named(values: unknown, prefix: string): [string, unknown][] {
  return typeof values === 'object'
    ? Object.entries(values ?? {}).map(([name, value]) => [prefix + name, value])
    : [];
}

function pointsOf({ steps, series, counts, stride }: SavedCurves): Point[] {
  return steps.map((lastStep, at) => {
    const point: Point = { index: Math.floor((lastStep - 1) / stride), lastStep, sums: new Map() };
    for (const [name, means] of Object.entries(series)) {
      const count = counts[name]![at]!;
      if (count > 0) addTo(point, name, means[at]! * count, count);
    }
    return point;
  });
}

function addTo({ sums }: Point, name: string, sum: number, count: number): void {
  const before = sums.get(name);
  sums.set(name, { sum: (before?.sum ?? 0) + sum, count: (before?.count ?? 0) + count });
}

/** Mean of the values of a point, with six digits: a chart shows no more. */
function mean(value: { readonly sum: number; readonly count: number } | undefined): number | null {
  return value === undefined ? null : Number((value.sum / value.count).toPrecision(6));
}
