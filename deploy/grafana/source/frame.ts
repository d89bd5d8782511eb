/**
 * What every dashboard has around its panels: variables, annotations, links to the others. Panels
 * and their ids are numbered here.
 */
import type { Builder } from '@grafana/grafana-foundation-sdk/cog';
import {
  AnnotationQueryBuilder,
  type Dashboard,
  DashboardBuilder,
  DashboardCursorSync,
  DashboardLinkBuilder,
  DashboardLinkType,
  DatasourceVariableBuilder,
  type Panel,
  QueryVariableBuilder,
  RowBuilder,
  type VariableModel,
  VariableRefresh,
  VariableSort,
} from '@grafana/grafana-foundation-sdk/dashboard';
import { datasource } from './panels.ts';
import { ranks } from './runs.ts';

export const uids = {
  training: 'lockstep-training',
  fleet: 'lockstep-fleet',
  runbook: 'lockstep-runbook',
} as const;

export interface Row {
  readonly title: string;
  readonly panels: readonly Builder<Panel>[];
}

export interface DashboardText {
  readonly uid: string;
  readonly title: string;
  readonly description: string;
}

/** A dashboard of rows. It is not editable: its source is here. */
export function dashboard(
  text: DashboardText,
  rows: readonly Row[],
  adapt: (builder: DashboardBuilder) => DashboardBuilder,
): Dashboard {
  const builder = new DashboardBuilder(text.title)
    .id(null)
    .uid(text.uid)
    .description(text.description)
    .tags(['lockstep'])
    .readonly()
    .timezone('browser')
    .time({ from: 'now-15m', to: 'now' })
    .refresh('5s')
    .tooltip(DashboardCursorSync.Crosshair)
    .links(linksFrom(text.uid));
  for (const { title, panels } of rows) {
    builder.withRow(new RowBuilder(title));
    for (const panel of panels) builder.withPanel(panel);
  }
  const built = adapt(builder).build();
  built.panels?.forEach((panel, index) => (panel.id = index + 1));
  // The SDK's default puts links into a menu. Without a placement, they stand above the panels.
  for (const link of built.links ?? []) delete link.placement;
  return built;
}

function linksFrom(uid: string): Builder<NonNullable<Dashboard['links']>[number]>[] {
  const titles = { [uids.training]: 'Training', [uids.fleet]: 'Fleet', [uids.runbook]: 'Runbook' };
  return Object.entries(titles)
    .filter(([other]) => other !== uid)
    .map(([other, title]) =>
      new DashboardLinkBuilder(title)
        .type(DashboardLinkType.Link)
        .icon('dashboard')
        .url(`/d/${other}`)
        .keepTime(true)
        .includeVars(true),
    );
}

export function datasourceVariable(): DatasourceVariableBuilder {
  return new DatasourceVariableBuilder('datasource').label('Data source').type('prometheus');
}

function queryVariable(name: string, label: string, query: string): QueryVariableBuilder {
  return new QueryVariableBuilder(name)
    .label(label)
    .datasource(datasource)
    .query({ query, refId: `${name}-values` })
    .definition(query)
    .refresh(VariableRefresh.OnTimeRangeChanged);
}

/** Lets the reader choose several values of a variable. All are chosen at first. */
function withAll(variable: QueryVariableBuilder): QueryVariableBuilder {
  return variable
    .multi(true)
    .includeAll(true)
    .allValue('.+')
    .current({ text: 'All', value: '$__all' });
}

/** The values of a label. */
export function labelVariable(name: string, label: string, query: string): QueryVariableBuilder {
  return withAll(queryVariable(name, label, query).sort(VariableSort.NaturalAsc));
}

/**
 * The values of a label, for which a panel is repeated. The browser keeps an answer to
 * `label_values` for up to a minute, also the empty one from before the run's first step, and then
 * such panels stay empty. It does not keep the result of a query.
 */
export function repeatVariable(
  name: string,
  label: string,
  selector: string,
  by: string,
): QueryVariableBuilder {
  const expr = `group by (${by}) (last_over_time(${selector}[$__range]))`;
  return labelVariable(name, label, `query_result(${expr})`).regex(`/${by}="([^"]+)"/`);
}

/** The runs in the result of an expression, in its order. */
function runsOf(name: string, label: string, expr: string): QueryVariableBuilder {
  return queryVariable(name, label, `query_result(${expr})`)
    .regex('/run_id="([^"]+)"/')
    .sort(VariableSort.Disabled);
}

/** The runs to choose from, with the newest one that trains at the top. */
export function runVariable(): QueryVariableBuilder {
  return withAll(runsOf('run', 'Runs', `sort_desc(${ranks('job=~"$job"')})`));
}

/**
 * The first of the chosen runs. Grafana keeps a variable's value for as long as it is listed: this
 * one lists a single run, and is not in the page's address, so that an open dashboard moves on when
 * a new run begins.
 */
export function shownRunVariable(): Builder<VariableModel> {
  const variable = runsOf(
    'shown_run',
    'Shown',
    `topk(1, ${ranks('job=~"$job", run_id=~"$run"')})`,
  ).description('Of the chosen runs, the newest that has not ended; or else the newest.');
  return { build: () => ({ ...variable.build(), skipUrlSync: true }) };
}

/**
 * A line across the panels wherever the expression has a value. `atValue`: the value is the time,
 * in milliseconds since 1970.
 */
export function annotation(
  name: string,
  color: string,
  expr: string,
  title: string,
  atValue = false,
): AnnotationQueryBuilder {
  return new AnnotationQueryBuilder()
    .name(name)
    .enable(true)
    .datasource(datasource)
    .iconColor(color)
    .expr(expr)
    .step('5s')
    .titleFormat(title)
    .useValueForTime(atValue);
}
