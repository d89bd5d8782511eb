/** One suite over every carrier: flats arrive with their bits. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import {
  closeSync,
  ftruncateSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import {
  atOnce,
  type Carrier,
  carrierBetween,
  createFlatPool,
  createRegion,
  inlineCarrier,
  type KeyedFlat,
  notRounded,
  openRegion,
  partLength,
  type Pieces,
  ready,
  type RegionWriter,
  roundFlat,
} from '@lockstep/shared';
import fc from 'fast-check';

/** Arguments of Node that come before a program which imports our sources. */
const source = ['--conditions=source', '--import', 'tsx', '--input-type=module', '-e'];

/** Creates both ends of a carrier. */
type Pair = (t: TestContext) => { sender: Carrier; receiver: Carrier };

const region = (t: TestContext): RegionWriter => {
  const created = createRegion()!;
  t.after(() => created.close());
  return created;
};

/** Puts an array of numbers into shared memory in one go, without pauses. */
const put = (writer: RegionWriter, ...args: Parameters<RegionWriter['put']>) =>
  atOnce(writer.put(...args));

const pairs: Record<string, Pair> = {
  inline: () => ({ sender: inlineCarrier, receiver: inlineCarrier }),
  shm: (t) => {
    const left = region(t);
    const right = region(t);
    const toLeft = openRegion(left.offer)!;
    const toRight = openRegion(right.offer)!;
    t.after(() => [toLeft, toRight].forEach((reader) => reader.close()));
    return { sender: carrierBetween(left, toRight), receiver: carrierBetween(right, toLeft) };
  },
};

const keyed = (key: string, flat: Float32Array): KeyedFlat => ({
  key,
  version: 1,
  live: flat,
  snapshot: () => ready(flat),
});
/** Cuts each frame into two pieces: a message may arrive cut anywhere. */
const inPieces = (frames: readonly Uint8Array[]): Pieces[] =>
  frames.map((frame) => [frame.subarray(0, frame.length / 3), frame.subarray(frame.length / 3)]);
const bitsOf = (flat: Float32Array): number[] => [
  ...new Uint32Array(flat.buffer, flat.byteOffset, flat.length),
];

for (const [name, pair] of Object.entries(pairs)) {
  describe(`carrier ${name}`, () => {
    test('preserves denormals, infinities, NaN payloads and empty arrays', (t) => {
      const { sender, receiver } = pair(t);
      let count = 0;
      fc.assert(
        fc.property(fc.array(fc.uint32Array({ maxLength: 50 }), { maxLength: 5 }), (words) => {
          const flats = words.map((flat) =>
            keyed(`k${(count += 1)}`, new Float32Array(flat.buffer, flat.byteOffset, flat.length)),
          );
          const { payload, frames } = atOnce(sender.pack(flats));
          for (const memory of [undefined, createFlatPool(0)]) {
            const arrived = atOnce(receiver.unpack(payload, inPieces(frames), memory));
            assert.ok(arrived !== undefined && arrived !== 'damaged');
            assert.deepEqual(
              arrived.map(bitsOf),
              flats.map(({ live }) => bitsOf(live)),
            );
          }
        }),
      );
    });

    test('refuses a payload whose tensors are missing', (t) => {
      const { sender, receiver } = pair(t);
      const { payload, frames } = atOnce(sender.pack([keyed('a', new Float32Array(8))]));
      const wrong =
        payload.carrier === 'inline'
          ? { ...payload, lengths: [9] }
          : { ...payload, slots: [{ ...payload.slots[0]!, length: 1e7 }] };
      assert.equal(atOnce(receiver.unpack(wrong, inPieces(frames))), undefined);
    });
  });
}

for (const [format, bytes] of [
  ['bf16', 2],
  ['fp8', 33 / 32],
  ['int8', 33 / 32],
] as const)
  test(`the inline carrier sends ${bytes} bytes per number rounded to ${format}`, () => {
    fc.assert(
      fc.property(fc.uint32Array({ minLength: 1, maxLength: 50 }), fc.nat(), (words, part) => {
        const count = part % (words.length + 1);
        const rounded = { format, count };
        const flat = new Float32Array(words.buffer, words.byteOffset, words.length);
        atOnce(roundFlat(flat, rounded));
        const { payload, frames } = atOnce(
          inlineCarrier.pack([{ ...keyed('a', flat), rounded }, keyed('b', flat)]),
        );
        assert.deepEqual(
          frames.map((frame) => frame.length),
          [4 * (words.length - count) + Math.ceil(bytes * count), 4 * words.length],
        );
        for (const wrong of [count + 1, words.length + 2])
          assert.equal(
            atOnce(
              inlineCarrier.unpack(
                { ...payload, rounded: [{ format, count: wrong }, notRounded] } as typeof payload,
                inPieces(frames),
              ),
            ),
            undefined,
          );
        const arrived = atOnce(inlineCarrier.unpack(payload, inPieces(frames)));
        assert.ok(arrived !== undefined && arrived !== 'damaged');
        assert.deepEqual(arrived.map(bitsOf), [[...words], [...words]]);
      }),
    );
  });

