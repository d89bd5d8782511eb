/** A thread that helps to compile kernels, in the context of the thread that has started it (`modules.ts`). */
import { workerData } from 'node:worker_threads';
import { checked, driverIn, maker } from './cuda-driver.ts';
import { type Queue, work } from './modules.ts';

const queue = workerData as Queue;
const driver = driverIn(queue.library);
checked(
  driver,
  'cuCtxSetCurrent(void *)',
)(maker(driver, 'cuDevicePrimaryCtxRetain(_Out_ void **, int)')(0));
work(driver, queue);
