/**
 * The variables that a script changes by itself, such as the weights of a target network or of a
 * moving average. Only those from before its first call count: the names of later ones depend on
 * which calls were trained, and which were replayed.
 */
import { flatFromLittleEndian, littleEndianBytes, type Tf } from '@lockstep/shared';
import { isAssigned } from '../copy/script-optimizer.ts';

export interface VariableFacts {
  /** The name and the size of each variable, in the order of the file. */
  readonly variables: readonly (readonly [name: string, size: number])[];
}

export type ScriptVariables = ReturnType<typeof watchVariables>;

export function watchVariables(tf: Tf) {
  const all = Object.values(tf.engine().registeredVariables)
    .filter(({ dtype }) => dtype === 'float32')
    .map((variable) => ({ variable, firstData: variable.dataId }));
  /** What Lockstep writes belongs to a trained model, which may have another run directory. */
  const listChanged = () =>
    all
      .filter(({ variable, firstData }) => variable.dataId !== firstData)
      .map(({ variable }) => variable)
      .filter((variable) => !variable.isDisposed && !isAssigned(variable));
  return {
    /** The identities of the changed variables' values. */
    data: (): object[] => listChanged().map(({ dataId }) => dataId),
    /** Undefined if none has changed. */
    save(): (VariableFacts & { readonly bytes: Uint8Array }) | undefined {
      const changed = listChanged();
      if (changed.length === 0) return undefined;
      return {
        variables: changed.map(({ name, size }) => [name, size]),
        bytes: Buffer.concat(
          changed.map((variable) => littleEndianBytes(new Float32Array(variable.dataSync()))),
        ),
      };
    },
    /** Leaves out the variables that the script no longer has. */
    restore({ variables, bytes }: VariableFacts & { readonly bytes: Uint8Array }): void {
      const values = flatFromLittleEndian(bytes);
      let end = 0;
      for (const [name, size] of variables) {
        end += size;
        const found = all.find(({ variable }) => variable.name === name)?.variable;
        if (found?.size !== size || found.isDisposed) continue;
        tf.tidy(() => found.assign(tf.tensor(values.slice(end - size, end), found.shape)));
      }
    },
  };
}
