/**
 * `npm run stand-in -- [--computes] [--driver-only] [--seed N] [--gpus N]
 * [--compute-capability 8.0] [--memory-mebibytes 40960] [--driver 575.57]
 * [--nvidia-smi '{"lostGpus":[1]}'] [--machine '{"broken":"cudnn"}'] -- COMMAND...`: runs a command
 * on GPUs that are not there. `--machine` takes any fields of a `Machine`. Without TensorFlow for
 * CUDA, `--driver-only` is the default.
 */
import { spawnSync } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { LockstepError, runProgram } from '@lockstep/shared';
import type { NvidiaSmi } from './nvidia-smi.ts';
import { type Machine, oneA100, standIn, withoutCuda, withoutDriver } from './stand-in.ts';

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      'nvidia-smi': { type: 'string', default: '{}' },
      machine: { type: 'string', default: '{}' },
      computes: { type: 'boolean', default: false },
      'driver-only': { type: 'boolean', default: withoutCuda !== false },
      seed: { type: 'string', default: String(oneA100.seed) },
      gpus: { type: 'string', default: String(oneA100.gpus) },
      'compute-capability': { type: 'string', default: oneA100.computeCapability },
      'memory-mebibytes': { type: 'string', default: String(oneA100.memoryMebibytes) },
      driver: { type: 'string', default: oneA100.driver },
    },
  });
  const [command, ...args] = positionals;
  if (command === undefined)
    throw new LockstepError(
      'usage',
      'Name a command: npm run stand-in -- --gpus 4 -- coordinator doctor',
    );
  if (withoutDriver !== false)
    throw new LockstepError('backend-unavailable', `There is ${withoutDriver}.`);
  const directory = await mkdtemp(join(tmpdir(), 'lockstep-stand-in-'));
  try {
    const machine = {
      nvidiaSmi: JSON.parse(values['nvidia-smi']) as NvidiaSmi,
      gpus: Number(values.gpus),
      computeCapability: values['compute-capability'],
      driver: values.driver,
      memoryMebibytes: Number(values['memory-mebibytes']),
      computes: values.computes,
      driverOnly: values['driver-only'],
      seed: Number(values.seed),
      ...(JSON.parse(values.machine) as Partial<Machine>),
    };
    const env = {
      ...process.env,
      ...(await standIn(directory, machine)),
    };
    const { status, error } = spawnSync(command, args, { env, stdio: 'inherit' });
    if (error !== undefined)
      throw new LockstepError('usage', `${command} could not be started: ${error.message}.`);
    return status ?? 1;
  } finally {
    await rm(directory, { recursive: true });
  }
}

process.exitCode = await runProgram('stand-in', main);
