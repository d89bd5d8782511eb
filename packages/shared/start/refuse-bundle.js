// Lockstep finds its workers, addons and WebAssembly by the paths of its own files, which a bundler
// does not keep. In a bundle of CommonJS, `import.meta` is empty.
if (!/\/start\/refuse-bundle\.js/.test(import.meta.url))
  throw new Error(
    "Lockstep cannot run inside a bundle: leave the packages 'lockstep' and '@lockstep/*' external, as with esbuild's --packages=external, and install them beside the bundle.",
  );
