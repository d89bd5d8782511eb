import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, relative } from 'node:path';

const own = dirname(createRequire(import.meta.url).resolve('@lockstep/shared/package.json'));

/**
 * Path of a page of docs/, such as `reference/data.md`, from the current folder. An installed
 * package has a copy.
 */
export function manualPage(name: string): string {
  const inRepository = join(own, '../../docs', name);
  return relative(process.cwd(), existsSync(inRepository) ? inRepository : join(own, 'docs', name));
}

/**
 * Replaces pages of the manual that a text names, such as `docs/reference/data.md`, by their paths.
 */
export function withManualPages(text: string): string {
  return text.replace(/\bdocs\/([\w/-]+\.md)/g, (_, name: string) => manualPage(name));
}
