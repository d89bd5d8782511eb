import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { joinRows, sha256 } from '@lockstep/shared';
import { checkMutations } from '../../../../../../test/support/mutations.ts';
import { listedFile } from '../../../common/file-list.ts';
import { UnusableSource } from '../../medium.ts';
import { all, differenceOf, tone } from '../testing.ts';
import { damaged } from './audio.ts';
import { decodeSound } from './decode.ts';

const fixtures = fileURLToPath(
  new URL('../../../../../../test/fixtures/data/sounds', import.meta.url),
);
const fixture = (name: string): Buffer => readFileSync(join(fixtures, name));
const folder = mkdtempSync(join(tmpdir(), 'lockstep-sounds-'));
after(() => rmSync(folder, { recursive: true }));

/** The file has a name that says nothing. */
async function decoded(...parts: (Uint8Array | string)[]) {
  const path = join(folder, 'sound');
  const remarks = new Set<string>();
  writeFileSync(path, Buffer.concat(parts.map((part) => Buffer.from(part))));
  const audio = await all(decodeSound(listedFile('sound', path), (remark) => remarks.add(remark)));
  const channels = audio[0]!.channels.map((_, channel) =>
    joinRows(audio.map((each) => each.channels[channel]!)),
  );
  return { channels, rate: audio[0]!.rate, remarks: [...remarks] };
}

const refused = (decoding: Promise<unknown>, problem: RegExp): Promise<void> =>
  assert.rejects(
    decoding,
    (error) => error instanceof UnusableSource && problem.test(error.message),
  );

function patched(bytes: Buffer, change: (copy: Buffer) => unknown): Buffer {
  const copy = Buffer.from(bytes);
  change(copy);
  return copy;
}

/**
 * The rate of each file, its samples, and the error that its encoding allows. Opus fills up its
 * last packet.
 */
const files: Readonly<Record<string, readonly [rate: number, length: number, error: number]>> = {
  'u8.wav': [8000, 40, 0.006],
  's16le.wav': [8000, 40, 2e-5],
  's24le.wav': [8000, 40, 1e-7],
  's32le.wav': [8000, 40, 1e-7],
  'f32le.wav': [8000, 40, 1e-7],
  'f64le.wav': [8000, 40, 1e-7],
  'alaw.wav': [8000, 40, 0.008],
  'mulaw.wav': [8000, 40, 0.008],
  'rf64.wav': [8000, 40, 2e-5],
  'piped.wav': [8000, 40, 2e-5],
  'tones.flac': [11_025, 2205, 2e-5],
  'one-frame.flac': [96_000, 96, 1e-7],
  'flac.oga': [8000, 800, 2e-5],
  'tones.mp3': [44_100, 8820, 0.03],
  'tones.ogg': [22_050, 4410, 0.03],
  'tones.opus': [48_000, 10_248, 0.03],
};

