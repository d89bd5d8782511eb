/**
 * Valid messages of every type, for the run of `coordinator/src/training/core/testing.ts`: four
 * shards, two networks of two parameters each.
 */
import {
  atOnce,
  cover,
  type Fence,
  inlineCarrier,
  type Message,
  ready,
  version,
} from '@lockstep/shared';
import type { Chance } from './hostile-frames.ts';

export const runId = 'r';
export const parameters = 2;
const seconds = { idle: 0, compute: 1, exchange: 0, reduce: 0, apply: 0 };
const hash = 'a'.repeat(64);

export interface Sent {
  readonly message: Message;
  readonly frames: readonly Uint8Array[];
}

export const manifests = Object.fromEntries(
  ['generator', 'discriminator'].map((network) => [
    network,
    {
      parameters: [
        {
          name: 'l/kernel',
          shape: [parameters],
          offset: 0,
          initializer: { kind: 'uniform', min: -1, max: 1 },
        },
      ],
      length: parameters,
      topology: { class_name: 'Sequential', config: { layers: [{ units: 1 }] } },
    },
  ]),
);

function tensors(count: number): {
  payload: Extract<Message, { type: 'work' }>['payload'];
  frames: readonly Uint8Array[];
} {
  const flats = Array.from({ length: count }, (_, index) =>
    new Float32Array(parameters).fill(index),
  );
  return atOnce(
    // Some as in a run with `--wire bf16`.
    inlineCarrier.pack(
      flats.map((flat, index) => ({
        key: String(index),
        version: 0,
        rounded: { format: index % 4 === 1 ? 'bf16' : 'int8', count: index % 2 } as const,
        live: flat,
        snapshot: () => ready(flat),
      })),
    ),
  );
}

export function helloOf(peer: string, name = peer): Sent {
  return {
    message: {
      type: 'hello',
      peer,
      name,
      host: 'h',
      pid: 1,
      machine: 'm',
      startedMs: 0,
      version,
      backend: 'wasm',
      device: 'cpu',
    },
    frames: [],
  };
}

export function readyOf(fence: Fence): Sent {
  return {
    message: {
      type: 'ready',
      ...fence,
      manifests: manifests as never,
      fingerprint: hash,
      carrier: 'inline',
    },
    frames: [],
  };
}

export function resultOf(fence: Fence, workId: number, shards: readonly number[]): Sent {
  const nodes = cover(shards, 4);
  const { payload, frames } = tensors(nodes.length);
  const outcomes = shards.map((shard) => ({ shard, loss: 1, metrics: { a: 1 } }));
  return {
    message: {
      type: 'result',
      ...fence,
      workId,
      task: 'gradient',
      nodes,
      outcomes,
      computeSeconds: 0.1,
      payload,
    },
    frames,
  };
}

/** A worker's result whose tensors are not in the message, but are to be fetched. */
function heldResultOf(fence: Fence, workId: number, shards: readonly number[]): Sent {
  const { message } = resultOf(fence, workId, shards) as {
    message: Extract<Message, { type: 'result' }>;
  };
  return {
    message: { ...message, payload: { ...message.payload, isHeld: true } as never },
    frames: [],
  };
}

/** A part of a worker's tensors, which the coordinator may have asked for or not. */
function segmentOf(fence: Fence, workId: number, flat: number): Sent {
  return {
    message: { type: 'segment', ...fence, workId, flat, start: 0 },
    frames: [new Uint8Array(parameters * 4 - flat * 2)],
  };
}

/** The slices of a gradient that a worker of a mesh sends to another. */
export function slicesOf(fence: Fence, loan: number, segment: number): Sent {
  const nodes = cover([0, 1], 4);
  const { payload, frames } = tensors(nodes.length);
  return {
    message: {
      type: 'slices',
      ...fence,
      loan,
      stage: 'scatter',
      sentMs: 0,
      segment,
      nodes,
      outcomes: [],
      payload,
    },
    frames,
  };
}

