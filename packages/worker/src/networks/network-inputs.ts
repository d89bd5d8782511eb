/**
 * Checks the inputs that recipes give to their networks: errors of TF.js's layers speak of single
 * layers.
 */
import { type LayersModel, LockstepError, type Tensor, type Tf } from '@lockstep/shared';
import type { ForwardPass } from './pass.ts';

/**
 * Checks what a recipe gives to a network. Throws a plain Error: the caller of the recipe's
 * function adds its location.
 */
export function checkInputs(
  tf: Tf,
  model: LayersModel,
  name: string,
  inputs: readonly unknown[],
): void {
  const { length } = model.inputs;
  const areTensors = inputs.every((input) => input instanceof tf.Tensor);
  if (areTensors && inputs.length === length) return;
  const found = areTensors ? String(inputs.length) : 'a list or options';
  const call = `networks.${name}(${model.inputs.map(() => 'tensor').join(', ')})`;
  throw new Error(
    `network '${name}' takes ${length === 1 ? 'one tensor' : `${length} tensors`} (${inputsOf(model)}), not ${found}: call it as ${call}`,
  );
}

let running: { readonly name: string; readonly inputs: readonly Tensor[] } | undefined;

/** The network whose layers are being called, with its inputs. */
export const runningNetwork = (): typeof running => running;

/** Runs a model. If it fails, and was given other shapes than it takes, the error names both. */
export function applyModel(
  model: LayersModel,
  name: string,
  inputs: Tensor[],
  { training }: ForwardPass,
): Tensor | Tensor[] {
  const outer = running;
  running = { name, inputs };
  try {
    return model.apply(inputs, { training }) as Tensor | Tensor[];
  } catch (error) {
    const areRight = model.inputs.every(({ shape }, index) => fits(shape, inputs[index]!.shape));
    if (
      areRight ||
      !(error instanceof Error) ||
      error instanceof LockstepError ||
      isMissingKernel(error)
    )
      throw error;
    const shapes = inputs.map(({ shape }) => `[${shape.join(', ')}]`).join(', ');
    error.message = `${error.message.replace(/\.$/, '')}. Network '${name}' takes ${inputsOf(model)}, and was given ${shapes}`;
    throw error;
  } finally {
    running = outer;
  }
}

/** Whether the backend lacks an operation, whatever the shapes. */
const isMissingKernel = ({ message }: Error): boolean =>
  /^Kernel '\w+' not registered/.test(message);

function fits(wanted: readonly (number | null)[], actual: readonly number[]): boolean {
  return (
    actual.length === wanted.length &&
    wanted.every((size, axis) => size === null || size === actual[axis])
  );
}

/** Describes what a model takes: 'image [n, 28, 28, 1], label [n, 1]'. */
function inputsOf(model: LayersModel): string {
  return model.inputs
    .map((input) => `${input.name} [${input.shape.map((size) => size ?? 'n').join(', ')}]`)
    .join(', ');
}
