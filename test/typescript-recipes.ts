/**
 * For tests that load recipes in their own process: those in TypeScript import Lockstep, which is
 * TypeScript here too.
 */
import { register } from 'tsx/esm/api';

register();
