/** A program for another system: `node compare.mjs SEED COUNT` prints its instruction sets, and what they compute wrongly. */
import { compareSweeps } from '../../packages/shared/src/numbers/kernels/testing/compare-sweeps.ts';
import { findProcessors } from '../../packages/tensorflow/src/jit/runtime/processor.ts';
import { sweepCompilerFor } from '../../packages/tensorflow/src/jit/runtime/sweeps.ts';
import { comparePrimitives } from './primitives.ts';
import { compareRandomGraphs, findMissedIndices, runnersOf } from './random-graphs.ts';

const [seed, count] = process.argv.slice(2).map(Number);
const processors = findProcessors();
const runners = runnersOf(processors);
console.log(
  JSON.stringify({
    instructionSets: processors.map((each) => each.instructionSet),
    problems: [
      ...comparePrimitives(runners),
      ...compareRandomGraphs(runners, seed!, count!),
      ...findMissedIndices(runners),
      ...compareSweeps(sweepCompilerFor(processors[0]!, true), seed!),
    ],
  }),
);
