import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { crc32c, createEncoder, type Event } from './record.ts';
import { textOf } from './writer.ts';

describe('TensorBoard records', () => {
  test('the checksum is CRC-32C', () => {
    // The check value of the catalogue of CRCs, and the examples of RFC 3720, B.4.
    assert.equal(crc32c(Buffer.from('123456789')), 0xe3069283);
    assert.equal(crc32c(new Uint8Array(32)), 0x8a9136aa);
    assert.equal(crc32c(new Uint8Array(32).fill(0xff)), 0x62a8ab43);
  });

  test("match TensorBoard's own writer byte for byte", () => {
    // Written by RecordWriter and the messages of TensorBoard 2.21 and 2.22.
    const wall_time = 1.5;
    const scalars = [
      { tag: 'loss/generator', simple_value: 0.25 },
      { tag: 'b', simple_value: -3 },
    ];
    const image = {
      height: 2,
      width: 200,
      colorspace: 3,
      encoded_image_string: Buffer.from('\x89PNG', 'latin1'),
    };
    const events: Event[] = [
      { wall_time, file_version: 'brain.Event:2' },
      { wall_time, step: 300, session_log: { status: 1 } },
      { wall_time, step: 300, summary: { value: scalars } },
      { wall_time, step: 2 ** 31, summary: { value: [{ tag: 'grid', image }] } },
      { wall_time, step: 300, summary: { value: [textOf('texts', 'a\n\nb')] } },
    ];
    assert.deepEqual(
      events.map(createEncoder()).map((record) => record.toString('hex')),
      [
        '1800000000000000a37f4b2209000000000000f83f1a0d627261696e2e4576656e743a322a28646c',
        '100000000000000095fbfe1809000000000000f83f10ac023a020801713b788a',
        '2f000000000000006d5d1d5009000000000000f83f10ac022a210a150a0e6c6f73732f67656e657261746f72150000803e0a080a016215000040c0a331b1e1',
        '2800000000000000ff70164a09000000000000f83f1080808080082a170a150a0467726964220d080210c8011803220489504e47d1d884d4',
        '3700000000000000e7e8ca5909000000000000f83f10ac022a290a270a05746578747342140807421020202020610a202020200a20202020624a080a060a0474657874f6a01475',
      ],
    );
  });
});
