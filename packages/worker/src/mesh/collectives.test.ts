/** Workers of a mesh, over the transport within one process. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  atOnce,
  checksumOf,
  cover,
  type Exchange,
  free,
  inlineCarrier,
  ready,
  type Rounded,
  roundFlat,
  segmentsOf,
  shardsUnder,
  sliceOf,
  systemClock,
} from '@lockstep/shared';
import { createMemoryNetwork } from '../../../../test/simulation/memory-transport.ts';
import fc from 'fast-check';
import { gather, reduceSlice, type Whole } from './collectives.ts';
import { MissingSlices } from './inbox.ts';
import { createMesh, type Mesh } from './mesh.ts';

type Order = Parameters<typeof gather>[1];

interface Team {
  readonly meshes: Mesh[];
  /** For a member. */
  order(member: number, id?: number, timeoutMs?: number): Order;
  /** What the coordinator sends to each member of an exchange; `change` may spoil it. */
  sendSlices(flats: readonly Float32Array[], id?: number, change?: (slices: Float32Array[], member: number) => Float32Array[]): void;
  close(): Promise<unknown>;
}

/** By default, slices of a few elements have segments. */
async function createTeam(size: number, segmentBytes = 8): Promise<Team> {
  const network = createMemoryNetwork();
  const peers = Array.from({ length: size }, (_, index) => `w${index}`);
  const addressOf = (peer: string): string => `memory://${peer}`;
  const meshes = await Promise.all(
    peers.map(async (peer) => {
      const server = await network.listen(addressOf(peer));
      const connect: Parameters<typeof createMesh>[1]['connect'] = ({ address }, events) => network.connect(address, peer, events);
      return createMesh(peer, { contact: { address: addressOf(peer) }, server, admit() {}, connect }, systemClock);
    }),
  );
  const members = peers.map((peer) => ({ peer, address: addressOf(peer) }));
  const order = (member: number, id = 1, timeoutMs = 20_000): Order => {
    const exchange: Exchange = { id, members, timeoutMs, segments: 8, segmentBytes };
    return { fence: { runId: 'r', term: 1, peer: peers[member]!, round: id }, exchange };
  };
  return {
    meshes,
    order,
    sendSlices(flats, id = 1, change = (slices) => slices) {
      const segments = segmentsOf(Math.max(...flats.map(({ length }) => length)), size, order(0).exchange);
      for (const [member, mesh] of meshes.entries())
        for (let segment = 0; segment < segments; segment += 1) {
          const own = flats.map((flat) => sliceOf(flat, size * segments, member * segments + segment).slice());
          const keyed = change(own, member).map((flat) => ({ key: '', version: 0, live: flat, snapshot: () => ready(flat) }));
          const { payload, frames } = atOnce(inlineCarrier.pack(keyed));
          const { fence } = order(member, id);
          mesh.take({
            message: { type: 'slices', ...fence, exchange: id, segment, nodes: [], payload },
            frames: frames.map((frame) => [frame]),
          });
        }
    },
    close: () => Promise.all(meshes.map((mesh) => mesh.close())),
  };
}

function roundedTo(flat: Float32Array, rounded: Rounded): Float32Array {
  atOnce(roundFlat(flat, rounded));
  return flat;
}

/** The definition of the tree: pair neighbours level by level; an odd last one moves up. */
function pairwise(flats: readonly Float32Array[], rounded: Rounded): Float32Array {
  if (flats.length === 1) return flats[0]!;
  const next = flats.flatMap((left, index) => {
    const right = flats[index + 1];
    if (index % 2 === 1) return [];
    return [
      right === undefined
        ? left
        : roundedTo(
            left.map((value, element) => value + right[element]!),
            rounded,
          ),
    ];
  });
  return pairwise(next, rounded);
}

const wholeOf = (flat: Float32Array): Whole => ({ length: flat.length, checksum: atOnce(checksumOf(flat)) });
const bits = (flat: Float32Array): number[] => [...new Uint32Array(flat.slice().buffer)];

