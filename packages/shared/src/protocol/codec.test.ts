import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { Packr } from 'msgpackr';
import { scaleRuns } from '../../../../test/support/form.ts';
import {
  decode,
  encode,
  maximumHeaderBytes,
  maximumManifestsBytes,
  messagesBeforeCompiling,
} from './codec.ts';
import { cut } from './transport/pieces.ts';
import { slices } from './mesh-messages.ts';
import { version } from '../program/version.ts';
import { type Message, protocolVersion, toCoordinator, toWorker } from './messages.ts';

const fence = { runId: 'r', term: 1, peer: 'i', round: 3 };
const payload = { carrier: 'inline', lengths: [2], checksums: [7] } as const;
const hash = 'a'.repeat(64);
const manifest = {
  parameters: [
    {
      name: 'l/kernel',
      shape: [2, 3],
      offset: 0,
      initializer: { kind: 'uniform', min: -1, max: 1 },
    },
  ],
  length: 6,
  topology: { class_name: 'Sequential' },
};

const examples: { [T in Message['type']]: Extract<Message, { type: T }> } = {
  hello: {
    type: 'hello',
    peer: 'i',
    name: 'w',
    host: 'h',
    pid: 1,
    machine: 'm',
    startedMs: 0,
    version,
    backend: 'wasm',
    device: 'cpu',
  },
  ready: {
    type: 'ready',
    ...fence,
    manifests: { g: manifest as never },
    fingerprint: hash,
    carrier: 'shm',
  },
  result: {
    type: 'result',
    ...fence,
    workId: 1,
    task: 'gradient',
    nodes: [{ level: 1, index: 0 }],
    outcomes: [{ shard: 0, loss: Number.NaN, metrics: { a: Infinity } }],
    computeSeconds: 0.1,
    payload: { ...payload, lengths: [2] },
  },
  segment: { type: 'segment', ...fence, workId: 1, flat: 0, start: 8 },
  read: { type: 'read', ...fence, file: 'a'.repeat(64), start: 8 },
  piece: { type: 'piece', ...fence, file: 'a'.repeat(64), start: 8, checksum: 'b'.repeat(64) },
  fetch: { type: 'fetch', ...fence, workId: 1, flat: 0, start: 8, bytes: 4 },
  need: { type: 'need', ...fence, workId: 1, networks: ['g'] },
  leave: { type: 'leave', ...fence, code: 'stopped', reason: 'x' },
  progress: { type: 'progress', ...fence, percent: 50 },
  token: { type: 'token', ...fence, index: 0, token: 7 },
  welcome: {
    type: 'welcome',
    ...fence,
    run: {
      recipe: { name: 'gan', hash },
      seed: 2 ** 53 - 1,
      batchSize: 8,
      shardCount: 4,
      execution: 'graph',
    },
  },
  refuse: { type: 'refuse', ...fence, code: 'refused', reason: 'x' },
  work: {
    type: 'work',
    ...fence,
    workId: 1,
    task: 'gradient',
    phase: 0,
    shards: [0, 1],
    versions: { g: 1 },
    sends: ['g'],
    sampleBytes: 3,
    payload: { ...payload, lengths: [2] },
  },
  bye: { type: 'bye', ...fence, ended: true, reason: 'x' },
  slices: {
    type: 'slices',
    ...fence,
    loan: 7,
    stage: 'scatter',
    sentMs: 0,
    segment: 0,
    nodes: [{ level: 1, index: 0 }],
    outcomes: [],
    payload,
  },
  loan: {
    type: 'loan',
    ...fence,
    loan: 7,
    members: [{ peer: 'w', contact: { address: 'tcp://a:1' } }],
    networks: [
      {
        name: 'g',
        optimizer: { kind: 'adam', learningRate: 0.1, beta1: 0.5 },
        slots: ['m', 'v'],
        scalars: { accBeta1: 0.25 },
      },
    ],
    updates: [['g']],
    timeoutMs: 1,
    segmentBytes: 8,
    modelSegmentBytes: 64,
  },
  model: { type: 'model', ...fence, transfer: 7, segment: 2, payload },
  received: { type: 'received', ...fence, transfer: 7, segments: 3, isWhole: true },
  round: {
    type: 'round',
    ...fence,
    loan: 7,
    step: 1,
    phase: 0,
    shards: [0],
    sampleBytes: 0,
    payload,
  },
  start: {
    type: 'start',
    ...fence,
    workId: 8,
    versions: { g: 2 },
    sends: ['g'],
    sampleBytes: 0,
    payload,
  },
  delay: {
    type: 'delay',
    ...fence,
    loan: 7,
    shards: 1,
    seconds: { compute: 1 },
    waitedSeconds: [0, 9],
  },
  notice: { type: 'notice', ...fence, isAdmitted: true, warning: 'x' },
  probe: {
    type: 'probe',
    ...fence,
    members: [{ peer: 'a', contact: { address: 'tcp://a:1' } }],
    targets: ['a'],
  },
  probed: {
    type: 'probed',
    ...fence,
    reached: ['a'],
    unreachable: { peer: 'b', address: 'tcp://b:1' },
  },
  recall: { type: 'recall', ...fence, loan: 7, abandonsFrom: 4 },
  report: {
    type: 'report',
    ...fence,
    loan: 7,
    loss: 0.1,
    metrics: { accuracy: NaN },
    networks: [{ name: 'g', gradientNorm: 1 / 3 }],
    shards: 1,
    seconds: { idle: 0, compute: 1, exchange: 1, reduce: 1, apply: 1 },
    sentBytes: 0,
    waitedSeconds: [0, 0.5],
    later: [
      {
        loss: 0.2,
        metrics: {},
        networks: [],
        shards: 1,
        seconds: { idle: 0, compute: 1, exchange: 0, reduce: 0, apply: 1 },
        sentBytes: 0,
        waitedSeconds: [],
      },
    ],
  },
  stopped: { type: 'stopped', ...fence, loan: 7, cause: 'absent', hasReplica: true, absent: ['b'] },
};
const schemaOf = (type: Message['type']) =>
  [toCoordinator, toWorker].find(({ options }) =>
    options.some(({ shape }) => shape.type.value === type),
  ) ?? slices;