describe('audio decoders', () => {
  for (const [name, [rate, length, error]] of Object.entries(files))
    test(`decodes both test tones from ffmpeg's ${name}`, async () => {
      const found = await decoded(fixture(name));
      assert.deepEqual(
        [found.rate, found.channels.map((each) => each.length), found.remarks],
        [rate, [length, length], []],
      );
      for (const [channel, hertz] of [440, 1000].entries()) {
        const difference = differenceOf(found.channels[channel]!, tone(hertz, 0.2, rate));
        assert.ok(difference < error, `${hertz} Hz differs by ${difference}`);
      }
    });

  test('lossy formats decode to the same bits on every system', async () => {
    const hashes: string[] = [];
    for (const name of ['tones.mp3', 'tones.ogg', 'tones.opus'])
      hashes.push(
        sha256(new Uint8Array(joinRows((await decoded(fixture(name))).channels).buffer)).slice(
          0,
          16,
        ),
      );
    assert.deepEqual(hashes, ['253fe9e95cb0a92b', 'db17a6df2c4836fd', 'e3dfa07b42b0ce46']);
  });

  test('ignores metadata tags before and after the audio', async () => {
    const id3v2 = Buffer.concat([
      Buffer.from('ID3\x03\0\0\0\0\x02\0'),
      Buffer.alloc(256, 0xff),
      Buffer.alloc(20),
    ]);
    const apeFooter = patched(Buffer.alloc(32), (bytes) => [
      bytes.write('APETAGEX'),
      bytes.writeUInt32LE(2032, 12),
    ]);
    for (const name of ['tones.flac', 'tones.mp3'])
      assert.deepEqual(
        await decoded(id3v2, fixture(name), 'x'.repeat(2000), apeFooter, 'TAG'.padEnd(128)),
        await decoded(fixture(name)),
      );
    const wav = fixture('s16le.wav');
    assert.deepEqual(
      await decoded(
        wav.subarray(0, 12),
        'odd \x03\0\0\0abc\0',
        wav.subarray(12),
        'LIST\x04\0\0\0INFO',
      ),
      await decoded(wav),
    );
  });

  test('reads Opus tags that span several pages', async () => {
    const opus = fixture('tones.opus');
    const second = opus.indexOf('OggS', 1);
    const page = [
      opus.subarray(second, second + 26),
      Buffer.alloc(256, 255),
      'OpusTags'.padEnd(255 * 255),
    ];
    assert.deepEqual(
      await decoded(opus.subarray(0, second), ...page, ...page, opus.subarray(second)),
      await decoded(opus),
    );
  });

  test('a big-endian WAV file is read', async () => {
    const header =
      '52494658 00000000 57415645 666d7420 00000010 0001 0001 00001f40 00005dc0 0003 0018 64617461 00000006';
    const { channels, rate } = await decoded(
      Buffer.from(`${header} 400000 ffffff`.replaceAll(' ', ''), 'hex'),
    );
    assert.deepEqual([rate, channels], [8000, [Float32Array.of(0.5, -(2 ** -23))]]);
  });

  test('reads a truncated file partially, with a warning', async () => {
    for (const name of ['s24le.wav', 'tones.flac']) {
      const whole = await decoded(fixture(name));
      const cut = await decoded(fixture(name).subarray(0, -100));
      assert.deepEqual(cut.remarks, [damaged]);
      assert.deepEqual(
        cut.channels[1],
        whole.channels[1]!.subarray(
          0,
          Math.min(cut.channels[1]!.length, whole.channels[1]!.length - 1),
        ),
      );
    }
  });

  test('says why a file is unusable', async () => {
    const wav = fixture('s16le.wav');
    const floats = fixture('f32le.wav');
    await refused(decoded(), /^it is empty$/);
    await refused(
      decoded('<html>Not found</html>'),
      /^it is not WAV, FLAC, MP3, Ogg Vorbis or Opus/,
    );
    await refused(decoded('version https://git-lfs.github.com/spec/v1\n'), /git lfs pull/);
    await refused(decoded(fixture('adpcm.wav')), /ADPCM \(format 2, 4 bits\); 'ffmpeg/);
    await refused(decoded(wav.subarray(0, 30)), /cut off before its samples/);
    await refused(
      decoded(wav.subarray(0, 12), Buffer.alloc(100_000)),
      /cut off before its samples/,
    );
    await refused(
      decoded(patched(wav, (bytes) => bytes.writeUInt32LE(0, 24))),
      /2 channels at 0 Hz/,
    );
    await refused(decoded(patched(wav, (bytes) => bytes.writeUInt16LE(0, 22))), /no channels/);
    await refused(
      decoded(patched(floats, (bytes) => bytes.writeFloatLE(NaN, bytes.length - 4))),
      /NaN/,
    );
    await refused(decoded(fixture('tones.flac').subarray(0, 100)), /FLAC data is damaged/);
    await refused(decoded(wav.subarray(0, wav.indexOf('data') + 8)), /no samples/);
    const huge = { name: 'huge.wav', path: join(folder, 'never opened'), size: 3e9, stamp: '' };
    await refused(all(decodeSound(huge, assert.fail)), /^it has 3 GB, and the limit is 2 GB/);
  });

  test('decodes or rejects a randomly corrupted file without printing', async (t) => {
    const printed = t.mock.method(console, 'error');
    const names = readdirSync(fixtures)
      .toSorted()
      .filter((name) => Object.hasOwn(files, name));
    await checkMutations(names.map(fixture), decoded, { Refusal: UnusableSource, runs: 240 });
    assert.equal(printed.mock.callCount(), 0);
  });
});
