/**
 * WSL 2 as public reports describe it, after somebody has also installed NVIDIA's driver for Linux.
 * That driver's nvidia-smi and libcuda come first, and find no GPU. Those of Windows lie together in
 * a folder that is not on the PATH. Only root could give that folder its real path, /usr/lib/wsl/lib,
 * so it is a later entry of LD_LIBRARY_PATH.
 */
import { execFileSync } from 'node:child_process';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ownLibrary } from './build.ts';
import { driverFolder } from './nvidia-smi.ts';

/** Reports name limits of 500 MB to 1 GB for pinned memory. The desktop holds some of the GPU's. */
export const wslMachine = {
  nvidiaSmi: { location: 'beside-driver' },
  pinnedMebibytes: 500,
  pinsReadOnly: false,
  takenMebibytes: 900,
} as const;

const failingDriver = `
  int cuInit(unsigned flags) { return 100; }
  int cuGetErrorName(int error, const char **name) { *name = "CUDA_ERROR_NO_DEVICE"; return 0; }`;
const failingNvidiaSmi = `#!/bin/sh
echo "NVIDIA-SMI has failed because it couldn't communicate with the NVIDIA driver."
exit 9
`;

async function compileDriver(folder: string, source: string, ...flags: string[]): Promise<void> {
  await mkdir(folder, { recursive: true });
  const output = [
    '-shared',
    '-fPIC',
    '-Wl,-soname,libcuda.so.1',
    '-o',
    join(folder, 'libcuda.so.1'),
  ];
  execFileSync('cc', [...output, '-x', 'c', '-', ...flags], { input: source, timeout: 120_000 });
}

/** Writes both drivers. Returns their folders, for LD_LIBRARY_PATH. `built`: the stand-in's folder. */
export async function layOutWsl(directory: string, built: string): Promise<string[]> {
  const forLinux = join(directory, 'driver-for-linux');
  const forWindows = driverFolder(directory);
  await writeFile(join(directory, 'nvidia-smi'), failingNvidiaSmi, { mode: 0o755 });
  await compileDriver(forLinux, failingDriver);
  // An empty library with the driver's name, through which the stand-in's functions are found.
  await compileDriver(forWindows, '', '-Wl,--no-as-needed', `-L${built}`, `-l:${ownLibrary}`);
  return [forLinux, forWindows];
}
