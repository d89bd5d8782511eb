/** The stand-in for the driver by itself, called as Lockstep calls the real one. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { launch, temporaryDirectory } from '../../support/harness.ts';
import { assertPassesOnStandIn } from './run-test-file.ts';
import { standIn, withoutDriver } from './stand-in.ts';

describe('the stand-in for the driver alone', { skip: withoutDriver }, () => {
  for (const computes of [true, false])
    test(`one that ${computes ? 'computes' : 'counts'} answers and refuses calls as the driver does`, (t) =>
      assertPassesOnStandIn(t, 'test/gpu/stand-in/driver-calls.ts', {
        driverOnly: true,
        computes,
        computeCapability: '8.6',
        driver: '555.42',
        multiprocessors: 16,
        memoryMebibytes: 64,
      }));

  test('programs get no preloaded library, and see no TensorFlow', async (t) => {
    const directory = await temporaryDirectory(t);
    const machine = await standIn(directory, { driverOnly: true });
    assert.equal(machine['LD_PRELOAD'], undefined);
    assert.ok(machine['LOCKSTEP_NATIVE_DIR']!.startsWith(directory));
    const script = "require('koffi').load('libcuda.so.1').func('int cublasCreate_v2()')";
    const program = launch(t, [process.execPath, '--eval', script], machine);
    assert.notEqual((await program.exited).code, 0);
    assert.match(program.output(), /Cannot find function/);
  });
});
