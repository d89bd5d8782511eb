/** The manual's lists of recipes, options, exports and folders agree with the code. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import * as coordinator from '@lockstep/coordinator';
import { builtInRecipe, recipeNames, defaultRecipes } from '@lockstep/models';
import { flagOf, type OptionSpec } from '@lockstep/shared';
import { fixedOptions, optionTable } from '../../packages/coordinator/src/options/option-table.ts';
import * as authoring from '../../packages/models/src/recipes/authoring.ts';
import { optimizer } from '../../packages/shared/src/recipe/optimizers.ts';
import { root } from '../support/harness.ts';
import { findCodeSpans, findTables, readSection, type Table } from './markdown.ts';

const recipes = 'docs/reference/recipes.md';

function readTable(path: string, heading: string): Table {
  const [table] = findTables(readSection(path, heading));
  return table ?? assert.fail(`${path} has no table below '${heading}'`);
}

/** Returns the names that stand in backticks in a table's first column. */
function listNames({ rows }: Table): string[] {
  return rows.flatMap(([first = '']) => findCodeSpans(first));
}

/** Returns the names in backticks in the second cell of the row that begins with `start`. */
function listNamesInRow({ rows }: Table, start: string): string[] {
  const row = rows.find(([first]) => first?.startsWith(start));
  return findCodeSpans(row?.[1] ?? assert.fail(`no row begins with '${start}'`));
}

function assertSameNames(listed: readonly string[], actual: readonly string[]): void {
  assert.deepEqual(listed.toSorted(), actual.toSorted());
}

describe('lists in the docs', () => {
  test(`${recipes} lists every built-in recipe, and marks the default`, () => {
    const table = readTable(recipes, 'Built-in recipes');
    assertSameNames(listNames(table), recipeNames);
    const rows = table.rows.filter(([first]) => first?.includes('the default'));
    assertSameNames(listNames({ ...table, rows }), [defaultRecipes.mnist]);
  });

  test(`${recipes} lists every optimizer`, () => {
    assertSameNames(
      listNames(readTable(recipes, 'Optimizers')),
      optimizer.options.map(({ shape }) => shape.kind.value),
    );
  });

  test('docs/guides/gpus.md gives the batch sizes of the recipes', () => {
    // The batch of `llama` follows from its base and its data.
    const rows = readTable('docs/guides/gpus.md', 'Defaults on GPUs').rows.filter(
      ([first]) => !first?.includes('`llama`'),
    );
    assert.ok(rows.length > 5);
    for (const [names = '', ...cells] of rows) {
      const listed = cells.slice(0, 2).map((cell) => Number.parseInt(cell.replace(',', ''), 10));
      for (const name of findCodeSpans(names)) {
        const { batchSize, onGpu } = builtInRecipe(name);
        assert.deepEqual(listed, [batchSize, onGpu?.batchSize], name);
      }
    }
  });

  test('docs/guides/failures.md lists every option that a resume cannot change', () => {
    const lines = readSection('docs/guides/failures.md', 'What may change').match(/^- .*/gm) ?? [];
    const isShown = (name: keyof typeof optionTable): boolean =>
      (optionTable[name] as OptionSpec).isHidden !== true;
    assertSameNames(lines.flatMap(findCodeSpans), fixedOptions.filter(isShown).map(flagOf));
  });

  test('docs/reference/upgrading.md lists every export', () => {
    const table = readTable('docs/reference/upgrading.md', 'What stays the same');
    // Only the recipe files of stored runs may use this one.
    const names = [...listNamesInRow(table, 'exports of'), 'augmentationDice'];
    assertSameNames(names, Object.keys(coordinator));
  });

  test('docs/guides/own-model.md offers only imports that a recipe gets', () => {
    const table = readTable('docs/guides/own-model.md', 'The file');
    const listed = listNamesInRow(table, 'import from `lockstep`');
    assert.deepEqual(
      listed.filter((name) => !(name in authoring)),
      [],
    );
  });

  test("each package's README describes all of its folders", () => {
    for (const name of readdirSync(join(root, 'packages'))) {
      const files = readdirSync(join(root, 'packages', name, 'src'), {
        recursive: true,
        encoding: 'utf8',
      });
      const folders = files.flatMap((file) => /^([^/\\]+)[/\\].*\.ts$/.exec(file)?.[1] ?? []);
      assertSameNames(
        listNames(readTable(`packages/${name}/README.md`, 'Source folders')),
        [...new Set(folders)].map((folder) => `${folder}/`),
      );
    }
  });
});
