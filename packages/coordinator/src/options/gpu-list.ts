import { LockstepError } from '@lockstep/shared';

/** GPUs by their numbers in nvidia-smi or their UUIDs, or `auto` for those that are free. */
export type GpuList = 'auto' | readonly (number | string)[];

/** Checks `--gpus`: `2,3` on a command line, `[2, 3]` in a program or a file. */
export function gpuList(flag: string, value: unknown): GpuList {
  if (value === 'auto') return value;
  // One number alone is refused outside a command line: elsewhere it is a count.
  const entries: unknown[] =
    typeof value === 'string' ? value.split(',') : Array.isArray(value) ? value : [];
  const words = entries.map((each) => String(each).trim());
  if (words.length > 0 && words.every((word) => /^(\d{1,3}|(GPU|MIG)-[\w/-]+)$/.test(word)))
    return words.map((word) => (/^\d/.test(word) ? Number(word) : word));
  throw new LockstepError(
    'usage',
    `${flag} takes a list of GPUs by their numbers in nvidia-smi or their UUIDs, such as 2,3, or auto; not '${String(value)}'.`,
  );
}
