/**
 * `--init-from RUN` goes on where that run ended. Second stages here have a learning rate of nearly
 * zero, so they must answer as the first one does, whatever has changed in their data.
 */
import assert from 'node:assert/strict';
import { readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { zipSync } from 'fflate';
import { PNG } from 'pngjs';
import { copyOf, openRecipe } from '@lockstep/models';
import type { Prediction } from '@lockstep/coordinator';
import { silentLogger } from '@lockstep/shared';
import { loadPredictor } from '../../packages/coordinator/src/commands/predicting/load-predictor.ts';
import { readTrainedRun } from '../../packages/coordinator/src/commands/trained/trained-run.ts';
import { npy, tokenizerJson, writeFiles } from '../../packages/data/src/testing.ts';
import { tinyChats, writeTinyLlama } from '../../packages/models/src/families/llama/testing.ts';
import { useMockHub } from '../../packages/models/src/hub/testing.ts';
import {
  openOwnData,
  prepareOwnData,
} from '../../packages/worker/src/compute/inputs/own-samples.ts';
import { wasm } from '../support/numerics.ts';
import { type Finished, start, temporaryDirectory, within } from '../support/harness.ts';
import { cacheIn, trainHere } from '../support/here.ts';
import { changedCopy } from '../support/small-gpt.ts';

type Files = Parameters<typeof writeFiles>[1];

async function setUp(t: TestContext) {
  const folder = await temporaryDirectory(t);
  cacheIn(t, folder);
  let count = 0;
  /** Writes a file, or a folder of files, and returns its path. */
  const write = async (ending: string, content: string | Files): Promise<string> => {
    const path = join(folder, `${(count += 1)}${ending}`);
    await (typeof content === 'string' ? writeFile(path, content) : writeFiles(path, content));
    return path;
  };
  const train = (...args: string[]): Promise<Finished> =>
    trainHere(t, {
      args: [...args, '--shards', '1', '--grid-every', '0'],
      inherits: true,
      skipsPreviews: true,
    });
  const goOn = (from: string, ...args: string[]): Promise<Finished> =>
    train('--init-from', from, '--steps', '1', '--learning-rate', '1e-9', ...args);
  return { folder, write, train, goOn };
}

async function answers(
  { directory }: Finished,
  samples: readonly (Readonly<Record<string, unknown>> | string)[],
): Promise<Prediction[]> {
  const predictor = await loadPredictor((await wasm()).tf, directory);
  const [predictions] = await Promise.all([predictor.predict(samples), predictor.dispose()]);
  return predictions;
}

function assertNear(found: readonly number[], expected: readonly number[], what: string): void {
  assert.ok(
    found.length > 0 && found.every((value, index) => Math.abs(value - expected[index]!) < 1e-3),
    `${what}: ${found.join()} for ${expected.join()}`,
  );
}

/** The odds of one class against another, which further classes leave as they are. */
const oddsOf = (found: readonly Prediction[], one: string, other: string): number[] =>
  found.map(({ probabilities }) => Math.log(probabilities![one]! / probabilities![other]!));

const argumentsOf = async ({ directory }: Finished) =>
  (
    await readTrainedRun(
      { runDir: directory, step: undefined, recipe: undefined, ignoresData: true },
      silentLogger,
    )
  ).prepared.plan.run.recipe.given!;

type Cells = Readonly<Record<string, (row: number) => string | number>>;
const csv = (columns: Cells, rows = 60): string =>
  [
    Object.keys(columns),
    ...Array.from({ length: rows }, (_, row) => Object.values(columns).map((cell) => cell(row))),
  ].join('\n');
const among =
  (...names: string[]) =>
  (row: number): string =>
    names[row % names.length]!;
const homes = {
  town: among('Aurich', 'Borkum', 'Celle'),
  area: (row: number) => 40.5 + ((row * 37) % 100),
  price: (row: number) => 100.5 + 90 * (row % 3) + ((row * 37) % 100),
};

const colours: Readonly<Record<string, readonly number[]>> = {
  amber: [240, 180, 0],
  blue: [30, 30, 220],
  green: [30, 200, 30],
  red: [220, 30, 30],
};

function photos(names: readonly string[], side = 16, colorType: 0 | 2 = 2): Files {
  const png = (name: string, shift: number): Buffer => {
    const image = new PNG({ width: side, height: side });
    image.data.forEach(
      (_, at) => (image.data[at] = at % 4 === 3 ? 255 : colours[name]![at % 4]! + shift),
    );
    return PNG.sync.write(image, { colorType });
  };
  return Object.fromEntries(
    names.flatMap((name) =>
      [0, 1, 2, 3].map((index) => [`${name}/${index}.png`, png(name, index)]),
    ),
  );
}

async function firstLoss(run: Finished): Promise<number> {
  return Object.values((await run.losses())[0]!['loss'] as Record<string, number>)[0]!;
}

describe('fine-tuning on changed data', () => {
  test('a table model predicts as before when categories and columns change', async (t) => {
    const { write, train, goOn } = await setUp(t);
    const first = await train(
      '--data',
      await write('.csv', csv(homes)),
      '--set',
      'width=4',
      '--steps',
      '20',
    );
    const rows = ['Borkum', 'Celle'].map((town) => ({ town, area: 90, rooms: 3 }));
    const prices = async (run: Finished) =>
      (await answers(run, rows)).map(({ prediction }) => Number(prediction));
    const expected = await prices(first);
    const { town, area, price } = homes;
    const changes: Readonly<Record<string, readonly [Cells, RegExp]>> = {
      'one town for another': [
        { ...homes, town: among('Borkum', 'Celle', 'Dorum') },
        /WARN New in town, .*: Dorum\. .* no longer has: Aurich/,
      ],
      'a town that comes first': [
        { ...homes, town: among('Aachen', 'Aurich', 'Borkum', 'Celle') },
        /WARN New in town, .*: Aachen/,
      ],
      'other means': [
        { town, area: (row) => 3 * area(row), price: (row) => 9 * price(row) },
        /--set width=4; the scaling of area, price; the classes of town/,
      ],
      'another order of columns': [{ area, price, town }, /takes all 6/],
      'a new column': [
        { rooms: (row) => 1.5 + (row % 7), ...homes },
        /WARN New columns, .*: rooms/,
      ],
      'a new column that looks like the target': [
        { ...homes, target: (row) => 1.5 + (row % 7) },
        /--target price/,
      ],
    };
    for (const [what, [columns, says]] of Object.entries(changes)) {
      const second = await goOn(first.directory, '--data', await write('.csv', csv(columns)));
      assert.match(second.output(), says, what);
      assertNear(
        (
          await answers(
            second,
            rows.map((row) => ({ ...row, target: 1 })),
          )
        ).map(({ prediction }) => Number(prediction)),
        expected,
        what,
      );
    }
    const narrower = await goOn(
      first.directory,
      '--data',
      await write('.csv', csv({ town, price })),
    );
    assert.match(narrower.output(), /WARN Columns of the earlier run that are not read now: area/);
    const second = await goOn(
      first.directory,
      '--data',
      await write('.csv', csv(changes['one town for another']![0])),
    );
    assertNear(
      await prices(await goOn(second.directory)),
      expected,
      'a third stage, on the data of the second',
    );
  });

  test('categories keep their indices, also after a resume', async (t) => {
    const { write, train, goOn } = await setUp(t);
    const table = (zips: readonly string[], kinds: readonly string[]) =>
      write('.csv', csv({ zip: among(...zips), area: homes.area, kind: among(...kinds) }));
    const first = await train(
      '--data',
      await table(['10115', '80331'], ['flat', 'house']),
      '--columns',
      'zip=category',
      '--steps',
      '20',
    );
    const data = await table(['80331', '10115', '50667'], ['house', 'flat', 'barn']);
    const rows = [10115, 80331].map((zip) => ({ zip, area: 90 }));
    const second = await goOn(first.directory, '--data', data);
    assertNear(
      oddsOf(await answers(second, rows), 'flat', 'house'),
      oddsOf(await answers(first, rows), 'flat', 'house'),
      'a new class',
    );
    assert.deepEqual((await argumentsOf(second)).target?.classCounts, [20, 20, 20]);

    const args = [
      '--init-from',
      first.directory,
      '--data',
      data,
      '--steps',
      '60',
      '--checkpoint-every',
      '30',
      '--keep',
      '9',
    ];
    const trained = await train(...args);
    const learned = await answers(
      trained,
      [10115, 80331, 50667].map((zip) => ({ zip, area: 90 })),
    );
    assert.deepEqual(
      learned.map(({ prediction }) => prediction),
      ['flat', 'house', 'barn'],
    );
    const { weightsSha256 } = await trained.completed();
    const resumed = await trainHere(t, {
      args: ['--resume', '--step', '30'],
      directory: trained.directory,
    });
    assert.deepEqual((await resumed.completed()).weightsSha256, weightsSha256);
  });

  test('a private table generator continues from a public one', async (t) => {
    const { write, train, goOn } = await setUp(t);
    const first = await train(
      '--recipe',
      'table',
      '--data',
      await write('.csv', csv(homes)),
      '--steps',
      '1',
    );
    const second = await goOn(
      first.directory,
      '--data',
      await write('.csv', csv(homes, 3000)),
      '--epsilon',
      '8',
    );
    assert.match(second.output(), /predictor takes/);
  });

  test('a table generator keeps its weights and grows for new values and categories', async (t) => {
    const { write, train, goOn } = await setUp(t);
    const first = await train(
      '--recipe',
      'table',
      '--data',
      await write('.csv', csv(homes)),
      '--set',
      'width=4',
      '--steps',
      '40',
    );
    const same = await goOn(
      first.directory,
      '--data',
      await write('.csv', csv({ price: homes.price, area: homes.area, town: homes.town })),
      '--batch-size',
      '60',
    );
    const more = `${csv(homes)}\nAachen,1000.5,1000.5`;
    const grown = await goOn(
      first.directory,
      '--data',
      await write('.csv', more),
      '--batch-size',
      '61',
    );
    const { columns, data } = await argumentsOf(grown);
    const [price, town] = ['price', 'town'].map((name) =>
      columns!.find((column) => column.name === name)!,
    );
    assert.deepEqual(
      [
        price!.ranges!.highs.includes(1000.5),
        (data['town'] as { names: readonly string[] }).names.at(-1),
        town!.counts!.at(-1),
      ],
      [true, 'Aachen', 1],
    );
    const before = await firstLoss(same);
    const after = await firstLoss(grown);
    assert.ok(after > before && after < 1.1 * before, `the losses are ${before} and ${after}`);
  });

  test('an image classifier predicts as before with other classes, sizes and colours', async (t) => {
    const { write, train, goOn } = await setUp(t);
    const data = await write('', photos(['blue', 'green', 'red']));
    const first = await train(
      '--recipe',
      'small-classifier',
      '--data',
      data,
      '--batch-size',
      '4',
      '--steps',
      '4',
    );
    const images = ['green/0.png', 'red/0.png'].map((name) => join(data, name));
    // The average of the weights is not inherited, and predictions are made with it.
    const expected = oddsOf(
      await answers(await goOn(first.directory, '--batch-size', '4'), images),
      'green',
      'red',
    );
    assert.notEqual(expected[0], expected[1]);
    const changes = {
      'a class that comes first': photos(['amber', 'blue', 'green', 'red']),
      'a class less': photos(['green', 'red']),
      'one class for another': photos(['amber', 'green', 'red']),
      'larger images': photos(['blue', 'green', 'red'], 40),
      'grey images': photos(['blue', 'green', 'red'], 16, 0),
    };
    for (const [what, files] of Object.entries(changes)) {
      const second = await goOn(
        first.directory,
        '--data',
        await write('', files),
        '--batch-size',
        '4',
      );
      assertNear(oddsOf(await answers(second, images), 'green', 'red'), expected, what);
    }

    const grown = await write('', changes['a class that comes first']);
    const second = await goOn(first.directory, '--data', grown, '--batch-size', '4');
    const openAsWorker = async (runConfig?: string) => {
      const { about } = JSON.parse(await readFile(join(second.directory, 'config.json'), 'utf8'));
      const recipe = (await openRecipe('small-classifier')).make(about.given).recipe;
      const run = { recipe: { name: recipe.name, hash: about.recipeHash, given: about.given } };
      return openOwnData(
        await prepareOwnData({ path: grown }, runConfig),
        run,
        recipe,
        silentLogger,
      );
    };
    const own = await openAsWorker(join(second.directory, 'config.json'));
    const labels = new Int32Array(2);
    own.dataset.read('label', Uint32Array.of(0, 4), new Uint8Array(labels.buffer));
    assert.deepEqual(
      [...labels],
      [3, 0],
      'a worker with --data numbers amber and blue as the run does',
    );
    assert.notEqual(own.sha256, (await openAsWorker()).sha256, 'and is noticed if it does not');

    const two = await train(
      '--recipe',
      'small-classifier',
      '--data',
      await write('', photos(['blue', 'green'])),
      '--batch-size',
      '4',
      '--steps',
      '1',
    );
    const other = await goOn(
      two.directory,
      '--data',
      await write('', photos(['amber', 'red'])),
      '--batch-size',
      '4',
    );
    assert.match(
      other.output(),
      /WARN All classes of label are new: they replace those of the earlier run, blue, green/,
    );
    assert.deepEqual((await argumentsOf(other)).data.label.names, ['amber', 'red']);
  });

  test('a generator keeps its class indices and adds rows for new classes', async (t) => {
    const { write, train, goOn } = await setUp(t);
    const first = await train(
      '--recipe',
      'conditional-gan',
      '--data',
      await write('', photos(['blue', 'red'])),
      '--batch-size',
      '2',
      '--steps',
      '1',
    );
    const second = await goOn(
      first.directory,
      '--data',
      await write('', photos(['amber', 'red'])),
      '--batch-size',
      '2',
    );
    assert.deepEqual((await argumentsOf(second)).data.label.names, ['blue', 'red', 'amber']);
    assert.match(second.output(), /takes all \d+; \w+ takes all \d+\. It has yet to learn amber/);
  });

  test('arrays keep their scaling, and numbered classes their weights', async (t) => {
    const { folder, train, goOn } = await setUp(t);
    const arrays = async (classes: number, scale: number): Promise<string> => {
      const x = npy(
        '<f4',
        [12, 2],
        Float32Array.from({ length: 24 }, (_, index) => scale * index),
      );
      const label = npy(
        '<i4',
        [12],
        Int32Array.from({ length: 12 }, (_, index) => index % classes),
      );
      await writeFiles(folder, { [`${classes}.npz`]: zipSync({ 'x.npy': x, 'label.npy': label }) });
      return join(folder, `${classes}.npz`);
    };
    const first = await train('--data', await arrays(3, 1), '--batch-size', '4', '--steps', '1');
    const logitsOf = async ({ directory }: Finished): Promise<number[]> => {
      const bytes = await readFile(join(directory, 'model/predictor/weights.bin'));
      const { classes } = (await argumentsOf({ ...first, directory })).data.label;
      // The bias of the last layer.
      return [...new Float32Array(new Uint8Array(bytes).buffer).slice(-classes).subarray(0, 2)];
    };
    for (const classes of [2, 4]) {
      const second = await goOn(
        first.directory,
        '--data',
        await arrays(classes, 5),
        '--batch-size',
        '4',
      );
      assert.deepEqual((await argumentsOf(second)).data['x'], (await argumentsOf(first)).data['x']);
      assertNear(await logitsOf(second), await logitsOf(first), `${classes} classes`);
    }
  });

  test('arrays keep their scaling across files and dtypes, and a shape mismatch is reported', async (t) => {
    const { write, train, goOn } = await setUp(t);
    const numbers = (width: number, scale: number): number[] =>
      Array.from({ length: 12 * width }, (_, index) => scale * (index % 7));
    const floats = (width: number, scale = 1) =>
      npy('<f4', [12, width], Float32Array.from(numbers(width, scale)));
    const y = npy('<f4', [12], Float32Array.from(numbers(1, 3)));
    const first = await train(
      '--data',
      await write('', { 'x.npy': floats(2), 'y.npy': y }),
      '--batch-size',
      '4',
      '--steps',
      '1',
    );
    const { x: expected } = (await argumentsOf(first)).data;
    const changes: Readonly<Record<string, readonly [Files, RegExp]>> = {
      'an archive in another order': [
        { 'all.npz': zipSync({ 'y.npy': y, 'x.npy': floats(2, 9) }) },
        /takes all 6/,
      ],
      float64: [
        { 'x.npy': npy('<f8', [12, 2], Float64Array.from(numbers(2, 9))), 'y.npy': y },
        /takes all 6/,
      ],
      'a field that comes first': [
        { 'a.npy': floats(3), 'x.npy': floats(2, 9), 'y.npy': y },
        /the scaling of x, y/,
      ],
      'folders for splits': [
        { 'train/x.npy': floats(2, 9), 'train/y.npy': y, 'test/x.npy': floats(2), 'test/y.npy': y },
        /takes all 6/,
      ],
    };
    for (const [what, [files, says]] of Object.entries(changes)) {
      const second = await goOn(
        first.directory,
        '--data',
        await write('', files),
        '--batch-size',
        '4',
      );
      assert.match(second.output(), says, what);
      assert.deepEqual((await argumentsOf(second)).data['x'], expected, what);
    }
    const wider = await goOn(
      first.directory,
      '--data',
      await write('', { 'x.npy': floats(3), 'y.npy': y }),
      '--batch-size',
      '4',
    );
    assert.match(wider.output(), /WARN x has another type or shape than in the earlier run/);
  });

  test('a language model keeps its tokenizer and weights for any text format', async (t) => {
    const { write, train, goOn } = await setUp(t);
    const story = 'the sky is blue. '.repeat(120);
    const tiny = Object.entries({ layers: 1, heads: 1, width: 8, context: 8, vocabulary: 300 });
    const recipe = changedCopy(
      'gpt',
      tiny.map(([name, size]) => [new RegExp(`"${name}": \\d+`), `"${name}": ${size}`]),
    );
    const sizes = ['--recipe', recipe, '--tokenizer', await write('.json', tokenizerJson())];
    const first = await train(
      '--data',
      await write('.txt', story),
      ...sizes,
      '--batch-size',
      '4',
      '--steps',
      '30',
      '--learning-rate',
      '0.05',
    );
    const lines = Array<string>(40).fill(story.slice(0, 680));
    const changes = {
      'more text': await write('.txt', story.repeat(3)),
      'a folder': await write('', { 'one.txt': story, 'two.md': story }),
      'lines of JSON': await write(
        '.jsonl',
        lines.map((text) => JSON.stringify({ text })).join('\n'),
      ),
      'a table': await write(
        '.csv',
        ['id,text', ...lines.map((text, id) => `${id},${text}`)].join('\n'),
      ),
      'new letters': await write('.txt', `Größe. ${story}`),
    };
    for (const [what, data] of Object.entries(changes)) {
      const second = await goOn(
        first.directory,
        '--recipe',
        recipe,
        '--data',
        data,
        '--batch-size',
        '4',
      );
      assert.match(second.output(), /Text becomes tokens by .*tokenizer\.json[^]*takes all/, what);
      assert.ok((await firstLoss(second)) < 0.7 * (await firstLoss(first)), what);
    }
  });

  test('a private stage can follow a public one, and a later stage does not inherit its data', async (t) => {
    const { write, train, goOn } = await setUp(t);
    const first = await train(
      '--data',
      await write('.csv', csv(homes)),
      '--set',
      'width=4',
      '--steps',
      '20',
    );
    const data = await write(
      '.csv',
      csv({ ...homes, town: among('Borkum', 'Celle', 'Dorum') }, 3000),
    );
    const second = await goOn(first.directory, '--data', data, '--epsilon', '8');
    const rows = ['Aurich', 'Celle'].map((town) => ({ town, area: 90 }));
    const prices = async (run: Finished) =>
      (await answers(run, rows)).map(({ prediction }) => Number(prediction));
    // A private run lowers the floor of its predictions to 0, which bends them a little less: so
    // prices are compared to a tenth.
    const inHundreds = async (run: Finished): Promise<number[]> =>
      (await prices(run)).map((price) => price / 100);
    assertNear(await inHundreds(second), await inHundreds(first), 'with privacy');
    await assert.rejects(goOn(second.directory), {
      code: 'usage',
      message: /was private, and this one would train on its data without privacy/,
    });
    await assert.rejects(goOn(second.directory, '--epsilon', '8'), /trained on the same data/);
    assert.match(
      (await goOn(second.directory, '--data', data)).output(),
      /INFO The run .* was private, and this one is not/,
    );
  });

  test('LoRA inherits its settings from a run, its best step or a PEFT adapter', async (t) => {
    const { folder, write, train, goOn } = await setUp(t);
    const model = await writeTinyLlama(join(folder, 'model'));
    const data = await write('.jsonl', tinyChats(24));
    const settings = ['context=48', 'rank=4', 'alpha=64', 'modules=q_proj,v_proj', 'tokens=2,1'];
    const first = await train(
      '--init-from',
      model,
      '--data',
      data,
      '--set',
      ...settings,
      '--steps',
      '6',
      '--learning-rate',
      '0.02',
      '--evaluate-every',
      '2',
      '--keep-best',
      'loss:max',
    );
    const lossFrom = async (from: string, ...args: string[]) =>
      firstLoss(await goOn(from, '--data', data, ...args));
    const expected = await lossFrom(first.directory, '--set', ...settings);
    assert.notEqual(
      await lossFrom(first.directory, '--set', 'alpha=16'),
      expected,
      'a flag says otherwise',
    );
    const second = await goOn(first.directory, '--data', data);
    assert.equal(await firstLoss(second), expected);
    const copy = await write('.ts', copyOf('llama'));
    assertNear(
      [await lossFrom(second.directory, '--recipe', copy)],
      [expected],
      'a third stage, in a copy',
    );

    const newest =
      /INFO Taking step [24], the best .* --init-from '?([^' ]+)'? takes the newest/.exec(
        second.output(),
      )![1]!;
    const fromNewest = await goOn(newest, '--data', data);
    assert.match(fromNewest.output(), /--set .*alpha=64[^]*\(step 6\): adapter takes all/);
    assert.doesNotMatch(fromNewest.output(), /Taking step/);

    const adapter = join(folder, 'adapter');
    const exporting = start(t, 'coordinator', [
      'export',
      '--run-dir',
      first.directory,
      '--format',
      'peft',
      '--to',
      adapter,
    ]);
    assert.equal(
      (await within(exporting, 'its exit', exporting.exited)).code,
      0,
      exporting.output(),
    );
    assert.match(exporting.output(), /Taking step [24], the best .* --step 6 takes the newest/);
    const path = join(adapter, 'adapter_config.json');
    const config = JSON.parse(await readFile(path, 'utf8')) as object;
    const fromAdapter = async (changes: object): Promise<number> => {
      await writeFile(path, JSON.stringify({ ...config, ...changes }));
      return lossFrom(adapter, '--set', 'context=48');
    };
    const fromPeft = await fromAdapter({});
    assertNear([fromPeft], [expected], 'an adapter');
    const files = await Promise.all(
      (await readdir(adapter)).map(
        async (name) => [name, await readFile(join(adapter, name))] as const,
      ),
    );
    (await useMockHub(t)).publish('someone/adapter', Object.fromEntries(files));
    assert.equal(await lossFrom('hf:someone/adapter', '--set', 'context=48'), fromPeft);
    await rm(join(adapter, 'tokenizer.json'));
    assert.equal(
      await fromAdapter({
        use_rslora: true,
        lora_alpha: 32,
        target_modules: '.*',
        base_model_name_or_path: '../model',
      }),
      fromPeft,
    );
    await assert.rejects(
      fromAdapter({ use_dora: true }),
      /adapter of the kind DoRA.*merge_and_unload/,
    );
    await assert.rejects(
      fromAdapter({ base_model_name_or_path: '/gone/model' }),
      /LoRA adapter whose base model is not at \/gone\/model/,
    );

    await rm(join(second.directory, 'checkpoints'), { recursive: true });
    await Promise.all(
      ['losses.jsonl', 'events.jsonl', 'summary.json'].map((name) =>
        rm(join(second.directory, name)),
      ),
    );
    await rename(first.directory, `${first.directory}-moved`);
    await assert.rejects(
      trainHere(t, { args: ['--resume'], directory: second.directory }),
      /began with other weights/,
    );
  });

  test("a recipe file's defaults override inherited settings, but the tokenizer is inherited", async (t) => {
    const { write, train, goOn } = await setUp(t);
    const recipe = (scale: number): string => `
    export default Object.assign(({ settings }) => ({
      name: 'bigram', batchSize: 2, epochs: 1, inputs: {}, data: { tokens: { shape: [4], dtype: 'int32', classes: 300 } },
      networks: { net: (tf) => tf.sequential({ layers: [tf.layers.embedding({ name: 'words', inputDim: 300, outputDim: settings.width, inputLength: 4 })] }) },
      phases: [{ name: 'learn', updates: 'net', inputs: ['tokens'], loss: ({ tf, networks, tokens }) => ({ loss: tf.mul(tf.mean(networks.net(tokens)), settings.scale) }) }],
      optimizers: { net: { kind: 'sgd', learningRate: 0.1 } },
    }), { settings: { width: 8, scale: ${scale} } });`;
    const file = await write('.mjs', recipe(1));
    const data = await write('.txt', 'the sky is blue. '.repeat(40));
    const first = await train(
      '--recipe',
      file,
      '--data',
      data,
      '--tokenizer',
      await write('.json', tokenizerJson()),
      '--set',
      'width=2',
      '--steps',
      '1',
    );
    await writeFile(file, recipe(3));
    const second = await goOn(first.directory, '--recipe', file, '--data', data);
    assert.deepEqual((await argumentsOf(second)).settings, { width: 2, scale: 3 });
    assert.match(
      second.output(),
      /Text becomes tokens by .*tokenizer\.json[^]*WARN .* scale=3\. To keep the earlier settings: --set scale=1\./,
    );
    await rm(file);
    await rm(join(first.directory, 'recipe-copy'), { recursive: true });
    await assert.rejects(
      goOn(first.directory, '--data', data),
      /has --recipe .*, which no longer exists/,
    );
  });
});