describe('workers of a mesh', () => {
  test('add gradients to the bits of the one tree, whoever keeps which sums', async () => {
    const cases = fc.record({
      // Who has which shard.
      takers: fc.array(fc.nat({ max: 3 }), { minLength: 1, maxLength: 9 }),
      length: fc.nat({ max: 400 }),
      format: fc.constantFrom('bf16' as const, 'fp8' as const, 'int8' as const),
      seed: fc.nat(),
      /** What part of the elements is rounded. */
      part: fc.integer({ min: 0, max: 11 }).map((elevenths) => elevenths / 11),
    });
    await fc.assert(
      fc.asyncProperty(cases, async ({ takers, length, format, seed, part }) => {
        const rounded = { format, count: Math.round(part * length) };
        const shardCount = takers.length;
        const flats = takers.map((_, shard) =>
          roundedTo(
            Float32Array.from({ length }, (_unused, index) => Math.sin(seed + shard * 31 + index) * 10 ** ((shard + index) % 7)),
            rounded,
          ),
        );
        const sumsOf = (shards: readonly number[]): Float32Array[] =>
          cover(shards, shardCount).map((node) =>
            pairwise(
              shardsUnder(node, shardCount).map((shard) => flats[shard]!),
              rounded,
            ),
          );
        const keepers = [...new Set(takers)];
        const team = await createTeam(keepers.length);
        const kept = keepers.map((keeper) => {
          const shards = takers.flatMap((taker, shard) => (taker === keeper ? [shard] : []));
          return { nodes: cover(shards, shardCount), flats: sumsOf(shards), rounded };
        });
        // The second time because something was damaged the first time: what is kept must still be what it was.
        for (const id of [1, 2]) {
          const reduced = kept.map(async (sums, member) => {
            const found: number[] = [];
            for await (const { flat } of reduceSlice(team.meshes[member]!, team.order(member, id), sums, shardCount))
              found.push(...bits(flat));
            return found;
          });
          assert.deepEqual((await Promise.all(reduced)).flat(), bits(pairwise(flats, rounded)));
        }
        await team.close();
      }),
      { numRuns: 40 },
    );
  });

  test('complete weights of which each has a slice, one exchange after another', async () => {
    const team = await createTeam(3);
    for (const id of [1, 2, 3]) {
      const flats = [id * 7, 2, 0].map((length) => Float32Array.from({ length }, (_, index) => id * 100 + index));
      const gathered = team.meshes.map((mesh, member) => gather(mesh, team.order(member, id), flats.map(wholeOf)));
      team.sendSlices(flats, id);
      for (const each of await Promise.all(gathered)) assert.deepEqual(each, flats);
    }
    await team.close();
  });

  test('name who is gone, who sends what does not fit, and who says nothing', async () => {
    const team = await createTeam(3);
    const flat = new Float32Array(6);
    const absentFrom = (gathered: Promise<unknown>): Promise<MissingSlices['absent']> =>
      gathered.then(
        () => assert.fail('nobody is missed'),
        (error: unknown) => (error as MissingSlices).absent,
      );
    const all = team.meshes.map((mesh, member) => gather(mesh, team.order(member), [wholeOf(flat)]));
    team.sendSlices([flat]);
    await Promise.all(all);
    // Connected by now, one of them ends.
    const [first, second] = [0, 1].map((member) => absentFrom(gather(team.meshes[member]!, team.order(member, 2), [wholeOf(flat)])));
    team.sendSlices([flat], 2);
    await team.meshes[2]!.close();
    assert.deepEqual([await first, await second], [['w2'], ['w2']]);
    team.sendSlices([flat], 3);
    assert.deepEqual(await absentFrom(gather(team.meshes[0]!, team.order(0, 3, 20), [wholeOf(flat)])), ['w2'], 'who is not to be reached');
    await team.close();

    const liars = await createTeam(2);
    const honest = absentFrom(gather(liars.meshes[0]!, liars.order(0), [wholeOf(flat)]));
    void gather(liars.meshes[1]!, liars.order(1), [wholeOf(new Float32Array(4))]).catch(() => {});
    liars.sendSlices([flat], 1, (slices, member) => (member === 1 ? [new Float32Array(2)] : slices));
    assert.deepEqual(await honest, ['w1']);
    liars.sendSlices([flat], 2);
    assert.deepEqual(await absentFrom(gather(liars.meshes[0]!, liars.order(0, 2, 20), [wholeOf(flat)])), ['w1'], 'who is silent');
    await liars.close();
  });

  test('notice weights that somebody has changed on their way', async () => {
    const team = await createTeam(2);
    const flat = Float32Array.of(1, 2, 3, 4);
    const gathered = team.meshes.map((mesh, member) => gather(mesh, team.order(member), [wholeOf(flat)]));
    team.sendSlices([flat], 1, (slices, member) => (member === 1 ? [Float32Array.of(3, 5)] : slices));
    await Promise.all(gathered.map((each) => assert.rejects(each, MissingSlices)));
    await team.close();
  });

  test('leave hardly any memory to the garbage collector', async () => {
    const length = 2 ** 18;
    const team = await createTeam(2, length);
    const flat = new Float32Array(length);
    const round = async (id: number): Promise<void> => {
      const gathered = team.meshes.map((mesh, member) => gather(mesh, team.order(member, id), [wholeOf(flat)]));
      team.sendSlices([flat], id);
      for (const [whole] of await Promise.all(gathered)) free(whole!);
      const reduced = team.meshes.map(async (mesh, member) => {
        const sums = { nodes: [{ level: 0, index: member }], flats: [flat] };
        for await (const { flat: sum } of reduceSlice(mesh, team.order(member, id + 1), sums, 2)) free(sum);
      });
      await Promise.all(reduced);
    };
    await round(1);
    const before = process.memoryUsage().arrayBuffers;
    for (let id = 3; id < 23; id += 2) await round(id);
    const left = (process.memoryUsage().arrayBuffers - before) / flat.byteLength;
    assert.ok(left < 1, `of ten rounds, ${left.toFixed(1)} flats are left`);
    await team.close();
  });

  test('wait no longer once they are told to', async () => {
    const team = await createTeam(2);
    const whole = wholeOf(new Float32Array(2));
    // For the coordinator's slices, and for the other's.
    const waiting = [1, 2].map((id) => gather(team.meshes[0]!, team.order(0, id), [whole]));
    team.sendSlices([new Float32Array(2)], 2);
    await new Promise(setImmediate);
    team.meshes[0]!.abandon();
    for (const each of waiting) await assert.rejects(each, MissingSlices);
    await team.close();
  });

  test('wait no longer for a segment either whose turn to be sent has not come', async () => {
    const team = await createTeam(2);
    const [slices, sendAfter] = [{ nodes: [], flats: [] }, new Promise<void>(() => {})];
    const waiting = team.meshes[0]!.exchange({ ...team.order(0, 1), segment: 2, sendAfter, slicesFor: () => slices, fits: () => true });
    team.meshes[0]!.abandon();
    await assert.rejects(waiting, MissingSlices);
    await team.close();
  });
});
