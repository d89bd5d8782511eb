/**
 * The files of a recipe as a folder that loads anywhere, with the same hash. Its own files keep their
 * names. Those of packages go to `.packages/`, with a table of which import finds which.
 */
import { readFile } from 'node:fs/promises';
import { basename, dirname, join, relative, resolve, sep } from 'node:path';
import { ignoring, invalidRecipe, portablePath, valueIn } from '@lockstep/shared';
import { z } from 'zod';

interface SourceFile {
  readonly file: string;
  readonly isOfPackage: boolean;
  readonly bytes: Uint8Array;
  /** Paths of the files that it imports, by specifier. */
  readonly imports: ReadonlyMap<string, string>;
}

const packagesFolder = '.packages';
const tableName = `${packagesFolder}/imports.json`;
/** By importing file and specifier, the file of a package. */
const tableSchema = z.record(z.string(), z.record(z.string(), z.string()));

/** Whether a path in a copy belongs to a package, and not to the recipe itself. */
export const isCopiedPackageFile = (name: string): boolean => name.startsWith(`${packagesFolder}/`);

/** The content of each file of a copy, by its path in the copy. The recipe itself is the last. */
export function copyOf(modules: readonly SourceFile[]): Map<string, Uint8Array> {
  const folder = dirname(modules.at(-1)!.file);
  const names = new Map(
    modules.map(({ file, isOfPackage }, index) => [
      file,
      isOfPackage
        ? `${packagesFolder}/${index}-${basename(file).replace(/^\d+-/, '')}`
        : portablePath(relative(folder, file)),
    ]),
  );
  const table = modules.flatMap(({ file, imports }) => {
    const ofPackages = [...imports]
      .map(([specifier, imported]) => [specifier, names.get(imported)!] as const)
      .filter(([, name]) => isCopiedPackageFile(name));
    return ofPackages.length === 0
      ? []
      : [[names.get(file)!, Object.fromEntries(ofPackages)] as const];
  });
  const tableText = `${JSON.stringify(Object.fromEntries(table), undefined, 2)}\n`;
  return new Map([
    ...(table.length === 0 ? [] : [[tableName, Buffer.from(tableText)] as const]),
    ...modules.map(({ file, bytes }) => [names.get(file)!, bytes] as const),
  ]);
}

/** Finds the copied file of a package for an import in a copy; undefined if `folder` has none. */
export async function findCopiedImport(
  folder: string,
  importer: string,
  specifier: string,
): Promise<string | undefined> {
  const path = join(folder, tableName);
  const text = await ignoring(readFile(path, 'utf8'), 'ENOENT', 'ENOTDIR');
  if (text === undefined) return undefined;
  const table = tableSchema.safeParse(valueIn(text)).data;
  const name = table?.[portablePath(relative(folder, importer))]?.[specifier];
  const file = name === undefined ? undefined : resolve(folder, name);
  if (table === undefined || file?.startsWith(join(folder, packagesFolder, sep)) === false)
    throw invalidRecipe(`${path} is damaged. Give the recipe's own file with --recipe.`);
  return file;
}
