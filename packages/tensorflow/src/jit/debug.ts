/** Lets the compiler's developers see into it. `@lockstep/compiler`'s README describes the variable. */
import { appendFileSync } from 'node:fs';
import { type Dump, passNames, type Plan } from '@lockstep/compiler';
import { LockstepError, system } from '@lockstep/shared';

const variable = 'LOCKSTEP_DEBUG_JIT';

export interface Debugging {
  readonly dump?: Dump;
  /** Is told where a plan's code has been loaded. */
  readonly onLoad?: (plan: Plan, address: number) => void;
}

/** `print` takes the forms that the variable asks for. */
export function readDebugging(
  environment: NodeJS.ProcessEnv = process.env,
  print: (text: string) => void = (text) => void process.stderr.write(text),
): Debugging {
  const wanted = environment[variable]?.split(',').filter(Boolean) ?? [];
  if (wanted.length === 0) return {};
  const known: readonly string[] = [...passNames, 'all', 'perf'];
  const unknown = wanted.find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new LockstepError(
      'usage',
      `${variable} takes ${known.join(', ')}, or several with commas, not '${unknown}'.`,
    );
  return {
    dump(pass, printForm) {
      if (wanted.includes(pass) || wanted.includes('all'))
        print(`== after ${pass} ==\n${printForm()}\n`);
    },
    ...(system.isLinux && { onLoad: writePerfMap }),
  };
}

/** Linux's `perf` looks for the names of generated code in this file. */
function writePerfMap({ kernels }: Plan, address: number): void {
  const lines = kernels.map(
    ({ name, position, bytes }) =>
      `${(address + position).toString(16)} ${bytes.toString(16)} ${name}\n`,
  );
  appendFileSync(`/tmp/perf-${process.pid}.map`, lines.join(''));
}

/**
 * Makes a function that has run uncompiled an error, if the environment asks for that. The tests do:
 * such a function has the right values, so a fault of the compiler would pass them.
 */
export function refuseIfCompilingIsRequired(obstacle: string): void {
  if (process.env['LOCKSTEP_REQUIRE_COMPILING'] === '1')
    throw new LockstepError(
      'recipe-invalid',
      `A function ran uncompiled, which LOCKSTEP_REQUIRE_COMPILING=1 forbids: ${obstacle}`,
    );
}
