/**
 * Tables of options, from which come flags, help, defaults and types; and checks for their values.
 */
import { flagOf } from './user-message.ts';
import { LockstepError } from './errors.ts';
import { withoutPassword } from './passwords.ts';
import { system } from './system.ts';
import { homeFolder } from './user-folders.ts';

/** Returns the value of a flag in its final type, or throws an error that names the flag. */
export type Check<Value = unknown> = ((flag: string, value: unknown) => Value) & {
  /**
   * How the value is typed; undefined: as one word. A `list` takes several words, and may be
   * repeated.
   */
  readonly type?: 'number' | 'boolean' | 'list';
  /** The placeholder for the value in --help, such as N in `--workers N`. */
  readonly placeholder?: string;
};

export interface OptionSpec {
  readonly describe: string;
  readonly default?: string | number;
  /** The description of the default in --help, if that is no plain value. */
  readonly defaultDescription?: string;
  /** The placeholder for the value in --help, instead of the check's. */
  readonly placeholder?: string;
  /** Hides an option for programs from --help. */
  readonly isHidden?: true;
  readonly check: Check;
}

export type OptionTable = Readonly<Record<string, OptionSpec>>;

/**
 * Checked values of a table's options. An option without a default may be undefined. Switches are
 * off by default.
 */
export type ValuesOf<Table extends OptionTable> = {
  readonly [Name in keyof Table]:
    | ReturnType<Table[Name]['check']>
    | (Table[Name] extends
        | { readonly default: string | number }
        | { readonly check: { readonly type: 'boolean' } }
        ? never
        : undefined);
};

/** Unchecked values of the options that were given. */
export type UncheckedOptions<Table extends OptionTable> = {
  readonly [Name in keyof Table]?: unknown;
};

/** Checks the values that were given. `nameOf`: how errors name an option. Throws `usage`. */
export function checkOptionValues<Table extends OptionTable>(
  table: Table,
  typed: UncheckedOptions<Table>,
  nameOf = flagOf,
): Partial<ValuesOf<Table>> {
  const present = Object.entries(typed).filter(([, value]) => value !== undefined);
  const checked = present.map(([name, value]) => [name, table[name]!.check(nameOf(name), value)]);
  return Object.fromEntries(checked) as Partial<ValuesOf<Table>>;
}

export function defaultsOf<Table extends OptionTable>(table: Table): ValuesOf<Table> {
  const defaults = Object.entries(table).map(([name, spec]) => [
    name,
    spec.check.type === 'boolean' ? false : spec.default,
  ]);
  return Object.fromEntries(defaults) as ValuesOf<Table>;
}

/** Throws `usage` for a value that a flag does not take. `meaning`: what it takes. */
export function refuseValue(flag: string, meaning: string, value: unknown): never {
  throw new LockstepError(
    'usage',
    `${flag} takes ${meaning}, not '${withoutPassword(String(value))}'.`,
  );
}

const within = (minimum: number, maximum: number, isWhole: boolean) =>
  Object.assign(
    (flag: string, value: unknown): number => {
      const fits =
        typeof value === 'number' &&
        value >= minimum &&
        value <= maximum &&
        (!isWhole || Number.isInteger(value));
      if (fits) return value;
      const kind = isWhole ? 'a whole number' : 'a number';
      const isQuoted = typeof value === 'string' && /^-?\d+(\.\d+)?(e-?\d+)?$/i.test(value);
      const shown = isQuoted
        ? `the text "${value}": leave out the quotes`
        : `'${withoutPassword(String(value))}'`;
      throw new LockstepError(
        'usage',
        `${flag} takes ${kind} from ${minimum} to ${maximum}, not ${shown}.`,
      );
    },
    { type: 'number', placeholder: 'N' } as const,
  );
export const whole = (minimum: number, maximum: number) => within(minimum, maximum, true);
export const real = (minimum: number, maximum: number) => within(minimum, maximum, false);
/** Checks a time in seconds, up to a week. */
export const seconds = real(0.1, 7 * 24 * 3600);

/** A length of time as people write it: '90s', '5m', '1.5h'. */
export type Duration = `${number}${keyof typeof unitsMs}`;
const unitsMs = { s: 1000, m: 60_000, h: 3_600_000 } as const;
const longestMs = 7 * 24 * unitsMs.h;

export function durationMs(duration: Duration): number {
  return Number(duration.slice(0, -1)) * unitsMs[duration.slice(-1) as keyof typeof unitsMs];
}

/** Reads a length of time from a second to a week, such as '90s'. Undefined for anything else. */
function durationOf(value: unknown): Duration | undefined {
  if (typeof value !== 'string' || !/^\d{1,9}(\.\d{1,3})?[smh]$/.test(value)) return undefined;
  const duration = value as Duration;
  return durationMs(duration) >= unitsMs.s && durationMs(duration) <= longestMs
    ? duration
    : undefined;
}

const maximumSteps = 2 ** 31;