const decodeAny = (type: Message['type'], frames: readonly Uint8Array[]) =>
  decode<Message>(schemaOf(type) as never, frames);
const packr = new Packr({ useRecords: false });

describe('codec', () => {
  for (const [type, message] of Object.entries(examples) as [Message['type'], Message][]) {
    test(`${type} survives encoding and decoding, with its frames`, () => {
      // A WELCOME and a REPORT have no frames but those of their long fields.
      const frames = type === 'welcome' || type === 'report' ? [] : [new Uint8Array([1, 2, 3])];
      const decoded = decodeAny(type, encode(message, frames));
      assert.deepEqual(decoded, { ok: true, message, frames: frames.map((frame) => [frame]) });
    });

    test(`rejects ${type} with a wrongly typed field, and names the field`, () => {
      for (const field of Object.keys(message).filter((key) => key !== 'type')) {
        const broken = decodeAny(
          type,
          encode({
            ...message,
            [field]: ['run', 'seconds', 'metrics'].includes(field)
              ? 'no'
              : { no: Symbol.iterator.toString() },
          }),
        );
        assert.equal(broken.ok, false, field);
        assert.match((broken as { reason: string }).reason, new RegExp(field));
      }
    });
  }

  test('accepts only a valid address as the metrics endpoint of HELLO', () => {
    const hello = (metricsAddress: string) =>
      decode(toCoordinator, encode({ ...examples.hello, metricsAddress }));
    for (const address of ['127.0.0.1:9464', 'host-1.example:1', '[::1]:65535'])
      assert.ok(hello(address).ok, address);
    for (const address of [
      'http://a:1',
      'a:1/path',
      'a',
      'a:',
      ':1',
      'a:1 b:2',
      'a@b:1',
      `${'a'.repeat(400)}:1`,
    ])
      assert.match((hello(address) as { reason: string }).reason, /metricsAddress/, address);
  });

  test('accepts only a tcp address for a mesh worker', () => {
    const ready = (address: string) =>
      decode(toCoordinator, encode({ ...examples.ready, contact: { address } }));
    for (const address of ['tcp://10.0.0.1:5555', 'tcp://[::1]:1'])
      assert.ok(ready(address).ok, address);
    for (const address of [
      'ipc:///run/other.sock',
      'inproc://x',
      'tcp://a/b',
      '',
      `tcp://${'a'.repeat(400)}:1`,
    ])
      assert.match((ready(address) as { reason: string }).reason, /contact\.address/, address);
  });

  test('tells another release from garbage, whatever its messages look like', () => {
    const otherOf = (...envelope: unknown[]): unknown =>
      (decode(toCoordinator, [packr.pack(envelope)]) as { otherRelease?: unknown }).otherRelease;
    for (const protocol of [protocolVersion - 1, protocolVersion, protocolVersion + 1])
      assert.deepEqual(otherOf(protocol, { type: 'hello', version: '9.9.9', host: 'far' }), {
        name: 'Lockstep 9.9.9',
        host: 'far',
        refusal: undefined,
      });
    const name = 'a Lockstep with protocol version 99';
    for (const message of [
      null,
      3,
      { type: 'hello', version },
      { type: 'hello', version: 'x'.repeat(129) },
    ])
      assert.deepEqual(otherOf(99, message), { name, host: undefined, refusal: undefined });
    assert.deepEqual(otherOf(99, { type: 'refuse', reason: 'No.' }), {
      name,
      host: undefined,
      refusal: 'No.',
    });
    assert.equal(otherOf(protocolVersion, examples.hello), undefined);
    assert.equal(otherOf(protocolVersion, { type: 'hello', version: 1 }), undefined);
    assert.equal(otherOf('x'), undefined);
  });

  test('refuses no frames, an oversized header and a header that is not msgpack', () => {
    assert.deepEqual(decode(toWorker, []), { ok: false, reason: 'no header frame' });
    assert.match(
      (decode(toWorker, [new Uint8Array(maximumHeaderBytes + 1)]) as { reason: string }).reason,
      /65537 bytes/,
    );
    assert.match(
      (decode(toWorker, [new Uint8Array([0x92])]) as { reason: string }).reason,
      /not msgpack/,
    );
  });

  test('does not send a header that the other side would refuse', () => {
    assert.throws(
      () => encode({ ...examples.bye, reason: 'x'.repeat(maximumHeaderBytes) }),
      /limit is 65536/,
    );
    const text = 'x'.repeat(maximumManifestsBytes);
    assert.throws(
      () =>
        encode({
          ...examples.ready,
          manifests: { g: { ...manifest, topology: { text } } as never },
        }),
      /limit is 16777216/,
    );
  });

  test('accepts thousands of layers and the maximum number of shards and metrics', () => {
    const layers = Array.from({ length: 2000 }, (_, index) => ({
      class_name: 'Dense',
      config: { name: `layer-${index}`, units: 8 },
    }));
    const ready = {
      ...examples.ready,
      manifests: { g: { ...manifest, topology: { layers } } as never },
    };
    assert.deepEqual(decode(toCoordinator, cut(encode(ready))), {
      ok: true,
      message: ready,
      frames: [],
    });
    const metrics = Object.fromEntries(
      Array.from({ length: 32 }, (_, index) => [String(index).padStart(128, 'm'), 0.1]),
    );
    const outcomes = Array.from({ length: 1024 }, (_, shard) => ({ shard, loss: 0.1, metrics }));
    const result = { ...examples.result, outcomes };
    assert.deepEqual(decode(toCoordinator, cut(encode(result))), {
      ok: true,
      message: result,
      frames: [],
    });
  });

  test('refuses a long field that is missing, too long or not msgpack', () => {
    const [header] = encode(examples.result);
    const reasonOf = (...frames: Uint8Array[]): string =>
      (decode(toCoordinator, cut([header!, ...frames])) as { reason: string }).reason;
    assert.equal(reasonOf(), 'no frame with outcomes');
    assert.match(reasonOf(new Uint8Array(9 * 1024 * 1024)), /^outcomes of 9437184 bytes$/);
    assert.equal(reasonOf(new Uint8Array([0x92])), 'outcomes that are not msgpack');
  });

  test('rejects an excessively nested network topology', () => {
    const readyOf = (levels: number): Message => {
      let topology: Record<string, unknown> = {};
      for (let level = 0; level < levels; level += 1) topology = { topology };
      return { ...examples.ready, manifests: { g: { ...manifest, topology } as never } };
    };
    assert.equal(decode(toCoordinator, cut(encode(readyOf(100)))).ok, true);
    assert.match(
      (decode(toCoordinator, cut(encode(readyOf(1000)))) as { reason: string }).reason,
      /topology is nested too deeply/,
    );
  });

  test('rejects bytes where a list is expected', () => {
    const header = packr.pack([protocolVersion, { ...examples.need, networks: new Uint8Array(3) }]);
    assert.match(
      (decode(toCoordinator, [header]) as { reason: string }).reason,
      /malformed message/,
    );
  });

  test('a compiled schema gives the same results and errors as the uncompiled one', () => {
    for (const [type, message] of Object.entries(examples) as [Message['type'], Message][]) {
      const busy = schemaOf(type);
      for (let count = 0; count < messagesBeforeCompiling; count += 1)
        decodeAny(type, encode(message));
      const values = [
        undefined,
        null,
        -1,
        0.5,
        2 ** 53,
        Number.NaN,
        '',
        'x'.repeat(200),
        [],
        [-1],
        {},
        new Uint8Array(1),
      ];
      const changed = [...Object.keys(message).slice(1), 'unknown'].flatMap((field) =>
        values.map((value) => ({ ...message, [field]: value })),
      );
      for (const each of [message, ...changed])
        assert.deepEqual(
          decodeAny(type, encode(each)),
          decode<Message>(busy.clone() as never, encode(each)),
        );
    }
  });

  test('never throws, whatever bytes arrive', () => {
    const valid = Object.values(examples).map((message) => encode(message)[0]!);
    const mutated = fc
      .record({
        which: fc.nat(valid.length - 1),
        edits: fc.array(fc.record({ at: fc.nat(2000), to: fc.nat(255) }), { maxLength: 8 }),
        cut: fc.nat(2000),
      })
      .map(({ which, edits, cut }) => {
        const header = Uint8Array.from(valid[which]!);
        for (const { at, to } of edits) header[at % header.length] = to;
        return cut < header.length ? header.subarray(0, cut) : header;
      });
    fc.assert(
      fc.property(fc.oneof(mutated, fc.uint8Array({ maxLength: 300 })), (header) => {
        for (const schema of [toCoordinator, toWorker])
          assert.equal(typeof decode(schema as never, [header, header]).ok, 'boolean');
      }),
      { numRuns: scaleRuns(2000) },
    );
  });
});

test('the codec sends long settings and an optional data spec in frames of their own', () => {
  const long = 'x'.repeat(2 * maximumHeaderBytes);
  const welcome = { ...examples.welcome, run: { long }, dataSpec: long };
  assert.deepEqual(decode(toWorker, cut(encode(welcome))), {
    ok: true,
    message: welcome,
    frames: [],
  });
  assert.equal(encode(examples.welcome).length, 2);
});
