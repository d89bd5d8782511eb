/** Starts a new run from given weights (`--init-from`) instead of drawn ones. Pure. */
import {
  elementCount,
  free,
  initialPlateau,
  LockstepError,
  type Manifest,
  type Manifests,
  nameFirst,
  type Optimizer,
  type Parameter,
} from '@lockstep/shared';
import {
  type Architecture,
  type Matches,
  matchNames,
  type NamedWeight,
  parametersOf,
} from '@lockstep/models/core';
import { type Axis, copyByNames, describeNew, placementOf } from './axes.ts';

const maximumNamed = 24;

export interface InitialOptimizer {
  readonly kind: string;
  /** The optimizer's state for each weight, by name of the slot (`m` and `v` of Adam). */
  readonly slots: Readonly<Record<string, readonly NamedWeight[]>>;
  readonly scalars: Readonly<Record<string, number>>;
}

export interface InitialWeights {
  readonly nameOrPath: string;
  /** Hash of every name, shape and value: equal hashes give equal runs. */
  readonly sha256: string;
  readonly networks: ReadonlyMap<string, readonly NamedWeight[]>;
  readonly architecture?: Architecture;
  readonly axes?: readonly Axis[] | undefined;
  /** The state of each network's optimizer, by the network's name; only with --init-optimizer. */
  readonly optimizers?: ReadonlyMap<string, InitialOptimizer>;
}

/**
 * Matches the weights of --init-from with the recipe's. Throws `init-invalid` if a shape differs or
 * no name is the same.
 */
export function takeWeights(
  { nameOrPath, networks, architecture, axes, optimizers }: InitialWeights,
  manifests: Manifests,
) {
  const refuse = (problem: string): never => {
    throw new LockstepError('init-invalid', `--init-from ${nameOrPath}: ${problem}`);
  };
  const pairs = Object.entries(manifests).map(([network, manifest]) => {
    // Constants that the recipe sets may depend on the data, so they are never taken over.
    const all = parametersOf(manifest);
    const constants = all.filter(({ initializer }) => initializer.kind === 'values');
    const isTaken = ({ name }: { readonly name: string }): boolean =>
      constants.every((constant) => constant.name !== name);
    const weights = (networks.get(network) ?? []).filter(isTaken);
    const matches = matchNames(weights, manifest);
    return { network, manifest, weights, matches, wanted: all.filter(isTaken) };
  });
  const pairOf = (network: string) => pairs.find((pair) => pair.network === network)!;
  for (const { network, manifest, matches, wanted } of pairs) {
    const difference = matches.size > 0 && differenceOf(architecture, manifest.topology, network);
    if (difference) refuse(difference);
    for (const parameter of wanted) {
      const found = matches.get(parameter.name);
      if (found === undefined || fits(found, parameter, axes)) continue;
      refuse(
        `network '${network}', weight '${parameter.name}' has the shape [${found.shape.join(', ')}] in the loaded weights, but [${parameter.shape.join(', ')}] in the recipe. Give its layer another name in the recipe, so that it is newly initialized, or make the shapes equal.`,
      );
    }
  }
  if (pairs.every(({ matches }) => matches.size === 0)) {
    const there = namesOf([...networks]);
    const here = namesOf(pairs.map(({ network, wanted }) => [network, wanted]));
    refuse(
      `none of its weights (${there}) has the name of one in the recipe (${here}). Name the networks and layers of the recipe as in the loaded weights.`,
    );
  }
  for (const pair of pairs) checkFrozen(pair, pair.network, pair.manifest, refuse);
  const parts = pairs.map(({ network, ...pair }) => `${network} ${described(pair)}`);
  const others = [...networks.keys()].filter((network) => !Object.hasOwn(manifests, network));
  const unused = others.length === 0 ? '' : ` Not used: ${others.join(', ')}.`;
  const rest = `${optimizers === undefined ? '' : ' Its optimizers go on.'}${unused}${describeNew(axes)}`;
  return {
    sentence: `Starting from the weights of ${nameOrPath}: ${parts.join('; ')}.${rest}`,
    /** Overwrites the randomly drawn weights of a network with the given ones. */
    fill(network: string, weights: Float32Array, state: Float32Array | undefined): void {
      const { manifest, matches } = pairOf(network);
      copy(manifest.parameters, matches, weights, axes);
      if (state !== undefined) copy(manifest.state!.parameters, matches, state, axes);
    },
    /**
     * Gives an optimizer what the source's optimizer remembers (--init-optimizer). Throws
     * `init-invalid` if that is of another kind.
     */
    restore(network: string, optimizer: Optimizer): void {
      const before = optimizers?.get(network);
      if (before === undefined) return;
      const { manifest, matches } = pairOf(network);
      const start = optimizer.state().slots;
      const [was, is] = [before.slots, start].map(
        (slots) => Object.keys(slots).toSorted().join(', ') || 'without memory',
      );
      if (before.kind !== optimizer.kind || was !== is)
        refuse(
          `network '${network}' was trained by ${before.kind} (${was}), and the recipe has ${optimizer.kind} (${is}): use the same optimizer, or drop --init-optimizer.`,
        );
      const slots = Object.fromEntries(
        Object.entries(start).map(([slot, flat]) => [
          slot,
          filledSlot(flat, before.slots[slot]!, manifest.parameters, matches, axes),
        ]),
      );
      // reduceOnPlateau starts anew, like every schedule: its best metric may be of other data.
      const learned = Object.entries(before.scalars).filter(([name]) => !(name in initialPlateau));
      optimizer.restore({
        slots,
        scalars: { ...optimizer.state().scalars, ...Object.fromEntries(learned) },
      });
    },
    /** Frees the memory of the given weights: hundreds of megabytes for a model of text. */
    release(): void {
      for (const weights of networks.values()) for (const { values } of weights) free(values);
    },
  };
}

