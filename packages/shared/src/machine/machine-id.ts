import { readFile } from 'node:fs/promises';
import { hostname } from 'node:os';

/**
 * Tells this machine from others. On Linux that is the kernel's boot id, which the containers of a
 * machine share, and elsewhere the host name.
 */
export async function readMachineId(): Promise<string> {
  const bootId = await readFile('/proc/sys/kernel/random/boot_id', 'utf8').catch(() => '');
  return bootId.trim() || hostname();
}
