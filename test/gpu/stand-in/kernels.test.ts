/**
 * Lockstep's own kernels, before NVIDIA's compilers. replicas.ts has their
 * numbers.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { promisify } from 'node:util';
import { defineUpdate } from '@lockstep/shared';
import { kernelsPtx } from '../../../packages/tensorflow/src/cuda/kernels.ptx.ts';
import { writeSweepPtx } from '../../../packages/tensorflow/src/cuda/sweep-ptx.ts';
import { storeDirectory } from '../../../packages/tensorflow/src/native/store/store-directory.ts';
import { launch, root, temporaryDirectory } from '../../support/harness.ts';
import { standIn, withoutCuda } from './stand-in.ts';

/** Rejects, with what the program printed, unless it ends with 0. */
const succeeds = (command: string, ...args: string[]) =>
  promisify(execFile)(command, args, { timeout: 300_000 });

/** Returns JavaScript that launches one thread of a kernel with these instructions. */
const launching = (instructions: string): string => `
  const [context, module, kernel] = [[null], [null], [null]];
  call('cuDevicePrimaryCtxRetain(_Out_ void **, int)', context, 0);
  call('cuCtxSetCurrent(void *)', context[0]);
  call('cuModuleLoadData(_Out_ void **, str)', module, '.version 7.0\\n.target sm_60\\n.entry odd() { .reg .b64 r; ${instructions} }');
  call('cuModuleGetFunction(_Out_ void **, void *, str)', kernel, module[0], 'odd');
  call('cuLaunchKernel(void *, int, int, int, int, int, int, int, void *, void *)', kernel[0], 1, 1, 1, 1, 1, 1, 0, null, null);
  call('cuCtxSynchronize()');`;

describe('CUDA kernels', () => {
  test('the committed PTX is up to date (npm run ptx)', { skip: withoutCuda }, async () => {
    await succeeds(process.execPath, join(root, 'scripts/ptx.mjs'), '--check');
  });

  test(
    'the PTX assembles without warnings for every GPU generation',
    { skip: withoutCuda },
    async (t) => {
      const file = join(await temporaryDirectory(t), 'kernels.ptx');
      const constants = Array<number>(10).fill(0.5);
      const adam = { kernel: 'adam', constants, limit: 1, averageShare: 0.1 } as const;
      const { sweep } = defineUpdate(adam, 5, { omitsOnes: false });
      const ptxas = join(storeDirectory(), 'cuda/nvidia/cuda_nvcc/bin/ptxas');
      for (const ptx of [kernelsPtx, writeSweepPtx(sweep)]) {
        await writeFile(file, ptx);
        for (const generation of [60, 70, 75, 80, 89, 90, 100, 120])
          await succeeds(
            ptxas,
            `--gpu-name=sm_${generation}`,
            '--warning-as-error',
            file,
            '-o',
            `${file}.cubin`,
          );
      }
    },
  );

  for (const [script, sentence] of [
    ["call('cuMemcpyPeerAsync()')", /does not know the function cuMemcpyPeerAsync/],
    [launching('szext.wrap.u32 r, 1, 2;'), /does not know .*szext\.wrap\.u32 in odd/],
    [
      launching('ld.global.L1::evict_last.u32 r, [r];'),
      /does not know the modifier L1::evict_last/,
    ],
    [launching('st.global.u32 [4096], 1;'), /odd uses memory that is neither the GPU's nor pinned/],
  ] as const)
    test(
      `the simulated GPU aborts on driver misuse: ${sentence}`,
      { skip: withoutCuda },
      async (t) => {
        const machine = await standIn(await temporaryDirectory(t), { computes: true });
        const driver = `const driver = require('koffi').load('libcuda.so.1');
      const call = (prototype, ...given) => driver.func('int ' + prototype)(...given);`;
        const program = launch(t, [process.execPath, '--eval', driver + script], machine);
        assert.notEqual((await program.exited).code, 0);
        assert.match(program.output(), sentence);
      },
    );
});
