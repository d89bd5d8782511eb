/**
 * The target for arm64 with NEON. x0 to x11 are a kernel's pointers. x18, which macOS and Windows keep
 * for themselves, is left alone.
 */
import { framePointer } from '../ir/kernel.ts';
import { usualTuning } from '../ir/machine.ts';
import { type Arm64Encoder, createArm64Encoder, fitsImmediate, sp, zero } from './arm64-encoder.ts';
import { createVectorWriter } from './arm64-vectors.ts';
import {
  type Assembler,
  type Control,
  frameHeader,
  spinsBeforeYield,
  type Target,
  threadRecord,
} from './assembler.ts';
import { type Code, createCode } from './code.ts';

/** `counter` is that of the innermost loop, and `call` names the present call. */
export const [counter, spare, frame] = [12, 13, 19];
const [other, call, link] = [14, 20, 30];

/** The bit of FPCR that flushes denormals, and the bit of FPSR that says that a result was flushed. */
const [flushesBit, underflowBit] = [24, 3];

export const neonTarget = (): Target => ({
  lanes: 4,
  registers: 30,
  ...usualTuning,
  hasBroadcastOperand: false,
  createAssembler,
  writeThreadLoop,
});

/** Goes on at the call behind the present one, which has so many arguments. */
function goOn({ registers, immediate }: Arm64Encoder, argumentCount = -1): void {
  if (argumentCount >= 0) immediate('addImmediate', call, call, 8 * (1 + argumentCount));
  immediate('ldrX', spare, call);
  registers('br', 0, spare);
}

function createAssembler(code: Code): Assembler {
  const encoder = createArm64Encoder(code);
  const { registers, immediate, set, jump } = encoder;
  let isExact = true;

  function add(to: number, base: number, bytes: number): number {
    const size = Math.abs(bytes);
    if (fitsImmediate('addImmediate', size))
      immediate(bytes < 0 ? 'subImmediate' : 'addImmediate', to, base, size);
    else {
      set(spare, size);
      registers(bytes < 0 ? 'sub' : 'add', to, base, spare);
    }
    return to;
  }
  const writeVector = createVectorWriter(encoder, {
    addressOf({ pointer, offset, stride }, lane) {
      const bytes = 4 * (offset + lane * stride);
      return pointer === framePointer ? [frame, frameHeader.bytes + bytes] : [pointer, bytes];
    },
    inRegister: (base, bytes) => (bytes === 0 ? base : add(spare, base, bytes)),
  });

  return {
    writeControl: () => ({ ...writeEntry(code, encoder), ...writeBarrier(code, encoder) }),
    instruction: (instruction) => writeVector(instruction, isExact),
    kernel(pointerCount, body) {
      for (let pointer = 0; pointer < pointerCount; pointer += 1)
        immediate('ldrX', pointer, call, 8 * (1 + pointer));
      body();
      goOn(encoder, pointerCount);
    },
    advance: (pointer, bytes) => void add(pointer, pointer, bytes),
    repeat(count, level, body) {
      const slot = frameHeader.counters + 4 * level;
      set(counter, count);
      const top = code.position();
      if (level > 0) immediate('strW', counter, frame, slot);
      body();
      if (level > 0) immediate('ldrW', counter, frame, slot);
      immediate('subsImmediate', counter, counter, 1);
      jump('ne', top);
    },
    lookUp: (lookup, body) => writeLookup(encoder, lookup, body),
    /** Runs the body with plain products, and again with exact ones if any result was flushed. */
    repeatable(body) {
      isExact = false;
      body();
      isExact = true;
      registers('mrsFpsr', spare);
      encoder.testBit(spare, underflowBit);
      const end = jump('eq');
      body();
      registers('msrFpsr', zero);
      end();
    },
  };
}

function writeLookup(
  encoder: Arm64Encoder,
  ...[lookup, body]: Parameters<Assembler['lookUp']>
): void {
  const { registers, immediate, set, jump } = encoder;
  const { operation, height, stride } = lookup;
  const { table, index, report } = lookup.pointers;
  immediate('ldrsw', other, index);
  set(spare, height);
  // As an unsigned number, a negative index is too large as well.
  registers('subs', zero, other, spare);
  const inside = jump('lo');
  const ends = operation === 'scatterAdd' ? [jump('lt')] : [];
  immediate('ldrW', spare, report);
  immediate('subsImmediate', zero, spare, 0);
  ends.push(jump('ne'));
  immediate('strW', other, report, 4);
  for (const [bytes, value] of [
    [0, height],
    [8, Number(operation === 'scatterAdd')],
  ] as const) {
    set(spare, value);
    immediate('strW', spare, report, bytes);
  }
  ends.push(jump('always'));
  inside();
  immediate('strX', table, frame, frameHeader.savedPointer);
  set(spare, 4 * Math.abs(stride));
  registers('mul', other, other, spare);
  registers(stride < 0 ? 'sub' : 'add', table, table, other);
  body();
  immediate('ldrX', table, frame, frameHeader.savedPointer);
  for (const end of ends) end();
}

