/**
 * Phases on wasm as lists of the kernel calls of eager execution: the same bits, without the time
 * of TF.js's layers and tape.
 */
import type { Tf } from '@lockstep/shared';
import type { KernelFunc, TensorInfo } from '@tensorflow/tfjs';
import type { BackendWasm } from '@tensorflow/tfjs-backend-wasm';
import type { Recorder } from '../recording/compile.ts';
import { interceptKernels } from '../recording/intercept-kernels.ts';
import type { Session } from '../recording/session.ts';
import type { Recording, Use } from '../recording/recording.ts';

interface KernelCall {
  readonly run: KernelFunc;
  /** Names of the kernel's inputs; undefined for a kernel that takes its inputs as a list. */
  readonly names: readonly string[] | undefined;
  readonly attributes: Parameters<KernelFunc>[0]['attrs'] | undefined;
}

export function kernelCalls(tf: Tf): Recorder<KernelCall> {
  const backend = tf.backend() as BackendWasm;
  return {
    backend: backend as unknown as Recorder<KernelCall>['backend'],
    isOptional: true,
    watch: (ran) => recordWasmKernels(tf, ran),
    open: (recording) => openCalls(tf, backend, recording),
  };
}

function recordWasmKernels(
  tf: Tf,
  ran: Parameters<Recorder<KernelCall>['watch']>[0],
): ReturnType<Recorder<KernelCall>['watch']> {
  const { isRunning, restore } = interceptKernels(tf, 'wasm', (kernel, parameters) => {
    const { kernelName, kernelFunc: run } = kernel;
    const result = run(parameters);
    const { inputs, attrs: attributes } = parameters;
    const names = Array.isArray(inputs) ? undefined : Object.keys(inputs);
    ran(kernelName, { run, names, attributes }, Object.values(inputs), [result].flat());
    return result;
  });
  return { isRunning, stop: restore };
}

/**
 * One call of a TF.js kernel in a recorded function. Its parameters are made once: only data ids
 * change.
 */
interface Step {
  readonly run: KernelFunc;
  readonly parameters: Parameters<KernelFunc>[0];
  readonly given: readonly { readonly slot: number; readonly info: TensorInfo }[];
  readonly results: readonly number[];
  /** Numbers (slots) of the tensor data that no later call needs: it is freed after this one. */
  readonly freed: readonly number[];
}

const infoOf = ({ shape, dtype }: Use, dataId: object = {}): TensorInfo => ({
  dataId,
  shape: [...shape],
  dtype: dtype as TensorInfo['dtype'],
});

function openCalls(
  tf: Tf,
  backend: BackendWasm,
  { inputCount, slotCount, steps: recorded, outputs }: Recording<KernelCall>,
): Session {
  const data = Array<object | undefined>(slotCount).fill(undefined);
  const free = (slot: number): void => {
    if (data[slot] !== undefined) backend.disposeData(data[slot]);
    data[slot] = undefined;
  };
  const needed = new Set(outputs.map(({ slot }) => slot));
  const constants: number[] = [];
  const computed = new Set(recorded.flatMap((step) => ('call' in step ? step.results : [])));
  const steps: Step[] = [];
  // From the last step to the first, so that `needed` has the slots that later steps need. Steps
  // whose results nothing needs are left out.
  for (const step of recorded.toReversed()) {
    if ('values' in step) {
      if (!needed.has(step.slot)) continue;
      constants.push(step.slot);
      data[step.slot] = backend.write(
        step.values,
        [...step.shape],
        step.dtype as TensorInfo['dtype'],
      );
      continue;
    }
    const { call, inputs, results } = step;
    if (!results.some((slot) => needed.has(slot))) continue;
    const infos = inputs.map((use) => use && infoOf(use));
    const given = inputs.flatMap((use, index) =>
      use === undefined ? [] : [{ slot: use.slot, info: infos[index]! }],
    );
    const touched = new Set([...results, ...given.map(({ slot }) => slot)]);
    const freed = [...touched].filter((slot) => computed.has(slot) && !needed.has(slot));
    for (const { slot } of given) needed.add(slot);
    const named =
      call.names === undefined
        ? infos
        : Object.fromEntries(call.names.map((name, index) => [name, infos[index]]));
    const parameters = {
      inputs: named,
      backend,
      ...(call.attributes && { attrs: call.attributes }),
    } as Step['parameters'];
    steps.push({ run: call.run, parameters, given, results, freed });
  }
  steps.reverse();
  return {
    run(inputs) {
      inputs.forEach(({ dataId }, index) => (data[index] = dataId));
      try {
        for (const { run, parameters, given, results, freed } of steps) {
          for (const { slot, info } of given) info.dataId = data[slot]!;
          const result = run(parameters);
          if (Array.isArray(result))
            result.forEach(({ dataId }, output) => (data[results[output]!] = dataId));
          else data[results[0]!] = result.dataId;
          for (const slot of freed) free(slot);
        }
        return outputs.map((use) => {
          const dataId = data[use.slot]!;
          // The new tensor has a reference of its own; that of the slot is given back below.
          backend.incRef(dataId);
          return tf.engine().makeTensorFromTensorInfo(infoOf(use, dataId));
        });
      } finally {
        data.fill(undefined, 0, inputCount);
        computed.forEach(free);
      }
    },
    close: () => constants.forEach(free),
  };
}
