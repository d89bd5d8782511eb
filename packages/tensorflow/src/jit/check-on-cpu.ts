/** Has a GPU prove itself on a model's first gradient, which the CPU computes too. */
import { createGraph, type Node } from '@lockstep/compiler';
import { elementCount, emptyFlat, free } from '@lockstep/shared';
import type { BeginPass } from '../recording/session.ts';
import type { Engine } from './program.ts';

export interface CompiledShards {
  readonly begin: BeginPass;
  readonly close: () => void;
}

/** About half a second of one core, with the time to compile. */
const mostSteps = 2 ** 32;
const mostNodes = 3000;

export function isQuickOnCpu(gradient: readonly Node[]): boolean {
  const { nodes } = createGraph(gradient);
  const folds = nodes.filter(({ kind }) => kind === 'fold');
  const steps = folds.reduce((sum, { operands }) => sum + elementCount(operands[0]!.shape), 0);
  return nodes.length <= mostNodes && steps <= mostSteps;
}

/** Compiles shards for the GPU. Their first pass that `finish`es refuses it, unless it has the CPU's bits. */
export function checkingOnCpu(
  engine: Engine,
  compileOn: (engine: Engine) => CompiledShards,
): CompiledShards {
  const { begin, close } = compileOn(engine);
  let isChecked = false;
  const beginChecked: BeginPass = (inputs) => {
    const pass = begin(inputs);
    const finish: typeof pass.finish = (weights, memoryFor) => {
      const found = pass.finish(weights, memoryFor);
      const onCpu = compileOn({
        ...engine,
        gpu: undefined,
        isProfiled: false,
        onLaunch: undefined,
      });
      try {
        const { flat } = onCpu.begin(inputs).finish(weights, emptyFlat);
        const at = flat.findIndex((number, index) => !Object.is(number, found.flat[index]));
        if (at !== -1)
          engine.gpu!.refuse!(
            `element ${at} of a gradient is ${found.flat[at]} instead of ${flat[at]}`,
          );
        free(flat);
      } finally {
        onCpu.close();
      }
      isChecked = true;
      return found;
    };
    return isChecked ? pass : { ...pass, finish };
  };
  return { begin: beginChecked, close };
}
