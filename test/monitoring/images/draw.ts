/**
 * Draws a row of a dashboard as SVG from its JSON and from what Prometheus answered. It is not
 * Grafana's own rendering: it shows what the panels say, at their places, with the texts and
 * colours that Grafana's library computes.
 */
import type { Named } from '../grafana-data.ts';
import type { Window } from '../../support/prometheus.ts';
import type { PanelView } from '../view.ts';

const columnWidth = 50;
const rowHeight = 32;
const gap = 8;
const ink = '#24292e';
const faint = '#6a737d';

interface Box {
  readonly x: number;
  readonly y: number;
  readonly w: number;
  readonly h: number;
}

export function drawRow(title: string, panels: readonly PanelView[], window: Window): string {
  const top = Math.min(...panels.map(({ panel }) => panel.gridPos.y));
  const bottom = Math.max(...panels.map(({ panel }) => panel.gridPos.y + panel.gridPos.h));
  const width = 24 * columnWidth;
  const height = (bottom - top) * rowHeight + 36;
  const drawings = panels.map((view) => {
    const { x, y, w, h } = view.panel.gridPos;
    return drawPanel(view, window, {
      x: x * columnWidth,
      y: (y - top) * rowHeight + 36,
      w: w * columnWidth - gap,
      h: h * rowHeight - gap,
    });
  });
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" font-family="Helvetica, Arial, sans-serif" font-size="11">`,
    `<rect width="100%" height="100%" fill="#f4f5f5"/>`,
    text(8, 23, title, { size: 16, weight: 'bold' }),
    ...drawings,
    '</svg>',
    '',
  ].join('\n');
}

function drawPanel(view: PanelView, window: Window, box: Box): string {
  const { panel, data } = view;
  const inner = { x: box.x + 10, y: box.y + 26, w: box.w - 20, h: box.h - 32 };
  const draw = { stat: drawFigure, table: drawTable, heatmap: drawHeatmap, timeseries: drawLines }[
    panel.type
  ];
  if (draw === undefined) throw new Error(`No way to draw a panel of type ${panel.type}.`);
  const body =
    data.length === 0
      ? text(
          inner.x + inner.w / 2,
          inner.y + inner.h / 2,
          panel.fieldConfig?.defaults.noValue ?? 'No data',
          {
            anchor: 'middle',
            fill: faint,
            size: 13,
          },
        )
      : draw(view, inner, window);
  return [
    `<rect x="${box.x}" y="${box.y}" width="${box.w}" height="${box.h}" rx="3" fill="#fff" stroke="#d8dbdd"/>`,
    text(box.x + 10, box.y + 18, cut(panel.title, box.w / 7), { weight: 'bold', size: 12 }),
    body,
  ].join('\n');
}

function drawFigure({ displayed }: PanelView, box: Box): string {
  const { text: value, color } = displayed[0]!;
  return text(box.x + box.w / 2, box.y + box.h / 2 + 8, value, {
    anchor: 'middle',
    size: 24,
    weight: 'bold',
    fill: color,
  });
}

function drawTable({ panel, data, format }: PanelView, box: Box): string {
  const organize = panel.transformations?.[0]?.options.excludeByName ?? {};
  const columns = [...new Set(data.flatMap(({ series }) => Object.keys(series.labels)))].filter(
    (label) => organize[label] !== true,
  );
  const rows = data.map(({ series }) => [
    ...columns.map((column) => series.labels[column] ?? ''),
    ...(organize['Value'] === true ? [] : [format(series.points.at(-1)![1])]),
  ]);
  const heads = organize['Value'] === true ? columns : [...columns, 'Value'];
  const widths = heads.map(
    (head, index) => Math.max(head.length, ...rows.map((row) => row[index]!.length)) + 2,
  );
  const all = widths.reduce((sum, width) => sum + width, 0);
  let at = box.x;
  const parts: string[] = [];
  for (const [index, head] of heads.entries()) {
    const width = (box.w * widths[index]!) / all;
    parts.push(text(at, box.y + 14, cut(head, width / 6), { fill: faint, weight: 'bold' }));
    rows.forEach((row, line) =>
      parts.push(text(at, box.y + 34 + line * 18, cut(row[index]!, width / 6.2))),
    );
    at += width;
  }
  return parts.join('\n');
}

