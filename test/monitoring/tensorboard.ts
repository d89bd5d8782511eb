/** A real TensorBoard (PyPI) that reads a run's event files. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import { pythonPrograms } from '../support/python.ts';

const run = promisify(execFile);

/**
 * What TensorBoard reads from a directory: of scalars [step, value], of images [step, width,
 * height, base64].
 */
export interface Read {
  readonly scalars: Readonly<Record<string, readonly (readonly [number, number])[]>>;
  readonly images: Readonly<Record<string, readonly (readonly [number, number, number, string])[]>>;
}

const script = `
import base64, json, sys
from tensorboard.backend.event_processing.event_accumulator import EventAccumulator
events = EventAccumulator(sys.argv[1], size_guidance={'scalars': 0, 'images': 0})
events.Reload()
tags = events.Tags()
print(json.dumps({
    'scalars': {tag: [[e.step, e.value] for e in events.Scalars(tag)] for tag in tags['scalars']},
    'images': {tag: [[e.step, e.width, e.height, base64.b64encode(e.encoded_image_string).decode()] for e in events.Images(tag)] for tag in tags['images']},
}))
`;

/**
 * Installs TensorBoard and returns a function that reads a directory with it. Undefined where that
 * cannot be done: the test is skipped.
 */
export async function tensorBoard(
  t: TestContext,
): Promise<((directory: string) => Promise<Read>) | undefined> {
  const programs = await pythonPrograms(t, 'tensorboard');
  if (programs === undefined) return undefined;
  return async (directory) => {
    const { stdout } = await run(join(programs, 'python'), ['-c', script, directory], {
      maxBuffer: 64 * 1024 * 1024,
    });
    return JSON.parse(stdout) as Read;
  };
}
