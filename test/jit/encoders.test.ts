/**
 * Each instruction of the encoders, with random operands, is what GNU objdump reads in its bytes.
 * Debian has it in `binutils` and `binutils-aarch64-linux-gnu`.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { sequence } from '@lockstep/shared';
import {
  type Arm64Encoder,
  createArm64Encoder,
  type ImmediateName,
  type RegisterName,
} from '../../packages/compiler/src/targets/arm64-encoder.ts';
import { type Code, createCode } from '../../packages/compiler/src/targets/code.ts';
import {
  createX64Encoder,
  type Operand,
  type VectorName,
  type VectorOptions,
  type X64Encoder,
} from '../../packages/compiler/src/targets/x64-encoder.ts';
import { temporaryDirectory } from '../support/harness.ts';
import { seed } from '../support/seed.ts';

const next = sequence(seed, 0, 0, 0);
const below = (count: number) => next() % count;
const pick = <T>(list: readonly T[]) => list[below(list.length)]!;
const hex = (value: number | bigint) => `0x${value.toString(16)}`;

/** Writes one instruction, and returns objdump's text for it. A function is called once the constants are placed. */
type Write = () => string | (() => string);

const skipWithout = (program: string) =>
  spawnSync(program, ['--version']).error !== undefined &&
  process.env['LOCKSTEP_REQUIRE_SYSTEMS'] !== '1' &&
  `${program} is not installed`;

