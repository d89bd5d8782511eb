/**
 * A program that plays another job on the first visible GPU: it takes all of its free memory but for
 * so many MiB, its argument. It prints how many it took, and holds them until it is ended.
 */
import {
  checked,
  nvidiaDriver,
  openContext,
} from '../../packages/tensorflow/src/cuda/cuda-driver.ts';

const mebibytes = Math.max(1, openContext().freeMebibytes - Number(process.argv[2]));
const context = [null];
checked(nvidiaDriver, 'cuDevicePrimaryCtxRetain(_Out_ void **, int)')(context, 0);
checked(nvidiaDriver, 'cuCtxSetCurrent(void *)')(context[0]);
checked(nvidiaDriver, 'cuMemAlloc_v2(_Out_ void **, size_t)')([null], mebibytes * 2 ** 20);
console.log(mebibytes);
// At the latest, should its parent have been killed.
setTimeout(() => process.exit(), 3_600_000);
