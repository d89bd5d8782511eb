/**
 * Functions of tensors that are recorded once and then run as lists of operations, without TF.js's
 * layers and its tape.
 */
import type { Tensor, Tf } from '@lockstep/shared';
import type { PhaseFunction, PhaseInputs, Replayed, TensorFunction } from '../backend.ts';
import { isFrozen } from '../frozen.ts';
import { record, type Recordable, type Recording, requireEqual } from './recording.ts';

export interface Session {
  /**
   * Runs the operations on inputs like the recorded ones. Returns new tensors, in the order of the
   * recording's outputs.
   */
  run(inputs: readonly Tensor[]): Tensor[];
  close(): void;
}

export interface Recorder<Call> extends Recordable<Call> {
  /** Makes recorded operations ready to run. */
  open(recording: Recording<Call>): Session;
  /**
   * Whether a function that cannot be recorded runs eagerly, where that gives the same bits. Other
   * backends refuse it.
   */
  readonly isOptional?: boolean;
  /**
   * Returns a function that moves changed inputs of these sizes, which one recording needs, to where
   * they cost least.
   */
  readonly stowing?: ((sizes: readonly number[]) => (tensor: Tensor) => Tensor) | undefined;
}

/**
 * Most shapes of inputs for which a recording is kept. A run has at most two shard sizes; tests and
 * tools may try more.
 */
const maximumSessions = 4;

export function compileRecorded<Call>(
  tf: Tf,
  eager: PhaseFunction,
  recorder: Recorder<Call>,
): PhaseFunction {
  let metricNames: readonly string[] = [];
  const { run, close } = compileFunction(
    tf,
    (inputs) => {
      const { gradient, rest = [], loss, metrics } = eager(inputs);
      metricNames = Object.keys(metrics);
      return [gradient, loss, ...Object.values(metrics), ...rest];
    },
    recorder,
  );
  const phase: PhaseFunction = (inputs) => {
    const [gradient, loss, ...rest] = run(inputs);
    const metrics = Object.fromEntries(metricNames.map((name) => [name, rest.shift()!]));
    return { gradient: gradient!, ...(rest.length > 0 && { rest }), loss: loss!, metrics };
  };
  return Object.assign(phase, { close });
}

/**
 * Makes a function faster by recording its operations. The first call at each set of shapes runs
 * `eager` twice to record it. It throws LockstepError 'numerics-mismatch' for hidden randomness,
 * and 'recipe-invalid' for control flow on data.
 */
export function compileFunction<Call>(
  tf: Tf,
  eager: TensorFunction,
  recorder: Recorder<Call>,
): Replayed {
  const compiled = new Map<string, Replayed>();
  const isChanged = (tensor: Tensor): boolean => tensor.dtype === 'float32' && !isFrozen(tensor);

  const build = (given: PhaseInputs): Replayed => {
    /**
     * Runs the function once, on changed inputs that share no memory with one another, and notes
     * the operations that it calls.
     */
    const recordOnce = (scale: number, offset: number): Recording<Call> => {
      const sizes = listInputs(given).flatMap((each) => (isChanged(each) ? each.size : []));
      const stow = recorder.stowing?.(sizes) ?? ((tensor) => tensor);
      const change = (tensor: Tensor): Tensor =>
        isChanged(tensor) ? tf.tidy(() => stow(tf.add(tf.mul(tensor, scale), offset))) : tensor;
      let recording!: Recording<Call>;
      tf.tidy(() => {
        const inputs = {
          weights: mapValues(given.weights, (tensors) => tensors.map(change)),
          inputs: mapValues(given.inputs, change),
        };
        recording = record(recorder, listInputs(inputs), () => eager(inputs));
      });
      return recording;
    };
    const recording = recordOnce(1, 0);
    requireEqual(recording, recordOnce(0.5, 0.125));
    const session = recorder.open(recording);
    return { run: (inputs) => session.run(listInputs(inputs)), close: session.close };
  };

  const buildOrNot = (inputs: PhaseInputs): Replayed => {
    try {
      return build(inputs);
    } catch (error) {
      if (recorder.isOptional !== true) throw error;
      // If the function itself is wrong, its eager run throws the same error.
      return { run: eager, close: () => {} };
    }
  };

  return {
    run(inputs) {
      const key = listInputs(inputs)
        .map(({ dtype, shape }) => `${dtype} ${shape.join()}`)
        .join(';');
      const entry = compiled.get(key) ?? buildOrNot(inputs);
      // A map keeps the order of insertion, so the least recently used entry is the first.
      compiled.delete(key);
      compiled.set(key, entry);
      if (compiled.size > maximumSessions) {
        const [oldest, { close }] = compiled.entries().next().value!;
        close();
        compiled.delete(oldest);
      }
      return entry.run(inputs);
    },
    close() {
      for (const each of compiled.values()) each.close();
      compiled.clear();
    },
  };
}

/**
 * Lists every tensor that a function takes, weights first, networks and inputs by name: the order
 * of the keys does not matter.
 */
function listInputs({ weights, inputs }: PhaseInputs): Tensor[] {
  const sorted = <T>(record: Readonly<Record<string, T>>): T[] =>
    Object.keys(record)
      .toSorted()
      .map((name) => record[name]!);
  return [...sorted(weights).flat(), ...sorted(inputs)];
}

function mapValues<T, R>(
  record: Readonly<Record<string, T>>,
  change: (value: T) => R,
): Record<string, R> {
  return Object.fromEntries(Object.entries(record).map(([name, value]) => [name, change(value)]));
}
