/** What a private run publishes of its captions and file names. */
import assert from 'node:assert/strict';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { type Finished, temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainBare } from '../support/here.ts';
import { png } from '../support/recipe-files.ts';

const letters = (number: number): string =>
  String(1000 + number).replaceAll(/\d/g, (digit) => 'bdklmnrstv'[Number(digit)]!);

/** Writes 120 scans with these names, and returns the function that trains on them privately. */
async function setUp(t: TestContext, nameOf: (index: number) => string) {
  const folder = await temporaryDirectory(t);
  cacheIn(t, join(folder, 'cache'));
  const data = join(folder, 'scans');
  const names = Array.from({ length: 120 }, (_, index) => `${nameOf(index)}.png`);
  await writeFiles(data, Object.fromEntries(names.map((name) => [name, png(8)])));
  const flags =
    '--recipe pictures --set width=4 --epsilon 8 --steps 2 --batch-size 2 --shards 1 --checkpoint-every 1';
  const train = (...more: string[]): Promise<Finished> =>
    trainBare(t, { args: ['--data', data, ...flags.split(' '), ...more] });
  return train;
}

/** The text of all files in `model/`. */
async function published({ directory }: Finished): Promise<string> {
  const entries = await readdir(join(directory, 'model'), { recursive: true, withFileTypes: true });
  const paths = entries
    .filter((each) => each.isFile())
    .map((each) => join(each.parentPath, each.name));
  return (await Promise.all(paths.map((path) => readFile(path, 'latin1')))).join('\n');
}

describe('a private run', () => {
  test('publishes only common words of captions, and only if it is asked to', async (t) => {
    const train = await setUp(t, (index) => `quillfeather${letters(index)} thorax`);
    assert.doesNotMatch(await published(await train()), /quillfeather|thorax/);

    const run = await train('--captions', 'names');
    const { directory } = run;
    assert.match(await published(run), /thorax/);
    assert.doesNotMatch(await published(run), /quillfeather/);
    assert.doesNotMatch(run.output(), /Not covered by epsilon: .*captions/);
    assert.match(await readFile(join(directory, 'config.json'), 'utf8'), /"statisticsNoise"/);
    const { weightsSha256 } = await run.summary();
    const again = await trainBare(t, { directory, args: ['--resume', '--step', '1'] });
    assert.deepEqual((await again.summary()).weightsSha256, weightsSha256);
  });

  test('refuses captions whose words are all rare, and takes no classes from names', async (t) => {
    const train = await setUp(t, (index) => `quillfeather${letters(index >> 1)}_${index % 2}`);
    assert.doesNotMatch(await published(await train()), /quillfeather/);
    await assert.rejects(train('--captions', 'names'), /No word .* --captions none/);
  });
});
