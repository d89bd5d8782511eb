import assert from 'node:assert/strict';
import { cp, rm } from 'node:fs/promises';
import { describe, test } from 'node:test';
import { PNG } from 'pngjs';
import { loadDataset, planData, type PlanRequest } from '../plan-data.ts';
import type { Dataset } from '../common/dataset.ts';
import { createFolders } from '../loading/testing.ts';
import { datasetSpecSchema } from '../loading/spec.ts';
import { newestReading } from '../loading/stored-data.ts';
import { asOnLinux, refused } from '../testing.ts';

const folderWith = await createFolders();

/** Red is the image's mark, green its column and blue its row. */
function image(mark: number | ((x: number) => number), width = 16, height = width): Buffer {
  const png = new PNG({ width, height });
  for (let y = 0; y < height; y += 1)
    for (let x = 0; x < width; x += 1)
      png.data.set([typeof mark === 'number' ? mark : mark(x), x, y, 255], 4 * (y * width + x));
  return PNG.sync.write(png);
}

/** Files for each pattern, with `#` as their number. Those of the second side have marks from 100. */
function filesOf(inputs: string[], targets: string[], count = 3, side = 16) {
  const named = (patterns: string[], first: number, width: number) =>
    patterns.flatMap((pattern) =>
      Array.from({ length: count }, (_, n) => [
        pattern.replace('#', `${n}`),
        image(first + n, width),
      ]),
    );
  return Object.fromEntries([...named(inputs, 0, 16), ...named(targets, 100, side)]);
}

const paired = { pairs: { matching: 'paired', cropSize: 8 } } as const;
const unpaired = { pairs: { matching: 'unpaired', cropSize: 8 } } as const;

async function open(files: Record<string, Buffer>, request: Partial<PlanRequest> = paired) {
  return loadDataset({ path: await folderWith(files), split: 'train', ...request });
}

/** The first pixel of a field in each sample: its mark, column and row. */
function corners(dataset: Dataset, side: number, random?: (id: number) => number): number[][] {
  const { name, shape } = dataset.fields[side]!;
  return Array.from({ length: dataset.count }, (_, id) => {
    const out = new Uint8Array(shape[0]! * shape[1]! * shape[2]!);
    dataset.read(name, Uint32Array.of(id), out, random && Uint32Array.of(random(id)));
    return [...out.subarray(0, 3)];
  });
}
const marks = (...args: Parameters<typeof corners>) => corners(...args).map(([mark]) => mark!);
const decision = (dataset: Dataset, topic: string) =>
  dataset.decisions!.find((each) => each.topic === topic);

function assertPaired(dataset: Dataset, count: number): void {
  assert.equal(dataset.count, count);
  assert.deepEqual(
    marks(dataset, 1),
    marks(dataset, 0).map((mark) => mark + 100),
  );
}