/**
 * Lists the weights of networks for a message: 'generator: hidden/kernel, generator: hidden/bias'.
 */
function namesOf(
  networks: readonly (readonly [string, readonly { readonly name: string }[]])[],
): string {
  return nameFirst(
    networks.flatMap(([network, weights]) => weights.map(({ name }) => `${network}: ${name}`)),
    maximumNamed,
  );
}

/**
 * One array that a new optimizer remembers, such as Adam's first moments, with the given values
 * where there are any.
 */
function filledSlot(
  flat: Float32Array,
  values: readonly NamedWeight[],
  parameters: readonly Parameter[],
  matches: Matches,
  axes: readonly Axis[] | undefined,
): Float32Array {
  const byName = new Map(values.map((weight) => [weight.name, weight]));
  const filled = flat.slice();
  copy(
    parameters,
    new Map([...matches].map(([name, weight]) => [name, byName.get(weight.name)])),
    filled,
    axes,
  );
  return filled;
}

function copy(
  parameters: readonly Parameter[],
  matches: ReadonlyMap<string, NamedWeight | undefined>,
  flat: Float32Array,
  axes: readonly Axis[] | undefined,
): void {
  for (const { name, shape, offset } of parameters) {
    const weight = matches.get(name);
    if (weight === undefined) continue;
    const placement = placementOf({ name, shape, offset }, weight.shape, axes);
    if (placement === undefined) flat.set(weight.values.subarray(0, elementCount(shape)), offset);
    else
      copyByNames(
        weight.values,
        weight.shape,
        flat.subarray(offset, offset + elementCount(shape)),
        shape,
        placement,
      );
  }
}

/**
 * Whether a weight can be taken: it has the recipe's shape, or differs by what the recipe does not
 * need, or by named axes alone.
 */
function fits(
  found: NamedWeight,
  parameter: Parameter,
  axes: readonly Axis[] | undefined,
): boolean {
  const isSame = found.shape.join() === parameter.shape.join();
  return (
    isSame ||
    hasSpareRows(found, parameter) ||
    placementOf(parameter, found.shape, axes) !== undefined
  );
}

/**
 * Whether a weight has more rows than the recipe needs: embeddings of positions, of which shorter
 * texts need only the first.
 */
