/** Former names and meanings of options, in flags and in config.json. */
import {
  flagOf,
  formerSettings,
  type UncheckedOptions,
  metricPattern,
  type OptionTable,
  orderOfMetric,
  truth,
  whole,
} from '@lockstep/shared';

export const formerTable = {
  sampleEvery: { isHidden: true, describe: '--grid-every', check: whole(0, 2 ** 31) },
  compile: {
    isHidden: true,
    describe: '--execution graph; --no-compile: --execution eager',
    check: truth,
  },
  xla: { isHidden: true, describe: '--execution xla', check: truth },
} as const satisfies OptionTable;

/**
 * Renames options from former names to present ones, which win where both are given. Does not check
 * values.
 */
export function withPresentNames(
  typed: Readonly<Record<string, unknown>>,
): Record<string, unknown> {
  const { sampleEvery, compile, xla, ...rest } = typed;
  // Only files that Lockstep wrote have `about`. Older ones lack the settings that came later.
  const isOfRun = typed['about'] !== undefined;
  return {
    ...(isOfRun ? formerSettings : {}),
    ...(sampleEvery === undefined ? {} : { gridEvery: sampleEvery }),
    ...(compile === undefined && xla === undefined ? {} : { execution: executionOf(compile, xla) }),
    ...rest,
    ...(isOfRun ? formerOrder(typed['keepBest']) : {}),
  };
}

/**
 * In older config files, the highest value of `keepBest` is the best: adds `:max`, unless the
 * metric's name says which values are better.
 */
function formerOrder(metric: unknown): { readonly keepBest?: string } {
  const name = typeof metric === 'string' ? metricPattern.exec(metric)?.[2] : undefined;
  const hasNoOrder =
    name !== undefined && !/:m(in|ax)$/.test(metric as string) && orderOfMetric(name) === undefined;
  return hasNoOrder ? { keepBest: `${metric as string}:max` } : {};
}

function executionOf(compile: unknown, xla: unknown): string {
  if (compile === false) return 'eager';
  return xla === true ? 'xla' : 'graph';
}

/** A warning for each option that was given under a former name. */
export function formerNamesIn({
  sampleEvery,
  compile,
  xla,
  gridEvery,
  execution,
}: UncheckedOptions<typeof formerTable> &
  Partial<Record<'gridEvery' | 'execution', unknown>>): string[] {
  const pairs = [
    [sampleEvery === undefined ? undefined : flagOf('sampleEvery'), flagOf('gridEvery'), gridEvery],
    [
      compile === undefined ? undefined : compile === false ? '--no-compile' : '--compile',
      `--execution ${executionOf(compile, false)}`,
      execution,
    ],
    [
      xla === undefined ? undefined : xla === false ? '--no-xla' : '--xla',
      `--execution ${executionOf(true, xla)}`,
      execution,
    ],
  ] as const;
  return pairs.flatMap(([was, is, present]) => {
    const effect =
      present === undefined
        ? 'The former name still works.'
        : 'It has no effect when the new name is given too.';
    return was === undefined ? [] : [`${was} is now ${is}. ${effect}`];
  });
}