function drawHeatmap({ data, format }: PanelView, box: Box, window: Window): string {
  const bound = ({ series }: Named): number =>
    Number(series.labels['le']!.replace('Inf', 'Infinity'));
  const sorted = data.toSorted((a, b) => bound(a) - bound(b));
  // Buckets are cumulative: what is in one is what it has more than the one below.
  const cells = sorted.map(({ series }, index) => {
    const below = new Map(sorted[index - 1]?.series.points ?? []);
    return series.points.map(
      ([time, value]) => [time, Math.max(0, value - (below.get(time) ?? 0))] as const,
    );
  });
  const used = cells
    .map((points, index) => ({ points, label: bound(sorted[index]!) }))
    .filter(({ points }) => points.some(([, value]) => value > 0));
  const most = Math.max(...used.flatMap(({ points }) => points.map(([, value]) => value)));
  const area = { x: box.x + 50, y: box.y, w: box.w - 50, h: box.h - 20 };
  const height = area.h / Math.max(1, used.length);
  const width = area.w / Math.max(1, window.to - window.from + 1);
  return [
    ...used.flatMap(({ points, label }, index) => {
      const y = area.y + area.h - (index + 1) * height;
      return [
        text(area.x - 4, y + height / 2 + 4, `≤ ${format(label)}`, { anchor: 'end', fill: faint }),
        ...points
          .filter(([, value]) => value > 0)
          .map(
            ([time, value]) =>
              `<rect x="${fixed(area.x + (time - window.from) * width)}" y="${fixed(y)}" width="${fixed(width + 0.3)}" height="${fixed(height - 1)}" fill="#08519c" fill-opacity="${fixed(0.1 + (0.9 * value) / most)}"/>`,
          ),
      ];
    }),
    timeAxis(area, window),
  ].join('\n');
}

function drawLines(
  { panel, data, displayed, format }: PanelView,
  box: Box,
  window: Window,
): string {
  const { unit, decimals } = panel.fieldConfig!.defaults;
  const stacked = panel.fieldConfig?.defaults.custom?.stacking?.mode === 'normal';
  // Grafana's legend scrolls. Here a long one leaves out the series that stay at 0.
  const entries = [...data.entries()].filter(
    ([, { series }]) => data.length <= 8 || series.points.some(([, value]) => value !== 0),
  );
  const legendLines = Math.min(entries.length, 4);
  const area = { x: box.x + 52, y: box.y + 2, w: box.w - 56, h: box.h - 22 - legendLines * 15 };
  const isLogarithmic = panel.fieldConfig?.defaults.custom?.scaleDistribution?.type === 'log';
  const drawn = stacked ? stack(data) : isLogarithmic ? data.map(logarithms) : data;
  const label = (value: number): string =>
    format(isLogarithmic ? Number((10 ** value).toPrecision(2)) : value);
  const scale = scales(area, window, drawn, panel.fieldConfig?.defaults.min);
  const parts = ticks(scale.low, scale.high, unit === 'bytes' ? 2 : 10)
    .filter((value) => decimals !== 0 || Number.isInteger(value))
    .map(
      (value) =>
        `<line x1="${area.x}" x2="${area.x + area.w}" y1="${fixed(scale.y(value))}" y2="${fixed(scale.y(value))}" stroke="#e8eaed"/>` +
        text(area.x - 5, scale.y(value) + 4, label(value), { anchor: 'end', fill: faint }),
    );
  // The sum of all is behind, so that each area in front leaves its own share to be seen.
  for (const [index, { series }] of [...drawn.entries()].toReversed()) {
    const colour = displayed[index]!.color;
    const points = series.points
      .filter(([, value]) => Number.isFinite(value))
      .map(([time, value]) => [scale.x(time), scale.y(value)] as const);
    if (stacked && points.length > 1) {
      const floor = fixed(scale.y(Math.max(0, scale.low)));
      parts.push(
        `<path d="M${fixed(points[0]![0])},${floor}${points.map(([x, y]) => `L${fixed(x)},${fixed(y)}`).join('')}L${fixed(points.at(-1)![0])},${floor}Z" fill="#fff"/>`,
      );
      parts.push(
        `<path d="M${fixed(points[0]![0])},${floor}${points.map(([x, y]) => `L${fixed(x)},${fixed(y)}`).join('')}L${fixed(points.at(-1)![0])},${floor}Z" fill="${colour}" fill-opacity="0.45"/>`,
      );
    }
    parts.push(path(points, colour, 1.4));
  }
  const columns = Math.ceil(entries.length / legendLines);
  entries.forEach(([index, { name }], position) => {
    const x = box.x + (position % columns) * (box.w / columns);
    const y = box.y + box.h - (legendLines - 1 - Math.floor(position / columns)) * 15;
    const { text: last, color } = displayed[index]!;
    parts.push(`<rect x="${fixed(x)}" y="${fixed(y - 8)}" width="12" height="4" fill="${color}"/>`);
    parts.push(
      text(x + 17, y - 2, `${cut(name.trim(), box.w / columns / 6.4 - last.length - 5)}  ${last}`),
    );
  });
  return [...parts, timeAxis(area, window)].join('\n');
}

