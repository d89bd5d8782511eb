/**
 * A program that runs generated code on two threads, and compares its result with the interpreter's.
 * It fails if they differ, and crashes if the system does not take the code. If it is refused, it
 * prints the error's code and message.
 */
import { writeSync } from 'node:fs';
import { compile, createGraph, input, interpret, matMul, softmax } from '@lockstep/compiler';
import { LockstepError } from '@lockstep/shared';
import { boundArray, loadPlan } from './executable.ts';
import { findProcessors } from './processor.ts';

process.on('uncaughtExceptionMonitor', (error) => {
  if (error instanceof LockstepError) writeSync(1, `${error.code}: ${error.message}\n`);
});

const [rows, depth] = [300, 37];
const graph = createGraph([
  softmax(matMul(input(0, [rows, depth]), input(0, [rows, depth]), false, true)),
]);
const given = Float32Array.from({ length: rows * depth }, (_, index) => (index % 23) / 11 - 1);
const found = new Int32Array(rows * rows);

const { calls, target } = findProcessors()[0]!;
loadPlan(calls, compile(graph, { target, threads: 2 }))
  .begin({ inputs: [boundArray(calls, given)], outputs: [boundArray(calls, found)] })
  .compute();

const [expected] = interpret(graph, [new Int32Array(given.buffer)]);
process.exitCode = expected!.every((word, index) => word === found[index]) ? 0 : 1;
