/**
 * The decoded samples of a split, in one file of the cache: decoding takes long, and training reads
 * them in any order. The file has the records, then their index as JSON, then the length of that.
 */
import { join } from 'node:path';
import { cacheFolder, type MediumFormat, sha256 } from '@lockstep/shared';
import { type CacheWriter, createWriter, openCached } from '../common/cached-file.ts';
import { type DataFile, partOf, residentFile } from '../common/data-file.ts';
import { refuseData } from '../common/refuse-data.ts';
import type { Problems } from '../common/unusable-files.ts';
import { counted, createProgressLog } from '../common/wording.ts';
import type { SampleSet } from '../layouts/sample-set.ts';
import {
  EmptySource,
  InterruptedSource,
  type MediumReader,
  type Source,
  UnusableSource,
} from './medium.ts';

export interface Records extends Index {
  readonly file: DataFile;
}

interface Index {
  /** The number of records of each source. */
  readonly counts: readonly number[];
  /** Each remark of the reader, with the numbers of the sources that it was made about. */
  readonly remarks: Readonly<Record<string, readonly number[]>>;
  /** The numbers of the sources that are damaged, each with its problem. They have no records. */
  readonly damaged: readonly (readonly [number, string])[];
  /** The numbers of the valid sources that hold nothing to learn, each with the reason. */
  readonly empty: readonly (readonly [number, string])[];
}

/** Version of the index, to be raised when it changes. */
const indexing = 'index 2';

export interface Decoding {
  readonly reader: MediumReader;
  readonly format: MediumFormat;
  /** The noun for a source. */
  readonly noun: string;
  /** Whether to decode again what the cache has. */
  readonly recompute?: boolean | undefined;
  readonly logLine?: ((sentence: string) => void) | undefined;
}

/** Throws `data-invalid` if a file cannot be read at all, or `disk`. */
export async function openRecords(set: SampleSet, decoding: Decoding): Promise<Records> {
  const files = set.files.flatMap((source: Source) => [source, ...(source.parts ?? [])]);
  const stamps = files.map((file) => `${file.path} ${file.stamp}`);
  const stamp = sha256(
    [indexing, decoding.reader.version, JSON.stringify(decoding.format), ...stamps].join('\n'),
  );
  const path = join(cacheFolder('media'), stamp);
  const cached = decoding.recompute === true ? undefined : openCached(path, stamp);
  const known = cached && withIndex(cached);
  if (known !== undefined) return known;
  const out = createWriter(path, `The samples of these ${decoding.noun}s`);
  try {
    const index = Buffer.from(JSON.stringify(await decodeAll(set, decoding, out)));
    out.write(index);
    out.write(new Uint8Array(Uint32Array.of(index.length).buffer));
    const bytes = out.end(true);
    return withIndex(
      bytes === undefined ? openCached(path, stamp)! : residentFile(path, bytes, stamp),
    )!;
  } catch (error) {
    out.discard();
    throw error;
  }
}

/** Undefined for a file that has been cut off. */
function withIndex(file: DataFile): Records | undefined {
  try {
    const length = Buffer.alloc(4);
    file.read(file.size - 4, length);
    const end = file.size - 4 - length.readUInt32LE();
    if (end < 0) throw new RangeError('the cache file has no index');
    const index = Buffer.alloc(length.readUInt32LE());
    file.read(end, index);
    return { ...(JSON.parse(index.toString()) as Index), file: partOf(file, file.path, 0, end) };
  } catch {
    file.close();
    return undefined;
  }
}

async function decodeAll(
  set: SampleSet,
  { reader, format, noun, logLine }: Decoding,
  out: Pick<CacheWriter, 'write' | 'takeBack'>,
): Promise<Index> {
  const counts = [] as number[];
  const remarks = new Map<string, number[]>();
  const damaged = [] as [number, string][];
  const empty = [] as [number, string][];
  const logProgress = createProgressLog(logLine);
  for (const [number, source] of set.files.entries()) {
    const predicates = new Set<string>();
    let count = 0;
    let bytes = 0;
    try {
      for await (const record of reader.records(source, format, (said) => predicates.add(said))) {
        out.write(record);
        [count, bytes] = [count + 1, bytes + record.length];
        logProgress(
          () =>
            `Reading ${noun} ${(number + 1).toLocaleString('en')} of ${counted(set.files.length, noun)}.`,
        );
      }
    } catch (error) {
      if (!(error instanceof UnusableSource)) throw error;
      if (error instanceof InterruptedSource)
        refuseData(
          `${source.path} could not be read: ${error.message}. Try again, or take the ${noun} out of the folder.`,
          error,
        );
      out.takeBack(bytes);
      (error instanceof EmptySource ? empty : damaged).push([number, error.message]);
      counts.push(0);
      continue;
    }
    counts.push(count);
    for (const predicate of predicates)
      if (remarks.get(predicate)?.push(number) === undefined) remarks.set(predicate, [number]);
  }
  return { counts, remarks: Object.fromEntries(remarks), damaged, empty };
}

/** The problem of each damaged source, by its path. */
export const problemsIn = ({ damaged }: Records, { files }: SampleSet): Problems =>
  new Map(damaged.map(([number, problem]) => [files[number]!.path, problem]));
