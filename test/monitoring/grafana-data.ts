/**
 * Texts and colours of a panel, computed by Grafana's own `@grafana/data`, which
 * `npm run setup:grafana` installs apart from Lockstep's packages.
 */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { root } from '../support/harness.ts';
import type { Series } from '../support/prometheus.ts';
import type { Panel } from './sources.ts';

const directory = join(root, 'test/monitoring/grafana-data');

/**
 * Why tests with Grafana's library are skipped; false where it is installed, or demanded by
 * LOCKSTEP_REQUIRE_GRAFANA=1 (CI).
 */
export const noGrafana: string | false =
  !existsSync(join(directory, 'node_modules/@grafana/data')) &&
  process.env['LOCKSTEP_REQUIRE_GRAFANA'] !== '1' &&
  'no @grafana/data: run npm run setup:grafana';

export interface Named {
  /** Name of the series, from the target's legend. */
  readonly name: string;
  readonly series: Series;
}

/** A figure's value, or a line's entry in the legend with its last value. */
export interface Displayed {
  readonly text: string;
  /** As `#rrggbb`, in the light theme. */
  readonly color: string;
}

export interface Display {
  /** One for each series. A figure without series has one too, which says so. */
  readonly displayed: readonly Displayed[];
  /** Writes a value in the panel's unit, as on its axis. */
  readonly format: (value: number) => string;
}

interface Field {
  readonly display: (value: number, decimals?: number) => Displayed;
}

/** What is used of the library, whose own types `npm run check` may not find. */
interface Library {
  createTheme(options: object): object;
  createDataFrame(frame: object): object;
  applyFieldOverrides(options: object): { fields: [Field, Field] }[];
  getFieldDisplayValues(options: object): { display: Displayed }[];
  getFieldSeriesColor(field: Field, theme: object): { color: string };
  reduceField(options: object): { lastNotNull: number };
  formattedValueToString(value: Displayed): string;
  colorManipulator: { asHexString(color: string): string };
  FieldConfigOptionsRegistry: new (list: () => object[]) => object;
}

let loaded: Library | undefined;

function load(): Library {
  const require = createRequire(join(directory, 'package.json'));
  const { JSDOM } = require('jsdom') as {
    JSDOM: new (html: string, options: object) => { window: Record<string, unknown> };
  };
  const { window } = new JSDOM('', { url: 'http://localhost/' });
  for (const name of ['window', 'document', 'navigator'])
    Object.defineProperty(globalThis, name, { value: window[name], configurable: true });
  return require('@grafana/data') as Library;
}

/**
 * Grafana's application registers these options, and gives a panel that names no colours the
 * defaults below. The library does neither.
 */
const standardOptions = [
  'unit',
  'decimals',
  'min',
  'max',
  'noValue',
  'color',
  'thresholds',
  'mappings',
];
const defaultThresholds = {
  mode: 'absolute',
  steps: [
    { value: null, color: 'green' },
    { value: 80, color: 'red' },
  ],
};

function fieldConfigOf({ type, fieldConfig }: Panel): object {
  const defaults = {
    color: { mode: type === 'timeseries' ? 'palette-classic' : 'thresholds' },
    thresholds: defaultThresholds,
  };
  const text = JSON.stringify({
    defaults: { ...defaults, ...fieldConfig?.defaults },
    overrides: fieldConfig?.overrides ?? [],
  });
  // JSON has no infinity, so the first threshold is stored as null.
  return JSON.parse(text, (key, value: unknown) =>
    key === 'value' && value === null ? -Infinity : value,
  ) as object;
}

export function displayOf(panel: Panel, data: readonly Named[]): Display {
  const grafana = (loaded ??= load());
  const theme = grafana.createTheme({ colors: { mode: 'light' } });
  const common = {
    theme,
    fieldConfig: fieldConfigOf(panel),
    replaceVariables: (text: string) => text,
  };
  const fieldConfigRegistry = new grafana.FieldConfigOptionsRegistry(() =>
    standardOptions.map((id) => ({
      id,
      path: id,
      name: id,
      process: (value: unknown) => value,
      shouldApply: () => true,
    })),
  );
  const frames = grafana.applyFieldOverrides({
    ...common,
    fieldConfigRegistry,
    data: data.map(({ name, series: { labels, points } }) =>
      grafana.createDataFrame({
        fields: [
          { name: 'Time', type: 'time', values: points.map(([time]) => time * 1000) },
          {
            name: 'Value',
            type: 'number',
            labels,
            config: { displayNameFromDS: name },
            values: points.map(([, value]) => value),
          },
        ],
      }),
    ),
  });
  const fields = frames.map((frame) => frame.fields[1]);
  const values =
    panel.type === 'stat'
      ? grafana
          .getFieldDisplayValues({
            ...common,
            data: frames,
            reduceOptions: panel.options!.reduceOptions,
          })
          .map(({ display }) => display)
      : fields.map((field) => ({
          ...field.display(grafana.reduceField({ field, reducers: ['lastNotNull'] }).lastNotNull),
          color: grafana.getFieldSeriesColor(field, theme).color,
        }));
  return {
    displayed: values.map((value) => ({
      text: grafana.formattedValueToString(value),
      color: grafana.colorManipulator.asHexString(value.color).slice(0, 7).toLowerCase(),
    })),
    // With a number of decimals, Grafana drops zeros at the end.
    format: (value) => grafana.formattedValueToString(fields[0]!.display(value, 6)),
  };
}
