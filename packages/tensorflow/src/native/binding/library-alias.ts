/**
 * Gives loaded libraries further names, on Linux. `dlopen` takes a loaded library whose SONAME
 * matches before it searches any folder, and `dlsym` looks in a library's dependencies. So an alias
 * is an empty library that has the new name and depends on the real one.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { loadLibrary } from './load-library.ts';

export interface LibraryAlias {
  readonly alias: string;
  /** The SONAME of a library that is loaded. */
  readonly library: string;
}

export function loadAliases(aliases: readonly LibraryAlias[]): void {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-aliases-'));
  try {
    for (const each of aliases) {
      const file = join(directory, each.alias);
      writeFileSync(file, emptyLibrary(each));
      loadLibrary(file);
    }
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** Numbers of elf.h. */
const ET_DYN = 3;
const EM_X86_64 = 62;
const EM_AARCH64 = 183;
const PF_RW = 6;
const PT_LOAD = 1;
const PT_DYNAMIC = 2;
const PT_GNU_STACK = 0x6474e551;
const DT_NULL = 0;
const DT_NEEDED = 1;
const DT_STRTAB = 5;
const DT_SYMTAB = 6;
const DT_SONAME = 14;
/** The parts of the file, in bytes from its start. The table of symbols has only zeros. */
const segmentsAt = 64;
const dynamicAt = 256;
const symbolsAt = 384;
const stringsAt = 448;
const segmentHeaderBytes = 56;

/** Returns a 64-bit ELF file without code, so it also loads from a folder mounted with noexec. */
function emptyLibrary({ alias, library }: LibraryAlias): Buffer {
  const file = Buffer.concat([Buffer.alloc(stringsAt), Buffer.from(`\0${alias}\0${library}\0`)]);
  const writeWords = (at: number, words: readonly number[]): void =>
    words.forEach((word, index) => file.writeBigUInt64LE(BigInt(word), at + 8 * index));
  const segments = [
    { type: PT_LOAD, start: 0, end: file.length },
    { type: PT_DYNAMIC, start: dynamicAt, end: symbolsAt },
    // Without this one, the loader would make the stack executable.
    { type: PT_GNU_STACK, start: 0, end: 0 },
  ];
  // 64 bits, little-endian, version 1.
  file.write('\x7fELF\x02\x01\x01', 'latin1');
  file.writeUInt16LE(ET_DYN, 16);
  file.writeUInt16LE(process.arch === 'arm64' ? EM_AARCH64 : EM_X86_64, 18);
  file.writeUInt32LE(1, 20);
  writeWords(32, [segmentsAt]);
  file.writeUInt16LE(segmentHeaderBytes, 54);
  file.writeUInt16LE(segments.length, 56);
  for (const [index, { type, start, end }] of segments.entries()) {
    const at = segmentsAt + index * segmentHeaderBytes;
    const bytes = end - start;
    writeWords(at, [type + PF_RW * 2 ** 32, start, start, start, bytes, bytes, 2 ** 16]);
  }
  const entries = [
    [DT_SONAME, 1],
    [DT_NEEDED, alias.length + 2],
    [DT_STRTAB, stringsAt],
    [DT_SYMTAB, symbolsAt],
    [DT_NULL, 0],
  ];
  writeWords(dynamicAt, entries.flat());
  return file;
}
