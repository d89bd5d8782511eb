/**
 * What `npm run test:gpu` writes: what doctor found, then one line for each check and measurement,
 * and the tables of times.
 */
import { markdownOf as markdownOfTables, type Table } from '../../bench/report.ts';

export interface Result {
  readonly backend: string;
  readonly subject: string;
  /**
   * What a check came to. `measured`: a figure, which nothing judges. `absent`: it could not be
   * done, for want of something that is no part of Lockstep.
   */
  readonly state: 'holds' | 'FAILS' | 'measured' | 'absent';
  /** A sentence with what was found or measured, or why that could not be. */
  readonly found: string;
  /** The time of a step, for the table that compares the forms in which a recipe was trained. */
  readonly timing?: {
    readonly name: string;
    readonly precision: string;
    readonly form: string;
    readonly ms: number;
  };
  readonly table?: Table;
  /** The command that failed and its last lines, for which the row has no room. */
  readonly output?: string;
}

export interface GpuReport {
  readonly machine: string;
  readonly command: string;
  readonly doctor: string;
  readonly results: readonly Result[];
  readonly seconds: number;
}

export function markdownOf({ machine, command, doctor, results, seconds }: GpuReport): string {
  const rows = results.map(
    ({ backend, subject, state, found }) =>
      `| ${[backend, subject, state, cell(found)].join(' | ')} |`,
  );
  const table = ['| backend | what | | found |', '|---|---|---|---|', ...rows].join('\n');
  const tables = [...compareTimes(results), ...results.flatMap((each) => each.table ?? [])];
  const findings = markdownOfTables({ name: '', title: table, tables, notes: [], results: [] });
  const outputs = results.flatMap(({ backend, subject, output }) =>
    output === undefined ? [] : [`**${backend}, ${subject}**`, block(output)],
  );
  const end = `${machine}.\n\`${command}\`, ${seconds} s.\n`;
  return [...(doctor === '' ? [] : [block(doctor)]), findings, ...outputs, end].join('\n\n');
}

const block = (text: string): string => `\`\`\`text\n${text}\n\`\`\``;

function compareTimes(results: readonly Result[]): Table[] {
  const timings = results.flatMap(({ timing }) => timing ?? []);
  const forms = [...new Set(timings.map(({ form }) => form))];
  const rows = new Map<string, string[]>();
  for (const { name, precision, form, ms } of timings) {
    const title = `${name}, ${precision}`;
    const cells = rows.get(title) ?? forms.map(() => '');
    rows.set(title, cells.with(forms.indexOf(form), ms.toFixed(2)));
  }
  const table = {
    caption: 'Milliseconds of a step on one GPU',
    columns: ['recipe', ...forms],
    rows: [...rows].map(([title, cells]) => [title, ...cells]),
  };
  return rows.size === 0 ? [] : [table];
}

/** Text for a cell of a Markdown table: messages of programs may have several lines, and bars. */
function cell(text: string): string {
  return text
    .trim()
    .replaceAll('|', '\\|')
    .replace(/\s*\n\s*/g, '<br>');
}
