/** The stand-in's nvidia-smi: a script for sh, which can be slow, misplaced, or fail for some GPUs. */
import { mkdir, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

export interface NvidiaSmi {
  /** `beside-driver`: in a folder of LD_LIBRARY_PATH, as in WSL 2. Default: `path`. */
  readonly location?: 'path' | 'beside-driver' | 'missing';
  /** How long each answer takes, until `nvidia-smi -pm 1` turns on persistence mode. */
  readonly delaySeconds?: number;
  /** The indices of the GPUs that have fallen off the bus. */
  readonly lostGpus?: readonly number[];
  /** The exit code of an answer that lacks a lost GPU. Default: 255. */
  readonly lostExitCode?: number;
  /** Whether a lost GPU fails each query that does not name another GPU with `--id`. */
  readonly failsWholeQueries?: boolean;
}

/** The fields of a `Machine` that its nvidia-smi reports. */
interface ReportedMachine {
  readonly gpus: number;
  readonly name: string;
  readonly computeCapability: string;
  readonly driver: string;
  readonly memoryMebibytes: number;
  readonly busyGpus: readonly number[];
  readonly nvidiaSmi?: NvidiaSmi;
}

export const gpuUuid = (index: number): string =>
  `GPU-00000000-0000-0000-0000-${String(index).padStart(12, '0')}`;

/** The folder of a machine that belongs in LD_LIBRARY_PATH. `directory` itself belongs in PATH. */
export const driverFolder = (directory: string): string => join(directory, 'driver');

/** Writes the machine's nvidia-smi. A second call changes it for programs that run already. */
export async function writeNvidiaSmi(directory: string, machine: ReportedMachine): Promise<void> {
  const { location = 'path' } = machine.nvidiaSmi ?? {};
  if (location === 'missing') return;
  const folder = location === 'path' ? directory : driverFolder(directory);
  await mkdir(folder, { recursive: true });
  const file = join(folder, 'nvidia-smi');
  await writeFile(`${file}.new`, composeScript(directory, machine), { mode: 0o755 });
  await rename(`${file}.new`, file);
}

function composeScript(directory: string, machine: ReportedMachine): string {
  const { name, computeCapability, driver, memoryMebibytes, busyGpus } = machine;
  const {
    delaySeconds = 0,
    lostGpus = [],
    lostExitCode = 255,
    failsWholeQueries = false,
  } = machine.nvidiaSmi ?? {};
  const fail = (index: number): string =>
    `echo 'Unable to determine the device handle for gpu 0000:0${index + 1}:00.0: Unknown Error'; code=${lostExitCode}`;
  const answers = Array.from({ length: machine.gpus }, (_, index) => {
    const uuid = gpuUuid(index);
    const used = busyGpus.includes(index) ? memoryMebibytes - 9 : 0;
    const healthy = `case $1 in
    -L) echo 'GPU ${index}: ${name} (UUID: ${uuid})' ;;
    --query-gpu=uuid,name,driver_version*) echo '${uuid}, ${name}, ${driver}, ${memoryMebibytes}, Disabled, ${computeCapability}' ;;
    --query-gpu=uuid,memory.free,memory.used,memory.total,utilization.gpu,compute_mode) echo '${uuid}, ${memoryMebibytes - used}, ${used}, ${memoryMebibytes}, 0, Default' ;;
    --query-compute-apps=gpu_uuid,used_memory,process_name) ${used > 0 ? `echo '${uuid}, ${used}, python'` : ':'} ;;
    --query-gpu=index,uuid,name,utilization.gpu,memory.used,memory.total,temperature.gpu) echo '${index}, ${uuid}, ${name}, 50, ${used}, ${memoryMebibytes}, ${60 + index}' ;;
  esac`;
    return `if [ -z "$3" ] || [ "$3" = --id=${uuid} ]; then
  ${lostGpus.includes(index) ? fail(index) : healthy}
fi`;
  });
  const persistent = `'${join(directory, 'persistence-mode')}'`;
  return `#!/bin/sh
if [ "$*" = '-pm 1' ]; then : > ${persistent}; exit; fi
code=0 tenths=${Math.round(10 * delaySeconds)}
while [ $((tenths -= 1)) -ge 0 ] && [ -e "$0" ] && [ ! -e ${persistent} ]; do LD_PRELOAD= /bin/sleep 0.1; done
${failsWholeQueries ? `if [ $# = 2 ]; then ${fail(lostGpus[0]!)}; exit $code; fi` : ''}
${answers.join('\n')}
exit $code
`;
}
