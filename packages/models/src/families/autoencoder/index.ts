/** Models that learn to restore their input from a short code. */
import type { Family } from '../family.ts';
import { aae } from './aae.ts';
import { digits } from './digits.ts';
import { vae } from './vae.ts';

export const autoencoders: Family = { recipes: { digits, aae, vae } };
