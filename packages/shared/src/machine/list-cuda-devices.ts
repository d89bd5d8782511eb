/**
 * A program that prints the GPUs of the driver library in its argument, as JSON. It has a process
 * of its own, since a driver that has started ignores later changes of CUDA_VISIBLE_DEVICES.
 */
import { loadKoffi } from '../program/koffi.ts';
import type { CudaDevice } from './ask-driver.ts';

/** CUDA's attributes for the major and the minor number of the compute capability. */
const capabilityAttributes = [75, 76];

function listCudaDevices(library: string): CudaDevice[] {
  const driver = loadKoffi()?.load(library);
  if (driver === undefined)
    throw new Error(
      'the package koffi, which calls the CUDA driver, has no binary for this system',
    );
  const call = (prototype: string, ...args: unknown[]): void => {
    const result = driver.func(`int ${prototype}`)(...args) as number;
    if (result === 0) return;
    const name: (string | null)[] = [null];
    driver.func('int cuGetErrorName(int, _Out_ const char **)')(result, name);
    throw new Error(`${prototype.split('(')[0]} failed with ${name[0] ?? `error ${result}`}`);
  };
  const readNumber = (prototype: string, ...args: number[]): number => {
    const value: (number | bigint)[] = [0];
    call(prototype, value, ...args);
    return Number(value[0]);
  };
  call('cuInit(unsigned int)', 0);
  return Array.from({ length: readNumber('cuDeviceGetCount(_Out_ int *)') }, (_, index) => {
    const device = readNumber('cuDeviceGet(_Out_ int *, int)', index);
    const [uuid, name] = [Buffer.alloc(16), Buffer.alloc(256)];
    call('cuDeviceGetUuid(void *, int)', uuid, device);
    call('cuDeviceGetName(void *, int, int)', name, name.length, device);
    return {
      uuid: uuid.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, 'GPU-$1-$2-$3-$4-'),
      name: name.toString('utf8', 0, name.indexOf(0)),
      memoryBytes: readNumber('cuDeviceTotalMem_v2(_Out_ size_t *, int)', device),
      computeCapability: capabilityAttributes
        .map((each) => readNumber('cuDeviceGetAttribute(_Out_ int *, int, int)', each, device))
        .join('.'),
    };
  });
}

try {
  process.stdout.write(`${JSON.stringify(listCudaDevices(process.argv[2]!))}\n`);
} catch (error) {
  process.stderr.write(`${(error as Error).message}\n`);
  process.exitCode = 1;
}
