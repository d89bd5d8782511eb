/**
 * Reads the dashboards as a person does: which words the figures have in which colours, and which
 * lines are red.
 */
import assert from 'node:assert/strict';
import { lastMinutes, type Prometheus } from '../support/prometheus.ts';
import { dashboards } from './sources.ts';
import { viewOf } from './view.ts';

/**
 * The name of a colour (`#rrggbb`), by its hue. Orange and pink count as red, since a reader may
 * take them for it.
 */
export function colorName(color: string): 'red' | 'green' | 'plain' | 'blue' | 'other' {
  const [red, green, blue] = [1, 3, 5].map((at) =>
    Number.parseInt(color.slice(at, at + 2), 16),
  ) as [number, number, number];
  if (Math.max(red, green, blue) - Math.min(red, green, blue) < 24) return 'plain';
  const hue =
    ((Math.atan2(Math.sqrt(3) * (green - blue), 2 * red - green - blue) * 180) / Math.PI + 360) %
    360;
  if (hue < 35 || hue > 320) return 'red';
  if (hue > 80 && hue < 160) return 'green';
  return hue > 195 && hue < 250 ? 'blue' : 'other';
}

export function createReader(prometheus: Prometheus) {
  const open = (uid: string, types: readonly string[], run: string | undefined) => {
    const dashboard = dashboards.find((each) => each.uid === `lockstep-${uid}`)!;
    const panels = dashboard.panels.filter(({ type }) => types.includes(type));
    return viewOf(
      { ...dashboard, panels },
      prometheus,
      lastMinutes(),
      run === undefined ? {} : { run },
    );
  };
  return {
    /**
     * Waits until figures, by their titles, read like `4 (blue)`, and all others are neither red
     * nor green. `run`: the one that is chosen.
     */
    async sees(
      uid: string,
      expected: Readonly<Record<string, string | RegExp>>,
      run?: string,
    ): Promise<void> {
      let wrong: string[] = [];
      const isSeen = async (): Promise<boolean> => {
        const figures = await open(uid, ['stat'], run);
        for (const title of Object.keys(expected))
          assert.ok(
            figures.some(({ panel }) => panel.title === title),
            title,
          );
        wrong = figures.flatMap(({ panel: { title }, displayed }) => {
          const read = displayed
            .map(({ text, color }) => `${text} (${colorName(color)})`)
            .join(', ');
          const wanted = expected[title] ?? /^(?!NaN).+ \(plain\)$/;
          return (typeof wanted === 'string' ? read === wanted : wanted.test(read))
            ? []
            : [`${title}: ${read}`];
        });
        return wrong.length === 0;
      };
      await prometheus.until(`figures of ${uid}`, isSeen).catch((error: unknown) => {
        assert.deepEqual(wrong, []);
        throw error;
      });
    },
    /** The entries of all legends, as `Title: name = text (colour)`. */
    async legends(uid: string, run: string): Promise<string[]> {
      return (await open(uid, ['timeseries'], run)).flatMap(({ panel, data, displayed }) =>
        displayed.map(
          ({ text, color }, index) =>
            `${panel.title}: ${data[index]!.name.trim()} = ${text} (${colorName(color)})`,
        ),
      );
    },
  };
}
