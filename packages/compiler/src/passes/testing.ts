/** For the tests of the passes, which read what a pass has made as `LOCKSTEP_DEBUG_JIT` prints it. */
import { compile, type CompileOptions } from '../compile.ts';
import type { PassName } from '../dump.ts';
import { createGraph } from '../graph/graph.ts';
import { input, type Node } from '../graph/node.ts';
import { apply } from '../operators/elementwise.ts';
import { matMul } from '../operators/mat-mul.ts';
import type { Slide } from '../operators/windows.ts';
import { targets } from '../targets/index.ts';

export const [avx2, avx512, neon] = [
  targets.avx2('posix'),
  targets.avx512('posix'),
  targets.neon(),
];

/** The lines of the form after a pass, without their indentation. The target is AVX2 unless given. */
export function linesAfter(
  wanted: PassName,
  outputs: Node | readonly Node[],
  { program, ...options }: Partial<CompileOptions> & { program?: readonly Node[] } = {},
): string[] {
  const lines: string[] = [];
  compile(createGraph([outputs].flat(), program), {
    target: avx2,
    ...options,
    dump: (pass, print) => void (pass === wanted && lines.push(...print().split(/\n */))),
  });
  return lines;
}

export const countOf = (lines: readonly string[], pattern: RegExp): number =>
  lines.filter((line) => pattern.test(line)).length;

/** `relu(x kernel + bias)`, whose inputs are numbered in that order. */
export const denseLayer = (rows: number, inputs: number, units: number): Node =>
  apply(
    'relu',
    apply('add', matMul(input(0, [rows, inputs]), input(1, [inputs, units])), input(2, [units])),
  );

/** The slides of a convolution with the padding `same` over a square image. */
export function sameSlides(size: number, taps: number, stride = 1): Slide[] {
  const positions = Math.ceil(size / stride);
  const before = Math.floor(((positions - 1) * stride + taps - size) / 2);
  return [0, 1].map(() => ({ size, positions, taps, stride, dilation: 1, before }));
}
