/** Files that initial weights are read from. Every error names the file. */
import { readFile, stat } from 'node:fs/promises';
import { dirname, isAbsolute, join, normalize } from 'node:path';
import { decodeSettings, explain, LockstepError, NestingError, parseJson } from '@lockstep/shared';
import type { z } from 'zod';

/** The largest JSON file that is read, larger than any topology in use. */
const maximumJsonBytes = 64 * 2 ** 20;

/** The path of a file that a model's file (`path`) names: in the same folder, or below it. */
export function besides(path: string, file: string): string {
  const plain = normalize(file);
  if (isAbsolute(plain) || plain.startsWith('..'))
    invalid(path, `it names the file ${file}, which is not in its folder: put it there`);
  return join(dirname(path), plain);
}

export async function readPlainFile(path: string, maximumBytes: number): Promise<Buffer> {
  const size = await sizeOf(path);
  if (size > maximumBytes)
    invalid(path, `it has ${size} bytes, which is over the limit for such a file`);
  return readFile(path).catch((error: Error) => unreadable(path, error));
}

/**
 * Reads a JSON file and checks it against a schema. `what`: the kind of file, as in 'TF.js layers
 * model'.
 */
export async function readJsonFile<T>(
  path: string,
  schema: z.ZodType<T>,
  what: string,
): Promise<T> {
  const text = decodeSettings(await readPlainFile(path, maximumJsonBytes), path, 'init-invalid');
  let value: unknown;
  try {
    value = parseJson(text);
  } catch (error) {
    invalid(
      path,
      error instanceof NestingError
        ? error.message
        : 'it is not JSON (truncated, or another kind of file)',
    );
  }
  const checked = schema.safeParse(value);
  return checked.success
    ? checked.data
    : invalid(path, `it is not a valid ${what}: ${explain(checked.error)}`);
}

/** The size of a file. Refuses anything but a plain file: a pipe could block for ever. */
export async function sizeOf(path: string): Promise<number> {
  const facts = await stat(path).catch((error: Error) => unreadable(path, error));
  return facts.isFile() ? facts.size : invalid(path, 'it is not a regular file');
}

export function unreadable(path: string, error: NodeJS.ErrnoException): never {
  if (error instanceof LockstepError) throw error;
  return invalid(
    path,
    `it cannot be read: ${error.code === 'ENOENT' ? 'there is no such file' : error.message}`,
  );
}

export function invalid(path: string, problem: string): never {
  throw new LockstepError('init-invalid', `--init-from: ${path} cannot be used: ${problem}.`);
}
