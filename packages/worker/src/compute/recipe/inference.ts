/**
 * Runs the functions of a recipe that train nothing: evaluations and sampling. On `cuda` each is one
 * graph. On wasm, the recordings of its networks are replayed from the second call on, and jit compiles
 * them from the first. It and TensorFlow on a CPU also run whole evaluations as graphs.
 */
import { hasStashed } from '@lockstep/models/core';
import type { Apply, Tensor } from '@lockstep/shared';
import type { Accelerator, Backend, PhaseInputs, Replayed } from '@lockstep/tensorflow';
import type { Network, Weights } from '../../networks/networks.ts';
import { inferencePass } from '../../networks/pass.ts';
import type { Networks, WeightsByNetwork } from './recipe-functions.ts';
import { readAll } from '../inputs/tensors.ts';

type Tensors = Record<string, Tensor>;
type Call = (networks: Record<string, Apply>, inputs: Tensors) => Tensors;

export function createInference(backend: Backend, networks: Networks) {
  const { tf, accelerator } = backend;
  const hasBase = Object.values(networks).some(({ frozen }) => frozen !== undefined);
  // The operations of a frozen base are large. Recording them only pays if that makes them faster.
  const compiles = (isRepeated: boolean): boolean =>
    hasBase ? backend.jit !== undefined : isRepeated;
  const all = Object.entries(networks).map(
    ([name, network]) => [name, inferenceOf(backend, network)] as const,
  );
  const withWeights = (weights: WeightsByNetwork): Record<string, Apply> =>
    Object.fromEntries(all.map(([name, { withWeights }]) => [name, withWeights(weights[name]!)]));
  const graphs = new Map<string, Replayed & { names: string[] }>();
  const inGraph = (
    compile: NonNullable<Accelerator['compile']>,
    key: string,
    call: Call,
    given: PhaseInputs,
  ): Tensors => {
    const graph = graphs.get(key) ?? {
      names: [],
      ...compile(({ weights, inputs }) => {
        const results = call(withWeights(weights), inputs);
        graphs.get(key)!.names = Object.keys(results);
        return Object.values(results);
      }),
    };
    graphs.set(key, graph);
    return Object.fromEntries(
      graph.run(given).map((result, index) => [graph.names[index]!, result]),
    );
  };
  return {
    /**
     * Calls a function with the networks, and reads its results. Calls with the same `key` must
     * compute the same from their tensors. `isRepeated`: whether many such calls follow.
     */
    async run(
      key: string,
      weights: WeightsByNetwork,
      inputsOf: () => Tensors,
      call: Call,
      isRepeated = false,
    ): Promise<Record<string, Float32Array>> {
      const compile =
        accelerator?.compile ??
        (compiles(isRepeated) ? backend.graphs?.compileEvaluation : undefined);
      const results = tf.tidy(() => {
        const inputs = inputsOf();
        const found =
          compile === undefined
            ? call(withWeights(weights), inputs)
            : inGraph(compile, key, call, { weights, inputs });
        // Clones, since one of them may be a parameter, which is still needed.
        return Object.fromEntries(
          Object.entries(found).map(([name, each]) => [name, each.clone()]),
        );
      });
      const values = await readAll(backend, Object.values(results));
      return Object.fromEntries(Object.keys(results).map((name, index) => [name, values[index]!]));
    },
    dispose(): void {
      for (const [, { dispose }] of all) dispose();
      for (const { close } of graphs.values()) close();
    },
  };
}

function inferenceOf({ tf, graphs, jit }: Backend, network: Network) {
  // Recording a network that is called once would cost more than it saves.
  let staysEager = jit === undefined;
  let hasSeveralOutputs = false;
  const replayed = graphs?.replay?.(({ weights, inputs }) => {
    const outputs = network.withWeights(
      weights['network']!,
      inferencePass,
    )(...Object.values(inputs)) as Tensor | Tensor[];
    hasSeveralOutputs = Array.isArray(outputs);
    return [outputs].flat();
  });
  // A replayed network has no gradients, which a recipe may compute here too.
  const isDifferentiated = (): boolean =>
    (tf.engine() as unknown as { isTapeOn(): boolean }).isTapeOn();
  return {
    withWeights(weights: Weights): Apply {
      const apply = network.withWeights(weights, inferencePass);
      if (replayed === undefined || network.frozen !== undefined) return apply;
      const call = (...inputs: Tensor[]): unknown => {
        network.checkInputs(inputs);
        const isEager = staysEager || isDifferentiated() || network.layers?.some(hasStashed);
        staysEager = false;
        if (isEager) return apply(...inputs);
        const outputs = replayed.run({
          weights: { network: weights },
          inputs: Object.fromEntries(inputs.entries()),
        });
        return hasSeveralOutputs ? outputs : outputs[0];
      };
      return Object.defineProperties(
        call,
        Object.getOwnPropertyDescriptors(apply),
      ) as unknown as Apply;
    },
    dispose: () => replayed?.close(),
  };
}
