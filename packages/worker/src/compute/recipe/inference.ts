/**
 * Runs the functions of a recipe that train nothing: evaluations and sampling. On a GPU each is one
 * graph. On wasm, the recordings of its networks are replayed from the second call on, and jit compiles
 * them from the first. It and TensorFlow on a CPU also run whole evaluations as graphs.
 */
import { hasStashed } from '@lockstep/models/core';
import type { Apply, Tensor } from '@lockstep/shared';
import type { Backend, PhaseInputs, Replayed } from '@lockstep/tensorflow';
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
    hasBase ? backend.compilingChangesBits === true : isRepeated;
  const all = Object.entries(networks).map(
    ([name, network]) => [name, inferenceOf(backend, network)] as const,
  );
  const withWeights = (weights: WeightsByNetwork, batchFactor: number): Record<string, Apply> =>
    Object.fromEntries(
      all.map(([name, { withWeights }]) => [name, withWeights(weights[name]!, batchFactor)]),
    );
  const graphs = new Map<string, Replayed & { names: string[] }>();
  const inGraph = (
    compile: NonNullable<Backend['replay']>,
    key: string,
    call: Call,
    given: PhaseInputs,
    batchFactor: number,
  ): Tensors => {
    const graph = graphs.get(key) ?? {
      names: [],
      ...compile(({ weights, inputs }) => {
        const results = call(withWeights(weights, batchFactor), inputs);
        graphs.get(key)!.names = Object.keys(results);
        return Object.values(results);
      }, batchFactor),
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
     * `batchFactor`: as in `Backend.replay`.
     */
    async run(
      key: string,
      weights: WeightsByNetwork,
      inputsOf: () => Tensors,
      call: Call,
      isRepeated = false,
      batchFactor = 1,
    ): Promise<Record<string, Float32Array>> {
      const compile =
        accelerator?.compile ?? (compiles(isRepeated) ? backend.compileEvaluation : undefined);
      const results = tf.tidy(() => {
        const inputs = inputsOf();
        const found =
          compile === undefined
            ? call(withWeights(weights, batchFactor), inputs)
            : inGraph(compile, key, call, { weights, inputs }, batchFactor);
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

function inferenceOf({ tf, replay, compilingChangesBits }: Backend, network: Network) {
  // Recording a network that is called once would cost more than it saves.
  let staysEager = compilingChangesBits !== true;
  let hasSeveralOutputs = false;
  const eager: Replayed['run'] = ({ weights, inputs }) => {
    const outputs = network.withWeights(
      weights['network']!,
      inferencePass,
    )(...Object.values(inputs)) as Tensor | Tensor[];
    hasSeveralOutputs = Array.isArray(outputs);
    return [outputs].flat();
  };
  /** By their `batchFactor`. */
  const replays = new Map<number, Replayed>();
  // A replayed network has no gradients, which a recipe may compute here too.
  const isDifferentiated = (): boolean =>
    (tf.engine() as unknown as { isTapeOn(): boolean }).isTapeOn();
  return {
    withWeights(weights: Weights, batchFactor: number): Apply {
      const apply = network.withWeights(weights, inferencePass);
      if (replay === undefined || network.frozen !== undefined) return apply;
      const call = (...inputs: Tensor[]): unknown => {
        network.checkInputs(inputs);
        const isEager = staysEager || isDifferentiated() || network.layers?.some(hasStashed);
        staysEager = false;
        if (isEager) return apply(...inputs);
        if (!replays.has(batchFactor)) replays.set(batchFactor, replay(eager, batchFactor));
        const outputs = replays.get(batchFactor)!.run({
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
    dispose: () => replays.forEach(({ close }) => close()),
  };
}
