/**
 * The packets of an Ogg file (RFC 3533). A page has up to 255 segments, and one of fewer than 255
 * bytes ends a packet.
 */
import type { Remark } from '../../medium.ts';
import { damaged, type OpenFile } from './audio.ts';

const headerBytes = 27;
/**
 * Longer packets are cut to this many segments. No packet of sound is as long, but tags with a
 * cover are.
 */
const mostSegments = 256;

/** Ends at the first page that is damaged. */
export function* oggPackets(file: OpenFile, start: number, remark: Remark): Generator<Buffer> {
  let segments: Buffer[] = [];
  for (let position = start; position < file.size;) {
    const header = file.read(position, headerBytes + 255);
    const count = header[headerBytes - 1] ?? 0;
    const sizes = header.subarray(headerBytes, headerBytes + count);
    const bodyAt = position + headerBytes + count;
    const length = sizes.reduce((sum, size) => sum + size, 0);
    if (header.toString('latin1', 0, 4) !== 'OggS' || bodyAt + length > file.size)
      return remark(damaged);
    let body = file.read(bodyAt, length);
    for (const size of sizes) {
      if (segments.length < mostSegments) segments.push(body.subarray(0, size));
      body = body.subarray(size);
      if (size === 255) continue;
      yield Buffer.concat(segments);
      segments = [];
    }
    position = bodyAt + length;
  }
}
