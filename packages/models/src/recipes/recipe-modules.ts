/**
 * Reads a recipe's file and all that it imports, from its folder and from packages, and computes
 * one hash of them.
 */
import { readFile } from 'node:fs/promises';
import { isBuiltin } from 'node:module';
import { dirname, extname, join, relative, resolve, sep } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { decodeText, exists, invalidRecipe, sha256 } from '@lockstep/shared';
import { PackageResolver } from './package-resolver.ts';
import { findCopiedImport } from './recipe-copy.ts';
import {
  importable,
  isTensorFlow,
  readRecipeSource,
  type RecipeCode,
  rule,
  scriptRecipe,
} from './recipe-source.ts';

export interface RecipeModule {
  readonly file: string;
  /** Kind and path of the file, with which errors begin: 'Recipe patterns.ts'. */
  readonly subject: string;
  readonly isOfPackage: boolean;
  readonly bytes: Buffer;
  readonly code: RecipeCode;
  /** Paths of the files that the module imports, by the specifiers in its text. */
  readonly imports: ReadonlyMap<string, string>;
}

export interface RecipeModules {
  /** All files of the recipe. Each follows those that it imports; the recipe itself is the last. */
  readonly modules: readonly RecipeModule[];
  /**
   * SHA-256 of the recipe's text, in UTF-8 with `\n` as line end; if there are several files, of
   * their hashes and paths.
   */
  readonly hash: string;
  /** Like `hash`, but of the files' bytes: as they are, or as git writes them with this line end. */
  hashOfBytes(lineEnd: string | undefined): string;
}

/**
 * The most bytes that all files of a recipe have together. A wrong path, such as that of a data
 * file, is refused before it is parsed.
 */
export const maximumRecipeBytes = 1024 * 1024;
const bundleIt =
  'bundle what the recipe needs of the package into a file beside it (esbuild --bundle --format=esm).';
const extensions = ['.ts', '.mts', '.mjs', '.js', '.cjs'];
/**
 * Endings to try for an imported file, by the ending in the import, which may be that of the
 * compiled JavaScript, or missing.
 */
const sourcesOf: Readonly<Record<string, readonly string[]>> = {
  '.js': ['.ts'],
  '.mjs': ['.mts'],
  '': ['.ts', '.mts', '.js', '.mjs', '.cjs', '/index.ts', '/index.js'],
};

