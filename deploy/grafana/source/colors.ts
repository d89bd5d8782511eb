/**
 * The colours of the dashboards. Red means trouble and nothing else, so no panel uses Grafana's
 * palette or default thresholds, which have red.
 */
import {
  type DynamicConfigValue,
  FieldColorBuilder,
  FieldColorModeId,
  FieldColorSeriesByMode,
  ThresholdsConfigBuilder,
  ThresholdsMode,
} from '@grafana/grafana-foundation-sdk/dashboard';

export const colors = {
  trouble: 'red',
  healthy: 'green',
  neutral: 'blue',
  unknown: 'text',
} as const;

/** Colours that tell series apart, on a light and on a dark background. */
const palette = [
  'blue',
  'semi-dark-yellow',
  'purple',
  'green',
  '#1fb8c4',
  '#8c7a3f',
  'dark-green',
  'super-light-purple',
  '#8e8e8e',
];

/**
 * Patterns for legends that begin with a worker or a run, such as `slot-2` or `gan-1f0c93ab`: its
 * last digit chooses the colour.
 */
export const numbered: readonly string[] = ['08', '19', '2a', '3b', '4c', '5d', '6e', '7f'].map(
  (digits) => `[^ :]*-[0-9a-f]*[${digits}]([ :].*)?`,
);

export const fixedColor = (color: string): FieldColorBuilder =>
  new FieldColorBuilder().mode(FieldColorModeId.Fixed).fixedColor(color);

/** The colour of series that have none of their own. */
export const shades = (): FieldColorBuilder =>
  new FieldColorBuilder().mode(FieldColorModeId.Shades).fixedColor(colors.neutral);

/** The colour that the thresholds give a value; for a line, its highest value. */
export const byThresholds = (): FieldColorBuilder =>
  new FieldColorBuilder().mode(FieldColorModeId.Thresholds).seriesBy(FieldColorSeriesByMode.Max);

/** Thresholds for a count of troubles. Grafana gives the first colour to a panel without data. */
export const troubleFromOne = (): ThresholdsConfigBuilder =>
  new ThresholdsConfigBuilder().mode(ThresholdsMode.Absolute).steps([
    { value: null, color: colors.unknown },
    { value: 0, color: colors.healthy },
    { value: 1, color: colors.trouble },
  ]);

/** The override that gives a series a colour. */
export const colored = (color: FieldColorBuilder): DynamicConfigValue[] => [
  { id: 'color', value: color.build() },
];

export const paletteColor = (index: number): FieldColorBuilder => fixedColor(palette[index]!);
