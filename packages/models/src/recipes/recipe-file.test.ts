import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, test } from 'node:test';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { LockstepError, portablePath } from '@lockstep/shared';
import { recipeModules } from './browser-modules.ts';
import { loadRecipe } from './recipe-file.ts';
import { readRecipeSource } from './recipe-source.ts';

const folder = await mkdtemp(path.join(tmpdir(), 'lockstep-recipe-'));
after(() => rm(folder, { recursive: true }));

/** A recipe that keeps the rules, as text. */
function text(batchSize = 4): string {
  return `export default {
    name: 'mine', batchSize: ${batchSize}, epochs: 1, real: { shape: [784], range: [0, 1] }, inputs: {},
    networks: { n: () => 1 }, phases: [{ name: 'p', updates: 'n', inputs: ['real'], loss: () => 1 }],
    optimizers: { n: { kind: 'sgd', learningRate: 1 } }, generate: () => 1,
  };`;
}

async function write(name: string, content: string): Promise<string> {
  const file = path.join(folder, name);
  await writeFile(file, content);
  return file;
}

async function refusal(nameOrFile: string): Promise<string> {
  const error = await loadRecipe(nameOrFile).then(
    () => assert.fail('it was accepted'),
    (reason: unknown) => reason,
  );
  assert.ok(error instanceof LockstepError, String(error));
  assert.equal(error.code, 'recipe-invalid');
  assert.ok(!error.message.includes('\n'), 'one line, no stack');
  return error.message;
}

/** Writes files into a folder of their own, and loads `recipe.ts` there. */
async function loadWith(
  name: string,
  files: Readonly<Record<string, string>>,
): ReturnType<typeof loadRecipe> {
  for (const [file, content] of Object.entries(files)) {
    await mkdir(path.join(folder, name, file, '..'), { recursive: true });
    await write(path.join(name, file), content);
  }
  return loadRecipe(path.join(folder, name, 'recipe.ts'));
}

const several = {
  'recipe.ts': `import { size } from './parts/size.js';\nimport { type Unused, two } from './two';\n${text().replace('batchSize: 4', 'batchSize: size * two')}`,
  'parts/size.ts': "import { two } from '../two.mjs';\nexport const size: number = 3 * two;",
  'two.mjs': 'export const two = 2;',
};

const withPackages = {
  'recipe.ts': `import { four } from 'dual';\nimport { two } from '@scope/two/sub';\n${text().replace('batchSize: 4', 'batchSize: four * two')}`,
  'node_modules/dual/package.json':
    '{ "exports": { "import": "./four.js", "require": "./four.cjs" } }',
  'node_modules/dual/four.js':
    "import { two } from '@scope/two/sub';\nexport const four = 2 * two;\n//# sourceMappingURL=four.js.map\n",
  'node_modules/@scope/two/package.json': '{ "exports": { "./sub": "./two.mjs" } }',
  'node_modules/@scope/two/two.mjs': 'export const two = 2;',
};

