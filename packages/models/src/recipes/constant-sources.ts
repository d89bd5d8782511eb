/**
 * Follows the tensors that a recipe's files make while they load or build a network, to tell what a
 * constant was computed from: a weight, whose values come only later, or random numbers.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import { noteLiterals } from '../inference/literals.ts';

export interface Sources {
  /** The variables of layers, as they were before any run had given them values. */
  readonly weights: ReadonlySet<Tensor>;
  /** Whether numbers went into it that were drawn without a seed. */
  readonly isRandom: boolean;
}

/** What the code of a recipe is doing. */
export interface Loading {
  /** Whether it is running. */
  isActive(): boolean;
  /** The count of the numbers that it has drawn for constants since the last call. */
  takeDraws(): number;
}

type Method = (this: Engine, ...parameters: never[]) => unknown;

interface Engine {
  readonly state: {
    readonly kernelDepth: number;
    readonly activeScope: { readonly name: string } | null;
  };
}

/** The keys are in the global registry, since a worker may have this module in several bundles. */
const sourcesKey = Symbol.for('lockstep.sources');
const readKey = Symbol.for('lockstep.readWeight');

/** They belong to a tensor's data, which its clones and reshaped forms share. */
export const sourcesOf = ({ dataId }: Pick<Tensor, 'dataId'>): Sources | undefined =>
  Reflect.get(dataId, sourcesKey) as Sources | undefined;

const setSources = ({ dataId }: Tensor, value: Sources): void =>
  void Object.defineProperty(dataId, sourcesKey, { value, configurable: true });

/** Marks the first values of a weight, which are then followed. */
export const followWeight = (variable: Tensor): void =>
  setSources(variable, { weights: new Set([variable]), isRandom: false });

/** Whether the recipe has made JavaScript numbers of a weight's first values, which cannot be followed. */
export const wasReadWhileBuilt = (variable: Tensor): boolean => readKey in variable;

const randomOperation = /^(rand|truncatedNormal|multinomial)/;
/** These take only the shape of their input. */
const shapeKernels: ReadonlySet<unknown> = new Set(['ZerosLike', 'OnesLike']);

/** Patches the class of TF.js's engine, once. Replaced methods of the engine itself end up in these. */
export function followConstants(tf: Tf, loading: Loading): void {
  const prototype = Object.getPrototypeOf(tf.engine()) as Record<string, Method>;
  function after(
    name: string,
    note: (engine: Engine, result: never, ...given: never[]) => void,
  ): void {
    const method = prototype[name]!;
    prototype[name] = function (...given) {
      const result = method.apply(this, given);
      if (this.state.kernelDepth > 0) return result;
      if (loading.isActive()) note(this, result as never, ...given);
      noteLiterals(this, name, result, given[0]);
      return result;
    };
    Reflect.set(prototype[name], Symbol.for('lockstep.repair'), true);
  }
  /** An operation draws only its seed. A list takes a number for each element, and a shuffle one less. */
  const isDrawn = ({ state }: Engine, { size }: Tensor): boolean => {
    const draws = loading.takeDraws();
    return draws > 0 && (draws >= size - 1 || randomOperation.test(state.activeScope?.name ?? ''));
  };

  after('makeTensor', (engine, made: Tensor) => {
    if (isDrawn(engine, made)) setSources(made, { weights: new Set(), isRandom: true });
  });
  after(
    'runKernelFunc',
    (engine, made: Tensor | Tensor[], call: { kernelName?: string; inputs: object }) => {
      if (shapeKernels.has(call.kernelName)) return;
      const inputs = Object.values(call.inputs) as (Tensor | null | undefined)[];
      const sources = inputs.flatMap((input) => (input ? (sourcesOf(input) ?? []) : []));
      const draws = call.kernelName === 'Multinomial' && isDrawn(engine, [made].flat()[0]!);
      if (sources.length === 0 && !draws) return;
      const joined = {
        weights: new Set(sources.flatMap(({ weights }) => [...weights])),
        isRandom: draws || sources.some(({ isRandom }) => isRandom),
      };
      for (const output of [made].flat())
        if (!inputs.some((input) => input?.dataId === output.dataId)) setSources(output, joined);
    },
  );
  for (const name of ['read', 'readSync'])
    after(name, (_engine, _values, dataId: object) => {
      for (const weight of sourcesOf({ dataId })?.weights ?? [])
        Object.defineProperty(weight, readKey, { value: true });
    });
}