const stepsOr = <Other>(
  placeholder: string,
  meaning: string,
  read: (value: unknown) => Other | undefined,
) =>
  Object.assign(
    (flag: string, value: unknown): number | Other => {
      const steps = typeof value === 'string' && /^\d+$/.test(value) ? Number(value) : value;
      if (
        typeof steps === 'number' &&
        Number.isInteger(steps) &&
        steps >= 0 &&
        steps <= maximumSteps
      )
        return steps;
      const other = read(value);
      if (other !== undefined) return other;
      return refuseValue(flag, `a number of steps up to ${maximumSteps}, or ${meaning}`, value);
    },
    { placeholder: `N|${placeholder}` },
  );
export const stepsOrTime = stepsOr(
  'TIME',
  'a time from 1s to 168h such as 90s, 5m or 1.5h',
  durationOf,
);
export const stepsOrEpoch = stepsOr('epoch', 'epoch', (value) =>
  value === 'epoch' ? value : undefined,
);

export const choice = <T extends string>(choices: readonly T[]) =>
  Object.assign(
    (flag: string, value: unknown): T => {
      const found = choices.find((each) => each === value);
      if (found !== undefined) return found;
      return refuseValue(flag, `one of ${choices.join(', ')}`, value);
    },
    { placeholder: choices.join('|') },
  );

export const text = (flag: string, value: unknown): string => {
  if (typeof value === 'string' && value.length > 0) return value;
  throw new LockstepError('usage', `${flag} needs a value.`);
};

export const listOf = <T>(check: Check<T>) =>
  Object.assign(
    (flag: string, value: unknown): readonly T[] => {
      if (Array.isArray(value) && value.length > 0) return value.map((each) => check(flag, each));
      throw new LockstepError('usage', `${flag} needs at least one value.`);
    },
    { type: 'list' } as const,
  );

/**
 * Checks a path. A ~ at its beginning becomes the home directory, since shells leave it in
 * `--run-dir=~/x` and in `NETWORK=~/x`.
 */
export const filePath = Object.assign(
  (flag: string, value: unknown): string =>
    withoutStrayQuote(flag, withoutLogin(flag, text(flag, value))).replace(
      /^([\w-]+=)?~(?=[/\\]|$)/,
      (_, name = '') => {
        const home = homeFolder();
        if (home !== undefined) return name + home;
        throw new LockstepError(
          'usage',
          `${flag} '${String(value)}': this user has no home directory. Write the whole path.`,
        );
      },
    ),
  { placeholder: 'PATH' },
);

/** A URL that is taken for a path would bring its password into file names and stored options. */
function withoutLogin(flag: string, path: string): string {
  if (withoutPassword(path) === path) return path;
  throw new LockstepError(
    'usage',
    `${flag} takes a path, not the URL ${withoutPassword(path)}. Give a file or a folder on this machine.`,
  );
}

/** No path of Windows has a quote. One comes from `".\My Photos\"`, where the backslash escapes it. */
function withoutStrayQuote(flag: string, path: string): string {
  if (system.shell === 'posix' || !path.includes('"')) return path;
  throw new LockstepError(
    'usage',
    `${flag} '${path}': a backslash before the closing quote has made that quote a part of the path. Leave the last backslash out.`,
  );
}

export const matching =
  (pattern: RegExp, meaning: string) =>
  (flag: string, value: unknown): string => {
    if (typeof value === 'string' && pattern.test(value)) return value;
    return refuseValue(flag, meaning, value);
  };

/**
 * Checks a network address: tcp://HOST:PORT or ipc://PATH. HOST may be a name, an IPv4 or [IPv6]
 * address, or * where a server listens.
 */
export const address = Object.assign(
  (flag: string, value: unknown): string => {
    const typed = text(flag, value);
    const tcp = /^tcp:\/\/(\*|\[[0-9a-fA-F:.%a-z]+\]|[^\s:/[\]]+):(\d{1,5})$/.exec(typed);
    if (tcp !== null && Number(tcp[2]) <= 65535) return typed;
    // The kernel's limit on unix socket paths is 108 bytes with the closing zero.
    if (/^ipc:\/\/.+/.test(typed) && Buffer.byteLength(typed) - 'ipc://'.length < 108) return typed;
    return refuseValue(flag, 'tcp://HOST:PORT or ipc://PATH (a path under 108 bytes)', value);
  },
  { placeholder: 'ADDRESS' },
);

/** Reads the usual words for on and off, in any case. Undefined for any other text. */
export function truthOf(word: string): boolean | undefined {
  if (/^(true|yes|on|1)$/i.test(word)) return true;
  return /^(false|no|off|0)$/i.test(word) ? false : undefined;
}

export const truth = Object.assign(
  (flag: string, value: unknown): boolean => {
    if (typeof value === 'boolean') return value;
    throw new LockstepError(
      'usage',
      `${flag} is on or off: give it without a value (in a config file: true or false), not '${withoutPassword(String(value))}'.`,
    );
  },
  { type: 'boolean' } as const,
);
