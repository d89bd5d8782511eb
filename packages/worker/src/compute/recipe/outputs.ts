/**
 * Computes the outputs of a script's model, for `predict`. No sample's result depends on the others
 * of its batch: `jit` compiles the model for one sample, and other backends always get a full batch.
 */
import { createInputTensors, type Rows } from '@lockstep/models/core';
import { type Apply, LockstepError, type ShardOutcome, type Tensor } from '@lockstep/shared';
import { type Backend, compileInference } from '@lockstep/tensorflow';
import { inferencePass } from '../../networks/pass.ts';
import { selectRows } from '../inputs/select-rows.ts';
import { readAll } from '../inputs/tensors.ts';
import type { createInference } from './inference.ts';
import { applyAll, type Model, type WeightsByNetwork } from './recipe-functions.ts';

type Forms = NonNullable<ShardOutcome['outputs']>;

export interface Outputs {
  readonly outputs: Forms;
  /** Those of each output, for all samples. */
  readonly values: readonly Float32Array[];
}

export function createOutputs(
  backend: Backend,
  { tf, recipe, networks }: Model,
  inference: ReturnType<typeof createInference>,
  batchSize: number,
) {
  const tensors = createInputTensors(tf, recipe);
  /** Noted whenever the model is computed or traced. */
  let forms: Forms = [];
  let current: WeightsByNetwork = {};

  function call(applied: Record<string, Apply>, inputs: Record<string, Tensor>): Tensor[] {
    const context = { tf, networks: applied, ...inputs };
    const outputs = Object.values(recipe.evaluations![0]!.metrics(context as never));
    const [count] = Object.values(inputs)[0]!.shape;
    forms = outputs.map(({ shape, dtype }) => {
      if (shape[0] === count && dtype !== 'string' && dtype !== 'complex64')
        return { shape: shape.slice(1), dtype };
      throw new LockstepError(
        'recipe-invalid',
        `An output of the model is ${dtype} of shape [${shape.join(', ')}] for ${count} samples, but workers need real numbers with a row for each sample. Use model.predict.`,
      );
    });
    return outputs.map((output) => tf.cast(output, 'float32'));
  }

  const compiled =
    backend.jit === undefined || backend.threads === undefined
      ? undefined
      : compileInference(
          tf,
          (inputs) => call(applyAll(networks, current, inferencePass), inputs),
          () => Object.values(current).flat(),
          { threads: backend.threads, mayBranch: recipe.isPure !== true },
        );

  async function inFullBatch(count: number, rows: Rows): Promise<Float32Array[]> {
    // The batch is filled by repeating its samples: zeros might lead to an index that is out of range.
    const repeated = (): number[] => Array.from({ length: batchSize }, (_, place) => place % count);
    const batch = count === batchSize ? rows : selectRows(rows, count, repeated());
    const found = await inference.run(
      'outputs',
      current,
      () => tensors(batch, batchSize),
      (applied, inputs) => Object.fromEntries(call(applied, inputs).entries()),
      true,
    );
    return Object.values(found).map((all) => all.subarray(0, (all.length / batchSize) * count));
  }

  return {
    /** `count`: at most the batch size. */
    async run(weights: WeightsByNetwork, count: number, rows: Rows): Promise<Outputs> {
      current = weights;
      if (compiled === undefined) return { values: await inFullBatch(count, rows), outputs: forms };
      const results = tf.tidy(() => [...compiled.run(tensors(rows, count))]);
      return { values: await readAll(backend, results), outputs: forms };
    },
    dispose: (): void => compiled?.dispose(),
  };
}
