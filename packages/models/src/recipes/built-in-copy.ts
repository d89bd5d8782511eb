/**
 * Copies of built-in recipes (`coordinator recipe NAME`): their source in one file, which imports
 * Lockstep by its package name.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { builtInRecipe, families } from '../families/index.ts';
import * as authoring from './authoring.ts';

const sources = join(
  dirname(createRequire(import.meta.url).resolve('@lockstep/models/package.json')),
  'src/families',
);

/**
 * Copies a built-in recipe: returns the text of a recipe file in TypeScript. Throws
 * `recipe-invalid` if there is no such recipe.
 */
export function copyOf(name: string): string {
  const { name: own } = builtInRecipe(name);
  const made = families.find(({ recipes }) => Object.hasOwn(recipes, own))!.made?.[own];
  const file = made?.file ?? own;
  const imported = new Set<string>();
  const path = readdirSync(sources)
    .map((family) => join(sources, family, `${file}.ts`))
    .find((each) => existsSync(each))!;
  const text = textOf(path, imported, new Set());
  const names = [...imported].toSorted().map((each) => `  ${each},\n`);
  const exported = file.replaceAll(/-(\w)/g, (_, letter: string) => letter.toUpperCase());
  const argument = made === undefined ? '' : `(${JSON.stringify(made.argument, undefined, 2)})`;
  // The import follows the comment that begins the file.
  return `${text.replace('*/\n', `*/\nimport {\n${names.join('')}} from 'lockstep';\n`)}\nexport default ${exported}${argument};\n`;
}

/**
 * Returns a source file without its imports, followed by the files that it imports. Adds what they
 * take from Lockstep to `imported`.
 */
function textOf(path: string, imported: Set<string>, copied: Set<string>): string {
  if (copied.has(path)) return '';
  copied.add(path);
  let beside = '';
  const imports = /^import (type )?\{([^}]*)\} from '([^']+)';\n/gm;
  const text = readFileSync(path, 'utf8').replaceAll(
    imports,
    (_, type: string = '', names: string, from: string) => {
      const isPublic = names.split(',').every((name) => Object.hasOwn(authoring, name.trim()));
      if (from.startsWith('.') && !isPublic)
        beside += textOf(join(dirname(path), from), imported, copied);
      else for (const name of names.match(/(type )?\w+/g)!) imported.add(type + name);
      return '';
    },
  );
  return text + beside;
}
