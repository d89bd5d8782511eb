/** The driver's calls. driver.test.ts runs this file on both kinds of stand-in, as an RTX 3050. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  addressOf,
  argumentsOf,
  attempt,
  attemptLaunch,
  call,
  download,
  kernelOf,
  make,
  moduleWith,
  upload,
} from './call-driver.ts';
import { countsBetween, countsOf } from './stand-in.ts';

/** Errors of cuda.h. */
const invalidValue = 1;
const outOfMemory = 2;
const invalidPtx = 218;
const newerPtx = 222;
const invalidHandle = 400;
const notFound = 500;
const notReady = 600;

const unused = new BigUint64Array(1);
const counts = () => countsOf(process.env['STAND_IN_DIRECTORY']!, process.pid);
const computes = download(upload(Uint32Array.of(1, 2)), 2)[1] === 2;

/** Appends the low word of `%in` to the hexadecimal digits at `%out`. */
const appending = moduleWith(`
  ld.global.u32 %r0, [%out];
  cvt.u32.u64 %r1, %in;
  mad.lo.u32 %r0, %r0, 16, %r1;
  st.global.u32 [%out], %r0;`);

/** A CUDA_KERNEL_NODE_PARAMS_v1 for one thread. */
function nodeOf(kernel: bigint, given: BigUint64Array, sharedBytes = 0): BigUint64Array {
  const node = BigUint64Array.of(kernel, 0n, 0n, 0n, 0n, addressOf(given), 0n);
  new Uint32Array(node.buffer).set([1, 1, 1, 1, 1, 1, sharedBytes], 2);
  return node;
}

describe('memory', () => {
  test('allocations are limited, and freed only once', () => {
    const most = make('cuMemAlloc_v2', 40 << 20);
    assert.equal(attempt('cuMemAlloc_v2', unused, 40 << 20), outOfMemory);
    assert.equal(attempt('cuMemFree_v2', most + 256n), invalidValue);
    call('cuMemFree_v2', most);
    assert.equal(attempt('cuMemFree_v2', most), invalidValue);
    call('cuMemFree_v2', make('cuMemAlloc_v2', 40 << 20));
  });

  test('copies and fills must lie within one allocation', () => {
    const [one, other] = [make('cuMemAlloc_v2', 4096), make('cuMemAlloc_v2', 4096)];
    call('cuMemsetD32Async', one, 7, 1024, 0);
    call('cuMemcpyDtoDAsync_v2', other, one, 4096, 0);
    assert.equal(attempt('cuMemsetD32Async', one, 7, 1025, 0), invalidValue);
    assert.equal(attempt('cuMemsetD32Async', one + 2n, 7, 1, 0), invalidValue);
    assert.equal(attempt('cuMemcpyDtoDAsync_v2', other + 4n, one, 4096, 0), invalidValue);
    if (computes) assert.equal(download(other, 1024)[1023], 7);
  });

  if (!computes) return;

  test('new memory holds NaN', () => {
    assert.deepEqual([...download(make('cuMemAlloc_v2', 8), 2)], [0xffffffff, 0xffffffff]);
  });

  test('pinned memory is copied late, and pageable memory at the call', () => {
    const [pinned, pageable] = [new Uint32Array(1024), new Uint32Array(1024)];
    call('cuMemHostRegister_v2', pinned, 4096, 0);
    const device = make('cuMemAlloc_v2', 8);
    const seen = Array.from({ length: 8 }, () => {
      pinned[0] = pageable[0] = 1;
      call('cuMemcpyHtoDAsync_v2', device, pinned, 4, 0);
      call('cuMemcpyHtoDAsync_v2', device + 4n, pageable, 4, 0);
      call('cuMemcpyDtoHAsync_v2', pinned.subarray(1).fill(0), device + 4n, 4, 0);
      pinned[0] = pageable[0] = 2;
      const early = pinned[1];
      return [...download(device, 2), early, pinned[1]].join();
    });
    assert.ok(seen.includes('2,1,0,1'), seen.join(' '));
    call('cuMemHostUnregister', pinned);
  });
});

