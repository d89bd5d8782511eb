/** A plan's values with their origins: all as a table, and the main ones as a line of the debug log. */
import { flagOf } from '@lockstep/shared';
import { optionTable } from '../options/option-table.ts';
import { describeOrigin, labelOf, type PlanValues, settingKey } from '../planning/plan-values.ts';

/** A longer value, such as a path, shifts only its own row. */
const widestColumn = 22;

export function formatPlan(values: PlanValues): string {
  const rows = Object.entries(values).map(([name, each]) => [
    name in optionTable ? flagOf(name) : name.replace(settingKey(''), '--set '),
    String(each.value),
    [describeOrigin(each), each.reason].filter(Boolean).join(': '),
  ]);
  rows.unshift(['', 'VALUE', 'ORIGIN']);
  const widths = [0, 1].map((column) =>
    Math.max(...rows.map((row) => row[column]!.length).filter((width) => width <= widestColumn)),
  );
  return rows
    .map((row) => row.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join('  '))
    .join('\n');
}

export function summarizePlan(values: PlanValues): string {
  const parts = ['batchSize', 'epochs', 'steps', 'learningRate'].map(
    (name) => `${labelOf(name)} ${values[name]!.value} (${describeOrigin(values[name]!)})`,
  );
  return `Plan: ${parts.join(', ')}.`;
}
