/** Tells a file's format by its name, and gives advice on formats that are not read. */
import { basename } from 'node:path';

/**
 * Whether a file is an image, by the ending of its name. TIFF is among them to be refused, not
 * passed over.
 */
export const isImage = (name: string): boolean =>
  /\.(png|jpe?g|jpe|jfif|webp|gif|bmp|tiff?|heic|heif|avif)$/i.test(name);

/**
 * Whether a file is a PBM, PGM or PPM image. A spec says whether these count.
 */
export const isNetpbm = (name: string): boolean => /\.p[bgpn]m$/i.test(name);
export const isAnyImage = (name: string): boolean => isImage(name) || isNetpbm(name);

/** Whether a file is an image of a format that is refused by its name. */
export const isOtherImage = (name: string): boolean =>
  /\.(jp2|jxl|tga|exr|dcm|hif|mpo)$/i.test(name);

export const archiveEnding = /\.(zip|tar|tgz|tar\.gz)$/i;

export const isNpy = (name: string): boolean => /\.npy$/i.test(name);
export const isNpz = (name: string): boolean => /\.npz$/i.test(name);
export const isPlainText = (name: string): boolean => /\.(txt(\.gz)?|md)$/i.test(name);
export const isJsonLines = (name: string): boolean => /\.(jsonl|ndjson)(\.gz)?$/i.test(name);
export const isJson = (name: string): boolean => /\.json(\.gz)?$/i.test(name);
export const isGzipText = (name: string): boolean => /\.(txt|jsonl?|ndjson)\.gz$/i.test(name);
export const isParquet = (name: string): boolean => /\.(parquet|pq)$/i.test(name);
/** Excel keeps a file called ~$NAME beside a workbook that is open. */
export const isWorkbook = (name: string): boolean =>
  /\.xls[xm]$/i.test(name) && !basename(name).startsWith('~$');
export const isText = (name: string): boolean => isPlainText(name) || isJsonLines(name);
export const isCsv = (name: string): boolean => /\.(csv|tsv|tab|data)(\.gz)?$/i.test(name);
export const isTable = (name: string): boolean =>
  isCsv(name) || isParquet(name) || isWorkbook(name);

/**
 * Whether a table can be read as texts, one for each row. Files that end in `.data` may be texts of
 * another format.
 */
export const isTextTable = (name: string): boolean =>
  /\.(csv|tsv|tab)$/i.test(name) || isParquet(name) || isWorkbook(name);

/** Whether a file holds several texts, in JSON objects or in rows. Others are one text each. */
export const hasRecords = (name: string): boolean =>
  isJsonLines(name) || isJson(name) || isTextTable(name);

/** Whether a file describes the data beside it, as a README or a licence does. */
export const isAbout = (name: string): boolean =>
  /^(read[ _-]?me|licen[cs]e|copying|notice|authors|credits|citation|change(s|log)|contributing)\b/i.test(
    name,
  );

export const formatsRead =
  'a folder of images, of MIDI files, of recordings, of animations or films, of IDX files (train-images-idx3-ubyte), of .npy files, or of CIFAR-10 or CIFAR-100 (binary version); a .npy or .npz file; a .csv, .parquet or .xlsx table; a .txt, .md or .jsonl file of text, or a folder of them; a .zip or .tar archive of any of these; or a module (.mjs)';

/** Formats of data sets that are not read, and what to do instead. */
const otherFormats: readonly (readonly [RegExp, string])[] = [
  [/\.(arrow|feather)$/i, 'Save the table as Parquet, and give --data that file'],
  [
    /\.(xls|ods|numbers|arff|sqlite3?|db|rda|rds|rdata|sav|dta)$/i,
    'Save the table as CSV, and give --data that file',
  ],
  [
    /\.(tfrecords?|h5|hdf5|mat|pkl|pickle)$/i,
    'Download the data in another format, or save its arrays with numpy.savez',
  ],
];

export const isOtherFormat = (name: string): boolean =>
  otherFormats.some(([pattern]) => pattern.test(name));

/** Files that are not read, and what to do instead. */
const notRead: readonly (readonly [RegExp, string])[] = [
  ...otherFormats,
  [
    /\.(pdf|docx?|odt|epub|rtf|mobi)$/i,
    'Save the document as plain text (.txt), and give --data that file',
  ],
  [
    /\.(gz|7z|rar|xz|bz2|zst)$/i,
    'Of archives, zip, tar and tar.gz are read. Unpack this one, and give --data what it holds',
  ],
  [/\.(zip|tar|tgz)$/i, 'Give --data the archive itself'],
];

/** Returns advice on a file that is not read. */
export const adviceOn = (name: string): string =>
  notRead.find(([pattern]) => pattern.test(name))?.[1] ?? `--data takes ${formatsRead}`;

/** Whether a file is a data module: JavaScript that gives the samples. */
export const isModule = (name: string): boolean => /\.m?js$/i.test(name);