function hasSpareRows(
  found: NamedWeight,
  { name, shape }: Pick<Parameter, 'name' | 'shape'>,
): boolean {
  return (
    name === 'positions/embeddings' &&
    found.shape[0]! > shape[0]! &&
    found.shape.slice(1).join() === shape.slice(1).join()
  );
}

type Setting = string | number;

const settingNames = {
  heads: 'number of attention heads',
  activation: 'activation function',
  epsilon: 'epsilon of layer normalization',
};

/**
 * Says which setting of the given model, such as its number of attention heads, no layer of the
 * recipe's network has, if any.
 */
function differenceOf(
  architecture: Architecture | undefined,
  topology: unknown,
  network: string,
): string | undefined {
  for (const [name, what] of Object.entries(settingNames)) {
    const there = architecture?.[name as keyof Architecture];
    const here = settingsOf(topology, name).filter((value) => value !== 'linear');
    if (there === undefined || here.length === 0 || here.includes(there)) continue;
    return `the ${what} is ${there} in the loaded model, but ${here[0]} in network '${network}' of the recipe, so the same weights would compute something else. Give the recipe ${there}.`;
  }
  return undefined;
}

/** The values of a setting in all layers of a topology, as `model.json` has it. */
function settingsOf(topology: unknown, wanted: string): Setting[] {
  if (typeof topology !== 'object' || topology === null) return [];
  return Object.entries(topology).flatMap(([name, value]: [string, unknown]) =>
    name === wanted && (typeof value === 'string' || typeof value === 'number')
      ? [value]
      : settingsOf(value, wanted),
  );
}

interface Pair {
  readonly weights: readonly NamedWeight[];
  readonly matches: Matches;
  readonly wanted: readonly Parameter[];
}

/**
 * Refuses a frozen weight that would stay random for good, although the source has an unused one of
 * its shape: their layers were probably meant to have one name.
 */
function checkFrozen(
  { weights, matches, wanted }: Pair,
  network: string,
  { state }: Manifest,
  refuse: (problem: string) => never,
): void {
  const used = new Set(matches.values());
  for (const { name, shape, frozen, initializer } of state?.parameters ?? []) {
    if (!frozen || initializer.kind === 'constant' || matches.has(name)) continue;
    if (!wanted.some((each) => each.name === name)) continue;
    const twin = weights.find((each) => !used.has(each) && each.shape.join() === shape.join());
    if (twin !== undefined)
      refuse(
        `network '${network}', weight '${name}' is frozen and not among the loaded weights, so it would stay random, while their '${twin.name}' of the same shape is not used. Name its layer as in the loaded weights, or make it trainable.`,
      );
  }
}

/**
 * Says how many weights a network takes: 'takes 6 of 8 (missing, so newly initialized:
 * logits/kernel, logits/bias; not used: old/kernel)'.
 */
function described({ weights, matches, wanted }: Pair): string {
  const absent = wanted.filter(({ name }) => !matches.has(name)).map(({ name }) => name);
  const used = new Set(matches.values());
  const unused = weights.filter((weight) => !used.has(weight)).map(({ name }) => name);
  const rows = wanted.find(
    (weight) => matches.has(weight.name) && hasSpareRows(matches.get(weight.name)!, weight),
  );
  const notes = [
    ...(rows === undefined
      ? []
      : [`of ${rows.name} the first ${rows.shape[0]} of ${matches.get(rows.name)!.shape[0]} rows`]),
    ...(absent.length > 0 && absent.length < wanted.length
      ? [`missing, so newly initialized: ${nameFirst(absent, maximumNamed)}`]
      : []),
    ...(unused.length > 0 ? [`not used: ${nameFirst(unused, maximumNamed)}`] : []),
  ];
  const count =
    absent.length === 0
      ? `all ${wanted.length}`
      : `${wanted.length - absent.length} of ${wanted.length}`;
  return `takes ${count}${notes.length === 0 ? '' : ` (${notes.join('; ')})`}`;
}
