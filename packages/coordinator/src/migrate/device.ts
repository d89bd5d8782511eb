/**
 * Up to 0.19.0, only the backend `cuda` computed on NVIDIA's GPUs. Every run had the precision `tf32`
 * by default, which meant float32 on all other backends. On `jit` it now asks for tensor cores.
 */
import { isOlder } from '@lockstep/shared';
import { fieldsOf, type Stored } from './settings.ts';

/** `stored`: a checkpoint's header, or the `about` of a config.json. */
export const isBeforeDevices = ({ lockstepVersion }: Stored): boolean =>
  typeof lockstepVersion !== 'string' || isOlder(lockstepVersion, '0.20');

/** Returns a config.json, with migrated options, as it says where the run has computed, and how. */
export function withDevice({ about: stored, ...options }: Stored): Stored {
  const about = fieldsOf(stored);
  const { backend, plan } = about;
  if (!isBeforeDevices(about)) return { ...options, about };
  if (backend === 'cuda') return { ...options, about: { ...about, deviceKind: 'gpu' } };
  const row = fieldsOf(fieldsOf(plan)['precision']);
  // A supervisor repeats the flag that was typed, and a resume would refuse that as a change.
  const isDefault = options['precision'] === 'tf32' && row['origin'] !== 'typed';
  const { gpus, ...withoutGpus } = options;
  const rows = isDefault &&
    row['value'] !== undefined && {
      plan: { ...fieldsOf(plan), precision: { ...row, value: 'float32' } },
    };
  return {
    // With --backend jit, --gpus had no effect.
    ...(gpus !== undefined && options['backend'] === 'jit' ? withoutGpus : options),
    ...(isDefault && { precision: 'float32' }),
    about: { ...about, ...rows, ...(backend !== undefined && { deviceKind: 'cpu' }) },
  };
}

/** Leaves it to config.json whether a checkpoint's `tf32` was typed, or has become `float32`. */
export function withoutFormerTf32(header: Stored): Stored {
  const { precision, ...run } = fieldsOf(header['run']);
  const isFloat32 = precision === 'tf32' && header['backend'] !== 'cuda' && isBeforeDevices(header);
  return isFloat32 ? { ...header, run } : header;
}