describe('modules', () => {
  test('PTX that is too new for the card, the driver or its target is refused', () => {
    for (const [body, version, target, result] of [
      ['', '8.5', 'sm_86', 0],
      ['', '8.6', 'sm_86', newerPtx],
      ['', '8.5', 'sm_89', invalidPtx],
      ['', '6.5', 'sm_80', invalidPtx],
      ['cp.async.commit_group;', '7.0', 'sm_75', invalidPtx],
      ['// cp.async.commit_group;', '7.0', 'sm_75', 0],
      ['cvt.rna.tf32.f32 %r0, %r1;', '7.0', 'sm_75', invalidPtx],
    ] as const) {
      const text = moduleWith(body, version, target);
      assert.equal(attempt('cuModuleLoadData', unused, text), result, text);
    }
  });

  test('a module has only its own kernels, and only until it is unloaded', () => {
    const module = make('cuModuleLoadData', moduleWith(''));
    assert.equal(attempt('cuModuleGetFunction', unused, module, 'prob'), notFound);
    const kernel = make('cuModuleGetFunction', module, 'probe');
    assert.equal(attemptLaunch(kernel, {}), 0);
    call('cuModuleUnload', module);
    assert.equal(attemptLaunch(kernel, {}), invalidHandle);
    call('cuCtxSynchronize');
  });

  test('a launch keeps to the limits of the card and of its kernel', () => {
    const attribute = (which: number) => make('cuDeviceGetAttribute', which, 0);
    assert.deepEqual([attribute(16), attribute(97)], [16n, 99n << 10n]);
    const kernel = kernelOf(moduleWith(''));
    assert.equal(attemptLaunch(kernel, { threads: 1025 }), invalidValue);
    assert.equal(attemptLaunch(kernel, { blocks: 0 }), invalidValue);
    assert.equal(attemptLaunch(kernel, { sharedBytes: 48 << 10 }), 0);
    assert.equal(attemptLaunch(kernel, { sharedBytes: 49 << 10 }), invalidValue);
    assert.equal(attempt('cuFuncSetAttribute', kernel, 8, 100 << 10), invalidValue);
    call('cuFuncSetAttribute', kernel, 8, 64 << 10);
    assert.equal(attemptLaunch(kernel, { sharedBytes: 64 << 10 }), 0);
    assert.equal(attemptLaunch(kernel, { sharedBytes: 65 << 10 }), invalidValue);
  });

  test('the reason why PTX is refused is written into the log', () => {
    const log = Buffer.alloc(256);
    const options = [2, Int32Array.of(5, 6), BigUint64Array.of(addressOf(log), 256n)];
    const text = moduleWith('', '8.5', 'sm_90');
    assert.equal(attempt('cuModuleLoadDataEx', unused, text, ...options), invalidPtx);
    assert.match(log.toString(), /^\.target is newer than the GPU/);
  });
});

describe('graphs', () => {
  test('a graph is one launch, in any order that its edges allow', () => {
    const [kernel, digits] = [kernelOf(appending), make('cuMemAlloc_v2', 4)];
    const [graph, given] = [make('cuGraphCreate', 0), argumentsOf(digits)];
    function add(digit: bigint, ...after: bigint[]): bigint {
      given[2] = digit;
      const [edges, node] = [BigUint64Array.from(after), nodeOf(kernel, given)];
      return make('cuGraphAddKernelNode', graph, edges, after.length, node);
    }
    const first = add(1n);
    add(4n, add(2n, first), add(3n, first));
    const executable = make('cuGraphInstantiateWithFlags', graph, 0);
    add(5n);
    call('cuGraphDestroy', graph);
    const before = counts();
    const orders = Array.from({ length: 40 }, () => {
      call('cuMemcpyHtoD_v2', digits, Uint32Array.of(0), 4);
      call('cuGraphLaunch', executable, 0);
      return download(digits, 1)[0]!;
    });
    if (computes) assert.deepEqual(new Set(orders), new Set([0x1234, 0x1324]));
    const { launches, graphKernels } = countsBetween(before, counts(), orders.length);
    assert.deepEqual([launches, graphKernels], [1, 4]);
    call('cuGraphExecDestroy', executable);
    assert.equal(attempt('cuGraphLaunch', executable, 0), invalidValue);
  });

  test('a node with a repeated edge, a foreign one or a bad launch is refused', () => {
    const [kernel, given] = [kernelOf(appending), argumentsOf()];
    const [graph, other] = [make('cuGraphCreate', 0), make('cuGraphCreate', 0)];
    const node = nodeOf(kernel, given);
    const first = make('cuGraphAddKernelNode', graph, 0, 0, node);
    const twice = BigUint64Array.of(first, first);
    assert.equal(attempt('cuGraphAddKernelNode', unused, graph, twice, 2, node), invalidValue);
    assert.equal(attempt('cuGraphAddKernelNode', unused, other, twice, 1, node), invalidValue);
    const greedy = nodeOf(kernel, given, 49 << 10);
    assert.equal(attempt('cuGraphAddKernelNode', unused, graph, 0, 0, greedy), invalidValue);
    assert.equal(attempt('cuGraphLaunch', graph, 0), invalidValue);
  });
});

describe('events', () => {
  test('times vary, and need events with timing that have happened', () => {
    const [start, end] = [make('cuEventCreate', 0), make('cuEventCreate', 0)];
    const [untimed, kernel] = [make('cuEventCreate', 2), kernelOf(moduleWith(''))];
    const time = new Float32Array(1);
    assert.equal(attempt('cuEventElapsedTime', time, start, end), invalidHandle);
    const early: number[] = [];
    const times = Array.from({ length: 8 }, () => {
      call('cuEventRecord', start, 0);
      attemptLaunch(kernel, {});
      call('cuEventRecord', end, 0);
      early.push(attempt('cuEventElapsedTime', time, start, end));
      call('cuEventSynchronize', end);
      call('cuEventElapsedTime', time, start, end);
      return time[0]!;
    });
    assert.ok(Math.min(...times) > 0 && new Set(times).size > 4, times.join());
    assert.equal(early.includes(notReady), computes);
    call('cuEventRecord', untimed, 0);
    assert.equal(attempt('cuEventElapsedTime', time, start, untimed), invalidHandle);
  });
});
