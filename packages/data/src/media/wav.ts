/** Writes WAV files: one channel of 16 bits, which every player and browser reads. */

const headerBytes = 44;

/**
 * `samples` go from -1 to 1. Those beyond are clipped, and NaN is silence. `rate`: samples per
 * second.
 */
export function encodeWav(samples: Float32Array, rate: number): Uint8Array {
  const bytes = new Uint8Array(headerBytes + 2 * samples.length);
  const view = new DataView(bytes.buffer);
  const text = (at: number, letters: string): void =>
    bytes.set(new TextEncoder().encode(letters), at);
  text(0, 'RIFF');
  view.setUint32(4, bytes.length - 8, true);
  text(8, 'WAVEfmt ');
  view.setUint32(16, 16, true); // bytes of this chunk
  view.setUint16(20, 1, true); // PCM
  view.setUint16(22, 1, true); // channels
  view.setUint32(24, rate, true);
  view.setUint32(28, 2 * rate, true); // bytes per second
  view.setUint16(32, 2, true); // bytes per frame
  view.setUint16(34, 16, true); // bits per sample
  text(36, 'data');
  view.setUint32(40, 2 * samples.length, true);
  for (let index = 0; index < samples.length; index += 1)
    view.setInt16(
      headerBytes + 2 * index,
      Math.round(32_767 * Math.max(-1, Math.min(1, samples[index]!))),
      true,
    );
  return bytes;
}
