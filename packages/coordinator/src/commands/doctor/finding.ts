/** One line of `coordinator doctor`. */
export interface Finding {
  readonly subject: string;
  /**
   * Whether the subject, such as a backend, works. `optional`: it does not, and is not needed for
   * training.
   */
  readonly state: 'fine' | 'optional' | 'problem';
  readonly found: string;
  readonly advice?: string;
}

/** Makes a finding that is a problem if there is advice, and fine otherwise. */
export function findingOf(subject: string, found: string, advice?: string): Finding {
  return advice === undefined
    ? { subject, state: 'fine', found }
    : { subject, state: 'problem', found, advice };
}

const marks = { fine: 'fine', optional: '-', problem: 'TO DO' } as const;

export function describeFinding({ subject, state, found, advice }: Finding): string {
  return `${marks[state].padEnd(6)} ${subject.padEnd(20)} ${found}${advice === undefined ? '' : ` ${advice}`}`;
}
