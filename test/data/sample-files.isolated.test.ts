/** What holds for images, sound, music and video alike: unusable files, groups, archives. */
import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { zipSync } from 'fflate';
import { parquetWriteBuffer } from 'hyparquet-writer';
import { pieceOf } from '../../packages/data/src/media/music/testing.ts';
import { writeMidi } from '../../packages/data/src/media/music/write-midi.ts';
import { png } from '../../packages/data/src/media/video/testing.ts';
import { encodeWav } from '../../packages/data/src/media/wav.ts';
import { loadDataset, type PlanRequest } from '../../packages/data/src/plan-data.ts';
import {
  refused,
  said,
  samplesOf,
  valuesOf,
  warnings,
  writeFiles,
} from '../../packages/data/src/testing.ts';
import { describeData } from '../../packages/data/src/loading/infer-kind.ts';
import {
  createFolders,
  type Files,
  filesFor,
  namesIn,
  numbered,
  storedBy,
  testedKinds,
} from '../../packages/data/src/loading/testing.ts';

const folder = await createFolders();
const [images, sound, music, video] = [0, 1, 2, 3].map((index) => testedKinds[index]!);

const parquet = (cells: readonly (Uint8Array | null)[]): Uint8Array =>
  new Uint8Array(
    parquetWriteBuffer({
      columnData: [
        { name: 'content', data: [...cells], type: 'BYTE_ARRAY' },
        { name: 'label', data: cells.map((_, row) => ['dog', 'rain'][row % 2]), type: 'STRING' },
        { name: 'size', data: cells.map((_, row) => row), type: 'INT32' },
      ],
    }),
  );

/** Layouts with groups: the name of a file in a group, and what the log says of the groups. */
const groupLayouts: Record<string, [(group: number, part: number) => string, RegExp]> = {
  'slices of a recording': [(group, part) => `${1000 + 7 * group}-0-${part}`, /first part of/],
  'clips of a scene': [(group, part) => `v_g${group}_c${part}`, /first 2 parts of/],
  'slices in shards': [(group, part) => `shard_${(group + part) % 10}/r${group}_${part}`, /part/],
  'versions in a folder of the song': [
    (group, part) => `s${group}/${part === 0 ? 'song' : `versions/v${part}`}`,
    /first folder of/,
  ],
  'a column of speakers': [(group, part) => `f${part}x${group}`, /column 'speaker_id'/],
};

