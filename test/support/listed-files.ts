import assert from 'node:assert/strict';
import { filesBelow } from '../../packages/coordinator/src/storage/disk/disk-space.ts';
import { roleOf } from '../../packages/coordinator/src/storage/run/file-table.ts';

/** Fails if a run directory, or a run that it has set aside, has a file that the table of files lacks. */
export async function assertFilesAreListed(directory: string): Promise<void> {
  const files = await filesBelow(directory, (name) => name.startsWith('.tmp-'));
  assert.deepEqual(
    files.filter((file) => roleOf(file.replace(/^set-aside\/[^/]+\//, '')) === undefined),
    [],
    'give these files a role in file-table.ts',
  );
}
