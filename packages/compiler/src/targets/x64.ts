/**
 * The targets for x86-64. rbp is the frame, rbx counts the innermost loop, rax names the present call
 * or is free, and the twelve other registers are a kernel's pointers.
 */
import { framePointer } from '../ir/kernel.ts';
import { usualTuning } from '../ir/machine.ts';
import {
  type Assembler,
  type CallingConvention,
  type Control,
  frameHeader,
  spinsBeforeYield,
  type Target,
  threadRecord,
} from './assembler.ts';
import { type Code, createCode } from './code.ts';
import {
  createX64Encoder,
  type Operand,
  rax,
  rbp,
  rbx,
  rcx,
  rdi,
  rdx,
  rsi,
  rsp,
  type X64Encoder,
} from './x64-encoder.ts';
import { type AddressOf, avx2, avx512, createVectorWriter } from './x64-vectors.ts';

export const pointers = [rcx, rdx, rsi, rdi, 8, 9, 10, 11, 12, 13, 14, 15];

export const at = (base: number, bytes = 0): Extract<Operand, { base: number }> => ({
  base,
  bytes,
});
const firstArgument = (convention: CallingConvention): number =>
  convention === 'win32' ? rcx : rdi;

export const addressOf: AddressOf = ({ pointer, offset, stride }, lane = 0) => {
  const bytes = 4 * (offset + lane * stride);
  return pointer === framePointer
    ? at(rbp, frameHeader.bytes + bytes)
    : at(pointers[pointer]!, bytes);
};

export const avx512Target = (convention: CallingConvention): Target => ({
  lanes: 16,
  registers: 31,
  ...usualTuning,
  // Processors with AVX-512 have a second cache of 1 MiB or more.
  cacheSize: 3 * 2 ** 16,
  hasBroadcastOperand: true,
  createAssembler: (code) => createAssembler(code, convention, avx512),
  writeThreadLoop: () => writeThreadLoop(convention),
});

export const avx2Target = (convention: CallingConvention): Target => ({
  lanes: 8,
  registers: 15,
  ...usualTuning,
  hasBroadcastOperand: false,
  createAssembler: (code) => createAssembler(code, convention, avx2),
  writeThreadLoop: () => writeThreadLoop(convention),
});

/** Goes on at the call behind the one in `present`, which has so many arguments. */
function goOn({ scalar }: X64Encoder, argumentCount: number, present = rax): void {
  scalar('lea', 64, rax, at(present, 8 * (1 + argumentCount)));
  scalar('jmp', 32, 0, at(rax));
}

function createAssembler(
  code: Code,
  convention: CallingConvention,
  variant: typeof avx2,
): Assembler {
  const encoder = createX64Encoder(code);
  const { scalar, jump } = encoder;
  return {
    writeControl: () => ({
      ...writeEntry(code, encoder, convention),
      ...writeBarrier(code, encoder),
    }),
    instruction: createVectorWriter(encoder, addressOf, variant),
    kernel(pointerCount, body) {
      scalar('store', 64, rax, at(rbp, frameHeader.firstCall));
      for (const [index, register] of pointers.slice(0, pointerCount).entries())
        scalar('load', 64, register, at(rax, 8 * (1 + index)));
      body();
      scalar('load', 64, rax, at(rbp, frameHeader.firstCall));
      goOn(encoder, pointerCount);
    },
    advance(pointer, bytes) {
      for (let left = bytes; left !== 0;) {
        const part = Math.max(-(2 ** 30), Math.min(2 ** 30, left));
        scalar('addImmediate', 64, 0, pointers[pointer]!, part);
        left -= part;
      }
    },
    repeat(count, level, body) {
      const counter = level === 0 ? rbx : at(rbp, frameHeader.counters + 4 * level);
      scalar('movImmediate', 32, 0, counter, count);
      const top = code.position();
      body();
      scalar('dec', 32, 0, counter);
      jump('ne', top);
    },
    lookUp({ operation, height, stride, pointers: { table, index, report } }, body) {
      const [saved, noted] = [at(rbp, frameHeader.savedPointer), pointers[report]!];
      scalar('movsxd', 64, rax, at(pointers[index]!));
      // As an unsigned number, a negative index is too large as well.
      scalar('cmpImmediate', 64, 0, rax, height);
      const inside = jump('b');
      const ends = operation === 'scatterAdd' ? [jump('l')] : [];
      scalar('cmpImmediate', 32, 0, at(noted), 0);
      ends.push(jump('ne'));
      scalar('movImmediate', 32, 0, at(noted), height);
      scalar('store', 32, rax, at(noted, 4));
      scalar('movImmediate', 32, 0, at(noted, 8), Number(operation === 'scatterAdd'));
      ends.push(jump('always'));
      inside();
      scalar('store', 64, pointers[table]!, saved);
      scalar('imul', 64, rax, rax, 4 * stride);
      scalar('add', 64, pointers[table]!, rax);
      body();
      scalar('load', 64, pointers[table]!, saved);
      for (const end of ends) end();
    },
    repeatable: (body) => body(),
  };
}

