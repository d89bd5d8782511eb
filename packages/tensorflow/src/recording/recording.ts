/**
 * The operations of one eager run, to be run again: TensorFlow's (`../native/graph/trace.ts`), or
 * calls of wasm kernels (`../wasm/kernel-calls.ts`).
 */
import { isDeepStrictEqual } from 'node:util';
import { LockstepError, msg, option, type Tensor } from '@lockstep/shared';

/**
 * The operations of one run, to be run again. The data of each tensor has a number (slot): inputs
 * first, then constants and results.
 */
export interface Recording<Call> {
  readonly inputCount: number;
  readonly slotCount: number;
  readonly steps: readonly (Constant | Operation<Call>)[];
  readonly outputs: readonly Use[];
}

/** A tensor that a recorded operation takes. The same data may be used under several shapes. */
export interface Use {
  readonly slot: number;
  readonly shape: readonly number[];
  readonly dtype: string;
}

export interface Constant extends Use {
  readonly values: Values;
}

export interface Operation<Call> {
  readonly name: string;
  /**
   * The arguments that the backend needs to run the operation again, beside its inputs. Equal calls
   * compute the same.
   */
  readonly call: Call;
  readonly inputs: readonly (Use | undefined)[];
  /** Numbers (slots) of the tensor data that the operation returns. */
  readonly results: readonly number[];
}

export type Values = Float32Array | Int32Array | Uint8Array;

/**
 * A tensor as backends pass it to an operation. Without a data id it is a constant with these
 * values.
 */
export interface TensorDescription {
  readonly dataId?: object;
  readonly shape: readonly number[];
  readonly dtype: string;
  readonly values?: Values;
}

export type Ran<Call> = (
  name: string,
  call: Call,
  inputs: readonly (TensorDescription | undefined)[],
  outputs: readonly { readonly dataId: object }[],
) => void;

export interface Recordable<Call> {
  readonly backend: {
    read(dataId: object): Promise<unknown>;
    readSync(dataId: object): Values;
  };
  /**
   * Calls `ran` after each operation, until `stop`. `isRunning`: whether an operation runs, which
   * may read its inputs.
   */
  watch(ran: Ran<Call>): { stop(): void; isRunning?(): boolean };
}

/**
 * Records a function, in a `tf.tidy` of the caller. Throws 'recipe-invalid' if it reads a value,
 * which a list cannot repeat.
 */
export function record<Call>(
  recordable: Recordable<Call>,
  inputs: readonly Tensor[],
  run: () => readonly Tensor[],
): Recording<Call> {
  const { backend } = recordable;
  const readSync = backend.readSync.bind(backend);
  const steps: (Constant | Operation<Call>)[] = [];
  // The keys are unique objects, so an entry stays correct after its tensor is disposed.
  const slots = new Map<object, number>(inputs.map(({ dataId }, slot) => [dataId, slot]));
  const constants = new Set<object>();
  let slotCount = inputs.length;

  const useOf = ({ dataId = {}, shape, dtype, values }: TensorDescription): Use => {
    const known = slots.get(dataId);
    const use = { slot: known ?? slotCount, shape, dtype };
    if (known !== undefined) return use;
    // A copy, since the memory may be written again.
    steps.push({ ...use, values: (values ?? readSync(dataId)).slice() });
    constants.add(dataId);
    slots.set(dataId, slotCount++);
    return use;
  };
  const ran: Ran<Call> = (name, call, given, outputs) => {
    const uses = given.map((each) => each && useOf(each));
    // An operation that returns its input's data under another shape computes nothing.
    if (outputs.length === 1 && given.some((each) => each?.dataId === outputs[0]!.dataId)) return;
    const results = outputs.map(({ dataId }) => {
      slots.set(dataId, slotCount);
      return slotCount++;
    });
    steps.push({ name, call, inputs: uses, results });
  };

  const { stop, isRunning = () => false } = recordable.watch(ran);
  const isRefused = (dataId: object): boolean =>
    !isRunning() && slots.has(dataId) && !constants.has(dataId);
  let laterRead: ReadWhileRecorded | undefined;
  // Own properties hide the class's methods; deleting them restores the methods.
  const watched: Partial<typeof backend> = backend;
  watched.readSync = (...given) => {
    if (isRefused(given[0])) throw new ReadWhileRecorded();
    return readSync(...given);
  };
  watched.read = (dataId) => {
    // An error thrown here would become a rejection that nobody awaits.
    if (isRefused(dataId)) laterRead ??= new ReadWhileRecorded();
    return Promise.resolve(readSync(dataId));
  };
  try {
    const outputs = run();
    if (laterRead !== undefined) throw laterRead;
    return { inputCount: inputs.length, outputs: outputs.map(useOf), steps, slotCount };
  } finally {
    stop();
    delete watched.read;
    delete watched.readSync;
  }
}

