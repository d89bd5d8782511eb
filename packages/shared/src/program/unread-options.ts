/**
 * Warnings about options that were given and have no effect. They are not refused, since scripts
 * override a default by repeating its flag, and the environment is shared with other programs.
 * Pure.
 */
import type { OptionTable } from './option-table.ts';
import { flagOf } from './user-message.ts';

/** Settings of npm itself that have the name of an option. */
const settingsOfNpm = new Set(['audit', 'force', 'include', 'json', 'key']);

/**
 * The values that were typed for each option, in order. `words`: a command line that was accepted.
 */
function typedValues(words: readonly string[], table: OptionTable): Map<string, string[]> {
  const typed = new Map<string, string[]>();
  for (const [index, word] of words.entries()) {
    const [, no, flag, attached] = /^--(no-)?([\w-]+)(?:=(.*))?$/s.exec(word) ?? [];
    const name = Object.keys(table).find((each) => each === flag || flagOf(each) === `--${flag}`);
    if (name === undefined) continue;
    const next = words[index + 1];
    const following = table[name]!.check.type === 'boolean' ? String(next !== 'false') : next;
    const value = no === undefined ? (attached ?? following ?? '') : 'false';
    typed.set(name, [...(typed.get(name) ?? []), value]);
  }
  return typed;
}

/** A warning if the last of the values that were given for `subject` overrides others. */
export function overridden(subject: string, values: readonly string[]): string[] {
  const last = values.at(-1);
  const lost = [...new Set(values)].filter((value) => value !== last);
  return lost.length === 0
    ? []
    : [`${subject} is given more than once: '${last}' is used, and not '${lost.join("' or '")}'.`];
}

export function unreadOptions(
  words: readonly string[],
  table: OptionTable,
  environment: Readonly<Record<string, string | undefined>>,
): string[] {
  const typed = typedValues(words, table);
  return Object.entries(table).flatMap(([name, { check }]) => {
    const flag = flagOf(name);
    const values = typed.get(name);
    if (values !== undefined) return check.type === 'list' ? [] : overridden(flag, values);
    const stem = flag.slice(2).replaceAll('-', '_');
    const variable = `LOCKSTEP_${stem.toUpperCase()}`;
    if (environment[variable] !== undefined)
      return [`${variable} is not read: options do not come from the environment. Give ${flag}.`];
    // npm turns each flag before a -- into such a variable, and does not pass it on.
    return environment[`npm_config_${stem}`] === undefined || settingsOfNpm.has(name)
      ? []
      : [`npm has kept ${flag} for itself, so it has no effect here. Put -- before it.`];
  });
}