/** Control words that round to nearest, without exceptions. One flushes both operands and results. */
const [flushesDenormals, keepsDenormals] = [0x9f_c0, 0x1f_80];

/** Writes a function of C around a sweep, which finds the argument in rbp, or else around a list. */
export function writeEntry(
  code: Code,
  { scalar, vector, plain }: X64Encoder,
  convention: CallingConvention,
  writeSweep?: () => void,
): Pick<Control, 'enter' | 'leave'> {
  // The registers that Windows wants kept include those of other systems. Below them on the stack lie
  // 32 bytes for a function that is called, and the stack stays aligned to 16.
  const general = [rbx, rbp, rsi, rdi, 12, 13, 14, 15];
  const vectors = [6, 7, 8, 9, 10, 11, 12, 13, 14, 15];
  const [generalAt, vectorsAt, controlAt, stackBytes] = [32, 96, 256, 264];

  const enter = code.position();
  scalar('addImmediate', 64, 0, rsp, -stackBytes);
  general.forEach((each, index) => scalar('store', 64, each, at(rsp, generalAt + 8 * index)));
  vectors.forEach((each, index) =>
    vector('vmovupsStore', 128, each, 0, at(rsp, vectorsAt + 16 * index)),
  );
  scalar('stmxcsr', 32, 0, at(rsp, controlAt));
  scalar('movImmediate', 32, 0, at(rsp), writeSweep ? keepsDenormals : flushesDenormals);
  scalar('ldmxcsr', 32, 0, at(rsp));
  scalar('load', 64, rbp, firstArgument(convention));
  scalar('load', 64, rax, at(rbp, frameHeader.firstCall));
  if (writeSweep) writeSweep();
  else scalar('jmp', 32, 0, at(rax));

  const leave = code.position();
  plain('vzeroupper');
  scalar('ldmxcsr', 32, 0, at(rsp, controlAt));
  vectors.forEach((each, index) =>
    vector('vmovups', 128, each, 0, at(rsp, vectorsAt + 16 * index)),
  );
  general.forEach((each, index) => scalar('load', 64, each, at(rsp, generalAt + 8 * index)));
  scalar('addImmediate', 64, 0, rsp, stackBytes);
  plain('ret');
  return { enter, leave };
}

