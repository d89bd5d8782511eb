/** Networks as drawing and evaluations call them. From the second call on, a recording is replayed if the backend can. */
import type { Apply, Tensor } from '@lockstep/shared';
import type { Backend } from '@lockstep/tensorflow';
import type { Network, Weights } from '../networks/networks.ts';
import { inferencePass } from '../networks/pass.ts';
import type { Networks, WeightsByNetwork } from './recipe-functions.ts';

export function createInference(backend: Backend, networks: Networks) {
  const all = Object.entries(networks).map(([name, network]) => [name, inferenceOf(backend, network)] as const);
  return {
    withWeights: (weights: WeightsByNetwork): Record<string, Apply> =>
      Object.fromEntries(all.map(([name, { withWeights }]) => [name, withWeights(weights[name]!)])),
    dispose: (): void => all.forEach(([, { dispose }]) => dispose()),
  };
}

function inferenceOf({ tf, replay }: Backend, network: Network) {
  let callCount = 0;
  let hasSeveralOutputs = false;
  const replayed = replay?.(({ weights, inputs }) => {
    const outputs = network.withWeights(weights['network']!, inferencePass)(...Object.values(inputs)) as Tensor | Tensor[];
    hasSeveralOutputs = Array.isArray(outputs);
    return [outputs].flat();
  });
  // A replayed network has no gradients, which a recipe may compute here too.
  const isDifferentiated = (): boolean => (tf.engine() as unknown as { isTapeOn(): boolean }).isTapeOn();
  return {
    withWeights(weights: Weights): Apply {
      const apply = network.withWeights(weights, inferencePass);
      if (replayed === undefined || network.frozen !== undefined) return apply;
      const call = (...inputs: Tensor[]): unknown => {
        network.checkInputs(inputs);
        callCount += 1;
        if (callCount === 1 || isDifferentiated()) return apply(...inputs);
        const outputs = replayed.run({ weights: { network: weights }, inputs: Object.fromEntries(inputs.entries()) });
        return hasSeveralOutputs ? outputs : outputs[0];
      };
      return Object.defineProperty(call, 'weights', Object.getOwnPropertyDescriptor(apply, 'weights')!) as unknown as Apply;
    },
    dispose: () => replayed?.close(),
  };
}