describe('one file per sample', () => {
  for (const kind of testedKinds)
    describe(kind.name, () => {
      const { ending } = kind;
      const open = (path: string, more: Partial<PlanRequest> = {}) =>
        loadDataset({ path, split: 'train', ...kind.request, ...more });
      const splits = (count: number): Files =>
        filesFor(
          kind,
          numbered(count, (at) => [`train/${at}`, `test/${at}`]),
        );
      const damaged = (...stems: string[]): Files =>
        Object.fromEntries(stems.map((stem) => [`${stem}.${ending}`, '<html>Not found</html>']));

      test('skips a few corrupt files in both splits, also after a resume', async () => {
        const path = await folder({ ...splits(12), ...damaged('train/x', 'test/y') });
        const training = await open(path);
        const heldOut = await open(path, { split: 'test' });
        assert.deepEqual([training.count, heldOut.count], [12, 12]);
        assert.match(warnings(training).join(), /^Left out 2 .*train\/x\.\w+.* test\/y\./);
        const stored = await storedBy({ path, split: 'train', ...kind.request });
        const resumed = async () => (await open(path, { stored })).computeSha256();
        assert.equal(await resumed(), training.computeSha256());
        await writeFiles(path, filesFor(kind, ['train/x']));
        assert.equal(await resumed(), training.computeSha256(), 'repaired');
        await rm(join(path, `train/x.${ending}`));
        assert.equal(await resumed(), training.computeSha256(), 'deleted');
        await writeFiles(path, damaged('train/3'));
        await assert.rejects(
          resumed(),
          refused(/train\/3\.\w+ cannot be used: .* Replace the [\w ]+\.$/),
        );
      });

      test('rejects many corrupt files with one error, whose advice works', async () => {
        const few = await folder({ ...splits(3), ...damaged('train/x', 'test/y') });
        const exclude = `train/x.${ending},test/y.${ending}`;
        await assert.rejects(open(few), refused(new RegExp(`^2 .* --exclude ['"]?${exclude}`)));
        assert.equal((await open(few, { exclude, split: 'test' })).count, 3);
        const many = await folder({
          ...splits(3),
          ...damaged(...numbered(9, (at) => `train/${'x'.repeat(at + 1)}`)),
        });
        await assert.rejects(open(many), refused(/^9 .* --skip-unusable to leave them out/));
        const { count, decisions } = await open(many, { skipUnusable: true });
        const listed = decisions!.find(({ topic }) => topic === 'unusable')!.details!;
        assert.deepEqual([count, listed.length], [3, 9]);
      });

      test('does not silently drop a class whose files are all corrupt', async () => {
        const path = await folder({
          ...filesFor(
            kind,
            numbered(9, (at) => `a/${at}`),
          ),
          ...damaged('b/1'),
        });
        await assert.rejects(
          open(path, { labels: 'folders' }),
          refused(/b\/1\.\w+ cannot be used/),
        );
      });

      for (const [layout, [nameOf, says]] of Object.entries(groupLayouts))
        test(`${layout} are held out together`, async () => {
          const stems = numbered(10, (group) => numbered(3, (part) => nameOf(group, part)));
          const groupOf = (name: string): number =>
            Math.floor(stems.indexOf(name.replace(/\.\w+$/, '')) / 3);
          const rows = stems.map((stem) => `${stem}.${ending},p${groupOf(stem)}\n`);
          const path = await folder({
            ...filesFor(kind, stems),
            ...(layout.includes('column') && { 'meta.csv': `file,speaker_id\n${rows.join('')}` }),
          });
          const options = { holdOut: 0.2, labels: 'none' };
          const training = await open(path, options);
          assert.match(said(training), says);
          const stored = await storedBy({ path, split: 'train', ...kind.request, ...options });
          const heldOut = namesIn(await open(path, { stored, split: 'test' }));
          assert.deepEqual([heldOut.length, new Set(heldOut.map(groupOf)).size], [6, 2]);
          assert.deepEqual(namesIn(training).filter((name) => !heldOut.includes(name)).length, 24);
        });

      test('grouped hold-out keeps a nearest-neighbour classifier at chance on random labels', async () => {
        // The files of a group are equal, and the label says nothing about them.
        const stems = numbered(32, (group) => numbered(4, (part) => `r${group}_${part}`));
        const labelOf = (at: number): number => [0, 1, 1, 0, 0, 0, 1, 1][(at >> 2) % 8]!;
        const path = await folder({
          ...Object.fromEntries(stems.map((stem, at) => [`${stem}.${ending}`, kind.file(at >> 2)])),
          'labels.csv': `file,label\n${stems.map((stem, at) => `${stem},${labelOf(at)}\n`).join('')}`,
        });
        const accuracy = async (groupBy?: string): Promise<number> => {
          const samplesIn = async (split: 'train' | 'test') => {
            const dataset = await open(path, { holdOut: 0.5, labels: 'label', groupBy, split });
            const values = valuesOf(dataset);
            const labels = valuesOf(dataset, 'label');
            const size = values.length / labels.length;
            return labels.map((label, id) => ({
              label,
              x: values.slice(id * size, (id + 1) * size),
            }));
          };
          const training = await samplesIn('train');
          const heldOut = await samplesIn('test');
          const right = heldOut.filter(({ label, x }) => {
            const distances = training.map((other) =>
              other.x.reduce((sum, value, at) => sum + Math.abs(value - x[at]!), 0),
            );
            return training[distances.indexOf(Math.min(...distances))]!.label === label;
          });
          return right.length / heldOut.length;
        };
        const inGroups = await accuracy();
        const oneByOne = await accuracy('none');
        assert.ok(inGroups <= 0.7 && oneByOne >= 0.85, `${inGroups}, ${oneByOne}`);
      });

      test('classes, composers and numbered files form groups only with --group-by', async () => {
        const path = await folder(
          filesFor(
            kind,
            numbered(6, (at) => ['bach', 'byrd', 'liszt'].map((name) => `${name}/${name}_${at}`)),
          ),
        );
        for (const labels of ['none', 'folders'])
          assert.match(said(await open(path, { holdOut: 0.3, labels })), /Groups: none/);
        for (const groupBy of ['folder', 'folder:1', 'name']) {
          const heldOut = await open(path, {
            holdOut: 0.3,
            labels: 'none',
            groupBy,
            split: 'test',
          });
          assert.equal(new Set(namesIn(heldOut).map((name) => name.split('/')[0])).size, 1);
        }
        await assert.rejects(
          open(path, { holdOut: 0.3, groupBy: 'era' }),
          refused(/folder, name or/),
        );
      });

      test('zip and Parquet files are read as folders are', async () => {
        const zipped = await folder({
          'all.zip': zipSync(splits(2) as Record<string, Uint8Array>),
        });
        assert.equal((await open(zipped, { split: 'test' })).count, 2);
        const cells = [0, 1, 2, 3].map((seed) => kind.file(seed));
        const path = await folder({
          'data/train-00000-of-00001.parquet': parquet([...cells, null]),
          'data/test-00000-of-00001.parquet': parquet(cells),
        });
        assert.equal((await describeData(path)).kind, kind === images ? 'pictures' : 'media');
        const training = await open(path, { labels: 'label' });
        assert.deepEqual(
          samplesOf(training).map((sample) => sample.replace(/.*\//, '')),
          numbered(4, (at) => `${at + 1}.${ending}: ${at % 2 === 0 ? 'dog' : 'rain'}`),
        );
        assert.match(warnings(training).join(), /Left out 1 .*\/5\.\w+ \(it is empty\)/);
      });

      test('reads a nested duplicate of a folder only once', async () => {
        const outer = ['talk/1', 'talk/2'];
        const inner = ['talk/talk/1', 'talk/talk/2'];
        const copied = await folder({ ...filesFor(kind, outer), ...filesFor(kind, inner) });
        assert.equal((await open(copied)).count, 2);
        assert.equal((await open(await folder(filesFor(kind, [...outer, ...inner])))).count, 4);
      });
    });

  test('detects truncated or corrupt images before counting samples', async () => {
    const whole = png(9, 9, (x, y) => [x * y, x, y]);
    const path = await folder({
      ...filesFor(images!, numbered(38, String)),
      'cut.png': whole.subarray(0, -20),
      'flipped.png': whole.map((byte, at) => (at === 60 ? ~byte : byte)),
    });
    const dataset = await loadDataset({ path, split: 'train' });
    assert.equal(dataset.count, 38);
    assert.match(dataset.computeSha256(), /^[\da-f]{64}$/);
  });

  test('reports valid files that contain no samples', async () => {
    for (const [kind, empty] of [
      [music!, writeMidi(pieceOf([]), 4)],
      [sound!, encodeWav(new Float32Array(0), 8000)],
    ] as const) {
      const path = await folder({
        ...filesFor(kind, ['1', '2']),
        ...Object.fromEntries(['a', 'b', 'c'].map((stem) => [`${stem}.${kind.ending}`, empty])),
      });
      const dataset = await loadDataset({ path, split: 'train', ...kind.request });
      assert.equal(dataset.count, 2);
      assert.match(said(dataset), /Without samples: a\.\w+ \(it has /);
    }
  });

  test('rejects unsupported audio formats until they are converted', async () => {
    const originals = { 'rain/1.aiff': 'FORM....AIFF', 'rain/2.m4a': '....ftypM4A ' };
    const path = await folder({
      ...filesFor(
        sound!,
        numbered(40, (at) => `dog/${at}`),
      ),
      ...originals,
    });
    const open = () => loadDataset({ path, split: 'train', ...sound!.request });
    await assert.rejects(open(), refused(/'ffmpeg -i FILE NEW\.wav' may convert it/));
    await writeFiles(path, filesFor(sound!, ['rain/1', 'rain/2']));
    assert.deepEqual(warnings(await open()), []);
  });

  test('multi-word class names and numbered albums do not form groups', async () => {
    const breeds = ['pug', 'collie', 'beagle', 'great_dane'];
    for (const [stems, labels] of [
      [numbered(5, (at) => breeds.map((breed) => `${breed}_${at}`)), 'names'],
      [numbered(5, (at) => breeds.map((breed) => `${breed}/${at}`)), 'none'],
    ] as const) {
      const path = await folder(filesFor(images!, stems));
      const dataset = await loadDataset({ path, split: 'train', holdOut: 0.2, labels });
      assert.match(said(dataset), /Groups: none/);
    }
  });

  test('a Parquet file of audio stays a table for a non-media recipe', async () => {
    const path = await folder({
      'train.parquet': parquet([0, 1, 2].map((seed) => sound!.file(seed))),
    });
    assert.equal((await describeData(path)).defaultRecipe, 'sound');
    const { fields } = await loadDataset({ path, split: 'train' });
    assert.deepEqual(fields.map(({ name }) => name).toSorted(), ['label', 'size']);
  });

  test('few short recordings in each class still give a test split', async () => {
    const path = await folder(
      filesFor(
        sound!,
        numbered(6, (at) => [`a/${at}`, `b/${at}`]),
      ),
    );
    assert.equal((await loadDataset({ path, split: 'test', ...sound!.request })).count, 1);
  });

  test("in a private run, adding an image changes no other image's split", async () => {
    const stems = numbered(12, (group) => [`p${group}_0`, `p${group}_1`]);
    const open = async (names: readonly string[], groupBy?: string) =>
      loadDataset({
        path: await folder(filesFor(images!, names)),
        split: 'test',
        holdOut: 0.4,
        isPrivate: true,
        groupBy,
      });
    const heldOut = namesIn(await open(stems, 'name'));
    assert.equal(heldOut.length, 2 * new Set(heldOut.map((name) => name.split('_')[0])).size);
    for (const more of ['a_0', 'p3_2', 'z_0']) {
      const others = namesIn(await open([...stems, more], 'name'));
      assert.deepEqual(
        others.filter((name) => name !== `${more}.png`),
        heldOut,
      );
    }
    assert.match(said(await open(stems)), /Groups: none/);
  });
});

describe('data detection without a recipe', () => {
  /** Files of a size. `pattern`: their name, with # for their number. */
  const sized = (pattern: string, count: number, bytes: number): Files =>
    Object.fromEntries(
      numbered(count, (at) => pattern.replaceAll('#', `n${at}`)).map((name) => [
        name,
        'some words '.repeat(bytes).slice(0, bytes),
      ]),
    );
  const table = (header: string, rowOf: (row: number) => string): string =>
    [header, ...numbered(400, rowOf)].join('\n');
  const cases: Record<string, readonly [expected: string | RegExp, ...Files[]]> = {
    'transcripts in their own folder': [
      'sound',
      sized('wav/#.wav', 3, 50),
      sized('txt/#.txt', 3, 90),
    ],
    'two transcripts for each': [
      'sound',
      sized('#.wav', 3, 50),
      sized('#.a.txt', 3, 90),
      sized('#.b.txt', 3, 90),
    ],
    'lists in the folder of each song': [
      'music',
      sized('#/song.mid', 3, 50),
      sized('#/beats.txt', 3, 90),
      sized('#/chords.txt', 3, 90),
    ],
    'lists in folders named after the songs': [
      'music',
      sized('midi/#.mid', 3, 50),
      sized('notes/#/beats.txt', 3, 90),
    ],
    'scores beside their recordings': [
      'music',
      sized('midi/#.mid', 3, 50),
      sized('audio/#.wav', 3, 9000),
    ],
    'a few scores among recordings': ['sound', sized('#.mid', 1, 50), sized('#.wav', 5, 9000)],
    'a large table about the samples': [
      'music',
      sized('#.mid', 3, 50),
      { 'index.csv': table('file,x', (row) => `n${row}.mid,1`) },
    ],
    'thumbnails in their own folder': [
      'video',
      sized('#.mp4', 3, 9000),
      sized('thumbs/#_small.jpg', 3, 90),
    ],
    'films and their sound tracks': [
      /3 videos .* and 3 recordings .* --recipe video or --recipe sound/,
      sized('#.mp4', 3, 9000),
      sized('#.wav', 3, 900),
    ],
    'live photos': ['pictures', sized('#.heic', 3, 900), sized('#.mov', 3, 2000)],
    'images with a short sound each': ['pictures', sized('#.jpg', 3, 900), sized('#.wav', 3, 90)],
    'many photos and a long film': [
      /--recipe video or --recipe pictures/,
      sized('#.jpg', 9, 90),
      sized('film.mp4', 1, 9000),
    ],
    'a table and some jingles': [
      /--recipe sound or --recipe numbers/,
      sized('#.wav', 3, 50),
      { 'homes.csv': table('a,b', (row) => `${row},1`) },
    ],
    'books and a jingle': ['text', sized('#.txt', 3, 900), sized('jingle.wav', 1, 50)],
    'AAC with a table of labels': [
      'sound',
      sized('#.m4a', 3, 50),
      { 'metadata.csv': table('file_name,label', (row) => `n${row}.m4a,a`) },
    ],
    'an archive beside a small table about it': [
      'sound',
      {
        'audio.zip': zipSync(filesFor(sound!, ['a', 'b']), { level: 0 }),
        'x.csv': 'f\na.wav\nb.wav',
      },
    ],
  };
  for (const [name, [expected, ...files]] of Object.entries(cases))
    test(`decides what to train on for ${name}`, async () => {
      const describing = describeData(await folder(Object.assign({}, ...files) as Files));
      if (typeof expected !== 'string') return assert.rejects(describing, refused(expected));
      const { kind, defaultRecipe = kind } = await describing;
      assert.equal(defaultRecipe, expected);
    });
});

describe('one file per sample', () => {
  test("ignores a video's thumbnails and extracted frames, but reads other frame folders", async () => {
    const stills = numbered(3, (at) => [
      `a.${at}`,
      `thumbs/b_${at}`,
      `frames/a/${at}`,
      `walk/${at}`,
    ]);
    const path = await folder({ ...filesFor(video!, ['a', 'b']), ...filesFor(images!, stills) });
    const dataset = await loadDataset({ path, split: 'train', ...video!.request });
    assert.deepEqual(namesIn(dataset), ['a.gif', 'b.gif', 'walk']);
  });
});
