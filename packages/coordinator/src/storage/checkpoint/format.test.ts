import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { LockstepError } from '@lockstep/shared';
import { executions } from '@lockstep/shared';
import fc from 'fast-check';
import { scaleRuns } from '../../../../../test/support/form.ts';
import { decodeCheckpoint } from './format.ts';
import { type Checkpoint, decodeHeader, headerFileName } from './header.ts';
import { readCheckpoint } from './read.ts';
import { exampleCheckpoint, filesOf } from './testing.ts';

function decode(files: ReadonlyMap<string, Uint8Array>): Checkpoint {
  return decodeCheckpoint(
    decodeHeader(files.get(headerFileName)!, `/run/${headerFileName}`),
    files,
    '/run',
  );
}

/** deepEqual takes any NaN for equal to any other; flats must keep their exact bits. */
function bitsOf({ networks }: Checkpoint): string[] {
  const hex = (flat: Float32Array): string =>
    Buffer.from(flat.buffer, flat.byteOffset, flat.byteLength).toString('hex');
  return networks.flatMap(({ weights, optimizer }) =>
    [weights, ...Object.values(optimizer.slots)].map(hex),
  );
}

/** fast-check's records may lack a prototype, and deepEqual compares prototypes. */
const record = <T>(model: { [K in keyof T]: fc.Arbitrary<T[K]> }): fc.Arbitrary<T> =>
  fc.record<T>(model, { noNullPrototype: true });
const identifier = fc
  .string({ minLength: 1, maxLength: 20, unit: 'grapheme' })
  .filter((text) => text !== '__proto__' && text.length <= 128);
const hash = fc.stringMatching(/^[0-9a-f]{64}$/);
const finite = fc.double({ noNaN: true, noDefaultInfinity: true });
const flat = (length: number) =>
  fc
    .uint8Array({ minLength: length * 4, maxLength: length * 4 })
    .map((bytes) => new Float32Array(bytes.slice().buffer));
// JSON writes -0 as 0. A partial ends up as JSON anyway (losses.jsonl); scalars do not.
const json = fc
  .jsonValue()
  .map((value) => JSON.parse(JSON.stringify(value)) as Checkpoint['partial']);

const network = fc.integer({ min: 0, max: 20 }).chain((length) =>
  record({
    name: identifier,
    manifest: record({
      parameters: fc.constant([
        {
          name: 'dense/kernel',
          shape: [length],
          offset: 0,
          initializer: { kind: 'constant', value: 0 } as const,
        },
      ]),
      length: fc.constant(length),
      topology: fc.dictionary(identifier, json, { noNullPrototype: true }),
    }),
    version: fc.nat(),
    weights: flat(length),
    optimizer: record({
      kind: identifier,
      slots: fc.dictionary(identifier, flat(length), { maxKeys: 3, noNullPrototype: true }),
      scalars: fc.dictionary(identifier, finite, { maxKeys: 3, noNullPrototype: true }),
    }),
  }),
);
const checkpoints: fc.Arbitrary<Checkpoint> = record({
  lockstepVersion: identifier,
  runId: identifier,
  run: record({
    recipe: record({ name: identifier, hash }),
    seed: fc.maxSafeNat(),
    batchSize: fc.integer({ min: 1, max: 2 ** 20 }),
    shardCount: fc.integer({ min: 1, max: 4096 }),
    execution: fc.constantFrom(...executions),
  }),
  cursor: record({
    step: fc.maxSafeNat(),
    phase: fc.integer({ min: 1, max: 9 }),
    repetition: fc.nat(),
    round: fc.nat(),
    samplePosition: fc.nat(),
  }),
  roundsIntoStep: fc.integer({ min: 1 }),
  backend: identifier,
  fingerprint: hash,
  datasetSha256: hash,
  partial: json,
  networks: fc.array(network, { minLength: 1, maxLength: 4 }),
});

