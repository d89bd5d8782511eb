/** The stand-in for the driver by itself, called as Lockstep calls the real one. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { bundledFile } from '../../support/bundled-program.ts';
import { launch, root, temporaryDirectory } from '../../support/harness.ts';
import { assertPassesOnStandIn } from './run-test-file.ts';
import { type Machine, standIn, withoutDriver } from './stand-in.ts';

const ownMachine = { driverOnly: true, computes: true };

/** Runs probe.ts with these instructions, and returns its exit code and what it has printed. */
async function probe(t: TestContext, body: string, differences: Partial<Machine> = {}) {
  const machine = await standIn(await temporaryDirectory(t), { ...ownMachine, ...differences });
  const file = await bundledFile(join(root, 'test/gpu/stand-in/probe.ts'));
  const program = launch(t, [process.execPath, ...file, body], machine);
  return { code: (await program.exited).code, output: program.output() };
}

/**
 * The first product has 24 digits, and lies just below 2^-126. The second rounds up to that. The
 * third has an error that only a fused instruction keeps.
 */
const edgesOfArithmetic = `
  mul.rn.ftz.f32 %r0, 0f00ffffff, 0f3f000000;
  fma.rn.ftz.f32 %r1, 0f00800001, 0f3f7ffffe, 0f00000000;
  fma.rn.ftz.f32 %r2, 0f3f800001, 0f3f800001, 0fbf800002;
  div.rn.ftz.f32 %r3, 0f01000000, 0f40000000;
  st.global.v4.b32 [%out], {%r0, %r1, %r2, %r3};`;
const least = 0x800000;
const roundingError = 0x28800000;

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

  test('it interprets the instructions of generated kernels', (t) =>
    assertPassesOnStandIn(t, 'test/gpu/stand-in/instructions.ts', ownMachine));

  for (const [differences, words] of [
    [{ underflow: 'after-rounding' }, [0, least, roundingError, least]],
    [{ underflow: 'after-denormal-rounding' }, [least, least, roundingError, least]],
    [{ underflow: 'before-rounding' }, [0, 0, roundingError, least]],
    [{ hasUnfusedFma: true }, [0, least, 0, least]],
  ] as const)
    test(`a card with ${JSON.stringify(differences)} computes in its own way`, async (t) => {
      const { output } = await probe(t, edgesOfArithmetic, differences);
      assert.deepEqual(JSON.parse(output), words);
    });

  const quadruple = '{%r0, %r1, %r2, %r3}';
  for (const [body, sentence] of [
    [`ld.global.v4.b32 ${quadruple}, [%in];`, /neither the GPU's nor pinned/],
    ['st.global.v2.b32 [%out+4], {0, 0};', /misaligned/],
    ['ld.shared.b32 %r0, [tiles+32];', /shared memory that its block does not have/],
    ['cp.async.ca.shared.global [tiles+4], [%in], 8;', /misaligned/],
    ['cp.async.ca.shared.global [tiles], [%in+4], 8;', /misaligned/],
    ['cp.async.cg.shared.global [tiles], [%in], 16;', /neither the GPU's nor pinned/],
    [
      `mma.sync.aligned.m16n8k8.row.col.f32.tf32.tf32.f32 ${quadruple}, ${quadruple}, {%r0, %r1}, ${quadruple};`,
      /a part of a warp/,
    ],
  ] as const)
    test(`the process ends at ${body}`, async (t) => {
      const { code, output } = await probe(t, body);
      assert.notEqual(code, 0);
      assert.match(output, sentence);
    });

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
