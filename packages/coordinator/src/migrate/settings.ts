/** The settings that a run's config.json and its checkpoints have in common. */
import { isSwitchList } from '@lockstep/shared';

/** A JSON object as it was stored, unchecked. */
export type Stored = Readonly<Record<string, unknown>>;

/** The value as an object, or an empty one. Whoever reads the result reports the damage. */
export const fieldsOf = (value: unknown): Stored =>
  typeof value === 'object' && value !== null ? (value as Stored) : {};

/** The values that runs had before there was a choice. Checkpoints up to 0.18.0 left them out. */
const impliedSettings = { onNonfinite: 'stop', wire: 'float32', precision: 'float32' } as const;

/** Up to 0.18.0, a run named a version of the arithmetic, and could turn off any of its switches. */
export function migrateSettings(stored: Stored): Stored {
  const { arithmetic: _, arithmeticWithout, ...others } = stored;
  const switches = typeof arithmeticWithout === 'string' ? arithmeticWithout.split(',') : [];
  const kept = switches.filter(isSwitchList).join();
  return { ...impliedSettings, ...others, ...(kept !== '' && { arithmeticWithout: kept }) };
}