/** Writes a function of C around a sweep, which finds the argument in `frame`, or else around a list. */
export function writeEntry(code: Code, encoder: Arm64Encoder, writeSweep?: () => void) {
  const { registers, immediate, set } = encoder;
  const general = [frame, call, link];
  const vectors = [8, 9, 10, 11, 12, 13, 14, 15];
  const [controlAt, vectorsAt, stackBytes] = [24, 32, 96];

  const enter = code.position();
  immediate('subImmediate', sp, sp, stackBytes);
  general.forEach((each, index) => immediate('strX', each, sp, 8 * index));
  vectors.forEach((each, index) => immediate('strD', each, sp, vectorsAt + 8 * index));
  registers('mrsFpcr', spare);
  immediate('strX', spare, sp, controlAt);
  set(spare, writeSweep ? 0 : 2 ** flushesBit);
  registers('msrFpcr', spare);
  registers('msrFpsr', zero);
  immediate('addImmediate', frame, 0);
  immediate('ldrX', call, frame, frameHeader.firstCall);
  if (writeSweep) writeSweep();
  else goOn(encoder);

  const leave = code.position();
  immediate('ldrX', spare, sp, controlAt);
  registers('msrFpcr', spare);
  vectors.forEach((each, index) => immediate('ldrD', each, sp, vectorsAt + 8 * index));
  general.forEach((each, index) => immediate('ldrX', each, sp, 8 * index));
  immediate('addImmediate', sp, sp, stackBytes);
  registers('ret', 0, link);
  return { enter, leave };
}

function writeBarrier(code: Code, encoder: Arm64Encoder): Omit<Control, 'enter' | 'leave'> {
  const { registers, immediate, set, jump } = encoder;
  const [address, value, next, status] = [0, 1, 2, 3];
  /** Adds 1 to the word that the first argument names, and leaves its former value. */
  function increment(): void {
    immediate('ldrX', address, call, 8);
    const again = code.position();
    registers('ldaxr', value, address);
    immediate('addImmediate', next, value, 1);
    registers('stlxr', next, address, status);
    immediate('subsImmediate', zero, status, 0);
    jump('ne', again);
  }

  const wait = code.position();
  // A look takes far less time than x64's `pause`.
  set(counter, 20 * spinsBeforeYield);
  immediate('ldrX', address, call, 8);
  immediate('ldrX', next, call, 16);
  const look = code.position();
  registers('ldar', value, address);
  registers('subs', zero, value, next);
  const reached = jump('hs');
  registers('yield');
  immediate('subsImmediate', counter, counter, 1);
  jump('ne', look);
  immediate('ldrX', spare, call, 24);
  registers('blr', 0, spare);
  jump('always', wait);
  reached();
  goOn(encoder, 3);

  const take = code.position();
  increment();
  immediate('ldrX', next, call, 16);
  registers('subs', zero, value, next);
  const empty = jump('hs');
  immediate('strX', call, frame, frameHeader.lastTake);
  immediate('ldrX', call, call, 24);
  set(next, 8);
  registers('mul', value, value, next);
  registers('add', call, call, value);
  immediate('ldrX', call, call);
  goOn(encoder);
  empty();
  goOn(encoder, 3);

  const resume = code.position();
  immediate('ldrX', call, frame, frameHeader.lastTake);
  goOn(encoder);

  const signal = code.position();
  increment();
  goOn(encoder, 1);
  return { wait, take, resume, signal };
}

function writeThreadLoop(): Uint8Array {
  const code = createCode();
  const { registers, immediate, set, jump } = createArm64Encoder(code);
  const { wait, start, forever, entry, argument, post, end } = threadRecord;
  function callWith(callee: number, ...given: number[]): void {
    given.forEach((bytes, register) => immediate('ldrX', register, frame, bytes));
    immediate('ldrX', spare, frame, callee);
    registers('blr', 0, spare);
  }
  immediate('addImmediate', frame, 0);
  const top = code.position();
  callWith(wait, start, forever);
  // The upper half of a register that returns an int is undefined, and this product drops it.
  set(spare, 2 ** 32);
  registers('mul', 0, 0, spare);
  immediate('subsImmediate', zero, 0, 0);
  jump('ne', top);
  callWith(entry, argument);
  callWith(post, end);
  jump('always', top);
  return code.bytes();
}
