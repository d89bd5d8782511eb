/**
 * NVIDIA's driver as far as Lockstep's own kernels use it, on the host's memory: with TensorFlow's
 * CPU device as the GPU, a replica computes real numbers with the committed PTX.
 *
 * Streams are as late as a driver may be: nothing runs before somebody waits for it. So a wait that
 * is missing gives wrong numbers. It shows nothing of how a GPU or its compiler treats the PTX.
 */
import assert from 'node:assert/strict';
import { loadKoffi } from '@lockstep/shared';
import type { GpuDependencies } from '../../../packages/tensorflow/src/backends/accelerator/gpu.ts';
import { compilePtx, type Kernel } from './ptx.ts';

interface Stream {
  readonly queue: (() => void)[];
  done: number;
}

/** A place in a stream. `isAsked`: it was asked for once, and was not ready. */
interface Event {
  stream?: Stream;
  count: number;
  isAsked: boolean;
}

const notReady = 600;

function runUpTo(stream: Stream, count = stream.done + stream.queue.length): void {
  for (; stream.done < count; stream.done += 1) stream.queue.shift()!();
}

export function emulatedGpu(ptx?: string): GpuDependencies & { readonly pinned: ReadonlySet<bigint> } {
  const { address, view } = loadKoffi()!;
  const bytesAt = (at: number | bigint, bytes: number): Uint8Array =>
    new Uint8Array(view(BigInt(at), bytes));
  const bytesOf = ({ buffer, byteOffset, byteLength }: ArrayBufferView): Uint8Array =>
    new Uint8Array(buffer, byteOffset, byteLength);
  const pinned = new Set<bigint>();
  const functions = {
    cuDevicePrimaryCtxRetain() {},
    cuCtxSetCurrent() {},
    cuModuleLoadData: (made: unknown[], text: string) => void (made[0] = compilePtx(text)),
    cuModuleGetFunction: (made: unknown[], module: ReadonlyMap<string, Kernel>, name: string) =>
      void (made[0] = module.get(name)),
    cuStreamCreate: (made: Stream[]) => void (made[0] = { queue: [], done: 0 }),
    cuEventCreate: (made: Event[]) => void (made[0] = { count: 0, isAsked: false }),
    cuLaunchKernel(
      kernel: Kernel,
      blocks: number,
      _y: 1,
      _z: 1,
      threads: number,
      ...rest: [1, 1, 0, Stream, BigUint64Array]
    ) {
      const [stream, [argument]] = [rest[3], rest[4]];
      const call = new DataView(bytesAt(argument!, 104).slice().buffer);
      stream.queue.push(() => {
        for (let block = blocks - 1; block >= 0; block -= 1)
          for (let thread = 0; thread < threads; thread += 1) kernel(call, block, thread, threads);
      });
    },
    cuMemcpyHtoDAsync_v2: (to: number, from: ArrayBufferView, bytes: number, { queue }: Stream) =>
      void queue.push(() => bytesAt(to, bytes).set(bytesOf(from))),
    cuMemcpyDtoHAsync_v2: (into: ArrayBufferView, from: number, bytes: number, { queue }: Stream) =>
      void queue.push(() => bytesOf(into).set(bytesAt(from, bytes))),
    cuEventRecord: (event: Event, stream: Stream) =>
      void Object.assign(event, {
        stream,
        count: stream.done + stream.queue.length,
        isAsked: false,
      }),
    cuStreamWaitEvent: ({ queue }: Stream, { stream, count }: Event) =>
      void queue.push(() => runUpTo(stream!, count)),
    cuStreamSynchronize: (stream: Stream) => runUpTo(stream),
    cuEventQuery(event: Event) {
      if (event.isAsked) return runUpTo(event.stream!, event.count);
      event.isAsked = true;
      return notReady;
    },
    cuMemHostRegister_v2(memory: ArrayBufferView) {
      assert.ok(!pinned.has(address(memory)), 'memory is registered twice');
      pinned.add(address(memory));
    },
    cuMemHostUnregister: (memory: ArrayBufferView) =>
      assert.ok(pinned.delete(address(memory)), 'memory that is not registered'),
  } as unknown as Readonly<Record<string, (...given: unknown[]) => number | undefined>>;
  return {
    driver:
      (prototype) =>
      (...given) =>
        functions[prototype.split('(')[0]!]!(...given) ?? 0,
    staging: () => (length) => new Float32Array(length),
    pinned,
    ...(ptx === undefined ? {} : { ptx }),
  };
}