describe('paired folders of images', () => {
  const layouts: Record<string, [string[], string[]]> = {
    'trainA and trainB': [
      ['trainA/#.png', 'testA/#.png'],
      ['trainB/#.png', 'testB/#.png'],
    ],
    'train_A and train_B': [
      ['train_A/#.png', 'test_A/#.png'],
      ['train_B/#.png', 'test_B/#.png'],
    ],
    'A/train and B/train': [
      ['A/train/#.png', 'A/val/#.png'],
      ['B/train/#.png', 'B/val/#.png'],
    ],
    'train/noisy and train/clean': [
      ['train/noisy/#.png', 'test/noisy/#.png'],
      ['train/clean/#.png', 'test/clean/#.png'],
    ],
    'names that end in their side': [
      ['train/input/#_in.png', 'test/input/#_in.png'],
      ['train/gt/#_gt.PNG', 'test/gt/#_gt.PNG'],
    ],
    'names that begin with their side': [
      ['train/rain/rain-#.png', 'test/rain/rain-#.png'],
      ['train/norain/norain-#.png', 'test/norain/norain-#.png'],
    ],
    'a folder for each scene': [
      ['set/train/scene1/blur/#.png', 'set/test/scene2/blur/#.png'],
      ['set/train/scene1/sharp/#.png', 'set/test/scene2/sharp/#.png'],
    ],
  };
  for (const [name, [inputs, targets]] of Object.entries(layouts))
    test(`reads both splits of ${name}, input first`, async () => {
      for (const split of ['train', 'test'] as const)
        assertPaired(await open(filesOf(inputs, targets), { ...paired, split }), 3);
    });

  test('pairs equal file names within each scene', async () => {
    const files = filesOf(
      ['one/blur/#.png', 'two/blur/#.png'],
      ['one/sharp/#.png', 'two/sharp/#.png'],
    );
    const dataset = await open(files);
    assertPaired(dataset, 6);
    assert.equal(dataset.nameOf!(3), 'two/blur/0.png and two/sharp/0.png');
  });

  test('takes the direction from --fields, which may name one side', async () => {
    const files = filesOf(['trainA/#.png'], ['trainB/#.png']);
    for (const fields of ['A=trainB,B=trainA', 'A=B,B=A', 'B=traina'])
      assert.deepEqual(marks(await open(files, { ...paired, fields }), 0), [100, 101, 102]);
  });

  test('warns if the direction is a guess', async () => {
    const dataset = await open(filesOf(['day/#.png'], ['night/#.png']));
    assert.equal(decision(dataset, 'pairs')!.isWarning, true);
    assert.match(asOnLinux(decision(dataset, 'pairs')!.summary), /--fields A=night,B=day$/);
  });

  test('is sure of names that are usual as a pair', async () => {
    for (const [input, target] of [
      ['x', 'y'],
      ['In', 'Out'],
      ['from', 'to'],
    ]) {
      const dataset = await open(filesOf([`${input}/#.png`], [`${target}/#.png`]));
      assert.equal(decision(dataset, 'pairs')!.isWarning, false, input);
    }
  });

  test('is sure of low and high only alone, or beside a merit', async () => {
    const patterns = {
      sure: ['@/#.png', '@_res/#.png', '@Light/#.png', '#_@.png', 'img_#_@_res.png'],
      guessed: ['@_noise/#.png', 'iso-@/#.png', '@_blur/#.png', '#_@_noise.png'],
    };
    for (const [kind, names] of Object.entries(patterns))
      for (const name of names) {
        const dataset = await open(
          filesOf([name.replace('@', 'low')], [name.replace('@', 'high')]),
        );
        assert.equal(decision(dataset, 'pairs')!.isWarning, kind === 'guessed', name);
      }
  });

  for (const layout of ['SRF_@/img_#_SRF_@_%.png', 'x@/%/#.png', 'img_#_SRF_@_%.png'])
    test(`offers each scale of ${layout}, and each offer works`, async () => {
      const filesAt = (scale: number) => {
        const [inputs, targets] = ['LR', 'HR'].map((side) => [
          layout.replaceAll('@', `${scale}`).replace('%', side),
        ]);
        return filesOf(inputs!, targets!, 6, 16 * scale);
      };
      const files = { ...filesAt(2), ...filesAt(3), ...filesAt(4) };
      const message = await open(files).then(String, (error: Error) => asOnLinux(error.message));
      const offers = [
        ...message.matchAll(/--include '?([^' ]+)'? \(6 pairs with the factor (\d)/g),
      ];
      assert.equal(offers.length, 3, message);
      for (const [, include, scale] of offers) {
        const dataset = await open(files, { ...paired, include });
        assertPaired(dataset, 6);
        assert.equal(dataset.fields[1]!.shape[0], 8 * Number(scale));
      }
    });

  test('names and leaves out a file without a partner', async () => {
    const dataset = await open({ ...filesOf(['A/#.png'], ['B/#.png']), 'B/alone.png': image(0) });
    assertPaired(dataset, 3);
    assert.deepEqual(decision(dataset, 'unmatched')!.details, ['B/alone.png']);
  });

  test('leaves out a damaged image with its partner', async () => {
    const dataset = await open({
      ...filesOf(['A/#.png'], ['B/#.png'], 20),
      'A/7.png': Buffer.of(1),
    });
    assertPaired(dataset, 19);
  });

  test('crops both images at the same random place', async () => {
    const dataset = await open(filesOf(['A/#.png'], ['B/#.png'], 12));
    const [inputs, targets] = [0, 1].map((side) =>
      corners(dataset, side, (id) => 7 * id).map(([, x, y]) => `${x} ${y}`),
    );
    assert.deepEqual(inputs, targets);
    assert.ok(new Set(inputs).size > 6);
  });

  test('scales the crop of a larger target, as in DIV2K', async () => {
    const files = filesOf(
      ['DIV2K_train_LR_bicubic/X2/000#x2.png'],
      ['DIV2K_train_HR/000#.png'],
      5,
      32,
    );
    const dataset = await open(files);
    assertPaired(dataset, 5);
    assert.deepEqual(dataset.fields[1]!.shape, [16, 16, 3]);
    assert.deepEqual(
      corners(dataset, 1, (id) => id).map(([, x, y]) => [x, y]),
      corners(dataset, 0, (id) => id).map(([, x, y]) => [2 * x!, 2 * y!]),
    );
  });

  test('keeps partners together under --hold-out', async () => {
    const files = filesOf(['A/#.png'], ['B/#.png'], 10);
    const [train, held] = await Promise.all(
      (['train', 'test'] as const).map((split) => open(files, { ...paired, holdOut: 0.2, split })),
    );
    assertPaired(train!, 8);
    assertPaired(held!, 2);
    assert.equal(new Set([...marks(train!, 0), ...marks(held!, 0)]).size, 10);
  });

  test('gives a recipe with two fixed image fields whole, scaled images', async () => {
    const spec = { shape: [8, 8, 3], range: [0, 1] } as const;
    const recipe = { name: 'mine', data: { photo: spec, mask: spec } };
    const dataset = await open(filesOf(['images/#.png'], ['masks/#.png']), { recipe });
    assertPaired(dataset, 3);
    assert.deepEqual(corners(dataset, 0, () => 5)[0], [0, 1, 1]);
  });

  test('reads moved data by the stored spec, with the same SHA-256', async () => {
    const path = await folderWith(filesOf(['day/#.png'], ['night/#.png']));
    const plan = await planData({ path, split: 'train', ...paired, fields: 'A=night' });
    const sha256 = (await loadDataset(plan)).computeSha256();
    const moved = await folderWith({});
    await cp(path, moved, { recursive: true });
    await rm(path, { recursive: true });
    const spec = datasetSpecSchema.parse(JSON.parse(JSON.stringify(plan.spec)));
    const stored = { reading: newestReading, decisions: [], spec };
    const dataset = await loadDataset({ path: moved, split: 'train', stored });
    assert.equal(dataset.computeSha256(), sha256);
    assert.deepEqual(marks(dataset, 0), [100, 101, 102]);
  });

  const refusals: [string, Record<string, Buffer>, Partial<PlanRequest>, RegExp][] = [
    [
      'folders without common names',
      { 'A/x.png': image(0), 'B/y.png': image(0) },
      {},
      /--recipe cyclegan/,
    ],
    ['one folder of square images', filesOf(['#.png'], []), {}, /two folders.*A=left,B=right/],
    [
      'three folders',
      filesOf(['x/#.png', 'y/#.png'], ['z/#.png']),
      {},
      /A=x,B=y .3 pairs, such as x.0.png and y.0.png.; or .*A=y,B=z/,
    ],
    [
      'many clips with numbered frames',
      filesOf(
        [1, 2, 3, 4, 5, 6, 7, 8].map((clip) => `clip${clip}/#.png`),
        [],
      ),
      {},
      /^(?!.*clip).*two folders/,
    ],
    ['a target of another size', filesOf(['A/#.png'], ['B/#.png'], 3, 20), {}, /--picture-size/],
    [
      '--fields with one side twice',
      filesOf(['A/#.png'], ['B/#.png']),
      { fields: 'A=B,B=B' },
      /two different sides/,
    ],
    [
      '--fields with an unknown folder',
      filesOf(['A/#.png'], ['B/#.png']),
      { fields: 'A=C' },
      /which has A.* B/,
    ],
    [
      '--epsilon',
      filesOf(['A/#.png'], ['B/#.png']),
      { isPrivate: true },
      /^--epsilon does not apply/,
    ],
  ];
  for (const [name, files, request, message] of refusals)
    test(`refuses ${name}, with advice`, () =>
      assert.rejects(open(files, { ...paired, ...request }), refused(message)));
});

