/**
 * Chooses the CPU core that each spawned worker is bound to. Linux tends to put two workers that
 * are woken together onto one core while another idles: with a worker for each of two cores,
 * binding made a small GAN 1.04 to 1.25 times as fast. Workers are bound only if they fill the
 * cores evenly: on larger machines, two runs would crowd onto the same cores. GPU workers are never
 * bound, since their libraries use many threads.
 */
import { execFile } from 'node:child_process';
import { parseCores, system } from '@lockstep/shared';

/**
 * The CPU core to bind each worker to; none if `workers` do not fill the cores evenly, or `taskset`
 * does not run here.
 */
export async function coresFor(workers: number): Promise<readonly number[]> {
  if (!system.isLinux) return [];
  // The cores that this process may use: the machine's, or fewer under Slurm, Docker or taskset.
  const output = await new Promise<string>((resolve) => {
    execFile(
      'taskset',
      ['-c', '-p', String(process.pid)],
      { timeout: 10_000, killSignal: 'SIGKILL' },
      (error, stdout) => resolve(error === null ? stdout : ''),
    );
  });
  const list = /: ([\d,-]+)\s*$/.exec(output)?.[1];
  return list === undefined ? [] : shareOut(workers, parseCores(list));
}

/** Gives each worker a CPU core, and each core as many workers; none if that is impossible. */
export function shareOut(workers: number, cores: readonly number[]): readonly number[] {
  if (cores.length === 0 || workers % cores.length !== 0) return [];
  return Array.from({ length: workers }, (_, index) => cores[index % cores.length]!);
}
