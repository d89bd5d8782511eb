/** The instructions of generated kernels. driver.test.ts runs this file on a stand-in that computes. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { floatOf, primitives, wordOf } from '../../../packages/compiler/src/graph/primitives.ts';
import { runProbe } from './call-driver.ts';

const poison = 0xffffffff;
const range = (count: number): number[] => [...Array(count).keys()];

/** Moves `%in` and `%out` to this thread's own bytes. */
const ownBytes = (inBytes: number, outBytes: number): string => `
  mad.wide.u32 %in, %t, ${inBytes}, %in;
  mad.wide.u32 %out, %t, ${outBytes}, %out;`;

describe('asynchronous copies', () => {
  test('a copy lands at the wait that covers it, and poisons its place before', () => {
    const body = `
      st.shared.v2.b32 [tiles], {7, 7};
      cp.async.ca.shared.global [tiles], [%in], 4;
      cp.async.commit_group;
      cp.async.ca.shared.global [tiles+4], [%in+4], 4;
      cp.async.commit_group;
      cp.async.ca.shared.global [tiles+8], [%in+8], 8;
      ${[2, 1, 0]
        .map(
          (pending, at) => `
            cp.async.wait_group ${pending};
            ld.shared.v4.b32 {%r0, %r1, %r2, %r3}, [tiles];
            st.global.v4.b32 [%out+${16 * at}], {%r0, %r1, %r2, %r3};`,
        )
        .join('')}`;
    const afterWaits = [
      [poison, poison, poison, poison],
      [1, poison, poison, poison],
      [1, 2, poison, poison],
    ];
    assert.deepEqual(runProbe(body, [1, 2, 3, 4], 12, { sharedBytes: 16 }), afterWaits.flat());
  });

  test('zeros fill what is not read, and a size of 0 reads no address', () => {
    const body = `
      mad.wide.u32 %out, %t, 16, %out;
      mov.u32 %r4, tiles;
      mad.lo.u32 %r4, %t, 16, %r4;
      mul.lo.u32 %r5, %t, 4;
      setp.eq.u32 %p0, %t, 0;
      @%p0 mov.b64 %in, 3;
      cp.async.cg.shared.global [%r4], [%in], 16, %r5;
      cp.async.wait_all;
      ld.shared.v4.b32 {%r0, %r1, %r2, %r3}, [%r4];
      st.global.v4.b32 [%out], {%r0, %r1, %r2, %r3};`;
    const words = runProbe(body, [1, 2], 12, { threads: 3, sharedBytes: 48 });
    assert.deepEqual(words, [0, 0, 0, 0, 1, 0, 0, 0, 1, 2, 0, 0]);
  });
});

describe('tensor cores', () => {
  test('mma multiplies the fragments of PTX, without the last 13 bits of its factors', () => {
    const a = (row: number, term: number): number => (row === 3 ? NaN : 1 + 8 * row + term);
    const b = (term: number, column: number): number => 1 + 8 * term + column;
    const c = (row: number, column: number): number => 0.5 + 8 * row + column;
    const d = (row: number, column: number): number =>
      range(8).reduce((sum, term) => sum + a(row, term) * b(term, column), c(row, column));
    const ofResult = (matrix: typeof c, lane: number): number[] =>
      range(4).map((at) => matrix((lane >> 2) + 8 * (at >> 1), 2 * (lane % 4) + (at % 2)));
    const input = range(32).flatMap((lane) => {
      const factors = [
        ...range(4).map((at) => a((lane >> 2) + 8 * (at % 2), (lane % 4) + 4 * (at >> 1))),
        ...range(2).map((at) => b((lane % 4) + 4 * at, lane >> 2)),
      ];
      return [...factors.map((each) => wordOf(each) | 0x1fff), ...ofResult(c, lane).map(wordOf)];
    });
    const sums = '{%r6, %r7, %r8, %r9}';
    const body = `${ownBytes(40, 16)}
      ${range(10)
        .map((at) => `ld.global.b32 %r${at}, [%in+${4 * at}];`)
        .join('')}
      mma.sync.aligned.m16n8k8.row.col.f32.tf32.tf32.f32 ${sums}, {%r0, %r1, %r2, %r3}, {%r4, %r5}, ${sums};
      st.global.v4.b32 [%out], ${sums};`;
    assert.deepEqual(
      runProbe(body, input, 128, { threads: 32 }).map(floatOf),
      range(32).flatMap((lane) => ofResult(d, lane)),
    );
  });

  test('cvt.rna rounds ties away from zero, and keeps a NaN', () => {
    const body = `${ownBytes(4, 4)}
      ld.global.b32 %r0, [%in];
      cvt.rna.tf32.f32 %r0, %r0;
      st.global.b32 [%out], %r0;`;
    assert.deepEqual(
      runProbe(body, [0x3f800fff, 0x3f801000, 0xbf801000, 0x7fffffff], 4, { threads: 4 }),
      [0x3f800000, 0x3f802000, 0xbf802000, 0x7fffe000],
    );
  });
});

