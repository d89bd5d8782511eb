/** A plugin for esbuild: `zod` is imported as the one file that scripts/build.mjs makes of it. */
export const zodAsOneFile = {
  name: 'zod-as-one-file',
  setup: ({ onResolve }) =>
    onResolve({ filter: /^zod$/ }, () => ({ path: '@lockstep/shared/zod', external: true })),
};
