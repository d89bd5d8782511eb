/** Gives the command that installs a missing optional dependency. */
import { createRequire } from 'node:module';

/** Without install scripts: where one fails, npm leaves the package out without a word. */
export function installCommand(name: string): string {
  const { optionalDependencies } = createRequire(import.meta.url)(
    '@lockstep/tensorflow/package.json',
  ) as {
    optionalDependencies: Readonly<Record<string, string>>;
  };
  const version = optionalDependencies[name];
  return `npm install --ignore-scripts ${name}${version === undefined ? '' : `@${version}`}`;
}
