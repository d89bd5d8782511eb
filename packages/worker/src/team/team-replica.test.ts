import assert from 'node:assert/strict';
import { test } from 'node:test';
import { oneThread } from '@lockstep/shared';
import { ReplicasDiffer } from '../compute/replica-interface.ts';
import type { Holder } from './member.ts';
import { createTeamReplica } from './team-replica.ts';

/** The checksum of a team whose processes answer with these. Undefined: that one has ended. */
async function checksumOfTeam(...checksums: (number | undefined)[]): Promise<number | undefined> {
  const holders = checksums.map(
    (checksum) => ({ ask: async () => checksum && { checksum } }) as unknown as Holder,
  );
  const team = { shardCount: 4, rounded: [], threads: oneThread, holders: async () => holders };
  const replica = await createTeamReplica(
    { ...team, together: (asked, ask) => Promise.all(asked.map(ask)) },
    [],
  );
  return replica.checksum!([]);
}

test('a multi-process worker reports a checksum only if all live processes agree', async () => {
  assert.equal(await checksumOfTeam(7, undefined, 7), 7);
  assert.equal(await checksumOfTeam(undefined, undefined), undefined);
  await assert.rejects(checksumOfTeam(7, 7, 8), ReplicasDiffer);
});
