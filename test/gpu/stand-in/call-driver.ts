/** Calls of the driver, for test files that run on the stand-in. Importing it opens the first GPU. */
import assert from 'node:assert/strict';
import { loadKoffi } from '@lockstep/shared';

const koffi = loadKoffi()!;
const driver = koffi.load('libcuda.so.1');

type Argument = number | bigint | string | ArrayBufferView;

/** Returns the function's result. Each argument is a word or a pointer, so values tell the types. */
export function attempt(name: string, ...values: Argument[]): number {
  const types = values.map((value) =>
    typeof value === 'string' ? 'str' : typeof value === 'object' ? 'void *' : 'uint64_t',
  );
  return driver.func(`int ${name}(${types.join()})`)(...values) as number;
}

export function call(name: string, ...values: Argument[]): void {
  assert.equal(attempt(name, ...values), 0, name);
}

/** For a function whose first parameter is its result. */
export function make(name: string, ...values: Argument[]): bigint {
  const made = new BigUint64Array(1);
  call(name, made, ...values);
  return made[0]!;
}

call('cuInit', 0);
const context = make('cuDevicePrimaryCtxRetain', 0);
call('cuCtxSetCurrent', context);

export const addressOf = (view: ArrayBufferView): bigint => koffi.address(view);

export function upload(values: ArrayBufferView): bigint {
  const address = make('cuMemAlloc_v2', values.byteLength);
  call('cuMemcpyHtoD_v2', address, values, values.byteLength);
  return address;
}

export function download(address: bigint, count: number): Uint32Array {
  const words = new Uint32Array(count);
  call('cuMemcpyDtoH_v2', words, address, words.byteLength);
  return words;
}

/**
 * Returns a module with the kernel `probe`. It takes a structure of two addresses, and has them in
 * `%out` and `%in`, and its thread's index in `%t`. `tiles` is its dynamic shared memory.
 */
export const moduleWith = (body: string, version = '7.0', target = 'sm_80'): string => `
  .version ${version}
  .target ${target}
  .address_size 64
  .extern .shared .align 16 .b8 tiles[];
  .visible .entry probe(.param .align 8 .b8 call[16]) {
    .reg .b32 %t, %r<16>;
    .reg .b64 %out, %in, %d<4>;
    .reg .pred %p<2>;
    ld.param.u64 %out, [call];
    ld.param.u64 %in, [call+8];
    mov.u32 %t, %tid.x;
    ${body}
    ret;
  }`;

export const kernelOf = (image: string | ArrayBufferView): bigint =>
  make('cuModuleGetFunction', make('cuModuleLoadData', image), 'probe');

/** The pointer to the one argument of `probe`, followed by that argument. */
export function argumentsOf(output = 0n, input = 0n): BigUint64Array {
  const words = new BigUint64Array(new ArrayBuffer(24));
  words.set([addressOf(words) + 8n, output, input]);
  return words;
}

export interface Shape {
  readonly blocks?: number;
  readonly threads?: number;
  readonly sharedBytes?: number;
}

export function attemptLaunch(kernel: bigint, shape: Shape, given = argumentsOf()): number {
  const { blocks = 1, threads = 1, sharedBytes = 0 } = shape;
  return attempt('cuLaunchKernel', kernel, blocks, 1, 1, threads, 1, 1, sharedBytes, 0, given, 0);
}

/** Runs `probe` with these instructions on these words, and returns the words of its output. */
export function runProbe(
  body: string,
  input: readonly number[],
  outputCount: number,
  shape: Shape = {},
): number[] {
  const output = make('cuMemAlloc_v2', 4 * outputCount);
  const given = argumentsOf(output, upload(Uint32Array.from(input)));
  assert.equal(attemptLaunch(kernelOf(moduleWith(body)), shape, given), 0);
  return [...download(output, outputCount)];
}
