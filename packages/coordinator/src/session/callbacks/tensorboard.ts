import { join } from 'node:path';
import type { Logger } from '@lockstep/shared';
import { createTensorBoardWriter } from '../../reporting/tensorboard/writer.ts';
import type { Callback } from './callback.ts';

export function writeTensorBoard(log: Logger): Callback {
  return {
    onStart: ({ plan: { term }, step, directory }) =>
      createTensorBoardWriter({ directory: join(directory.path, 'tensorboard'), term, step, log }),
  };
}
