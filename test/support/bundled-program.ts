/**
 * Prepares a program that a test runs in another process. Through tsx, each start would take
 * a second or two of a core.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { bundleTests } from '../../scripts/bundle-tests.mjs';

/** Bundles lie in node_modules, where they find the packages that they import. */
const cache = fileURLToPath(new URL('../../node_modules/.cache', import.meta.url));
const bundles = new Map<string, Promise<string[]>>();

/**
 * Returns Node's arguments that run `source` as `--eval` would. The program may import the
 * project's sources by their file URLs.
 */
export function bundledProgram(source: string): Promise<string[]> {
  if (!bundles.has(source)) bundles.set(source, bundle(source));
  return bundles.get(source)!;
}

/** Returns Node's arguments that run the program in the source file at `path`. */
export function bundledFile(path: string): Promise<string[]> {
  if (!bundles.has(path)) bundles.set(path, bundleFile(path));
  return bundles.get(path)!;
}

async function bundleFile(program: string): Promise<string[]> {
  const [file] = await bundleTests({ program }, await createDirectory(), { withCompanions: true });
  const preload = new URL('../../scripts/run-sources.mjs', import.meta.url).href;
  return ['--conditions=source', '--import', preload, '--enable-source-maps', file!];
}

async function createDirectory(): Promise<string> {
  await mkdir(cache, { recursive: true });
  const directory = mkdtempSync(join(cache, 'program-'));
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

async function bundle(source: string): Promise<string[]> {
  const directory = await createDirectory();
  const program = join(directory, 'program.ts');
  await writeFile(
    program,
    source.replaceAll(/"(file:[^"]+\.ts)"/g, (_, url: string) =>
      JSON.stringify(fileURLToPath(url)),
    ),
  );
  const [file] = await bundleTests({ program }, directory);
  return [
    '--input-type=module',
    '--eval',
    `await import(${JSON.stringify(pathToFileURL(file!).href)});`,
  ];
}
