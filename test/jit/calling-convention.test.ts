/** Generated code on x64 keeps what Windows wants kept. The caller is generated too, so this runs on any system. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { targets } from '@lockstep/compiler';
import { frameHeader } from '../../packages/compiler/src/targets/assembler.ts';
import { createCode } from '../../packages/compiler/src/targets/code.ts';
import {
  createX64Encoder,
  rax,
  rbp,
  rbx,
  rcx,
  rdi,
  rsi,
  rsp,
} from '../../packages/compiler/src/targets/x64-encoder.ts';
import { mapCode } from '../../packages/tensorflow/src/jit/runtime/memory.ts';
import { findProcessors } from '../../packages/tensorflow/src/jit/runtime/processor.ts';

/** The non-volatile registers of Microsoft's convention. */
const general = Object.entries({ rbx, rbp, rsi, rdi, r12: 12, r13: 13, r14: 14, r15: 15 });
const vectors = Array.from({ length: 10 }, (_, index) => 6 + index);
const names = [...general.map(([name]) => name), ...vectors.map((each) => `xmm${each}`), 'mxcsr'];
/** Each register has 16 bytes in a set. */
const setBytes = 16 * names.length;
/** The bytes into one memory, of the registers before and after the call, and of what the plan needs. */
const [own, before, after, list, frame] = [0, 1, 2, 3, 4].map((index) => index * setBytes) as [
  number,
  number,
  number,
  number,
  number,
];
const pointerCount = 12;

for (const { calls, instructionSet } of process.arch === 'x64' ? findProcessors() : [])
  it(`a plan in ${instructionSet} keeps the registers that Windows wants kept`, () => {
    const code = createCode();
    const target = targets[instructionSet]('win32');
    const assembler = target.createAssembler(code);
    const { enter, leave } = assembler.writeControl();
    const kernel = code.position();
    assembler.kernel(pointerCount, () =>
      assembler.repeat(2, 0, () => {
        for (let to = 0; to <= target.registers; to += 1)
          assembler.instruction({ op: 'word', to, from: [], word: 0 });
      }),
    );

    const { scalar, vector, plain } = createX64Encoder(code);
    function transfer(direction: 'load' | 'store', start: number) {
      const at = (index: number) => ({ base: rax, bytes: start + 16 * index });
      general.forEach(([, register], index) => scalar(direction, 64, register, at(index)));
      const name = direction === 'load' ? 'vmovups' : 'vmovupsStore';
      vectors.forEach((each, index) => vector(name, 128, each, 0, at(general.length + index)));
      scalar(direction === 'load' ? 'ldmxcsr' : 'stmxcsr', 32, 0, at(names.length - 1));
    }
    const caller = code.position();
    // The memory's address waits above the 32 bytes that belong to the function that is called.
    const saved = { base: rsp, bytes: 32 };
    scalar('addImmediate', 64, 0, rsp, -40);
    scalar('load', 64, rax, process.platform === 'win32' ? rcx : rdi);
    scalar('store', 64, rax, saved);
    transfer('store', own);
    transfer('load', before);
    scalar('lea', 64, rcx, { base: rax, bytes: frame });
    scalar('call', 32, 0, { base: rax, bytes: frame - 8 });
    scalar('load', 64, rax, saved);
    transfer('store', after);
    transfer('load', own);
    scalar('addImmediate', 64, 0, rsp, 40);
    plain('ret');

    const mapping = mapCode(calls, code.bytes())!;
    const memory = new BigUint64Array(new ArrayBuffer(frame + frameHeader.bytes));
    const address = calls.addressOf(memory);
    const write = (bytes: number, value: number) => (memory[bytes / 8] = BigInt(value));
    for (const [index, name] of names.entries()) {
      // Rounding towards zero, with all exceptions masked.
      write(before + 16 * index, name === 'mxcsr' ? 0x7f_80 : 2 ** 40 + index);
      if (name.startsWith('xmm')) write(before + 16 * index + 8, 2 ** 50 + index);
    }
    write(list, mapping.address + kernel);
    write(list + 8 * (1 + pointerCount), mapping.address + leave);
    write(frame - 8, mapping.address + enter);
    write(frame + frameHeader.firstCall, address + list);
    calls.functionAt(mapping.address + caller)(address);
    mapping.release();

    const valuesAt = (start: number) =>
      names.map(
        (name, index) =>
          `${name} ${memory
            .subarray(start / 8 + 2 * index)
            .subarray(0, 2)
            .join()}`,
      );
    assert.deepEqual(valuesAt(after), valuesAt(before));
  });
