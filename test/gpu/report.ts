/**
 * What `npm run test:gpu` writes: what doctor found, then one line for each check and measurement.
 */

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
  return `\`\`\`text\n${doctor}\n\`\`\`\n\n${table}\n\n${machine}.\n\`${command}\`, ${seconds} s.\n`;
}

/** Text for a cell of a Markdown table: messages of programs may have several lines, and bars. */
function cell(text: string): string {
  return text
    .trim()
    .replaceAll('|', '\\|')
    .replace(/\s*\n\s*/g, '<br>');
}