test('the inline carrier detects any flipped bit', () => {
  fc.assert(
    fc.property(fc.uint32Array({ minLength: 1, maxLength: 50 }), fc.nat(), (words, at) => {
      const { payload, frames } = atOnce(
        inlineCarrier.pack([
          keyed('a', new Float32Array(8)),
          keyed('b', new Float32Array(words.buffer)),
        ]),
      );
      const [, sent] = frames;
      const received = Buffer.from(sent!);
      const bit = at % (received.length * 8);
      received[bit >> 3]! ^= 1 << (bit & 7);
      const pool = createFlatPool(2);
      const taken: Float32Array[] = [];
      const take = (length: number): Float32Array => taken[taken.push(pool.take(length)) - 1]!;
      assert.equal(
        atOnce(
          inlineCarrier.unpack(payload, inPieces([frames[0]!, received]), {
            take,
            give: pool.give,
          }),
        ),
        'damaged',
      );
      assert.ok(!taken.some(pool.lends), 'their memory is given back');
    }),
  );
});

describe('shared memory', () => {
  test('writing a new version reuses the slot and invalidates the old one', (t) => {
    const writer = region(t);
    const reader = openRegion(writer.offer)!;
    const long = partLength + 1;
    const flats = [1, 2].map((value) => new Float32Array(long).fill(value));
    const first = { ...put(writer, 'w', 1, flats[0]!)! };
    assert.deepEqual(reader.take(first, long), flats[0]);
    const writing = writer.put('w', 2, flats[1]!);
    assert.equal(writing.next().done, false);
    assert.equal(reader.take(first, long), undefined);
    const second = { ...atOnce(writing)! };
    assert.equal(second.offset, first.offset);
    assert.equal(reader.take(first, long), undefined);
    assert.deepEqual(reader.take(second, long), flats[1]);
    reader.close();
  });

  test('a reserved array is shared without copying, and invalidated before it changes', (t) => {
    const writer = region(t);
    const reader = openRegion(writer.offer)!;
    const { flat, changes } = atOnce(writer.reserve('w', 10))!;
    flat.fill(1);
    const first = { ...put(writer, 'w', 1, flat)! };
    const seen = reader.take(first, 10)!;
    assert.deepEqual(seen, new Float32Array(10).fill(1));
    changes();
    assert.equal(reader.take(first, 10), undefined);
    flat.fill(2);
    assert.deepEqual(seen, flat, 'both processes see the same memory');
    const second = put(writer, 'w', 2, flat)!;
    assert.deepEqual([second.offset, reader.take(second, 10)], [first.offset, flat]);
    reader.close();
  });

  test('a region opened for writing can be modified in place', (t) => {
    const writer = region(t);
    const reference = put(writer, 'answer', 1, new Float32Array(10))!;
    const reader = openRegion(writer.offer)!;
    const adder = openRegion(writer.offer, 'write')!;
    adder.take(reference, 10)!.fill(3);
    assert.deepEqual(reader.take(reference, 10), new Float32Array(10).fill(3));
    for (const each of [reader, adder]) each.close();
  });

  test("arrays of any length under one key reuse the longest one's memory", (t) => {
    const writer = region(t);
    const reader = openRegion(writer.offer)!;
    const offsets = [1000, 5000, 10, 5000, 1000].map((length, version) => {
      const reference = { ...put(writer, 'k', version, new Float32Array(length).fill(version))! };
      assert.deepEqual(reader.take(reference, length), new Float32Array(length).fill(version));
      return reference.offset;
    });
    assert.equal(new Set(offsets.slice(1)).size, 1);
    reader.close();
  });

  test('a key reserved for its longest array never moves', (t) => {
    const writer = region(t);
    const offsets = [1000, 20_000, 10].map(
      (length, version) => put(writer, 'k', version, new Float32Array(length), 20_000)!.offset,
    );
    assert.equal(new Set(offsets).size, 1);
  });

  test('a version is written once for all workers', (t) => {
    const writer = region(t);
    const flat = new Float32Array(10);
    assert.deepEqual({ ...put(writer, 'w', 1, flat) }, { ...put(writer, 'w', 1, flat) });
    assert.notDeepEqual({ ...put(writer, 'w', 1, flat) }, { ...put(writer, 'w', 2, flat) });
  });

  test('refuses to open a region other than the one offered', (t) => {
    const { offer } = region(t);
    assert.equal(openRegion({ ...offer, token: '0'.repeat(32) }), undefined);
    assert.equal(openRegion({ ...offer, descriptor: 99_999 }), undefined);
    assert.equal(openRegion({ ...offer, pid: 2 ** 30 }), undefined);
    // Standard input of this test: a device or a pipe, which must not even be opened.
    assert.equal(openRegion({ ...offer, descriptor: 0 }), undefined);
  });

  test('refuses to open a file that could be truncated while mapped', (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'lockstep-'));
    const descriptor = openSync(join(directory, 'file'), 'w+');
    t.after(() => {
      closeSync(descriptor);
      rmSync(directory, { recursive: true });
    });
    const { offer } = region(t);
    writeSync(descriptor, offer.token);
    assert.equal(openRegion({ ...offer, descriptor }), undefined);
    assert.throws(() => ftruncateSync(offer.descriptor, 1), { code: 'EPERM' });
  });

  test(
    'an array outlives its peer and is unmapped once unreferenced',
    { timeout: 30_000 },
    async (t) => {
      setFlagsFromString('--expose-gc');
      const collectGarbage = runInNewContext('gc') as () => void;
      const mappings = (): number =>
        readFileSync('/proc/self/maps', 'utf8').split('memfd:lockstep').length;
      const flat = new Float32Array(100_000).fill(3);
      const lend = (): Float32Array => {
        const writer = createRegion()!;
        const reader = openRegion(writer.offer)!;
        const lent = reader.take(put(writer, 'k', 1, flat)!, flat.length)!;
        writer.close();
        reader.close();
        return lent;
      };
      collectGarbage();
      const before = mappings();
      (() => {
        const lent = lend();
        collectGarbage();
        assert.deepEqual(lent, flat);
        assert.ok(mappings() > before);
      })();
      // Memory of earlier tests may be freed, too.
      while (mappings() > before) {
        t.signal.throwIfAborted();
        collectGarbage();
        await setImmediate();
      }
    },
  );

  test('refuses slots that are not where the message says', (t) => {
    const writer = region(t);
    const reader = openRegion(writer.offer)!;
    t.after(() => reader.close());
    const { offset, sequence } = put(writer, 'k', 1, new Float32Array(1000))!;
    for (const [elsewhere, length] of [
      [offset + 1, 10],
      [offset + 64, 10],
      [offset, 1e6],
      [2 ** 52, 1],
      [0, 2 ** 28],
    ] as const) {
      assert.equal(reader.take({ offset: elsewhere, sequence }, length), undefined);
      assert.equal(
        reader.take({ offset: elsewhere, sequence }, length, () =>
          assert.fail('nothing is allocated'),
        ),
        undefined,
      );
    }
  });

  test('a write that runs out of memory fails without affecting the next', () => {
    const program = `
      import { atOnce, createRegion, openRegion } from '@lockstep/shared';
      const writer = createRegion();
      const reader = openRegion(writer.offer);
      const put = (key, version, length) => {
        const slot = atOnce(writer.put(key, version, new Float32Array(length).fill(length)));
        return slot && reader.take(slot, length)[length - 1];
      };
      console.log([put('a', 1, 100), put('b', 1, 1e6), put('b', 1, 1e6), put('a', 2, 99)].join());`;
    // The limit on file sizes applies to files in memory too, and needs no special rights.
    const output = execFileSync(
      'bash',
      ['-c', 'ulimit -f 256; exec "$0" "$@"', process.execPath, ...source, program],
      {
        encoding: 'utf8',
      },
    );
    assert.equal(output.trim(), '100,,,99');
  });

  test('is unavailable if koffi has no native binary', () => {
    const program = `
      import Module from 'node:module';
      import { createRegion } from '@lockstep/shared';
      const load = Module._load;
      Module._load = (name, ...others) => {
        if (name === 'koffi') throw new Error('Cannot find the native Koffi module');
        return load(name, ...others);
      };
      console.log(String(createRegion()));`;
    assert.equal(
      execFileSync(process.execPath, [...source, program], { encoding: 'utf8' }).trim(),
      'undefined',
    );
  });

  test('never creates a file in /dev/shm', (t) => {
    const before = readdirSync('/dev/shm');
    put(region(t), 'k', 1, new Float32Array(1000));
    assert.deepEqual(readdirSync('/dev/shm'), before);
  });

  test('can be read from another process', (t) => {
    const writer = region(t);
    const reference = put(writer, 'k', 1, new Float32Array([1.5, -2]))!;
    const program = `import { openRegion } from '@lockstep/shared'; console.log([...openRegion(JSON.parse(process.argv[1])).take(JSON.parse(process.argv[2]), 2)].join());`;
    const slot = JSON.stringify({ offset: reference.offset, sequence: reference.sequence });
    const output = execFileSync(
      process.execPath,
      [...source, program, JSON.stringify(writer.offer), slot],
      { encoding: 'utf8' },
    );
    assert.equal(output.trim(), '1.5,-2');
  });
});