describe('recipe files', () => {
  test('a built-in recipe is found by name and has a hash of its own', async () => {
    const gan = await loadRecipe('gan');
    const seed = await loadRecipe('gan-seed');
    assert.equal(gan.recipe.name, 'gan');
    assert.equal(gan.file, undefined);
    assert.match(gan.hash, /^[0-9a-f]{64}$/);
    assert.notEqual(gan.hash, seed.hash);
    assert.equal((await loadRecipe('gan')).hash, gan.hash);
    assert.match(await refusal('gann'), /Did you mean 'gan'/);
  });

  test("a file's hash is the SHA-256 of its bytes", async () => {
    const file = await write('mine.mjs', text());
    const loaded = await loadRecipe(file);
    assert.equal(loaded.hash, createHash('sha256').update(text()).digest('hex'));
    assert.equal(loaded.file, file);
    assert.equal(loaded.recipe.name, 'mine');
    assert.equal(
      (await loadRecipe(path.relative(process.cwd(), file))).file,
      file,
      'a relative path starts at the current folder',
    );
  });

  test('a file that changed is loaded anew', async () => {
    assert.equal((await loadRecipe(await write('changing.mjs', text(4)))).recipe.batchSize, 4);
    assert.equal((await loadRecipe(await write('changing.mjs', text(5)))).recipe.batchSize, 5);
  });

  test('executes the source text exactly as written', async () => {
    const odd =
      Array.from({ length: 0x2100 }, (_, code) => String.fromCharCode(code))
        .join('')
        .replaceAll(/[\r`\\$]/g, '') + '😀%41%zz';
    const sumOf = (characters: string): number =>
      characters
        .split('')
        .reduce((sum, each, index) => (sum * 3 + each.charCodeAt(0) + index) % 99991, 7);
    const summed =
      '`' +
      odd +
      "`.split('').reduce((sum, each, index) => (sum * 3 + each.charCodeAt(0) + index) % 99991, 7)";
    const file = await write('odd.mjs', `export const sum = ${summed};`);
    await write(
      'odd-recipe.mjs',
      `import { sum } from './odd.mjs';\n${text().replace('batchSize: 4', `batchSize: sum === ${sumOf(odd)} && sum === ${summed} ? 5 : 6`)}`,
    );
    assert.equal((await loadRecipe(path.join(file, '../odd-recipe.mjs'))).recipe.batchSize, 5);
  });

  test('loads a CommonJS recipe', async () => {
    const loaded = await loadRecipe(
      await write('mine.cjs', text().replace('export default', 'module.exports =')),
    );
    assert.equal(loaded.recipe.name, 'mine');
  });

  test('a .js file is a module if it imports or exports, and CommonJS otherwise', async () => {
    assert.equal((await loadRecipe(await write('module.js', text()))).recipe.name, 'mine');
    assert.equal(
      (
        await loadRecipe(
          await write('common.js', text().replace('export default', 'module.exports =')),
        )
      ).recipe.name,
      'mine',
    );
  });

  for (const from of ['@lockstep/coordinator', '@lockstep/shared']) {
    test(`strips TypeScript types and resolves defineRecipe from ${from}`, async () => {
      const source = `import { defineRecipe, type Recipe } from '${from}';
      import type { Layers } from './layers.ts';
      const recipe = ${text().slice('export default '.length)}
      export default defineRecipe(recipe satisfies Recipe as Recipe);`;
      const file = await write('typed.ts', source);
      const loaded = await loadRecipe(file);
      assert.equal(loaded.recipe.name, 'mine');
      assert.equal(
        loaded.hash,
        createHash('sha256').update(source).digest('hex'),
        'the hash is that of the text with its types',
      );
    });
  }

  test('JavaScript recipes can import defineRecipe, as ES modules and as CommonJS', async () => {
    const wrapped = text()
      .replace('export default', 'export default defineRecipe(')
      .replace(/;$/, ');');
    const module = await write(
      'defined.mjs',
      `import { defineRecipe } from '@lockstep/coordinator';\n${wrapped}`,
    );
    assert.equal((await loadRecipe(module)).recipe.name, 'mine');
    const common = wrapped.replace(
      'export default',
      "module.exports = require('@lockstep/shared').",
    );
    assert.equal((await loadRecipe(await write('defined.cjs', common))).recipe.name, 'mine');
  });

  test('the hash ignores line endings and encoding', async () => {
    const lf = text();
    const crlf = text().replaceAll('\n', '\r\n');
    const ofLf = createHash('sha256').update(lf).digest('hex');
    for (const content of [lf, crlf])
      assert.equal((await loadRecipe(await write('line-ends.mjs', content))).hash, ofLf);
    // As `>` of Windows PowerShell writes it.
    const file = path.join(folder, 'utf-16.mjs');
    const utf16 = Buffer.from(`\ufeff${crlf}`, 'utf16le');
    await writeFile(file, utf16);
    assert.equal((await loadRecipe(file)).hash, ofLf);

    const converted = Object.fromEntries(
      Object.entries(several).map(([name, content]) => [name, content.replaceAll('\n', '\r\n')]),
    );
    const unix = await loadWith('unix', several);
    const windows = await loadWith('windows', converted);
    assert.equal(windows.hash, unix.hash);
  });

  test('the hash covers all files of a recipe, regardless of location', async () => {
    const { recipe, hash } = await loadWith('several', several);
    assert.equal(recipe.batchSize, 12);
    assert.equal((await loadWith('elsewhere', several)).hash, hash);
    const changed = await loadWith('changed', { ...several, 'two.mjs': 'export const two = 1;' });
    assert.equal(changed.recipe.batchSize, 3);
    assert.notEqual(changed.hash, hash);
  });

  test('importing a folder resolves to its index file', async () => {
    const files = {
      'recipe.ts': several['recipe.ts'].replace('./two', './parts/'),
      'parts/index.ts': 'export const two = 2;',
      'parts/size.ts': 'export const size = 5;',
    };
    assert.equal((await loadWith('folder', files)).recipe.batchSize, 10);
  });

  test('the hash covers imported packages, regardless of location', async () => {
    const { recipe, hash } = await loadWith('with-packages', withPackages);
    assert.equal(recipe.batchSize, 8);
    const {
      'node_modules/@scope/two/package.json': manifest,
      'node_modules/@scope/two/two.mjs': two,
      ...others
    } = withPackages;
    const above = {
      '../node_modules/@scope/two/package.json': manifest,
      '../node_modules/@scope/two/two.mjs': two,
    };
    assert.equal((await loadWith('below/with-packages', { ...others, ...above })).hash, hash);
    const changed = await loadWith('other-code', {
      ...withPackages,
      'node_modules/@scope/two/two.mjs': 'export const two = 1;',
    });
    assert.equal(changed.recipe.batchSize, 2);
    assert.notEqual(changed.hash, hash);
  });

  test('the hash distinguishes which version of a package each file imports', async () => {
    const nested = (outer: number, inner: number): Record<string, string> => ({
      ...withPackages,
      'node_modules/@scope/two/two.mjs': `export const two = ${outer};`,
      'node_modules/dual/node_modules/@scope/two/package.json':
        withPackages['node_modules/@scope/two/package.json'],
      'node_modules/dual/node_modules/@scope/two/two.mjs': `export const two = ${inner};`,
    });
    const one = await loadWith('versions', nested(2, 3));
    const other = await loadWith('versions-swapped', nested(3, 2));
    assert.deepEqual([one.recipe.batchSize, other.recipe.batchSize], [12, 12]);
    assert.notEqual(one.hash, other.hash);
  });

  test('rejects a package that cannot be hashed, with advice', async () => {
    const refused = async (name: string, code: string): Promise<string> => {
      const files = { ...withPackages, 'node_modules/@scope/two/two.mjs': code };
      await loadWith(name, files).catch(() => {});
      return portablePath(await refusal(path.join(folder, name, 'recipe.ts')));
    };
    assert.match(
      await refused('p', "import 'fs';"),
      /^Package file .*two\.mjs imports 'fs' in line 1\. .* or bundle both\.$/,
    );
    assert.match(
      await refused('q', 'export const two = process.env.TWO;'),
      /two\.mjs reads 'process', which differs .*: bundle what/,
    );
    assert.match(
      await refused('r', "import './two.mjs';"),
      /two\.mjs imports itself through other files \(an import cycle\): bundle what/,
    );
    assert.match(
      await refused('s', "import 'nowhere';"),
      /imports 'nowhere', which Node does not find: .*Is it installed/,
    );
    const common = {
      ...withPackages,
      'node_modules/dual/package.json': '{ "main": "four.cjs" }',
      'node_modules/dual/four.cjs': 'exports.four = 4;',
    };
    await loadWith('t', common).catch(() => {});
    assert.match(
      await refusal(path.join(folder, 't/recipe.ts')),
      /four\.cjs is CommonJS, .*: bundle what/,
    );
  });

  test("converts a recipe's files to ES modules for a browser", async () => {
    await loadWith('page', {
      ...several,
      'two.mjs':
        "import { defineRecipe } from 'lockstep';\nimport { one } from 'one';\nexport const two = defineRecipe(2 * one);",
      'node_modules/one/package.json': '{ "main": "one.mjs" }',
      'node_modules/one/one.mjs': 'export const one = 1;',
    });
    const { texts, hash } = await recipeModules(
      path.join(folder, 'page/recipe.ts'),
      'recipe.js',
      './authoring.js',
    );
    assert.deepEqual([...texts.keys()], ['1-recipe.js', '2-recipe.js', '3-recipe.js', 'recipe.js']);
    await mkdir(path.join(folder, 'made'));
    for (const [name, content] of texts) await write(path.join('made', name), content);
    await write('made/authoring.js', 'export const defineRecipe = (recipe) => recipe;');
    await write('made/package.json', '{ "type": "module" }');
    const module = (await import(pathToFileURL(path.join(folder, 'made/recipe.js')).href)) as {
      default: { batchSize: number };
    };
    assert.equal(module.default.batchSize, 12);
    assert.equal(hash, (await loadRecipe(path.join(folder, 'page/recipe.ts'))).hash);
  });

  test("reports an error in an imported file with that file's name", async () => {
    const refused = async (name: string, files: Record<string, string>): Promise<string> => {
      await loadWith(name, { ...several, ...files }).catch(() => {});
      return portablePath(await refusal(path.join(folder, name, 'recipe.ts')));
    };
    assert.match(
      await refused('a', { 'two.mjs': "\nthrow new Error('no luck');" }),
      /a\/two\.mjs failed while loading in line 2: no luck\.$/,
    );
    assert.match(
      await refused('b', { 'two.mjs': 'export const two = 1 2;' }),
      /b\/two\.mjs cannot be parsed in line 1: Unexpected token\.$/,
    );
    assert.match(
      await refused('c', { 'two.mjs': 'export const one = 1;' }),
      /c\/parts\/size\.ts imports 'two' from a file that does not export it/,
    );
    assert.match(
      await refused('d', { 'two.mjs': "import './recipe.ts';" }),
      /d\/recipe\.ts imports itself through other files/,
    );
    assert.match(
      await refused('e', { 'two.mjs': "import 'node:fs';" }),
      /e\/two\.mjs imports 'node:fs' in line 1\. A recipe may import/,
    );
    assert.match(
      await refused('f', { 'two.mjs': "import '../layers.mjs';" }),
      /f\/two\.mjs imports '\.\.\/layers\.mjs', which is not in or below/,
    );
    assert.match(
      await refused('g', { 'two.mjs': "import './nowhere.js';" }),
      /imports '\.\/nowhere\.js', but there is no such file\.$/,
    );
    assert.match(
      await refused('h', { 'two.mjs': "import './sizes.json';", 'sizes.json': '{}' }),
      /imports '\.\/sizes\.json', which is not a JavaScript or TypeScript file/,
    );
  });

  test('rejects unsupported imports before running any code', async () => {
    await write('layers.mjs', "throw new Error('it ran');");
    const imports: Record<string, RegExp> = {
      "import { readFileSync } from 'node:fs';": /imports 'node:fs'/,
      "import 'data:text/javascript,1';": /imports 'data:/,
      "await import('./layers.mjs');": /imports '\.\/layers\.mjs'/,
      "await import('@lockstep/' + 'shared');": /imports something in line 1/,
      'import.meta.url;': /uses import\.meta in line 1/,
    };
    for (const [code, says] of Object.entries(imports)) {
      assert.match(await refusal(await write('imports.mjs', `${code}\n${text()}`)), says);
      assert.match(await refusal(await write('imports.ts', `${code}\n${text()}`)), says);
    }
    assert.match(
      await refusal(await write('requires.cjs', "module.exports = require('./missing.cjs');")),
      /requires '\.\/missing\.cjs'\. A recipe may import files in or below its folder/,
    );
    assert.match(
      await refusal(
        await write('type.ts', `import { Recipe } from '@lockstep/shared';\n${text()}`),
      ),
      /imports 'Recipe', which is not available to recipes\. .*'import type'/,
    );
  });

  test('TypeScript that cannot be erased, or parsed, is refused with its line', async () => {
    assert.match(
      await refusal(await write('enum.ts', `\nenum Kind { A }\n${text()}`)),
      /has TypeScript syntax that type stripping cannot remove in line 2: TypeScript enum is not supported\. Write/,
    );
    assert.match(
      await refusal(await write('namespace.ts', `namespace A { export const b = 1; }`)),
      /namespace declaration is not supported\./,
    );
    assert.match(
      await refusal(await write('broken.ts', `\n\nconst a: = 3;`)),
      /broken\.ts cannot be parsed in line 3: Unexpected token/,
    );
    assert.match(
      await refusal(await write('throws.ts', "type A = 1;\n\nthrow new Error('no luck');")),
      /failed while loading in line 3: no luck\.$/,
    );
  });

  test('a file that cannot be used is refused by name, with the reason', async () => {
    assert.match(
      await refusal('./nowhere.mjs'),
      /^Recipe \.\/nowhere\.mjs cannot be read: there is no such file\.$/,
    );
    assert.match(
      await refusal('recipe.py'),
      /recipe\.py is not JavaScript or TypeScript: its name must end in \.ts, \.mts, \.mjs/,
    );
    assert.match(await refusal(folder), /is not JavaScript or TypeScript/);
    assert.match(
      await refusal(await write('unclosed.mjs', '\nexport default {')),
      /unclosed\.mjs cannot be parsed in line 2: Unexpected token\.$/,
    );
    assert.match(
      await refusal(await write('broken.mjs', 'export default { a: 1 2 };')),
      /broken\.mjs cannot be parsed in line 1: Unexpected token\.$/,
    );
    assert.match(
      await refusal(await write('named.mjs', 'export const recipe = 1;')),
      /has no default export: end it with 'export default/,
    );
    assert.match(
      await refusal(await write('throws.mjs', "\n\nthrow new Error('no luck\\nat all');")),
      /failed while loading in line 3: no luck\.$/,
    );
    assert.match(await refusal(await write('odd.mjs', 'throw 3;')), /failed while loading: 3\.$/);
    assert.match(
      await refusal(await write('a b.cjs', "\nthrow new Error('no luck');")),
      /failed while loading in line 2: no luck\.$/,
    );
    assert.match(
      await refusal(await write('empty.mjs', 'export default {};')),
      /empty\.mjs: batchSize is missing/,
    );
    assert.match(
      await refusal(await write('huge.mjs', ' '.repeat(2 ** 20 + 1))),
      /has 1048577 bytes; a recipe has at most 1048576/,
    );
  });

  test('the example recipe is valid and has no imports', async () => {
    const file = fileURLToPath(new URL('../../../../examples/lsgan.mjs', import.meta.url));
    const { recipe } = await loadRecipe(file);
    assert.equal(recipe.name, 'lsgan');
    assert.doesNotMatch(await readFile(file, 'utf8'), /^\s*import\b|\brequire\(/m);
  });
});

describe('comments, strings and patterns are not taken for code', () => {
  const sized = `import size from './size.js';\n${text().replace('batchSize: 4', 'batchSize: size')}`;

  test('every require of a file is found, and no other', async () => {
    const variants = [
      "const all = `${1}/*.png`; module.exports = require('./five'); /** */",
      'module.exports = require(`./five`);',
      "module.exports = require('./five' /* five */);",
      "const word = `it's`; module.exports = require('./five');",
      'const quote = /"/; module.exports = require("./five");',
      "module.exports = Math.max(...[0], ...require('./five').toString());",
      "const help = `\nrequire('./throws')`; module.exports = require('./five');",
      "with ({}) module.exports = require('./five'); return;",
    ];
    for (const [index, code] of variants.entries()) {
      const { recipe } = await loadWith(`requires-${index}`, {
        'recipe.ts': sized,
        'size.js': code,
        'five.js': 'module.exports = 5;',
        'throws.js': 'throw 1;',
      });
      assert.equal(recipe.batchSize, 5, code);
    }
  });

  test("a package may speak of 'process'", async () => {
    const { recipe, code } = await loadWith('speaks', {
      ...withPackages,
      'node_modules/@scope/two/two.mjs':
        "// No process.env, no batchNormalization.\nconst job = { process: 'process.x' };\nexport const two = job.process.length - 7;",
    });
    assert.equal(recipe.batchSize, 8);
    assert.deepEqual([code!.mentions('job'), code!.mentions('batchNormalization')], [true, false]);
  });

  test('TypeScript that imports TensorFlow.js is compiled only if it must be', async () => {
    const isCompiled = async (source: string): Promise<boolean> =>
      (await readRecipeSource(source, '.ts', 'Recipe')).isCompiled;
    const tf = "import { /* it's used */ add } from '@tensorflow/tfjs'; add();";
    assert.equal(await isCompiled(tf), false);
    assert.equal(await isCompiled(`${tf} enum Kind { A }`), true);
    assert.equal(await isCompiled(`${tf} import { T } from './t'; let a: T;`), true);
    assert.equal(await isCompiled(`/*\n${tf.slice(-33)}\n*/ import { a } from './a';`), false);
  });
});

describe('a library of many files', () => {
  const filler = `// ${'long '.repeat(5000)}\n`;

  test('loads, although each of its files imports the same large ones', async () => {
    const names = Array.from({ length: 200 }, (_, index) => `layer${index}`);
    const layers = names.map((name) => [
      `${name}.js`,
      "import base from './base.js'; export default base + 1;",
    ]);
    const { recipe } = await loadWith('library', {
      'utilities.js': `export const two = 2;\n${filler.repeat(4)}`,
      'base.js': "import { two } from './utilities.js'; export default two;",
      ...Object.fromEntries(layers),
      'index.js': names
        .map((name) => `export { default as ${name} } from './${name}.js';`)
        .join('\n'),
      'recipe.ts': `import { layer199 } from './index.js';\n${text().replace('batchSize: 4', 'batchSize: layer199')}`,
    });
    assert.equal(recipe.batchSize, 3);
  });

  test('sees an exported variable of a large file change', async () => {
    const { recipe } = await loadWith('live', {
      'size.js': `export let size = 2; export const grow = () => (size += 1);\n${filler}`,
      'index.js': "export { grow, size } from './size.js';",
      'recipe.ts': `import { grow, size } from './index.js'; grow();\n${text().replace('batchSize: 4', 'batchSize: size')}`,
    });
    assert.equal(recipe.batchSize, 3);
  });
});
