import assert from 'node:assert/strict';
import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { describe, test } from 'node:test';
import { portablePath, system } from '@lockstep/shared';
import { zipSync } from 'fflate';
import { unpackWheel } from './unpack.ts';

describe('unpacking wheels', () => {
  test('extracts only the named libraries and CUDA programs, however compressed', async (t) => {
    const folder = await mkdtemp(join(tmpdir(), 'lockstep-unpack-'));
    t.after(() => rm(folder, { recursive: true }));
    const wheel = join(folder, 'some.whl');
    const directory = join(folder, 'out');
    const library = new Uint8Array(3e6).map((_, index) => index % 251);
    const small = Uint8Array.of(1, 2, 3);
    const zipped = zipSync({
      'tensorflow/library.so': [library, { level: 1 }],
      'tensorflow/other.so': small,
      'nvidia/__init__.py': [new Uint8Array(), { level: 0 }],
      'nvidia/nvcc/bin/ptxas': [small, { level: 0, os: 3, attrs: 0o100755 << 16 }],
      'nvidia/nvcc/include/header.h': small,
      'nvidia/nvcc/lib/static.a': small,
    });
    await writeFile(wheel, zipped);
    await unpackWheel(wheel, ['tensorflow/library.so'], directory, new AbortController().signal);
    const files = (await readdir(directory, { recursive: true, withFileTypes: true })).filter(
      (each) => each.isFile(),
    );
    const paths = files.map(({ parentPath, name }) =>
      portablePath(relative(directory, join(parentPath, name))),
    );
    assert.deepEqual(paths.toSorted(), [
      'nvidia/__init__.py',
      'nvidia/nvcc/bin/ptxas',
      'tensorflow/library.so',
    ]);
    assert.ok((await readFile(join(directory, 'tensorflow/library.so'))).equals(library));
    const program = join(directory, 'nvidia/nvcc/bin/ptxas');
    assert.deepEqual([...(await readFile(program))], [1, 2, 3]);
    if (system.api === 'posix') assert.ok((await stat(program)).mode & 0o100);
  });
});