describe('checkpoint format', () => {
  test('reads back what was written, bit for bit', () => {
    fc.assert(
      fc.property(checkpoints, (checkpoint) => {
        const back = decode(filesOf(checkpoint));
        assert.deepEqual(back, checkpoint);
        assert.deepEqual(bitsOf(back), bitsOf(checkpoint));
        assert.deepEqual(
          back.networks.map(({ name }) => name),
          checkpoint.networks.map(({ name }) => name),
        );
      }),
      { numRuns: scaleRuns(200) },
    );
  });

  test('uses plain file names, with checkpoint.json last', () => {
    assert.deepEqual(
      [...filesOf(exampleCheckpoint(3)).keys()],
      [
        'discriminator.weights.bin',
        'discriminator.adam-m.bin',
        'discriminator.adam-v.bin',
        'generator.weights.bin',
        'generator.adam-m.bin',
        'generator.adam-v.bin',
        'checkpoint.json',
      ],
    );
  });

  test('uses file names that are distinct on every file system', () => {
    const example = exampleCheckpoint(3);
    const networks = ['a', 'A', '../a', 'network-1', 'é'].map((name) => ({
      ...example.networks[0]!,
      name,
    }));
    const names = [...filesOf({ ...example, networks }).keys()];
    assert.equal(new Set(names.map((name) => name.toLowerCase())).size, 5 * 3 + 1);
    for (const name of names) assert.match(name, /^[A-Za-z0-9][A-Za-z0-9._-]*\.(bin|json)$/);
  });

  test('reads the settings of the run from a checkpoint of format 1', async () => {
    const runs = join(import.meta.dirname, '../../../../../test/fixtures/stored-runs');
    const { run, cursor } = await readCheckpoint(join(runs, 'format-1/checkpoints/step-000155'));
    assert.deepEqual(
      [run.recipe.name, run.seed, run.batchSize, run.shardCount, cursor.samplePosition],
      ['tiny-gan', 1, 16, 3, 2480],
    );
  });

  test('writes little-endian float32', () => {
    const example = exampleCheckpoint(0, 0, 2);
    example.networks[1]!.weights.set([1, -2]);
    const bytes = filesOf(example).get('generator.weights.bin')!;
    assert.deepEqual([...bytes], [0, 0, 0x80, 0x3f, 0, 0, 0, 0xc0]);
  });

  test('rejects non-JSON numbers and optimizer slots of the wrong length', () => {
    const example = exampleCheckpoint(3);
    const [first, second] = example.networks as [
      (typeof example.networks)[0],
      (typeof example.networks)[0],
    ];
    const withOptimizer = (optimizer: object): Checkpoint => ({
      ...example,
      networks: [first, { ...second, optimizer: { ...second.optimizer, ...optimizer } }],
    });
    for (const bad of [NaN, Infinity, -Infinity]) {
      assert.throws(
        () => filesOf(withOptimizer({ scalars: { accBeta1: bad } })),
        /networks\.1\.optimizer\.scalars\.accBeta1/,
      );
      assert.deepEqual(decode(filesOf({ ...example, partial: { loss: [1, bad] } })).partial, {
        loss: [1, null],
      });
    }
    assert.throws(
      () => filesOf(withOptimizer({ slots: { m: new Float32Array(3) } })),
      /generator's adam-m has 3 elements, expected 257/,
    );
    assert.throws(
      () => filesOf({ ...example, roundsIntoStep: 1 }),
      /1 rounds into the step, but phase 0/,
    );
  });

  test('notices every changed bit and every truncation of checkpoint.json', () => {
    const files = filesOf(exampleCheckpoint(3, 0, 4));
    const whole = files.get(headerFileName)!;
    const refused = (bytes: Uint8Array): void => {
      assert.throws(
        () => decode(new Map(files).set(headerFileName, bytes)),
        (error) => error instanceof LockstepError && error.code === 'resume-invalid',
      );
    };
    for (let index = 0; index < whole.length; index += 1) {
      const flipped = Uint8Array.from(whole);
      flipped[index]! ^= 1 << (index % 8);
      refused(flipped);
      if (index % 16 === 0) refused(whole.subarray(0, index));
    }
    refused(whole.subarray(0, whole.length - 1));
    refused(Buffer.concat([whole, Buffer.from(' ')]));
  });

  test('names the corrupt file and its problem', () => {
    const files = filesOf(exampleCheckpoint(3));
    const changed = (
      name: string,
      change: (bytes: Buffer) => Uint8Array | undefined,
    ): Map<string, Uint8Array> => {
      const copy = new Map(files);
      const bytes = change(Buffer.from(files.get(name)!));
      if (bytes === undefined) copy.delete(name);
      else copy.set(name, bytes);
      return copy;
    };
    const weights = 'generator.weights.bin';
    const json = (change: (text: string) => string) =>
      changed(headerFileName, (bytes) => Buffer.from(change(bytes.toString())));
    const cases: [Map<string, Uint8Array>, RegExp][] = [
      [changed(weights, () => undefined), /run[/\\]generator\.weights\.bin is missing/],
      [
        changed(weights, (bytes) => bytes.subarray(0, 100)),
        /run[/\\]generator\.weights\.bin has 100 bytes instead of 1028/,
      ],
      [
        changed(weights, (bytes) => (bytes.writeUint8(bytes[500]! ^ 4, 500), bytes)),
        /run[/\\]generator\.weights\.bin does not match its checksum/,
      ],
      [
        json((text) => text.slice(0, 50)),
        /run[/\\]checkpoint\.json is not a JSON object \(truncated/,
      ],
      [
        json((text) => text.replace('"seed": 42', '"seed": 43')),
        /run[/\\]checkpoint\.json does not match its own checksum/,
      ],
      [
        json((text) => text.replace('"formatVersion": 3', '"formatVersion": 4')),
        /format version 4, written by Lockstep 0\.1\.0; this Lockstep reads versions 1 to 3/,
      ],
      [json(() => '{}'), /has no format version/],
      [json(() => '[]'), /is not a JSON object/],
    ];
    for (const [damaged, sentence] of cases) assert.throws(() => decode(damaged), sentence);
  });
});

test('a checkpoint stores buffers, and is rejected if expected ones are missing', () => {
  const example = exampleCheckpoint(3);
  const parameters = [
    {
      name: 'norm/moving_mean',
      shape: [2],
      offset: 0,
      initializer: { kind: 'constant', value: 0 } as const,
      momentum: 0.99,
    },
  ];
  const [first, ...others] = example.networks;
  const network = { ...first!, manifest: { ...first!.manifest, state: { parameters, length: 2 } } };
  const whole = {
    ...example,
    networks: [{ ...network, state: Float32Array.of(1, -2) }, ...others],
  };
  assert.deepEqual(decode(filesOf(whole)), whole);
  assert.ok(filesOf(whole).has('discriminator.state.bin'));
  const lacking = filesOf({ ...example, networks: [network, ...others] });
  assert.throws(
    () => decode(lacking),
    (error) =>
      error instanceof LockstepError &&
      error.code === 'resume-invalid' &&
      /the state of discriminator/.test(error.message),
  );
});