function logarithms({ name, series: { labels, points } }: Named): Named {
  return {
    name,
    series: { labels, points: points.map(([time, value]) => [time, Math.log10(value)]) },
  };
}

/** Stacks series, each on top of the one before. */
function stack(data: readonly Named[]): Named[] {
  const sums = new Map<number, number>();
  return data.map(({ name, series }) => ({
    name,
    series: {
      labels: series.labels,
      points: series.points.map(([time, value]) => {
        const sum = (sums.get(time) ?? 0) + (Number.isFinite(value) ? value : 0);
        sums.set(time, sum);
        return [time, sum] as const;
      }),
    },
  }));
}

function scales(box: Box, { from, to }: Window, data: readonly Named[], min?: number) {
  const values = data
    .flatMap(({ series }) => series.points.map(([, value]) => value))
    .filter(Number.isFinite);
  let low = min ?? Math.min(...values);
  let high = Math.max(...values, low);
  if (high === low) [low, high] = [min ?? low - 1, high + 1];
  high += (high - low) * 0.05;
  return {
    low,
    high,
    x: (time: number) => box.x + ((time - from) / (to - from)) * box.w,
    y: (value: number) => box.y + box.h - ((value - low) / (high - low)) * box.h,
  };
}

/**
 * Values for the labels of an axis: some between two that are round in the base that their unit is
 * printed in.
 */
function ticks(low: number, high: number, base: 2 | 10): number[] {
  const rough = (high - low) / 4;
  const power = base ** Math.floor(Math.log(rough) / Math.log(base));
  const step = [1, 2, 5, 10].map((factor) => factor * power).find((size) => size >= rough)!;
  const first = Math.ceil(low / step);
  return Array.from(
    { length: Math.floor(high / step) - first + 1 },
    (_, index) => (first + index) * step,
  );
}

/** Width of an axis label: what '120 s' takes, with room around it. */
const labelWidth = 48;

function timeAxis(area: Box, { from, to }: Window): string {
  const most = Math.min(6, area.w / labelWidth);
  const step = [15, 30, 60, 120, 300].find((seconds) => (to - from) / seconds <= most) ?? 600;
  const times = Array.from(
    { length: Math.floor((to - from) / step) + 1 },
    (_, index) => index * step,
  );
  return times
    .map((time) =>
      text(area.x + (time / (to - from)) * area.w, area.y + area.h + 14, `${time} s`, {
        anchor: 'middle',
        fill: faint,
        size: 10,
      }),
    )
    .join('\n');
}

function path(
  points: readonly (readonly [number, number])[],
  colour: string,
  width: number,
): string {
  if (points.length === 0) return '';
  const steps = points.map(([x, y]) => `${fixed(x)},${fixed(y)}`).join('L');
  return `<path d="M${steps}" fill="none" stroke="${colour}" stroke-width="${width}" stroke-linejoin="round"/>`;
}

interface Style {
  readonly size?: number;
  readonly weight?: string;
  readonly fill?: string;
  readonly anchor?: string;
}

function text(
  x: number,
  y: number,
  content: string,
  { size = 11, weight = 'normal', fill = ink, anchor = 'start' }: Style = {},
): string {
  const escaped = content.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
  return `<text x="${fixed(x)}" y="${fixed(y)}" font-size="${size}" font-weight="${weight}" fill="${fill}" text-anchor="${anchor}">${escaped}</text>`;
}

function cut(content: string, most: number): string {
  return content.length <= most
    ? content
    : `${content.slice(0, Math.max(1, Math.floor(most) - 1))}…`;
}

function fixed(value: number): string {
  return String(Number(value.toFixed(1)));
}