describe('blocks', () => {
  test('shared memory starts as NaN, and a missing barrier shows in some blocks', () => {
    const readings = (barrier: string) => {
      const body = `
        mov.u32 %r1, %ctaid.x;
        mad.wide.u32 %out, %r1, 4, %out;
        setp.eq.u32 %p0, %t, 0;
        setp.eq.u32 %p1, %t, 32;
        @%p0 st.shared.b32 [tiles], 7;
        ${barrier}
        @%p1 ld.shared.b32 %r0, [tiles];
        @%p1 st.global.b32 [%out], %r0;`;
      return new Set(runProbe(body, [0], 32, { blocks: 32, threads: 64, sharedBytes: 4 }));
    };
    assert.deepEqual(readings('bar.sync 0;'), new Set([7]));
    assert.deepEqual(readings(''), new Set([7, poison]));
  });

  test('atomics of 32 and 64 bits compare without a sign', () => {
    const body = `
      mov.b64 %d0, {7, %t};
      shl.b64 %d1, %d0, 26;
      atom.global.min.u64 %d2, [%out], %d1;
      atom.global.cas.b64 %d2, [%out+8], -1, 0;
      atom.global.max.u64 %d2, [%out+8], %d1;
      atom.global.cas.b32 %r0, [%out+16], -1, 5;
      atom.global.cas.b32 %r0, [%out+16], -1, 6;`;
    const words = runProbe(body, [0], 5, { threads: 64 });
    assert.deepEqual(words, [7 << 26, 0, 7 << 26, 63 * 2 ** 26, 5]);
  });

  test('a lane that skips a load keeps its registers, and touches no memory', () => {
    const body = `${ownBytes(16, 8)}
      setp.ne.u32 %p0, %t, 0;
      setp.lt.and.u32 %p1, %t, 2, %p0;
      mov.b32 %r3, 9;
      @%p1 ld.global.nc.v4.b32 {%r0, %r1, %r2, %r3}, [%in];
      mul.hi.u32 %r4, %t, 0xffffffff;
      shfl.sync.bfly.b32 %r4, %r4, 1, 31, 15;
      st.global.v2.b32 [%out], {%r3, %r4};`;
    assert.deepEqual(runProbe(body, range(8), 8, { threads: 4 }), [9, 0, 7, 0, 9, 2, 9, 1]);
  });
});

describe('arithmetic that flushes', () => {
  const edges = [0, 1, 0x7fffff, 0x800000, 0x800001, 0xffffff, 0x3f000000, 0x3f7ffffe, 0x3f7fffff];
  const words = [...edges, 0x3f800001, 0x40000000, 0x7f000000, 0x7f800000, 0x80800001, 0xbf800000];
  const triples = words.flatMap((a) => words.flatMap((b) => words.map((c) => [a, b, c] as const)));

  for (const [name, primitive] of [
    ['add', primitives.add],
    ['sub', primitives.subtract],
    ['mul', primitives.multiply],
    ['div', primitives.divide],
    ['fma', primitives.fma],
  ] as const)
    test(`${name} has the bits of the compiler's primitive`, () => {
      const body = `
        mov.u32 %r0, %ctaid.x;
        mad.lo.u32 %t, %r0, 5, %t;
        ${ownBytes(12, 4)}
        ld.global.b32 %r0, [%in];
        ld.global.b32 %r1, [%in+4];
        ld.global.b32 %r2, [%in+8];
        ${name}.rn.ftz.f32 %r0, %r0, %r1${name === 'fma' ? ', %r2' : ''};
        st.global.b32 [%out], %r0;`;
      const shape = { blocks: triples.length / 5, threads: 5 };
      assert.deepEqual(
        runProbe(body, triples.flat(), triples.length, shape).map(floatOf),
        triples.map(([a, b, c]) => floatOf(primitive(a, b, c))),
      );
    });
});
