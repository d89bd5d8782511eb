/** Lets a test see the zero-copy passes that a worker computes. */
import { type Backend, backendFor, type InPlaceSum } from '@lockstep/tensorflow';

export interface WatchedPass extends InPlaceSum {
  readonly shardCount: number;
  /** Undefined unless its inputs were made before its job came. */
  readonly hadEarlyStage: boolean | undefined;
}

export function watchPasses(backend: Backend, onPass: (pass: WatchedPass) => void): Backend {
  return {
    ...backend,
    compile(eager) {
      const phase = backend.compile(eager);
      const { inPlace } = phase;
      phase.inPlace = (example) => {
        const found = inPlace!(example);
        return (
          found && {
            ...found,
            compile: (shardCount, late) => (shards) => {
              const pass = found.compile(shardCount, late)(shards);
              let hadEarlyStage: boolean | undefined;
              return {
                ...pass,
                computeEarly: (weights) => (hadEarlyStage = pass.computeEarly(weights)),
                finish(...given) {
                  const sum = pass.finish(...given);
                  onPass({ ...sum, shardCount, hadEarlyStage });
                  return sum;
                },
              };
            },
          }
        );
      };
      return phase;
    },
  };
}

/** The plain way: phases take tensors, and return their whole gradient as tensors. */
export const onTensors = (backend: Backend): Backend => ({ ...backend, jit: undefined });

/** The backend with so many threads. */
export const withThreads = (backend: Backend, threads: number): Backend =>
  backendFor({ execution: 'graph', threads }, backend);
