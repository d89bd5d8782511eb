/** Zip archives, read by yauzl, which checks that each entry has the size it declares. */
import { isUtf8 } from 'node:buffer';
import { crc32 } from 'node:zlib';
import type { Entry } from 'yauzl';
import type { Target } from './target.ts';

const namesInUtf8 = 0x800;

export async function unpackZip(path: string, target: Target): Promise<void> {
  const { openPromise, getFileNameLowLevel } = await import('yauzl');
  const zip = await openPromise(path, {
    lazyEntries: true,
    autoClose: false,
    decodeStrings: false,
  });
  try {
    // The directory tells all names and sizes before anything is written.
    const files: [string, Entry][] = [];
    for await (const entry of zip.eachEntry()) {
      // macOS writes UTF-8 without the flag that says so.
      const flags = entry.generalPurposeBitFlag | (isUtf8(entry.fileNameRaw) ? namesInUtf8 : 0);
      const name = getFileNameLowLevel(flags, entry.fileNameRaw, entry.extraFields, false);
      target.pathOf(name);
      target.reserve(entry.uncompressedSize);
      if (entry.isEncrypted()) throw new Error('the archive needs a password');
      if (!name.endsWith('/')) files.push([name, entry]);
    }
    for (const [name, entry] of files) {
      target.begin(name);
      let checksum = 0;
      for await (const bytes of (await zip.openReadStreamPromise(entry)) as AsyncIterable<Buffer>) {
        checksum = crc32(bytes, checksum);
        target.write(bytes);
      }
      if (checksum !== entry.crc32) throw new Error(`the entry ${name} is damaged`);
    }
  } finally {
    zip.close();
  }
}
