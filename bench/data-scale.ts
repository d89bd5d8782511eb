/**
 * How opening data grows with its size, as a table. `node --conditions=source --import
 * tsx bench/data-scale.ts`. Each data set is opened and hashed by a process of its own, with
 * an empty cache.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { zipSync } from 'fflate';
import { parquetWriteBuffer } from 'hyparquet-writer';
import { PNG } from 'pngjs';
import { Header } from 'tar';
import { loadDataset } from '@lockstep/data';
import { writeFiles } from '../packages/data/src/testing.ts';

type Files = Readonly<Record<string, Uint8Array>>;
type Columns = Readonly<Record<string, unknown[]>>;

const each = <T>(count: number, valueOf: (id: number) => T): T[] =>
  Array.from({ length: count }, (_, id) => valueOf(id));
/**
 * An image of 16 x 16 pixels with 8 kB behind it: as large as a small photo, but quickly decoded.
 */
const image = Buffer.concat([
  PNG.sync.write(new PNG({ width: 16, height: 16 })),
  Buffer.alloc(8000, 1),
]);
const captionOf = (id: number): string => `a photo of thing ${id % 500} beside thing ${id % 7}`;

const tableOf = (count: number): Columns => ({
  ...Object.fromEntries(
    each(9, (column) => [
      `x${column}`,
      each(count, (row) => ((row * 7919 + column * 104_729) % 100_003) / 100),
    ]),
  ),
  kind: each(count, (row) => `kind ${row % 5}`),
});

function csv(columns: Columns): Buffer {
  const values = Object.values(columns);
  return Buffer.from(
    [
      Object.keys(columns),
      ...each(values[0]!.length, (row) => values.map((column) => column[row])),
    ].join('\n'),
  );
}

function parquet(columns: Columns, rowGroupSize: number): Uint8Array {
  const columnData = Object.entries(columns).map(([name, data]) => ({ name, data }));
  return new Uint8Array(parquetWriteBuffer({ columnData, rowGroupSize }));
}

function tar(files: Files): Buffer {
  const entries = Object.entries(files).flatMap(([path, content]) => {
    const header = Buffer.alloc(512);
    new Header({ type: 'File', path, size: content.length }).encode(header);
    return [header, content, Buffer.alloc(-content.length & 511)];
  });
  return Buffer.concat([...entries, Buffer.alloc(1024)]);
}

const inClasses = (count: number): Files =>
  Object.fromEntries(each(count, (id) => [`class ${Math.floor(id / 10)}/${id}.png`, image]));

/** The smaller number of samples, and the files for a number. */
const subjects: Readonly<Record<string, readonly [number, (count: number) => Files]>> = {
  'rows of 10 columns, CSV': [30_000, (count) => ({ 'a.csv': csv(tableOf(count)) })],
  'rows of 10 columns, CSV in zip': [
    30_000,
    (count) => ({ 'a.zip': zipSync({ 'a.csv': csv(tableOf(count)) }, { level: 1 }) }),
  ],
  'rows of 10 columns, Parquet': [
    30_000,
    (count) => ({ 'a.parquet': parquet(tableOf(count), 10_000) }),
  ],
  'texts of 1 kB, Parquet': [
    10_000,
    (count) => ({
      'a.parquet': parquet(
        { text: each(count, (id) => `${id} ${captionOf(id).repeat(27)}`) },
        1000,
      ),
    }),
  ],
  'images in folders of 10': [1000, inClasses],
  'images in folders of 10, zip': [
    1000,
    (count) => ({ 'a.zip': zipSync(inClasses(count), { level: 0 }) }),
  ],
  'images with captions, WebDataset': [
    1000,
    (count) => ({
      'a.tar': tar(
        Object.fromEntries(
          each(count, (id) => [
            [`${id}.png`, image],
            [`${id}.txt`, Buffer.from(captionOf(id))],
          ]).flat(),
        ) as Files,
      ),
    }),
  ],
  'images with captions, Parquet': [
    1000,
    (count) => ({
      'a.parquet': parquet(
        {
          image: each(count, (id) => Buffer.concat([image, Buffer.from(String(id))])),
          text: each(count, captionOf),
        },
        100,
      ),
    }),
  ],
};

async function measure(path: string): Promise<void> {
  const before = process.cpuUsage();
  (await loadDataset({ path, split: 'train', table: { hasTarget: true } })).computeSha256();
  const { user, system } = process.cpuUsage(before);
  console.log(
    `${((user + system) / 1e6).toFixed(1)} s, ${Math.round(process.resourceUsage().maxRSS / 1000)} MB`,
  );
}

async function measured(files: Files): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-scale-'));
  try {
    await writeFiles(join(directory, 'data'), files);
    const args = [...process.execArgv, fileURLToPath(import.meta.url), join(directory, 'data')];
    return execFileSync(process.execPath, args, {
      env: { ...process.env, XDG_CACHE_HOME: join(directory, 'cache') },
      encoding: 'utf8',
    }).trim();
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

const [, , given] = process.argv;
if (given !== undefined) await measure(given);
else
  for (const [name, [count, filesOf]] of Object.entries(subjects))
    console.log(
      `| ${count.toLocaleString('en')} ${name} | ${await measured(filesOf(count))} | ${await measured(filesOf(10 * count))} |`,
    );
