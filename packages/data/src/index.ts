/** All exports of this package. Lockstep's programs import the parts, to load only what they use. */
export * from './core.ts';
export * from './chats/index.ts';
export * from './inputs/index.ts';
export * from './media/index.ts';
export * from './pairs/index.ts';
export * from './tables/index.ts';