/** A random valid message from a worker to the coordinator. */
export function toCoordinator(
  fence: Fence,
  work: { readonly id: number; readonly shards: readonly number[] },
  by: Chance,
): Sent {
  return by.of<() => Sent>([
    () => ({
      message: {
        ...helloOf(fence.peer).message,
        region: { pid: process.pid, descriptor: by.below(40), token: 'a'.repeat(32) },
      } as never,
      frames: [],
    }),
    () => readyOf(fence),
    () => resultOf(fence, work.id, work.shards),
    () => resultOf(fence, work.id, work.shards),
    () => heldResultOf(fence, work.id, work.shards),
    () => segmentOf(fence, work.id, by.below(2)),
    () => ({
      message: { type: 'need', ...fence, workId: work.id, networks: ['generator'] },
      frames: [],
    }),
    () => ({
      message: {
        type: 'report',
        ...fence,
        loan: work.id,
        loss: 1,
        metrics: {},
        networks: [],
        shards: 1,
        seconds,
        sentBytes: 0,
        waitedSeconds: [0, 1],
        later: [
          {
            loss: 2,
            metrics: {},
            networks: [],
            shards: 1,
            seconds,
            sentBytes: 0,
            waitedSeconds: [],
          },
        ],
      },
      frames: [],
    }),
    () => modelOf(fence, work.id),
    () => ({ message: { type: 'received', ...fence, transfer: work.id, segments: 1 }, frames: [] }),
    () => ({
      message: {
        type: 'stopped',
        ...fence,
        loan: work.id,
        cause: 'absent',
        hasReplica: true,
        absent: ['b'],
      },
      frames: [],
    }),
    () => ({
      message: { type: 'leave', ...fence, code: 'compute-failed', reason: 'x' },
      frames: [],
    }),
  ])();
}

/** A random valid message from a coordinator to a worker. */
export function toWorker(fence: Fence, workId: number, by: Chance): Sent {
  const run = {
    recipe: { name: 'gan', hash },
    seed: 1,
    batchSize: 8,
    shardCount: 4,
    execution: 'graph',
  } as const;
  const { payload, frames } = tensors(2);
  const versions = { generator: 1, discriminator: 1 };
  const work = {
    workId,
    task: 'gradient',
    phase: 0,
    shards: [0, 1],
    versions,
    sends: ['generator'],
    sampleBytes: 8,
    payload,
  } as const;
  const ahead = [{ step: 1, phase: 0 }];
  const networks = [
    { name: 'generator', optimizer: { kind: 'sgd', learningRate: 1 }, slots: [], scalars: {} },
  ] as const;
  const loan = {
    loan: workId,
    members: [{ peer: 'w', contact: { address: 'tcp://a:1' } }],
    networks,
    updates: [['generator']],
    timeoutMs: 1,
    segmentBytes: 8,
    modelSegmentBytes: 64,
  };
  const round = {
    loan: workId - 1,
    step: 0,
    phase: 0,
    ahead,
    shards: [0],
    sampleBytes: 8,
  };
  return by.of<() => Sent>([
    () => ({
      message: {
        type: 'welcome',
        ...fence,
        run,
        region: { pid: process.pid, descriptor: by.below(40), token: 'a'.repeat(32) },
      },
      frames: [],
    }),
    () => ({ message: { type: 'welcome', ...fence, run }, frames: [] }),
    () => ({ message: { type: 'work', ...fence, ...work, ahead }, frames }),
    () => ({ message: { type: 'start', ...fence, round: fence.round + 1, ...work }, frames }),
    () => ({ message: { type: 'loan', ...fence, ...loan }, frames: [] }),
    () => modelOf(fence, 1),
    () => ({ message: { type: 'received', ...fence, transfer: 1, segments: 1 }, frames: [] }),
    () => ({ message: { type: 'round', ...fence, ...round, payload }, frames }),
    () => ({
      message: { type: 'recall', ...fence, loan: workId - 1, abandonsFrom: 0 },
      frames: [],
    }),
    () => ({ message: { type: 'work', ...fence, ...work }, frames }),
    () => ({
      message: { type: 'fetch', ...fence, workId, flat: by.below(2), start: by.below(9), bytes: 4 },
      frames: [],
    }),
    () => ({ message: { type: 'bye', ...fence, ended: false, reason: 'x' }, frames: [] }),
    () => ({ message: { type: 'refuse', ...fence, code: 'refused', reason: 'x' }, frames: [] }),
  ])();
}

function modelOf(fence: Fence, transfer: number): Sent {
  const payload = { carrier: 'inline', lengths: [2], checksums: [0] } as const;
  const message = { type: 'model', ...fence, transfer, segment: 0, payload } as const;
  return { message, frames: [new Uint8Array(8)] };
}
