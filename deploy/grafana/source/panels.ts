/**
 * The kinds of panels that the dashboards are made of. Each takes what Grafana's dashboard linter
 * asks for: title, description, unit.
 */
import type { Builder } from '@grafana/grafana-foundation-sdk/cog';
import {
  BigValueGraphMode,
  LegendDisplayMode,
  ReduceDataOptionsBuilder,
  ScaleDistribution,
  ScaleDistributionConfigBuilder,
  SortOrder,
  StackingConfigBuilder,
  StackingMode,
  TooltipDisplayMode,
  VisibilityMode,
  VizLegendOptionsBuilder,
  VizTooltipOptionsBuilder,
} from '@grafana/grafana-foundation-sdk/common';
import { MappingType, type Panel } from '@grafana/grafana-foundation-sdk/dashboard';
import {
  HeatmapColorMode,
  HeatmapColorOptionsBuilder,
  PanelBuilder as HeatmapBuilder,
  YAxisConfigBuilder,
} from '@grafana/grafana-foundation-sdk/heatmap';
import { DataqueryBuilder, PromQueryFormat } from '@grafana/grafana-foundation-sdk/prometheus';
import { PanelBuilder as StatBuilder } from '@grafana/grafana-foundation-sdk/stat';
import { PanelBuilder as TableBuilder } from '@grafana/grafana-foundation-sdk/table';
import { PanelBuilder as TimeseriesBuilder } from '@grafana/grafana-foundation-sdk/timeseries';
import {
  byThresholds,
  colored,
  colors,
  fixedColor,
  paletteColor,
  shades,
  troubleFromOne,
} from './colors.ts';

/** Whatever Prometheus the reader chose at the top of the dashboard. */
export const datasource = { type: 'prometheus', uid: '${datasource}' };

export interface PanelText {
  readonly title: string;
  /** What it shows, and what to make of it. */
  readonly description: string;
  /** As Grafana names units: `s`, `bytes`, `short`. */
  readonly unit: string;
  /** In columns of 24. */
  readonly width: number;
  /** What stands in place of "No data", in a panel that some runs cannot fill. */
  readonly whyEmpty?: string;
}

/** PromQL, and how to name each series that it returns, such as `{{worker}}`. */
export type Queries = Readonly<Record<string, string>>;

const refIds = 'ABCDEFGH';

function targets(
  queries: Queries,
  adapt: (query: DataqueryBuilder) => DataqueryBuilder,
): DataqueryBuilder[] {
  return Object.entries(queries).map(([legend, expr], index) =>
    adapt(
      new DataqueryBuilder()
        .refId(refIds[index]!)
        .datasource(datasource)
        .expr(expr)
        .legendFormat(legend),
    ),
  );
}

export interface LineOptions {
  /** Whether the sum of the series means something. */
  readonly stacked?: boolean;
  readonly from?: number;
  readonly isLogarithmic?: boolean;
  /**
   * A variable, for each of whose values Grafana repeats the panel side by side, so that curves of
   * very different sizes have axes of their own.
   */
  readonly forEach?: string;
  /** Patterns of legends that get colours of their own. Other series are shades of blue. */
  readonly series?: readonly string[];
  /** The interval at which the series are scraped, if it is longer than the coordinator's. */
  readonly scrapedEvery?: string;
}

/** Lines over time. */
export function lines(
  text: PanelText,
  queries: Queries,
  options: LineOptions = {},
): TimeseriesBuilder {
  const { stacked = false, from, forEach, series = [], scrapedEvery } = options;
  const panel = new TimeseriesBuilder()
    .title(text.title)
    .description(text.description)
    .unit(text.unit)
    .span(text.width)
    .height(8)
    .datasource(datasource)
    .targets(
      targets(queries, (query) =>
        (scrapedEvery === undefined ? query : query.interval(scrapedEvery)).range(),
      ),
    )
    .colorScheme(shades())
    .lineWidth(1)
    .fillOpacity(stacked ? 40 : 0)
    .showPoints(VisibilityMode.Never)
    .stacking(new StackingConfigBuilder().mode(stacked ? StackingMode.Normal : StackingMode.None))
    .tooltip(
      new VizTooltipOptionsBuilder().mode(TooltipDisplayMode.Multi).sort(SortOrder.Descending),
    )
    .legend(legendWith(['mean', 'lastNotNull', 'max']));
  series.forEach((pattern, index) =>
    panel.overrideByRegexp(`/^(${pattern})$/`, colored(paletteColor(index))),
  );
  if (text.whyEmpty !== undefined) panel.noValue(text.whyEmpty);
  if (options.isLogarithmic === true)
    panel.scaleDistribution(
      new ScaleDistributionConfigBuilder().type(ScaleDistribution.Log).log(10),
    );
  if (forEach !== undefined) panel.repeat(forEach).repeatDirection('h').maxPerRow(4);
  return from === undefined ? panel : panel.min(from);
}

