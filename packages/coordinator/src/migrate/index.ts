/**
 * The one door for what earlier releases have stored. Its functions are pure, and turn that into
 * today's form, which is all that other code knows. What is in today's form passes unchanged.
 */
export { migrateConfig } from './config.ts';
export { formerGridFolder, migrateEvent, rollbacksAmong, type LoggedRollback } from './events.ts';
export { migrateHeader, oldestFormat } from './header.ts';
export { hasOtherTensors, isFormerSetup } from './journal.ts';
export { fitNetwork, withAverages } from './network.ts';
export { isCodeWithHash, isSameRecipeAs, migrateModel } from './recipe.ts';
export { keepFormerTable } from './table.ts';