async function compare(t: TestContext, code: Code, writes: Write[], command: string) {
  const written = writes.flatMap((write) => Array.from({ length: 200 }, write));
  const end = code.position();
  code.placeConstants();
  const file = join(await temporaryDirectory(t), 'code');
  writeFileSync(file, code.bytes());
  const [program, ...flags] = command.split(' ');
  const listing = execFileSync(
    program!,
    [...flags, '-D', '-b', 'binary', '--no-show-raw-insn', `--stop-address=${end}`, file],
    { encoding: 'utf8', maxBuffer: 2 ** 26 },
  );
  const found = [...listing.matchAll(/^ *[\da-f]+:\t(.*?)(\s*\/\/.*)?$/gm)].map(([, text]) =>
    text!
      .trim()
      .replaceAll(/\s+/g, ' ')
      .replace(/\[rip\+\w+\](.*) # (\w+)/, '[$2]$1'),
  );
  const wanted = written.flatMap((each) => (typeof each === 'string' ? each : each()).split('\n'));
  for (const [index, text] of wanted.entries()) assert.equal(found[index], text);
  assert.equal(found.length, wanted.length);
}

const lowRegisters = ['ax', 'cx', 'dx', 'bx', 'sp', 'bp', 'si', 'di'];
const general = (index: number, bits = 64) =>
  index < 8
    ? `${bits === 64 ? 'r' : 'e'}${lowRegisters[index]}`
    : `r${index}${bits === 64 ? '' : 'd'}`;
const vectorName = (index: number, bits: number) =>
  `${bits === 512 ? 'z' : bits === 256 ? 'y' : 'x'}mm${index}`;
const sizeNames: Record<number, string> = {
  0: '',
  8: 'BYTE PTR ',
  16: 'WORD PTR ',
  32: 'DWORD PTR ',
  64: 'QWORD PTR ',
  128: 'XMMWORD PTR ',
  256: 'YMMWORD PTR ',
  512: 'ZMMWORD PTR ',
};

/** Displacements are often at the ends of what fits into one byte, in units of 1, 4 and 64. */
function memory(bits: number, index?: number): [Operand, string] {
  const base = below(16);
  const bytes = pick([1, 4, 64]) * pick([0, 1, 127, 128, 129, below(2 ** 24)]) * pick([1, -1]) || 0;
  const lanes = index === undefined ? '' : `+zmm${index}*4`;
  const text = `[${general(base)}${lanes}${bytes < 0 ? '-' : '+'}${hex(Math.abs(bytes))}]`;
  return [{ base, bytes, ...(index !== undefined && { index }) }, sizeNames[bits] + text];
}

function scalarWrites({ scalar, jump, plain }: X64Encoder, code: Code): Write[] {
  // R is the register, X a register or memory, M memory, and I an immediate. The numbers are sizes of operands.
  const forms: Record<Parameters<typeof scalar>[0], [string, (32 | 64)[], number?]> = {
    load: ['mov R,X', [32, 64]],
    store: ['mov X,R', [32, 64]],
    movsxd: ['movsxd R,X', [64], 32],
    lea: ['lea R,M', [64], 0],
    add: ['add R,X', [32, 64]],
    cmp: ['cmp R,X', [32, 64]],
    xadd: ['xadd M,R', [32, 64]],
    imul: ['imul R,X,I', [32, 64]],
    movImmediate: ['mov X,I', [32, 64]],
    addImmediate: ['add X,I', [32, 64]],
    cmpImmediate: ['cmp X,I', [32, 64]],
    testImmediate: ['test X,I', [32, 64]],
    inc: ['inc X', [32, 64]],
    dec: ['dec X', [32, 64]],
    call: ['call X', [32], 64],
    jmp: ['jmp X', [32], 64],
    prefetcht0: ['prefetcht0 M', [32], 8],
    ldmxcsr: ['ldmxcsr M', [32]],
    stmxcsr: ['stmxcsr M', [32]],
  };
  const withOperands = Object.entries(forms).map(([name, [form, widths, size]]) => () => {
    const [bits, register, other, value] = [pick(widths), below(16), below(16), next() | 0];
    const [operand, text] =
      form.includes('X') && below(2) === 0
        ? [other, general(other, size ?? bits)]
        : memory(size ?? bits);
    scalar(name as never, bits, register, operand, form.includes('I') ? value : undefined);
    const immediate = hex(BigInt.asUintN(bits, BigInt(value)));
    const parts = { R: general(register, bits), X: text, M: text, I: immediate };
    return form.replaceAll(/[RXMI]/g, (letter) => parts[letter as 'R']);
  });
  function jumps() {
    const condition = pick(['b', 'ae', 'e', 'ne', 'l', 'always'] as const);
    const [name, back] = [condition === 'always' ? 'jmp' : `j${condition}`, below(code.position())];
    const land = jump(condition);
    jump(condition, back);
    land();
    return `${name} ${hex(code.position())}\n${name} ${hex(back)}`;
  }
  function withoutOperands() {
    const name = pick(['ret', 'pause', 'cpuid', 'xgetbv', 'vzeroupper', 'lock'] as const);
    plain(name);
    if (name !== 'lock') return name;
    const [operand, text] = memory(32);
    scalar('inc', 32, 0, operand);
    return `lock inc ${text}`;
  }
  return [...withOperands, jumps, withoutOperands];
}

/**
 * A and B are the first two registers, X a register or memory, M memory, V memory at a vector of
 * indices, and I an immediate. `k` allows a mask, `z` also zeroing, and `b` a broadcast. The number
 * is the size of X or M, unless that is a whole vector. G is a general register and H half a vector,
 * in the place of A.
 */
const vectorForms: Record<VectorName, [string, (128 | 256 | 512)[], string?, number?]> = {
  vmovups: ['vmovups A,X', [128, 256, 512], 'kz'],
  vmovupsStore: ['vmovups M,A', [128, 256, 512], 'k'],
  vmovss: ['vmovss A,M', [128], '', 32],
  vmovssStore: ['vmovss M,A', [128, 512], '', 32],
  vbroadcastss: ['vbroadcastss A,M', [256, 512], '', 32],
  vaddps: ['vaddps A,B,X', [256, 512]],
  vsubps: ['vsubps A,B,X', [256, 512]],
  vmulps: ['vmulps A,B,X', [256, 512]],
  vdivps: ['vdivps A,B,X', [256, 512]],
  vsqrtps: ['vsqrtps A,X', [256, 512]],
  vfmadd213ps: ['vfmadd213ps A,B,X', [256, 512]],
  vfmadd231ps: ['vfmadd231ps A,B,X', [256, 512], 'b'],
  vroundps: ['vroundps A,X,I', [256, 512]],
  vcvttps2dq: ['vcvttps2dq A,X', [256, 512]],
  vcvtdq2ps: ['vcvtdq2ps A,X', [256, 512]],
  vpand: ['vpand A,B,X', [256, 512]],
  vpxor: ['vpxor A,B,X', [256, 512]],
  vpaddd: ['vpaddd A,B,X', [256, 512]],
  vunpcklps: ['vunpcklps A,B,X', [256, 512]],
  vunpckhps: ['vunpckhps A,B,X', [256, 512]],
  vshufps: ['vshufps A,B,X,I', [256, 512]],
  vperm2f128: ['vperm2f128 A,B,X,I', [256]],
  vshuff32x4: ['vshuff32x4 A,B,X,I', [512]],
  vpmulld: ['vpmulld A,B,X', [256, 512]],
  vpshift: ['SHIFT B,C,I', [256, 512]],
  vcmpps: ['COMPARE A,B,X', [256, 512]],
  vblendvps: ['vblendvps A,B,X,D', [256]],
  vmaskmovps: ['vmaskmovps A,B,M', [256]],
  vmaskmovpsStore: ['vmaskmovps M,B,A', [256]],
  vinsertps: ['vinsertps A,B,M,I', [128], '', 32],
  vextractps: ['vextractps M,A,I', [128], '', 32],
  vinsertf128: ['vinsertf128 A,B,X,I', [256], '', 128],
  vextractf128: ['vextractf128 X,A,I', [256], '', 128],
  vpcmpgtd: ['vpcmpgtd A,B,X', [256]],
  vmovmskps: ['vmovmskps G,C', [256]],
  vcvtps2pd: ['vcvtps2pd A,X', [256], '', 128],
  vcvtpd2ps: ['vcvtpd2ps H,C', [256]],
  vaddpd: ['vaddpd A,B,X', [256]],
  vmulpd: ['vmulpd A,B,X', [256]],
  vdivpd: ['vdivpd A,B,X', [256]],
  vsqrtpd: ['vsqrtpd A,X', [256]],
  vblendmps: ['vblendmps A,B,X', [512], 'k'],
  vgatherdps: ['vgatherdps A,V', [512], 'k', 32],
  vscatterdps: ['vscatterdps V,A', [512], 'k', 32],
  kmovw: ['kmovw A,M', [128], '', 16],
};
const namesInAvx512 = { vroundps: 'vrndscaleps', vpand: 'vpandd', vpxor: 'vpxord' };
const predicates = { 0: 'vcmpeqps', 0x11: 'vcmplt_oqps', 0x12: 'vcmple_oqps' };

/** The last operand of a vector instruction, and its text. That of a constant is known later. */
function lastOperand(code: Code, form: string, bits: number, size: number, first: number) {
  const other = below(bits === 512 ? 32 : 16);
  const known = ([operand, text]: [Operand, string]) => [operand, () => text] as const;
  if (/\bV\b/.test(form)) return known(memory(size, other === first ? other ^ 1 : other));
  if (/\bC\b/.test(form) || (/\bX\b/.test(form) && below(2) === 0))
    return known([other, vectorName(other, size)]);
  if (below(4) > 0) return known(memory(size));
  const constant = [next()];
  let place = 0;
  code.constant(constant, (at) => (place = at));
  return [{ constant }, () => `${sizeNames[size]}[${hex(place)}]`] as const;
}

function writeVector({ vector }: X64Encoder, code: Code, name: VectorName): () => string {
  const [form, widths, allowed = '', size] = vectorForms[name];
  const bits = pick(widths);
  const [isEvex, predicate] = [bits === 512, pick([0, 0x11, 0x12] as const)];
  const has = (letter: string) => new RegExp(`\\b${letter}\\b`).test(form);
  const isToMask = name === 'kmovw' || (name === 'vcmpps' && isEvex);
  const count = isEvex ? 32 : 16;
  const first = name === 'vpshift' ? pick([2, 6]) : below(isToMask ? 8 : count);
  const [second, fourth, value] = [has('B') ? below(count) : 0, below(16), below(256)];
  const mask = isEvex && allowed.includes('k') && (has('V') || below(2) === 0) ? 1 + below(7) : 0;
  const zeroes = mask > 0 && allowed.includes('z') && below(2) === 0;
  const broadcasts = isEvex && allowed.includes('b') && below(2) === 0;
  const [operand, textOf] = broadcasts
    ? lastOperand(code, 'M', bits, 32, first)
    : lastOperand(code, form, bits, size ?? bits, first);
  const options: VectorOptions = {
    mask,
    zeroes,
    broadcasts,
    ...(has('I') && { immediate: value }),
    ...(has('D') && { immediate: fourth << 4 }),
    ...(has('COMPARE') && { immediate: predicate }),
  };
  vector(name, bits, first, second, operand, options);
  return () => {
    const last = broadcasts ? textOf().replace('PTR', 'BCST') : textOf();
    const parts: Record<string, string> = {
      ...Object.fromEntries(['C', 'M', 'V', 'X'].map((letter) => [letter, last])),
      ...(isEvex && namesInAvx512),
      A: isToMask ? `k${first}` : vectorName(first, name === 'vmovssStore' ? 128 : bits),
      B: vectorName(second, bits),
      D: vectorName(fourth, bits),
      G: general(first, 32),
      H: vectorName(first, 128),
      I: hex(value),
      SHIFT: first === 6 ? 'vpslld' : 'vpsrld',
      COMPARE: predicates[predicate],
    };
    return form
      .replaceAll(/\w+/g, (word) => parts[word] ?? word)
      .replace(',', `${mask > 0 ? `{k${mask}}` : ''}${zeroes ? '{z}' : ''},`);
  };
}

test(
  'objdump reads each instruction of x86-64 as it was meant',
  { skip: (process.arch !== 'x64' && 'needs the objdump of x64') || skipWithout('objdump') },
  async (t) => {
    const code = createCode();
    const encoder = createX64Encoder(code);
    const vectors = Object.keys(vectorForms).map(
      (name) => () => writeVector(encoder, code, name as VectorName),
    );
    const writes = [...scalarWrites(encoder, code), ...vectors];
    await compare(t, code, writes, 'objdump -m i386:x86-64 -M intel');
  },
);

const ofThree = (name: string, lanes = '4s') => `${name} vA.${lanes}, vB.${lanes}, vC.${lanes}`;
const ofTwo = (name: string) => `${name} vA.4s, vB.4s`;
const registerForms: Record<RegisterName, string> = {
  fadd: ofThree('fadd'),
  fsub: ofThree('fsub'),
  fmul: ofThree('fmul'),
  fdiv: ofThree('fdiv'),
  fmla: ofThree('fmla'),
  fsqrt: ofTwo('fsqrt'),
  frintm: ofTwo('frintm'),
  frintn: ofTwo('frintn'),
  fcvtzs: ofTwo('fcvtzs'),
  scvtf: ofTwo('scvtf'),
  fcmeq: ofThree('fcmeq'),
  fcmge: ofThree('fcmge'),
  fcmgt: ofThree('fcmgt'),
  facgt: ofThree('facgt'),
  cmeq: ofThree('cmeq'),
  and: ofThree('and', '16b'),
  orr: ofThree('orr', '16b'),
  eor: ofThree('eor', '16b'),
  bsl: ofThree('bsl', '16b'),
  addLanes: ofThree('add'),
  mulLanes: ofThree('mul'),
  zip1: ofThree('zip1'),
  zip2: ofThree('zip2'),
  zip1Pairs: ofThree('zip1', '2d'),
  zip2Pairs: ofThree('zip2', '2d'),
  fmlaPairs: ofThree('fmla', '2d'),
  fcvtl: 'fcvtl vA.2d, vB.2s',
  ld1r: 'ld1r {vA.4s}, [xB]',
  add: 'add xA, xB, xC',
  sub: 'sub xA, xB, xC',
  subs: 'subs xA, xB, xC',
  mul: 'madd xA, xB, xC, xzr',
  ldar: 'ldar wA, [xB]',
  ldaxr: 'ldaxr wA, [xB]',
  stlxr: 'stlxr wC, wA, [xB]',
  br: 'br xB',
  blr: 'blr xB',
  ret: 'ret xB',
  mrsFpcr: 'mrs xA, fpcr',
  msrFpcr: 'msr fpcr, xA',
  mrsFpsr: 'mrs xA, fpsr',
  msrFpsr: 'msr fpsr, xA',
  yield: 'hint #0x1',
};
/** With the unit of each one's number. */
const immediateForms: Record<ImmediateName, [string, number]> = {
  addImmediate: ['add x', 1],
  subImmediate: ['sub x', 1],
  subsImmediate: ['subs x', 1],
  ldrX: ['ldr x', 8],
  strX: ['str x', 8],
  ldrW: ['ldr w', 4],
  strW: ['str w', 4],
  ldrsw: ['ldrsw x', 4],
  ldrS: ['ldr s', 4],
  ldrD: ['ldr d', 8],
  strD: ['str d', 8],
  ldrQ: ['ldr q', 16],
  strQ: ['str q', 16],
};

function arm64Writes(encoder: Arm64Encoder, code: Code): Write[] {
  const register = () => below(30);
  const ofRegisters = Object.entries(registerForms).map(([name, form]) => () => {
    const numbers = ['A', 'B', 'C'].map((letter) => (form.includes(letter) ? register() : 0));
    encoder.registers(name as RegisterName, ...numbers);
    return form.replaceAll(/[ABC]/g, (letter) => String(numbers['ABC'.indexOf(letter)]));
  });
  const ofImmediates = Object.entries(immediateForms).map(([name, [start, unit]]) => () => {
    const [a, b, value] = [register(), register(), unit * pick([1, 4095, 1 + below(4095)])];
    encoder.immediate(name as ImmediateName, a, b, value);
    return `${start}${a}, ${unit === 1 ? `x${b}, #${hex(value)}` : `[x${b}, #${value}]`}`;
  });
  const others: Write[] = [
    () => {
      const [to, parts] = [register(), [0, 1, 2].map(() => pick([0, below(2 ** 16)]))];
      encoder.set(to, parts[0]! + parts[1]! * 2 ** 16 + parts[2]! * 2 ** 32);
      const kept = [1, 2].filter((part) => parts[part]! > 0);
      return [
        `movz x${to}, #${hex(parts[0]!)}`,
        ...kept.map((part) => `movk x${to}, #${hex(parts[part]!)}, lsl #${16 * part}`),
      ].join('\n');
    },
    () => {
      const [to, from, bits, sign] = [below(32), below(32), 1 + below(31), pick([1, -1])];
      encoder.shift(to, from, sign * bits);
      return `${sign > 0 ? 'shl' : 'ushr'} v${to}.4s, v${from}.4s, #${bits}`;
    },
    () => {
      const name = pick(['ld1', 'st1'] as const);
      const [vector, lane, base] = [below(32), below(4), register()];
      encoder.lane(name, vector, lane, base);
      return `${name} {v${vector}.s}[${lane}], [x${base}]`;
    },
    () => {
      const [to, value] = [below(32), next() | 0];
      let place = 0;
      encoder.literal(to, value);
      code.constant(Array(4).fill(value), (at) => (place = at));
      return () => `ldr q${to}, ${hex(place)}`;
    },
    () => {
      const [from, bit] = [register(), below(64)];
      encoder.testBit(from, bit);
      return `ands xzr, x${from}, #${hex(1n << BigInt(bit))}`;
    },
    () => {
      const names = { eq: 'eq', ne: 'ne', hs: 'cs', lo: 'cc', lt: 'lt', always: 'al' };
      const condition = pick(Object.keys(names)) as keyof typeof names;
      const back = 4 * below(code.position() / 4);
      const land = encoder.jump(condition);
      encoder.jump(condition, back);
      land();
      return [code.position(), back].map((to) => `b.${names[condition]} ${hex(to)}`).join('\n');
    },
  ];
  return [...ofRegisters, ...ofImmediates, ...others];
}

test(
  'objdump reads each instruction of arm64 as it was meant',
  { skip: skipWithout('aarch64-linux-gnu-objdump') },
  async (t) => {
    const code = createCode();
    const writes = arm64Writes(createArm64Encoder(code), code);
    await compare(t, code, writes, 'aarch64-linux-gnu-objdump -m aarch64 -M no-aliases');
  },
);