/**
 * Checks that two recordings of one function on different inputs are equal. Throws LockstepError
 * 'recipe-invalid' if their operations differ (control flow on data or state), 'numerics-mismatch'
 * if only constants do (randomness or state of its own).
 */
export function requireEqual<Call>(first: Recording<Call>, second: Recording<Call>): void {
  if (haveEqualSteps(first, second) && isDeepStrictEqual(first.outputs, second.outputs)) return;
  const [left, right] = [first, second].map(({ steps }) =>
    steps.filter((step): step is Operation<Call> => 'call' in step),
  );
  for (let index = 0; index < Math.max(left!.length, right!.length); index += 1)
    if (!isDeepStrictEqual(left![index], right![index]))
      throw changingOperations(left![index]?.name, right![index]?.name);
  if (!isDeepStrictEqual(first.outputs, second.outputs))
    throw changingOperations('one result', 'another');
  throw new RecordingsDiffer(
    'numerics-mismatch',
    "A loss uses a number that changes from call to call without being an input: the loss draws random numbers itself (tf.random*, Math.random) or keeps state. Declare random numbers in the recipe's inputs.",
  );
}

/** As `isDeepStrictEqual`, which takes a long sequence as much time as recording it. */
function haveEqualSteps<Call>({ steps }: Recording<Call>, other: Recording<Call>): boolean {
  // A recorder may use one object for equal calls.
  const equalCalls = new Map<Call, Call>();
  const isSameUse = (left: Use | undefined, right: Use | undefined): boolean =>
    left?.slot === right?.slot &&
    left?.dtype === right?.dtype &&
    left?.shape.join() === right?.shape.join();
  const isEqual = (left: Constant | Operation<Call>, index: number): boolean => {
    const right = other.steps[index]!;
    if (!('call' in left && 'call' in right)) return isDeepStrictEqual(left, right);
    if (equalCalls.get(left.call) !== right.call && !isDeepStrictEqual(left.call, right.call))
      return false;
    equalCalls.set(left.call, right.call);
    return (
      left.name === right.name &&
      left.results.join() === right.results.join() &&
      left.inputs.length === right.inputs.length &&
      left.inputs.every((use, at) => isSameUse(use, right.inputs[at]))
    );
  };
  return steps.length === other.steps.length && steps.every(isEqual);
}

export class RecordingsDiffer extends LockstepError {}

function changingOperations(first = 'nothing', second = 'nothing'): LockstepError {
  return new RecordingsDiffer(
    'recipe-invalid',
    msg`A loss does not run the same operations every time (${first} in one call and ${second} in the next), so it cannot be compiled; make its control flow independent of data and of earlier calls, or run with ${option({ execution: 'eager' })}.`,
  );
}

export class ReadWhileRecorded extends LockstepError {
  constructor() {
    super(
      'recipe-invalid',
      msg`A loss reads a tensor's value (dataSync, arraySync, data, or an operation that does, such as denseBincount) before it returns, so what it computes could depend on its data and it cannot be compiled; use tensor operations instead, or run with ${option({ execution: 'eager' })}.`,
    );
  }
}