export async function readRecipeModules(path: string): Promise<RecipeModules> {
  const entry = resolve(path);
  const folder = dirname(entry);
  const modules = new Map<string, RecipeModule>();
  const packages = new PackageResolver();
  let bytesLeft = maximumRecipeBytes;

  async function read(
    file: string,
    isOfPackage: boolean,
    importers: readonly string[],
  ): Promise<void> {
    if (modules.has(file)) return;
    const shown = file === entry ? path : join(dirname(path), relative(folder, file));
    const subject = `${isOfPackage ? 'Package file' : 'Recipe'} ${shown}`;
    if (importers.includes(file))
      throw invalidRecipe(
        `${subject} imports itself through other files (an import cycle): ${isOfPackage ? bundleIt : 'move what they share into another file.'}`,
      );
    const bytes = await readSource(file, subject);
    const { firstLine, maximumBytes } = scriptRecipe;
    if (file === entry && bytes.toString('latin1', 0, firstLine.length) === firstLine)
      bytesLeft = maximumBytes;
    bytesLeft -= bytes.length;
    if (bytesLeft < 0)
      throw invalidRecipe(
        `${subject} has ${bytes.length} bytes; a recipe has at most ${maximumRecipeBytes}${importers.length > 0 ? ', all files together' : ''}.`,
      );
    const code = await readRecipeSource(decodeText(bytes), extname(file), subject);
    if (isOfPackage) checkPackageFile(code, subject);
    const imports = new Map<string, string>();
    for (const specifier of code.specifiers) {
      if (importable.includes(specifier) || isTensorFlow(specifier) || isBuiltin(specifier))
        continue;
      const isOwn = !isOfPackage && /^\.\.?\//.test(specifier);
      const found = isOwn
        ? await findImported(file, specifier, folder, subject)
        : ((await findCopiedImport(folder, file, specifier)) ??
          (await findInPackage(packages, file, specifier, subject)));
      imports.set(specifier, found);
      await read(found, !isOwn, [...importers, file]);
    }
    // A `require` that finds no file is an error only if it is run.
    for (const specifier of code.required.filter((each) => /^\.\.?\//.test(each))) {
      const found = await findImported(file, specifier, folder, subject).catch(() => undefined);
      if (found === undefined) continue;
      imports.set(specifier, found);
      await read(found, false, [...importers, file]);
    }
    modules.set(file, { file, subject, isOfPackage, bytes, code, imports });
  }
  try {
    await read(entry, false, []);
  } finally {
    await packages.close();
  }
  const all = [...modules.values()];
  const hash = hashOf(folder, all, ({ bytes }) => decodeText(bytes).replaceAll('\r\n', '\n'));
  const hashOfBytes = (lineEnd: string | undefined): string =>
    hashOf(folder, all, (module) => checkedOut(module, lineEnd));
  return { modules: all, hash, hashOfBytes };
}

/**
 * The bytes of a file as git writes it with this line end. Git does not write the files of
 * packages.
 */
function checkedOut({ bytes, isOfPackage }: RecipeModule, lineEnd: string | undefined): Buffer {
  return lineEnd === undefined || isOfPackage
    ? bytes
    : Buffer.from(bytes.toString('latin1').replaceAll(/\r?\n/g, lineEnd), 'latin1');
}

/**
 * Hash of a recipe's files, and of which file each import finds. Package files are numbered, since
 * their paths differ between machines.
 */
function hashOf(
  folder: string,
  modules: readonly RecipeModule[],
  contentOf: (module: RecipeModule) => string | Buffer,
): string {
  if (modules.length === 1) return sha256(contentOf(modules[0]!));
  const names = new Map(
    modules.map(({ file, isOfPackage }, index) => [
      file,
      isOfPackage
        ? `package file ${index}${extname(file)}`
        : relative(folder, file).split(sep).join('/'),
    ]),
  );
  const lines = modules.map((module) => `${names.get(module.file)} ${sha256(contentOf(module))}\n`);
  const found = modules.flatMap(({ file, imports }) =>
    [...imports].map(
      ([specifier, imported]) =>
        `${names.get(file)} imports ${specifier} from ${names.get(imported)}\n`,
    ),
  );
  const all = modules.some(({ isOfPackage }) => isOfPackage) ? [...lines, ...found] : lines;
  return sha256(`recipe of ${lines.length} files\n${all.toSorted().join('')}`);
}

function checkPackageFile({ isModule, readsProcess }: RecipeCode, subject: string): void {
  if (!isModule)
    throw invalidRecipe(`${subject} is CommonJS, without 'import' and 'export': ${bundleIt}`);
  if (readsProcess)
    throw invalidRecipe(
      `${subject} reads 'process', which differs between machines and is not in an exported page: ${bundleIt}`,
    );
}

const reasons: Readonly<Record<string, string>> = {
  ENOENT: 'there is no such file',
  EISDIR: 'it is a folder',
  EACCES: 'its permissions forbid it',
};

async function readSource(file: string, subject: string): Promise<Buffer> {
  if (!extensions.includes(extname(file)))
    throw invalidRecipe(
      `${subject} is not JavaScript or TypeScript: its name must end in ${extensions.join(', ')}.`,
    );
  return readFile(file).catch((error: NodeJS.ErrnoException) => {
    throw invalidRecipe(
      `${subject} cannot be read: ${reasons[error.code ?? ''] ?? error.message}.`,
      error,
    );
  });
}

async function findImported(
  from: string,
  specifier: string,
  folder: string,
  subject: string,
): Promise<string> {
  const file = resolve(dirname(from), specifier);
  if (!file.startsWith(folder + sep))
    throw invalidRecipe(
      `${subject} imports '${specifier}', which is not in or below the folder of the recipe: move it there.`,
    );
  const extension = extensions.includes(extname(file)) ? extname(file) : '';
  const stem = file.slice(0, file.length - extension.length);
  const candidates = [
    ...(extension === '' ? [] : [file]),
    ...(sourcesOf[extension] ?? []).map((each) => stem + each),
  ];
  for (const candidate of candidates) if (await exists(candidate)) return candidate;
  const isOther = extension === '' && (await exists(file));
  const problem = isOther
    ? 'which is not a JavaScript or TypeScript file: export its contents from such a file'
    : 'but there is no such file';
  throw invalidRecipe(`${subject} imports '${specifier}', ${problem}.`);
}

async function findInPackage(
  packages: PackageResolver,
  from: string,
  specifier: string,
  subject: string,
): Promise<string> {
  const resolved = await packages.resolve(specifier, pathToFileURL(from).href);
  if ('problem' in resolved) {
    const why = resolved.problem.split('\n')[0]!.replace(/ imported from .*$/, '');
    throw invalidRecipe(
      `${subject} imports '${specifier}', which Node does not find: ${why}. Is it installed where the recipe is?`,
    );
  }
  if (!resolved.url.startsWith('file:'))
    throw invalidRecipe(`${subject} imports '${specifier}', which is ${resolved.url}. ${rule}`);
  return fileURLToPath(resolved.url);
}

/** The module's text, with the specifier of each import replaced by a URL. */
export function linkedText({ code }: RecipeModule, urlOf: (specifier: string) => string): string {
  return code.pieces
    .map((piece, index) => (index === 0 ? '' : urlOf(code.specifiers[index - 1]!)) + piece)
    .join('');
}
