/** A held-out score has every held-out sample, and none that the model has learned. */
import assert from 'node:assert/strict';
import { appendFile, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { PNG } from 'pngjs';
import { npy, writeFiles } from '../../packages/data/src/testing.ts';
import { type Finished, start, temporaryDirectory } from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';

const rows = (from: number, count: number): string =>
  Array.from({ length: count }, (_, index) => {
    const at = from + index;
    return `${Math.sin(at).toFixed(3)},${Math.cos(3 * at).toFixed(3)},${at % 3 ? 'heads' : 'tails'}\n`;
  }).join('');

async function setUp(t: TestContext) {
  const folder = await temporaryDirectory(t);
  cacheIn(t, folder);
  const table = async (name: string, from: number): Promise<string> => {
    await writeFile(join(folder, name), `a,b,label\n${rows(from, 60)}`);
    return join(folder, name);
  };
  const train = (...args: string[]): Promise<Finished> =>
    trainHere(t, {
      args: [...args, '--steps', '1', '--shards', '1', '--batch-size', '8'],
      inherits: true,
      skipsPreviews: true,
    });
  const goOn = ({ directory }: Finished, ...args: string[]): Promise<Finished> =>
    train('--init-from', directory, '--evaluate-every', '0', ...args);
  const evaluate = async (run: Finished, ...args: string[]): Promise<string> => {
    const program = start(t, 'coordinator', ['evaluate', run.directory, ...args]);
    return `${(await program.exited).code} ${program.output()}`;
  };
  const [coins, other] = [await table('coins.csv', 0), await table('other.csv', 100)];
  return { coins, other, train, goOn, evaluate };
}

const scored = async (run: Finished): Promise<unknown[]> =>
  (await run.evaluations()).map(({ samples }) => samples);

describe('the held-out scores of a second stage', () => {
  test('are of the first stage’s split, and another split is refused', async (t) => {
    const { coins, other, train, goOn } = await setUp(t);
    const first = await train('--data', coins, '--hold-out', '0.2');
    assert.deepEqual(await scored(await goOn(first)), [12]);
    await assert.rejects(goOn(first, '--hold-out', '0.5'), {
      code: 'usage',
      message: /too good\. Keep that run's split with --hold-out 0\.2 /,
    });
    assert.deepEqual(await scored(await goOn(first, '--data', coins, '--hold-out', '0.2')), [12]);
    assert.deepEqual(await scored(await goOn(first, '--data', other, '--hold-out', '0.5')), [30]);
  });

  test('are refused for data that any earlier stage has learned, even a deleted one', async (t) => {
    const { coins, other, train, goOn, evaluate } = await setUp(t);
    const first = await train('--data', coins);
    await assert.rejects(goOn(first, '--hold-out', '0.3'), { message: /Leave out --hold-out/ });
    const second = await train('--init-from', first.directory, '--data', other);
    await rm(first.directory, { recursive: true });
    await assert.rejects(goOn(second, '--data', coins, '--hold-out', '0.3'), {
      message: /has trained on samples that --hold-out 0\.3 would hold out/,
    });
    assert.match(await evaluate(second, '--data', coins), /^[1-9].*which this one began from/s);
  });

  test('are left out if the table has grown, since its rows are drawn anew', async (t) => {
    const { coins, other, train, goOn, evaluate } = await setUp(t);
    const first = await train('--data', coins, '--hold-out', '0.2');
    await appendFile(coins, rows(60, 20));
    const second = await goOn(first);
    assert.deepEqual(await scored(second), []);
    assert.match(await evaluate(second), /^[1-9].*would be too good/s);
    assert.match(await evaluate(second, '--data', other), /^0 .*on 60 samples/s);
  });

  test('are left out for a sorted copy of the table', async (t) => {
    const { coins, other, train, goOn } = await setUp(t);
    const first = await train('--data', coins, '--hold-out', '0.2');
    await writeFile(other, `a,b,label\n${rows(0, 60).trim().split('\n').toSorted().join('\n')}\n`);
    assert.deepEqual(await scored(await goOn(first, '--data', other, '--hold-out', '0.2')), []);
  });

  test('end in a stored run that was never checked', async (t) => {
    const { coins, train, goOn } = await setUp(t);
    const first = await train('--data', coins, '--hold-out', '0.2');
    const second = await goOn(first);
    const edit = async ({ directory }: Finished, name: string): Promise<void> => {
      const path = join(directory, 'config.json');
      const config: unknown = JSON.parse(await readFile(path, 'utf8'));
      await writeFile(
        path,
        JSON.stringify(config, (key, value: unknown) => (key === name ? undefined : value)),
      );
    };
    await edit(first, 'holdOut');
    await edit(second, 'earlierStages');
    const { directory } = second;
    const resumed = await trainHere(t, { directory, args: ['--resume', '--steps', '2'] });
    assert.deepEqual([(await resumed.completed()).steps, await scored(resumed)], [2, [12]]);
    assert.match(resumed.output(), /So they are not scored/);
  });
});

describe('evaluate --data', () => {
  test('refuses a sorted copy of the training rows, but not as few as were held out', async (t) => {
    const { coins, other, train, evaluate } = await setUp(t);
    const run = await train('--data', coins, '--hold-out', '0.2');
    await writeFile(other, `a,b,label\n${rows(0, 60).trim().split('\n').toSorted().join('\n')}\n`);
    assert.match(await evaluate(run, '--data', other), /^[1-9].*Remove those rows/s);
    await writeFile(other, `a,b,label\n${rows(0, 12)}`);
    assert.match(await evaluate(run, '--data', other), /^0 .*on 12 samples/s);
  });

  test('refuses a text that the run has trained on, also if it has grown', async (t) => {
    const { train, evaluate } = await setUp(t);
    const folder = await temporaryDirectory(t);
    const prose = (from: number): string => rows(from, 60).replaceAll(/[,\n]/g, ' ');
    const text = prose(0);
    await writeFiles(folder, { 'own.txt': text, 'all/a.txt': text, 'all/b.txt': prose(100) });
    const own = join(folder, 'own.txt');
    const run = await train('--data', own, '--recipe', 'gpt', '--grid-every', '0');
    const refused = /^[1-9].*has trained on text in/s;
    assert.match(await evaluate(run, '--data', join(folder, 'all')), refused);
    await appendFile(own, prose(200));
    assert.match(await evaluate(run, '--data', own), refused);
    assert.match(await evaluate(run, '--data', join(folder, 'all/b.txt')), /^0 /);
  });
});

describe('test samples of a class that training lacks', () => {
  const pixels = (count: number): Uint8Array =>
    Uint8Array.from({ length: count * 256 }, (_, at) => (at * 37 + (at >> 8)) % 251);
  const images = (count: number): Uint8Array => npy('|u1', [count, 16, 16], pixels(count));
  const labels = (values: number[], times: number): Uint8Array =>
    npy(
      '|u1',
      [4 * times],
      Uint8Array.from({ length: 4 * times }, (_, at) => values[at % 4]!),
    );
  const png = (seed: number): Buffer => {
    const image = new PNG({ width: 16, height: 16 });
    image.data.forEach((_, at) => (image.data[at] = at % 4 === 3 ? 255 : (at * (seed + 3)) % 256));
    return PNG.sync.write(image);
  };
  const folders = (split: string, names: string[]) =>
    names.map((name, at) => [`${split}/${name}/${at}.png`, png(at + 20 * split.length)] as const);
  const arrays = (name: string, one: number, other: number) => ({
    'x_train.npy': images(16),
    [`${name}_train.npy`]: labels([one, other, one, other], 4),
    'x_test.npy': images(4),
    [`${name}_test.npy`]: labels([one, 8, 8, 8], 1),
  });
  for (const [kind, files] of Object.entries({
    'arrays of any numbers': arrays('y', 3, 7),
    'arrays of indices': arrays('label', 0, 1),
    folders: Object.fromEntries([
      ...folders('train', 'cat dog '.repeat(8).trim().split(' ')),
      ...folders('test', ['cat', 'owl', 'owl', 'owl']),
    ]),
  }))
    test(`count as wrong in ${kind}`, async (t) => {
      const { train } = await setUp(t);
      const data = await temporaryDirectory(t);
      await writeFiles(data, files);
      const run = await train('--data', data, '--recipe', 'classifier', '--evaluate-every', '0');
      const [line] = await run.evaluations();
      assert.equal(line!['samples'], 4);
      const { accuracy, loss } = line!['metrics'] as { accuracy: number; loss: number };
      assert.ok(accuracy <= 0.25);
      assert.ok(loss > -0.75 * Math.log(1e-7) && loss < 14, `${loss}`);
    });
});
