/**
 * Curves of bounded size, whatever the length of a run: if there are too many points, the means of
 * neighbours replace them.
 */
import type { Curves } from './messages.ts';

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

export function createCurveStore(limit = maximumPoints) {
  const names = new Set<string>();
  let points: Point[] = [];
  let stride = 1;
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

  function curves(from: number): Curves {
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
    all: (): Curves => curves(0),
    /** Points that are new or changed since the last call; undefined if there are none. */
    news(): Curves | undefined {
      if (firstNew === undefined) return undefined;
      const news = curves(firstNew);
      firstNew = undefined;
      return news;
    },
  };
}

function addTo({ sums }: Point, name: string, sum: number, count: number): void {
  const before = sums.get(name);
  sums.set(name, { sum: (before?.sum ?? 0) + sum, count: (before?.count ?? 0) + count });
}

/** Mean of the values of a point, with six digits: a chart shows no more. */
function mean(value: { readonly sum: number; readonly count: number } | undefined): number | null {
  return value === undefined ? null : Number((value.sum / value.count).toPrecision(6));
}
