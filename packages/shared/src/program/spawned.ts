import { errorCodes, type LockstepError } from './errors.ts';
import { messageParts, toReason } from './reason.ts';
import { z } from 'zod';

const failure = z.object({
  code: z.enum(errorCodes),
  reason: z.string().max(4000),
  parts: messageParts.optional(),
});
export type Failure = Readonly<z.infer<typeof failure>>;

/**
 * Reports a worker's last error to the coordinator that spawned it, if one did: the worker may fail
 * before it has sent a HELLO.
 */
export async function reportToParent(error: LockstepError): Promise<void> {
  if (!process.connected) return;
  const message: Failure = {
    ...toReason(error.structured),
    code: error.code,
    reason: error.message.slice(0, 4000),
  };
  await new Promise<void>((resolve) => process.send!(message, () => resolve()));
}

/** Reads a spawned worker's report of its last error; undefined for other messages. */
export function failureOf(message: unknown): Failure | undefined {
  return failure.safeParse(message).data;
}
