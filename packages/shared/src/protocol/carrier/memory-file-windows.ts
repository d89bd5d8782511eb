/**
 * Replaces memfd_create and mmap for `memory-file.ts` on Windows: a temporary file, and views of
 * it.
 *
 * Windows keeps such a file in its cache for as long as there is memory, and deletes it with its
 * last handle, however processes end. It lies in the user's own folder for temporary files. A file
 * that is mapped cannot be shortened, so nobody can take away what is being read.
 */
import { constants, openSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type koffi from 'koffi';
import type { MemoryCalls } from './memory-calls.ts';

/** libuv's flags for FILE_FLAG_DELETE_ON_CLOSE and FILE_ATTRIBUTE_TEMPORARY. */
const UV_FS_O_TEMPORARY = 0x40;
const UV_FS_O_SHORT_LIVED = 0x1000;
const PAGE_READONLY = 2;
const PAGE_READWRITE = 4;
const FILE_MAP_WRITE = 2;
const FILE_MAP_READ = 4;

/** A peer's token comes from outside: only its hexadecimal digits become part of a name. */
const pathFor = (token: string): string =>
  join(tmpdir(), `lockstep-${token.replaceAll(/[^0-9a-f]/g, '')}.memory`);

export function windowsCalls(ffi: typeof koffi): MemoryCalls {
  const kernel = ffi.load('kernel32.dll');
  // Descriptors belong to the C runtime within node.exe.
  const handleOf = ffi.load(null).func('void *uv_get_osfhandle(int)');
  const createMapping = kernel.func(
    'void *CreateFileMappingW(void *, void *, uint32_t, uint32_t, uint32_t, void *)',
  );
  const mapView = kernel.func('void *MapViewOfFile(void *, uint32_t, uint32_t, uint32_t, size_t)');
  const unmapView = kernel.func('int UnmapViewOfFile(void *)');
  const closeHandle = kernel.func('int CloseHandle(void *)');
  const { O_CREAT, O_EXCL, O_RDWR } = constants;
  return {
    create: (token) =>
      openSync(pathFor(token), O_CREAT | O_EXCL | O_RDWR | UV_FS_O_TEMPORARY | UV_FS_O_SHORT_LIVED),
    pathOf: ({ token }) => pathFor(token),
    cannotShrink: () => true,
    map(descriptor, bytes, isWritable) {
      const mapping = createMapping(
        handleOf(descriptor),
        null,
        isWritable ? PAGE_READWRITE : PAGE_READONLY,
        0,
        0,
        null,
      ) as bigint | null;
      if (mapping === null) return undefined;
      const address = mapView(mapping, isWritable ? FILE_MAP_WRITE : FILE_MAP_READ, 0, 0, bytes) as
        | bigint
        | null;
      // The view keeps the mapping alive.
      closeHandle(mapping);
      return address ?? undefined;
    },
    unmap: (address) => void unmapView(address),
  };
}
