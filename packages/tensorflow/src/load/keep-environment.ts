/**
 * TensorFlow and NVIDIA's driver are configured through `process.env` while they load. A program's
 * child processes, and its calls of `train`, must not inherit that: they would see no GPU, or one.
 */

/** The program may set other variables meanwhile, and those stay. */
const ofLibraries = /^(TF_|XLA_|OMP_|CUDA_|NVIDIA_|PATH$)/i;

let previous: Promise<unknown> = Promise.resolve();

/** Runs `load`, and then puts back the libraries' variables. */
export function keepingEnvironment<Result>(load: () => Promise<Result>): Promise<Result> {
  // One at a time, or the second would take the first one's values for the program's.
  const loading = previous.then(async () => {
    const before = { ...process.env };
    try {
      return await load();
    } finally {
      for (const name of Object.keys({ ...before, ...process.env })) {
        if (!ofLibraries.test(name)) continue;
        if (before[name] === undefined) delete process.env[name];
        else process.env[name] = before[name];
      }
    }
  });
  previous = loading.catch(() => undefined);
  return loading;
}