describe('published layouts of pairs', () => {
  const scenes = (...patterns: string[]): string[] =>
    ['aachen', 'bonn', 'celle'].flatMap((scene) =>
      patterns.map((each) => each.replaceAll('$', scene)),
    );
  /** Files that are neither input nor target. */
  const others = (patterns: string[], width = 16) =>
    Object.fromEntries(Object.keys(filesOf(patterns, [])).map((name) => [name, image(50, width)]));

  const clear: Record<string, [Record<string, Buffer>, number]> = {
    SIDD: [filesOf(['Data/000#_S6/NOISY_SRGB_010.PNG'], ['Data/000#_S6/GT_SRGB_010.PNG']), 3],
    'SIDD Medium': [filesOf(scenes('$/$_NOISY_01#.PNG'), scenes('$/$_GT_01#.PNG')), 9],
    Carvana: [filesOf(['train/c#_01.png', 'test/d#.png'], ['train_masks/c#_01_mask.png']), 3],
    'train and train_cleaned': [filesOf(['train/#.png'], ['train_cleaned/#.png']), 3],
    'masks among their images': [filesOf(['#.png'], ['#_mask.png']), 3],
    'masks below their images': [filesOf(['train/#.png'], ['train/masks/#.png']), 3],
    'words without separators': [filesOf(['input#.png'], ['target#.png']), 3],
    Middlebury: [filesOf(['scene#/im0.png'], ['scene#/im1.png'], 5), 5],
    RESIDE: [
      {
        ...filesOf(['hazy/#_1_0.9.png', 'hazy/#_2_0.85.png'], ['clear/#.png']),
        ...others(['trans/#_1.png', 'trans/#_2.png']),
      },
      6,
    ],
    VOC: [
      { ...filesOf(['JPEGImages/#.png'], [], 15), ...filesOf([], ['SegmentationClass/#.png']) },
      3,
    ],
    'gray and color': [filesOf(['gray/#.png'], ['color/#.png']), 3],
    'original and edited': [filesOf(['original/#.png'], ['edited/#.png']), 3],
    LOL: [
      filesOf(['our485/low/#.png', 'eval15/low/#.png'], ['our485/high/#.png', 'eval15/high/#.png']),
      3,
    ],
  };
  for (const [name, [files, count]] of Object.entries(clear))
    test(`reads ${name}, also by its stored spec`, async () => {
      const request = { path: await folderWith(files), split: 'train', ...paired } as const;
      const spec = datasetSpecSchema.parse(
        JSON.parse(JSON.stringify((await planData(request)).spec)),
      );
      const resumed = await loadDataset({
        ...request,
        stored: { reading: newestReading, decisions: [], spec },
      });
      assertPaired(resumed, count);
      assert.equal(resumed.computeSha256(), (await loadDataset(request)).computeSha256());
    });

  const div2k = (kind: string, scale: number): string[] => [
    `DIV2K_train_LR_${kind}/X${scale}/000#x${scale}.png`,
  ];
  const scales = {
    ...filesOf(div2k('bicubic', 3), ['DIV2K_train_HR/000#.png'], 3, 48),
    ...others(div2k('bicubic', 2), 24),
    ...others(div2k('bicubic', 4), 12),
  };
  const ambiguous: Record<string, [Record<string, Buffer>, string, number]> = {
    GoPro: [
      {
        ...filesOf(scenes('train/$/blur/#.png'), scenes('train/$/sharp/#.png')),
        ...others(scenes('train/$/blur_gamma/#.png')),
      },
      'A=blur,B=sharp',
      9,
    ],
    'DIV2K of three scales': [scales, 'A=X3,B=DIV2K_HR', 3],
    'DIV2K of two tracks': [
      { ...scales, ...others(div2k('unknown', 3)), ...others(div2k('unknown', 2), 24) },
      'A=DIV2K_LR_bicubic/X3,B=DIV2K_HR',
      3,
    ],
    Cityscapes: [
      {
        ...filesOf(
          scenes('leftImg8bit/train/$/$_#_leftImg8bit.png'),
          scenes('gtFine/train/$/$_#_gtFine_color.png'),
        ),
        ...others(
          scenes(
            'gtFine/train/$/$_#_gtFine_labelIds.png',
            'gtFine/train/$/$_#_gtFine_instanceIds.png',
          ),
        ),
      },
      'A=leftImg8bit,B=color',
      9,
    ],
    'two kinds of targets': [
      { ...filesOf(['#.png'], ['#_mask.png']), ...others(['#_depth.png']) },
      'A=rest,B=mask',
      3,
    ],
  };
  for (const [name, [files, wanted, count]] of Object.entries(ambiguous))
    test(`offers the pairings of ${name}, which all work`, async () => {
      const message = await open(files).then(
        () => 'accepted',
        (error: Error) => asOnLinux(error.message),
      );
      const offers = [...message.matchAll(/--fields (\S+) \((\d+) pairs, such as (.*?)\)/g)];
      assert.ok(
        offers.some(([, fields]) => fields === wanted),
        message,
      );
      assert.doesNotMatch(message, /=\S*(aachen|bonn|celle)/);
      for (const [, fields, pairs, example] of offers) {
        const dataset = await open(files, { ...paired, fields });
        assert.deepEqual([dataset.count, dataset.nameOf!(0)], [Number(pairs), example]);
        if (fields === wanted) assertPaired(dataset, count);
      }
    });

  test('does not cut wide photographs in two if their names match', async () => {
    const names = Object.keys(
      filesOf(['train_img/#_a.png', 'train_label/#_ids.png', 'train_inst/#.png'], []),
    );
    const files = Object.fromEntries(names.map((name) => [name, image(0, 32, 16)]));
    await assert.rejects(open(files), refused(/--fields A=img,B=label/));
  });

  test('tests on the validation pairs if the test inputs have no targets', async () => {
    const files = filesOf(
      ['train_LR/#.png', 'valid_LR/1#.png', 'test_LR/2#.png'],
      ['train_HR/#.png', 'valid_HR/1#.png'],
    );
    assertPaired(await open(files, { ...paired, split: 'test' }), 3);
  });

  test('takes --splits with folders, lists, a column or none', async () => {
    const files = {
      ...filesOf(['one/low/a#.png', 'two/low/b#.png'], ['one/high/a#.png', 'two/high/b#.png']),
      'held.txt': Buffer.from('a1\nb2\n'),
      'parts.csv': Buffer.from('file,part\na0.png,train\na1.png,train\nb0.png,test\n'),
    };
    const counts = {
      'train=one,test=two': [3, 3],
      'test=held.txt': [4, 2],
      part: [2, 1],
      none: [6],
    };
    for (const [splits, sizes] of Object.entries(counts))
      for (const [index, size] of sizes.entries())
        assertPaired(
          await open(files, { ...paired, splits, split: index === 0 ? 'train' : 'test' }),
          size,
        );
    assert.equal((await open(files, { ...unpaired, splits: 'test=two' })).count, 3);
  });

  test('holds out all inputs of a target together', async () => {
    const held = await open(clear['RESIDE']![0], { ...paired, holdOut: 0.4, split: 'test' });
    assertPaired(held, 2);
    assert.equal(new Set(marks(held, 1)).size, 1);
  });

  test('trims targets whose inputs were rounded down or up', async () => {
    const targets = { 'HR/0.png': image(100, 67, 65), 'HR/1.png': image(101, 61, 64) };
    const dataset = await open({ ...filesOf(['LR/#.png'], [], 2), ...targets });
    for (let seed = 0; seed < 20; seed += 1)
      assert.deepEqual(
        corners(dataset, 1, () => seed).map(([, x, y]) => [x, y]),
        corners(dataset, 0, () => seed).map(([, x, y]) => [4 * x!, 4 * y!]),
      );
    assert.deepEqual(
      [0, 1].map((id) => dataset.readWhole!('B', id).width),
      [64, 64],
    );
  });

  test('leaves out a turned pair, also under --picture-size', async () => {
    const files = {
      ...filesOf(['A/#.png'], ['B/#.png'], 12),
      'A/0.png': image(0, 24, 16),
      'B/0.png': image(100, 16, 24),
    };
    for (const pictureSize of [undefined, '16']) {
      const dataset = await open(files, { ...paired, pictureSize });
      assertPaired(dataset, 11);
      assert.deepEqual(decision(dataset, 'misfits')!.details, ['A/0.png']);
    }
  });
});

