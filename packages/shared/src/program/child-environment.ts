/** Where start/library.js keeps what a bin sets in `process.env`, such as the build that it runs. */
const ofLibrary = Symbol.for('lockstep.childEnvironment');

/** The variables for a process or thread that runs Lockstep or a user's recipe. */
export const childEnvironment = (own: NodeJS.ProcessEnv = process.env): NodeJS.ProcessEnv => ({
  ...own,
  ...(Reflect.get(globalThis, ofLibrary) as NodeJS.ProcessEnv | undefined),
});
