/**
 * A recipe gets what it declares, whatever it is called: so a copy of a built-in recipe behaves as
 * its original.
 */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { copyOf, recipeNames } from '@lockstep/models';
import { silentLogger } from '@lockstep/shared';
import { parseCommandLine } from '../../packages/coordinator/src/options/command-line.ts';
import { resolveOptions } from '../../packages/coordinator/src/options/resolve-options.ts';
import { resolveInitFrom } from '../../packages/coordinator/src/planning/initial-weights/source.ts';
import { planModel } from '../../packages/coordinator/src/planning/plan-run.ts';
import { longOnly } from '../support/form.ts';
import { requireBuild } from '../support/tensorflow.ts';
import { startRun } from '../support/harness.ts';
import { trainHere } from '../support/here.ts';
import { forGpt2, gpt2s, writeRecipeData } from '../support/recipe-data.ts';

async function setUp(t: TestContext) {
  const { folder, argsOf, argsFor } = await writeRecipeData(t);
  const write = async (name: string, text: string): Promise<string> => {
    await writeFile(join(folder, name), text);
    return join(folder, name);
  };
  const choose = async (recipe: string, args: readonly string[]) => {
    const flags = resolveOptions(await parseCommandLine(['--recipe', recipe, ...args]), undefined);
    const source = await resolveInitFrom(flags, undefined, silentLogger);
    return (await planModel(flags, { devices: 'cpu', source, log: silentLogger })).model;
  };
  return {
    argsOf,
    write,
    choose,
    pairOf: async (name: string) => ({
      copy: await write(
        `${recipeNames.indexOf(name)}.ts`,
        copyOf(name).replace(new RegExp(`(name"?): ['"]${name}['"],\n`), "$1: 'mine',\n"),
      ),
      args: argsFor(name),
    }),
  };
}

describe("a recipe's declared needs", () => {
  test('a renamed copy of each built-in recipe gets the same arguments', async (t) => {
    const { pairOf, choose } = await setUp(t);
    for (const name of recipeNames) {
      const { copy, args } = await pairOf(name);
      const original = await choose(name, args);
      const copied = await choose(copy, args);
      assert.deepEqual(
        [copied.given, copied.description.resolvedFlags.pictureSize],
        [original.given, original.description.resolvedFlags.pictureSize],
        name,
      );
      if (name.endsWith('classifier') && name !== 'resnet-classifier')
        assert.equal(copied.given!.data.label.classes, 3);
    }
  });

  for (const name of recipeNames)
    test(
      `a copy of ${name} trains to the weights of the original`,
      { skip: name !== 'classifier' && longOnly },
      async (t) => {
        const isLarge = gpt2s.includes(name);
        if (isLarge && !requireBuild(t)) return;
        const { copy, args } = await (await setUp(t)).pairOf(name);
        const short = ['--steps', '2', '--batch-size', '2', '--shards', '1', '--grid-every', '0'];
        const hashes = async (recipe: string) => {
          const flags = ['--recipe', recipe, ...args, ...short];
          const run = await (isLarge
            ? startRun(t, { args: [...flags, ...forGpt2], timeoutMs: 900_000 })
            : trainHere(t, { args: flags }));
          return (await run.completed()).weightsSha256;
        };
        assert.deepEqual(await hashes(copy), await hashes(name));
      },
    );

  test('are inferred from setting names only if none are declared', async (t) => {
    const { argsOf, write, choose } = await setUp(t);
    const numbers = copyOf('numbers');
    const declared = /defaults, \{\s+target: 'predict',[^;]*\}\)/;
    assert.match(numbers, declared);
    const targetOf = async (name: string, text: string, set: string) =>
      (await choose(await write(name, text), argsOf(`--data homes.csv --set ${set}`))).given!.target
        ?.column;
    assert.equal(
      await targetOf('implied.ts', numbers.replace(declared, 'defaults)'), 'predict=area'),
      'area',
    );
    assert.equal(
      await targetOf('none.ts', numbers.replace(declared, 'defaults, {})'), 'predict=area'),
      undefined,
    );
    const renamed = numbers
      .replaceAll("'predict'", "'column'")
      .replace("predict: '',", "column: '',");
    assert.equal(await targetOf('renamed.ts', renamed, 'column=area'), 'area');
    await assert.rejects(
      targetOf('typo.ts', numbers.replace(declared, 'defaults, { targets: true })'), 'width=8'),
      /needs: .*"targets"/,
    );
    await assert.rejects(
      targetOf(
        'unset.ts',
        numbers.replace(declared, "defaults, { largestSide: 'side' })"),
        'width=8',
      ),
      /needs\.largestSide/,
    );

    const points = copyOf('points').replace(
      'export default points',
      "export default defineRecipe(points, { context: 8, recompute: 'no' })",
    );
    assert.equal(
      (await choose(await write('no-llama.ts', points), argsOf('--data points.npy'))).given!
        .samples,
      8,
    );
    const llama = await write('llama.ts', copyOf('llama').replace(/^.*llamaNeeds.*\n\)/m, ')'));
    assert.equal(
      (await choose(llama, argsOf('--data chats.jsonl --init-from llama'))).given!.settings[
        'recompute'
      ],
      'false',
    );
  });

  test('a copy of a classifier refuses data with one class', async (t) => {
    const { argsOf, write, choose } = await setUp(t);
    await assert.rejects(
      choose(await write('mine.ts', copyOf('classifier')), argsOf('--data photos/cat')),
      /needs two classes or more/,
    );
  });
});