describe('pairs side by side in one file', () => {
  const halves = (width: number) =>
    Object.fromEntries(
      [0, 1, 2].map((n) => [
        `train/${n}.png`,
        image((x) => n + (x < width / 2 ? 0 : 100), width, 16),
      ]),
    );

  test('reads the left half as the input of files twice as wide as high', async () => {
    assertPaired(await open(halves(32)), 3);
  });

  test('reads other proportions and the other direction by --fields', async () => {
    const dataset = await open(halves(40), { ...paired, fields: 'A=right' });
    assert.deepEqual(
      [marks(dataset, 0), marks(dataset, 1)],
      [
        [100, 101, 102],
        [0, 1, 2],
      ],
    );
    assert.equal(dataset.readWhole!('A', 0).width, 20);
  });
});

describe('unpaired folders of images', () => {
  const files = {
    ...filesOf(['trainA/photo#.png'], [], 4),
    ...Object.fromEntries(
      [9, 16, 17, 30, 12, 40].map((side, n) => [
        `trainB/${'uvwxyz'[n]}.png`,
        image(100 + n, side, 20),
      ]),
    ),
    'testA/a.png': image(0),
    'testB/b.png': image(100),
  };

  test('reads the larger side once an epoch, and draws its partners anew', async () => {
    const dataset = await open(files, unpaired);
    assert.deepEqual(
      marks(dataset, 1, (id) => id),
      [100, 101, 102, 103, 104, 105],
    );
    const epochs = [0, 1, 2].map((epoch) => marks(dataset, 0, (id) => 6 * epoch + id));
    assert.equal(new Set(epochs.map(String)).size, 3);
    assert.equal(new Set(epochs.flat()).size, 4);
  });

  test('has test targets only if all file names match', async () => {
    assert.equal((await open(files, { ...unpaired, split: 'test' })).isUnpaired, true);
    const { 'testB/b.png': target, ...others } = files;
    assertPaired(
      await open({ ...others, 'testB/a.png': target }, { ...unpaired, split: 'test' }),
      1,
    );
  });

  test('has no test targets if equal names show different scenes', async () => {
    const withTest = (shift: number) => ({
      ...filesOf(['trainA/#.png'], ['trainB/#.png']),
      ...Object.fromEntries(
        [0, 1, 2, 3].flatMap((n) => [
          [`testA/${n}.png`, image((x) => (x > 3 * n ? 255 : 0))],
          [`testB/${n}.png`, image((x) => (x > 3 * ((n + shift) % 4) ? 0 : 200))],
        ]),
      ),
    });
    assert.equal((await open(withTest(0), unpaired)).hasTestSplit, true);
    assert.equal((await open(withTest(1), unpaired)).hasTestSplit, false);
  });

  test('holds out images of both sides', async () => {
    const [train, held] = await Promise.all(
      (['train', 'test'] as const).map((split) =>
        open(files, { ...unpaired, holdOut: 0.3, split }),
      ),
    );
    for (const side of [0, 1]) {
      const seen = new Set(
        [0, 1, 2, 3].flatMap((epoch) => marks(train!, side, (id) => 9 * epoch + id)),
      );
      assert.ok(marks(held!, side).every((mark) => !seen.has(mark)));
    }
  });
});

describe('recipes that read one image', () => {
  test('keep trainA and trainB as classes, and mention the recipe for pairs', async () => {
    const dataset = await open(filesOf(['trainA/#.png'], ['trainB/#.png']), {});
    assert.equal(dataset.count, 6);
    assert.match(decision(dataset, 'pairs')!.summary, /--recipe pix2pix/);
  });

  test('mention nothing for ordinary classes', async () => {
    assert.equal(
      decision(await open(filesOf(['cat/#.png'], ['dog/#.png']), {}), 'pairs'),
      undefined,
    );
  });

  test('warn if --fields makes two fields the same image', async () => {
    const spec = { shape: [8, 8, 3], range: [0, 1] } as const;
    const request = {
      recipe: { name: 'mine', data: { A: spec, B: spec } },
      fields: 'A=image,B=image',
    };
    const dataset = await open(filesOf(['trainA/#.png'], ['trainB/#.png']), request);
    assert.match(decision(dataset, 'equal fields')!.summary, /same image in every sample/);
  });
});
