/** Runs the user's ffmpeg and ffprobe on one local file, with a deadline. */
import { spawn } from 'node:child_process';
import { resolve } from 'node:path';
import { LockstepError } from '@lockstep/shared';
import { InterruptedSource, type Remark, UnusableSource } from '../medium.ts';

/** How long a program may be silent. It has a frame to deliver several times a second. */
const defaultTimeoutMs = 60_000;
const mostComplaintLength = 1000;

/**
 * Containers that hold their own frames. Playlists are not among them: they name other files and
 * addresses, whatever their ending.
 */
const containers = 'mov,matroska,avi,ogg,mpeg,mpegts,mpegvideo,asf,flv,yuv4mpegpipe';

/**
 * The arguments that open a file. With `file:` before it, no name is taken for an address or an
 * option.
 */
export const inputOf = (path: string): string[] => [
  ...'-v error -protocol_whitelist file -format_whitelist'.split(' '),
  containers,
  '-i',
  `file:${resolve(path)}`,
];

/**
 * Yields what a program writes, and ends it when its reader stops. Throws `UnusableSource` if it
 * fails, `data-invalid` if it is missing.
 */
export async function* outputOf(
  program: string,
  args: readonly string[],
  remark: Remark,
  timeoutMs = defaultTimeoutMs,
): AsyncGenerator<Buffer> {
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'], windowsHide: true });
  const ended = new Promise<Error | number | null>(
    (done) => void child.once('error', done).once('close', done),
  );
  let complaints = '';
  let isLate = false;
  child.stderr
    .setEncoding('utf8')
    .on('data', (text: string) => (complaints = (complaints + text).slice(0, mostComplaintLength)));
  const deadline = setTimeout(() => (isLate = child.kill('SIGKILL')), timeoutMs);
  try {
    for await (const chunk of child.stdout) {
      yield chunk as Buffer;
      deadline.refresh();
    }
    const result = await ended;
    if (result instanceof Error) throw missing(program, result);
    if (isLate)
      throw new InterruptedSource(`${program} produced no output for ${timeoutMs / 1000} s`);
    if (result === null) throw new InterruptedSource(`${program} was ended by ${child.signalCode}`);
    if (result !== 0)
      throw new UnusableSource(
        `it is damaged, or not a video (${program}: ${firstOf(complaints) || 'no message'})`,
      );
    if (complaints !== '') remark('have damaged parts, according to ffmpeg');
  } finally {
    clearTimeout(deadline);
    child.kill('SIGKILL');
  }
}

/** The first message, without the part of the program that wrote it and its address in memory. */
const firstOf = (complaints: string): string =>
  complaints.split(/\r?\n/)[0]!.replace(/^(\[[^\]]*\] ?)+/, '');

function missing(program: string, cause: Error): LockstepError {
  const problem =
    (cause as NodeJS.ErrnoException).code === 'ENOENT'
      ? 'is not on the PATH'
      : `cannot be started (${cause.message})`;
  return new LockstepError(
    'data-invalid',
    `Video files are read by ffmpeg, and its program ${program} ${problem}. Install it (apt install ffmpeg, brew install ffmpeg, winget install ffmpeg), or give --data animated GIF, WebP or PNG files, which need no ffmpeg.`,
    { cause },
  );
}
