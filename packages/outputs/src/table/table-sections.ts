/**
 * The sections of a report on a synthetic table: each column beside the real one, and the pairs.
 */
import { escapeHtml } from '../common/report.ts';
import type { Distribution, Pair, TableScores } from './table-scores.ts';

const mostPairs = 20;
const percent = (share: number): string => `${(100 * share).toFixed(1)} %`;

export function tableSections({ columns, pairs }: TableScores): string[] {
  const legend =
    '<p>The share of rows in each cell: <span class="bar real"></span> real, <span class="bar"></span> synthetic.</p>';
  return [
    `<h2>Columns</h2>${legend}<div class="columns">${columns.map(renderColumn).join('\n')}</div>`,
    ...(pairs.length > 0 ? [renderPairs(pairs)] : []),
  ];
}

function renderColumn({ name, error, cells }: Distribution): string {
  const highest = Math.max(...cells.flatMap(({ real, synthetic }) => [real, synthetic]));
  const bar = (kind: string, share: number): string =>
    `<div><span class="bar ${kind}" style="width:${((70 * share) / highest).toFixed(1)}%"></span> <small>${percent(share)}</small></div>`;
  const rows = cells.map(
    ({ label, real, synthetic }) =>
      `<tr><th scope="row">${escapeHtml(label)}</th><td>${bar('real', real)}${bar('', synthetic)}</td></tr>`,
  );
  return `<table><caption><b>${escapeHtml(name)}</b>, error ${percent(error)}</caption>${rows.join('')}</table>`;
}

function renderPairs(pairs: readonly Pair[]): string {
  const worst = pairs.toSorted((left, right) => right.error - left.error).slice(0, mostPairs);
  const rows = worst.map(
    ({ names, error, errorIfIndependent }) =>
      `<tr><th scope="row">${escapeHtml(names.join(' and '))}</th><td class="value">${percent(error)}</td><td class="value">${percent(errorIfIndependent)}</td></tr>`,
  );
  return `<h2>Pairs</h2><p>The ${worst.length} of ${pairs.length} with the highest error. Where it is below that of independent columns, their relation was learned.</p>
<table><tr><th>Columns</th><th>Error</th><th>If independent</th></tr>${rows.join('\n')}</table>`;
}
