/**
 * Lockstep's own kernels, before NVIDIA's compilers. test/native/replicas.test.ts has their
 * numbers.
 */
import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { kernelsPtx } from '../../../packages/tensorflow/src/backends/accelerator/kernels.ptx.ts';
import { storeDirectory } from '../../../packages/tensorflow/src/store/store-directory.ts';
import { root, temporaryDirectory } from '../../e2e/harness.ts';
import { withoutCuda } from './stand-in.ts';

/** Rejects, with what the program printed, unless it ends with 0. */
const succeeds = (command: string, ...args: string[]) =>
  promisify(execFile)(command, args, { timeout: 300_000 });

test(
  'the committed PTX is what its source compiles to; if not: npm run ptx',
  { skip: withoutCuda },
  async () => {
    await succeeds(process.execPath, join(root, 'scripts/ptx.mjs'), '--check');
  },
);

test(
  "NVIDIA's assembler takes it without a warning, for every generation of GPUs",
  { skip: withoutCuda },
  async (t) => {
    const file = join(await temporaryDirectory(t), 'kernels.ptx');
    await writeFile(file, kernelsPtx);
    const ptxas = join(storeDirectory(), 'cuda/nvidia/cuda_nvcc/bin/ptxas');
    for (const generation of [60, 70, 75, 80, 89, 90, 100, 120])
      await succeeds(
        ptxas,
        `--gpu-name=sm_${generation}`,
        '--warning-as-error',
        file,
        '-o',
        `${file}.cubin`,
      );
  },
);
