/**
 * All loads and stores of a kernel. Neighbouring elements are joined into vectors where their alignment is
 * certain. Each access is noted with the elements that it can reach, which is the proof of the kernel's
 * bounds: it trusts the arithmetic of `indices.ts`, and no choice of a tile or a layout.
 */
import { range } from '../graph/shape.ts';
import type { Interval } from '../passes/verify.ts';
import {
  combine,
  fixed,
  type Index,
  type Indices,
  intervalOf,
  isAlwaysBelow,
  isMultipleOf,
  plus,
  type Sum,
} from './indices.ts';
import type { Writer } from './writer.ts';

/** The most elements that one instruction moves. Every buffer begins at a multiple of it. */
export const widestVector = 4;

/** What a pointer of a nest points into, or the shared memory of a block. */
export interface Space {
  /** `global.nc` is the GPU's memory, for what the kernel does not write. */
  readonly name: 'global' | 'global.nc' | 'shared';
  /** The register with the address of the offset 0. */
  readonly base: string;
  /** How many elements that address lies behind a multiple of `widestVector`. */
  readonly misalignment: number;
  /** The offsets that have been accessed. */
  reach?: Interval & { readonly isWritten: boolean };
}

/** An element that is accessed only if `index` lies from 0 to below `count`. */
export interface Condition {
  readonly index: Index;
  readonly count: number;
  /** How far the access moves with that index. */
  readonly stride: number;
}

export interface Access {
  readonly at: Index;
  readonly conditions?: readonly Condition[];
}

export function createMemory(writer: Writer, { all, isBelow }: Indices) {
  const predicateOf = ({ conditions = [] }: Access): string | undefined =>
    all(...conditions.map(({ index, count }) => isBelow(index, count)));

  /** Calls `move` for each vector that these accesses make up, with a position among them for each element. */
  function inVectors(
    space: Space,
    accesses: readonly Access[],
    move: (positions: readonly number[], predicate: string | undefined) => void,
  ): number[] {
    const predicates = accesses.map(predicateOf);
    const keyOf = (position: number, more: number): string =>
      `${predicates[position]} ${accesses[position]!.at.register} ${accesses[position]!.at.constant + more}`;
    const firsts = new Map<string, number>();
    for (const position of accesses.keys())
      if (!firsts.has(keyOf(position, 0))) firsts.set(keyOf(position, 0), position);
    const left = new Map(firsts);
    for (const width of [widestVector, 2, 1])
      for (const position of left.values()) {
        const keys = range(width).map((more) => keyOf(position, more));
        if (!isAligned(space, accesses[position]!.at, width) || !keys.every((key) => left.has(key)))
          continue;
        move(
          keys.map((key) => left.get(key)!),
          predicates[position],
        );
        for (const key of keys) left.delete(key);
      }
    return accesses.map((_, position) => firsts.get(keyOf(position, 0))!);
  }

  return {
    /** Returns a register for each access. It has +0 where a condition fails. */
    load(space: Space, accesses: readonly Access[]): string[] {
      const registers: string[] = [];
      const firsts = inVectors(space, accesses, (positions, predicate) => {
        const own = positions.map(
          (position) =>
            (registers[position] = predicate
              ? writer.compute('r', 'mov.b32', 0)
              : writer.register()),
        );
        const address = writeAddress(writer, space, accesses[positions[0]!]!, own.length, false);
        writer.line(`ld.${space.name}${typeOf(own)} ${listOf(own)}, ${address}`, predicate);
      });
      return firsts.map((position) => registers[position]!);
    },
    store(space: Space, accesses: readonly Access[], values: readonly string[]): void {
      inVectors(space, accesses, (positions, predicate) => {
        const own = positions.map((position) => values[position]!);
        const address = writeAddress(writer, space, accesses[positions[0]!]!, own.length, true);
        writer.line(`st.${space.name}${typeOf(own)} ${address}, ${listOf(own)}`, predicate);
      });
    },
    /**
     * Begins to copy a vector into shared memory, past the registers, or zeros where a condition fails.
     * `isReused`: whether other copies of the block read it too, so that the first cache should keep it.
     */
    copy(
      to: Space,
      target: Index,
      from: Space,
      source: Access,
      width: number,
      isReused: boolean,
    ): void {
      const predicate = predicateOf(source);
      const operands = [
        writeAddress(writer, to, { at: target }, width, true),
        writeAddress(writer, from, source, width, false),
        4 * width,
        ...(predicate ? [writer.shared('r', 'selp.b32', 4 * width, 0, predicate)] : []),
      ];
      const cache = isReused || width < widestVector ? 'ca' : 'cg';
      writer.line(`cp.async.${cache}.shared.global ${operands.join(', ')}`);
    },
    /** Raises the 64-bit number at the beginning of a space to that of two words, if it is lower. */
    raise(space: Space, high: string, low: string, predicate: string): void {
      const value = writer.compute('d', 'mov.b64', `{${low}, ${high}}`);
      const address = writeAddress(writer, space, { at: fixed(0) }, 2, true);
      writer.line(`atom.global.max.u64 ${writer.register('d')}, ${address}, ${value}`, predicate);
    },
  };
}

const isAligned = ({ misalignment }: Space, at: Index, width: number): boolean =>
  isMultipleOf(plus(at, misalignment), width);

/** Notes an access of `width` elements, and returns its operand. */
function writeAddress(
  writer: Writer,
  space: Space,
  access: Access,
  width: number,
  isWritten: boolean,
): string {
  const { at } = access;
  if (!isAligned(space, at, width)) throw new Error('a kernel would access a vector out of line');
  const { low, high } = intervalUnder(access);
  const known = space.reach ?? { low, high, isWritten };
  space.reach = {
    low: Math.min(low, known.low),
    high: Math.max(high + width - 1, known.high),
    isWritten: isWritten || known.isWritten,
  };
  if (space.name === 'shared')
    return `[${at.register ? writer.shared('r', 'mad.lo.s32', at.register, 4, space.base) : space.base}+${4 * at.constant}]`;
  // The distance in an instruction has 32 bits, in bytes.
  const near = Math.abs(at.constant) < 2 ** 28 ? at.constant : 0;
  const rest = intervalUnder({ ...access, at: plus(at, -near) });
  if (rest.low < -(2 ** 31) || rest.high >= 2 ** 31) throw new Error('an offset would overflow');
  const offset =
    near === at.constant
      ? at.register
      : writer.shared('r', 'add.s32', at.register ?? 0, at.constant);
  return `[${offset ? writer.shared('d', 'mad.wide.s32', offset, 4, space.base) : space.base}+${4 * near}]`;
}

/**
 * The offsets of an access where its conditions hold. The offset is the sum of each condition's index
 * times its stride, and of a rest. The index is within its count, and the rest has an interval.
 */
function intervalUnder({ at, conditions = [] }: Access): Interval {
  return intervalOf(
    conditions.reduce<Sum>((sum, { index, count, stride }) => {
      if (isAlwaysBelow(index, count)) return sum;
      const within = { constant: 0, factors: new Map([[{ low: 0, high: count - 1 }, 1]]) };
      return combine(within, stride, combine(index, -stride, sum));
    }, at),
  );
}

const typeOf = ({ length }: readonly string[]): string => (length > 1 ? `.v${length}.b32` : '.b32');
const listOf = (registers: readonly string[]): string =>
  registers.length > 1 ? `{${registers.join(', ')}}` : registers[0]!;