function legendWith(calcs: string[]): VizLegendOptionsBuilder {
  return new VizLegendOptionsBuilder()
    .displayMode(LegendDisplayMode.Table)
    .showLegend(true)
    .calcs(calcs);
}

/**
 * Lines of whole numbers. `troubles`: a pattern of the legends that count troubles, whose lines are
 * red once they have left 0.
 */
export function counts(
  text: Omit<PanelText, 'unit'>,
  queries: Queries,
  { troubles, ...options }: LineOptions & { readonly troubles?: string } = {},
): Builder<Panel> {
  const panel = lines({ ...text, unit: 'locale' }, queries, { ...options, from: 0 })
    .decimals(0)
    .legend(legendWith(['lastNotNull', 'max']).sortBy('Max').sortDesc(true));
  return troubles === undefined
    ? panel
    : panel
        .thresholds(troubleFromOne())
        .overrideByRegexp(`/^(${troubles})$/`, colored(byThresholds()));
}

/**
 * The value of now in large type. It is an instant query: over a range, Grafana would go on showing
 * the last speed of a run that has died.
 */
export function figure(text: PanelText, queries: Queries): StatBuilder {
  return new StatBuilder()
    .title(text.title)
    .description(text.description)
    .unit(text.unit)
    .span(text.width)
    .height(4)
    .datasource(datasource)
    .targets(targets(queries, (query) => query.instant()))
    .colorScheme(fixedColor(colors.unknown))
    .graphMode(BigValueGraphMode.None)
    .reduceOptions(new ReduceDataOptionsBuilder().calcs(['lastNotNull']));
}

/** A figure that counts troubles: green at 0, and red from 1. */
export function troubleFigure(text: Omit<PanelText, 'unit'>, queries: Queries): StatBuilder {
  return figure({ ...text, unit: 'none' }, queries)
    .colorScheme(byThresholds())
    .thresholds(troubleFromOne());
}

export interface State {
  readonly name: string;
  readonly color: string;
  /** PromQL that has a series while the state holds. */
  readonly expr: string;
}

/** The name of the first state that holds, in its colour. */
export function state(text: Omit<PanelText, 'unit'>, states: readonly State[]): Builder<Panel> {
  const options = Object.fromEntries(
    states.map(({ name, color }, index) => [index + 1, { text: name, color, index }]),
  );
  const expr = states.map(({ expr }, index) => `${index + 1} * group(${expr})`).join(' or ');
  return figure({ ...text, unit: 'none' }, { state: expr }).mappings([
    { type: MappingType.ValueToText, options },
  ]);
}

/** A histogram over time: the expression yields a rate for each `le`. */
export function heatmap(text: PanelText, expr: string): Builder<Panel> {
  return new HeatmapBuilder()
    .title(text.title)
    .description(text.description)
    .unit(text.unit)
    .span(text.width)
    .height(8)
    .datasource(datasource)
    .targets(targets({ '{{le}}': expr }, (query) => query.range().format(PromQueryFormat.Heatmap)))
    .color(new HeatmapColorOptionsBuilder().mode(HeatmapColorMode.Scheme).scheme('Blues').steps(64))
    .yAxis(new YAxisConfigBuilder().unit(text.unit));
}

/**
 * One row for each series of now; a column for each of its labels, and `Value` in the panel's unit.
 * `hidden`: labels without interest.
 */
export function table(text: PanelText, expr: string, hidden: readonly string[]): Builder<Panel> {
  const panel = new TableBuilder()
    .title(text.title)
    .description(text.description)
    .unit(text.unit)
    .span(text.width)
    .height(8)
    .datasource(datasource)
    .targets(targets({ '': expr }, (query) => query.instant().format(PromQueryFormat.Table)))
    .withTransformation({
      id: 'organize',
      options: {
        excludeByName: Object.fromEntries(['Time', ...hidden].map((name) => [name, true])),
      },
    });
  return text.whyEmpty === undefined ? panel : panel.noValue(text.whyEmpty);
}