function writeBarrier(code: Code, encoder: X64Encoder): Omit<Control, 'enter' | 'leave'> {
  const { scalar, plain, jump } = encoder;

  const wait = code.position();
  scalar('load', 64, rbx, rax);
  const begin = code.position();
  scalar('movImmediate', 32, 0, rdx, spinsBeforeYield);
  const look = code.position();
  scalar('load', 64, rcx, at(rbx, 8));
  scalar('load', 32, rcx, at(rcx));
  scalar('cmp', 32, rcx, at(rbx, 16));
  const reached = jump('ae');
  plain('pause');
  scalar('dec', 32, 0, rdx);
  jump('ne', look);
  plain('vzeroupper');
  scalar('call', 32, 0, at(rbx, 24));
  jump('always', begin);
  reached();
  goOn(encoder, 3, rbx);

  const take = code.position();
  scalar('load', 64, rcx, at(rax, 8));
  // A look leaves the cache line of an empty queue shared.
  scalar('load', 32, rdx, at(rcx));
  scalar('cmp', 32, rdx, at(rax, 16));
  const empty = [jump('ae')];
  scalar('movImmediate', 32, 0, rdx, 1);
  plain('lock');
  scalar('xadd', 32, rdx, at(rcx));
  scalar('cmp', 32, rdx, at(rax, 16));
  empty.push(jump('ae'));
  scalar('store', 64, rax, at(rbp, frameHeader.lastTake));
  scalar('imul', 64, rdx, rdx, 8);
  scalar('add', 64, rdx, at(rax, 24));
  scalar('load', 64, rax, at(rdx));
  scalar('jmp', 32, 0, at(rax));
  for (const end of empty) end();
  goOn(encoder, 3);

  const resume = code.position();
  scalar('load', 64, rax, at(rbp, frameHeader.lastTake));
  scalar('jmp', 32, 0, at(rax));

  const signal = code.position();
  scalar('load', 64, rcx, at(rax, 8));
  plain('lock');
  scalar('inc', 32, 0, at(rcx));
  goOn(encoder, 1);
  return { wait, take, resume, signal };
}

function writeThreadLoop(convention: CallingConvention): Uint8Array {
  const code = createCode();
  const { scalar, jump } = createX64Encoder(code);
  const { wait, start, forever, entry, argument, post, end } = threadRecord;
  function call(callee: number, ...given: number[]): void {
    const registers = [firstArgument(convention), convention === 'win32' ? rdx : rsi];
    given.forEach((bytes, index) => scalar('load', 64, registers[index]!, at(rbx, bytes)));
    scalar('call', 32, 0, at(rbx, callee));
  }
  // Leaves 32 bytes for a function that is called, and aligns the stack to 16.
  scalar('addImmediate', 64, 0, rsp, -40);
  scalar('load', 64, rbx, firstArgument(convention));
  const top = code.position();
  call(wait, start, forever);
  scalar('cmpImmediate', 32, 0, rax, 0);
  jump('ne', top);
  call(entry, argument);
  call(post, end);
  jump('always', top);
  return code.bytes();
}

/**
 * The code of a function of C that runs on any x86-64, and fills an array of four int32 with what
 * `readFeatures` needs. The system's own list of features may be that of another processor, as under qemu.
 */
export function writeFeatureProbe(convention: CallingConvention): Uint8Array {
  const code = createCode();
  const { scalar, plain, jump } = createX64Encoder(code);
  const [words, saved] = [8, 9];
  const ask = (leaf: number, register: number, index: number): void => {
    scalar('movImmediate', 32, 0, rax, leaf);
    scalar('movImmediate', 32, 0, rcx, 0);
    plain('cpuid');
    scalar('store', 32, register, at(words, 4 * index));
  };
  scalar('load', 64, words, firstArgument(convention));
  scalar('load', 64, saved, rbx);
  ask(0, rax, 0);
  ask(7, rbx, 1);
  ask(1, rcx, 2);
  scalar('testImmediate', 32, 0, rcx, hasXgetbv);
  const without = jump('e');
  scalar('movImmediate', 32, 0, rcx, 0);
  plain('xgetbv');
  scalar('store', 32, rax, at(words, 12));
  without();
  scalar('load', 64, rbx, saved);
  plain('ret');
  return code.bytes();
}

const hasXgetbv = 1 << 27;

/** Says which targets the processor has, and whose registers the system saves. */
export function readFeatures(words: Int32Array): Readonly<Record<'avx2' | 'avx512', boolean>> {
  const [highestLeaf = 0, extended = 0, basic = 0, savedRegisters = 0] = words;
  const has = (word: number, bits: number): boolean => (word & bits) === bits;
  const [fma, avx, avx2Bit, avx512Bit] = [1 << 12, 1 << 28, 1 << 5, 1 << 16];
  const hasAvx2 =
    highestLeaf >= 7 &&
    has(basic, fma | avx) &&
    has(extended, avx2Bit) &&
    has(savedRegisters, 0x06);
  return {
    avx2: hasAvx2,
    avx512: hasAvx2 && has(extended, avx512Bit) && has(savedRegisters, 0xe0),
  };
}
