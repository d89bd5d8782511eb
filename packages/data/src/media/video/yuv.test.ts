import { Readable } from 'node:stream';
import { describe, test } from 'node:test';
import { checkMutations } from '../../../../../test/support/mutations.ts';
import { UnusableSource } from '../medium.ts';
import { imagesIn } from './yuv.ts';

const size = { width: 4, height: 2 };
const frame = 'FRAME\nabcdefghijkl';
const stream = Buffer.from(`YUV4MPEG2 W4 H2 F25:1 Ip A1:1 C420jpeg\n${frame}${frame}`);

const read = (bytes: Buffer): Promise<unknown[]> => {
  const chunks = Readable.from([bytes.subarray(0, 20), bytes.subarray(20)]);
  return Readable.from(imagesIn(chunks, { size, least: size, colourSpace: '' })).toArray();
};

describe('YUV4MPEG2 reader', () => {
  test('a mutated stream is refused, or gives one result', () =>
    checkMutations([stream], read, { Refusal: UnusableSource }));
});
