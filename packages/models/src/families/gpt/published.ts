/**
 * GPT-2 as transformers publishes it: the names of its weights, and the settings of its
 * config.json.
 */
/**
 * Settings of the layers that published weights come from: with others, weights of the same shapes
 * compute something else.
 */
export interface Architecture {
  readonly heads: number | undefined;
  readonly activation: string | undefined;
  /** The small number that layer normalization adds to the variance. */
  readonly epsilon: number | undefined;
}

type Weight = Readonly<{ name: string; shape: readonly number[]; values: Float32Array }>;

interface Config {
  readonly n_head?: number;
  readonly activation_function?: string;
  readonly layer_norm_epsilon?: number;
  /**
   * Whether scores of attention are divided by the square root of a head's size, as the layer does
   * it here.
   */
  readonly scale_attn_weights?: boolean;
  /** Whether scores of attention are divided by the number of their block as well. */
  readonly scale_attn_by_inverse_layer_idx?: boolean;
  /**
   * Whether the logits are products with the embeddings of the tokens, which some files hold twice.
   */
  readonly tie_word_embeddings?: boolean;
}

/** Settings that a model has if its config.json does not say them: the defaults of transformers. */
const defaults: Required<Config> = {
  n_head: 12,
  activation_function: 'gelu_new',
  layer_norm_epsilon: 1e-5,
  scale_attn_weights: true,
  scale_attn_by_inverse_layer_idx: false,
  tie_word_embeddings: true,
};
/** Names of activation functions in transformers, and what TF.js calls the same function. */
const activations = new Map(
  Object.entries({ gelu_pytorch_tanh: 'gelu_new', gelu_fast: 'gelu_new', silu: 'swish' }),
);

/**
 * Returns how a published model's weights map to the recipe's. The names of other models than GPT-2
 * are passed on. `refuse` throws the error for a config.json that cannot be used.
 */
export function translationOf(json: Record<string, unknown>, refuse: (problem: string) => never) {
  for (const [name, defaultValue] of Object.entries(defaults))
    if (json[name] !== undefined && typeof json[name] !== typeof defaultValue)
      refuse(`${name} must be a ${typeof defaultValue}`);
  const config: Config = { ...(json['model_type'] === 'gpt2' ? defaults : {}), ...json };
  const {
    n_head: heads,
    activation_function: activation,
    layer_norm_epsilon: epsilon,
    tie_word_embeddings: isTied = true,
  } = config;
  if (heads !== undefined && !(Number.isInteger(heads) && heads > 0))
    refuse('n_head must be a whole number above 0');
  const architecture: Architecture = {
    heads,
    activation: activation && (activations.get(activation) ?? activation),
    epsilon,
  };
  return {
    /** The name that a published tensor has in the recipe; undefined for one that is no weight. */
    nameOf: (name: string) => (isTied && name === 'lm_head.weight' ? undefined : nameHere(name)),
    /** Changes the values of a weight in place, where the recipe's layer computes in another way. */
    convert: (weight: Weight) => scaleQueries(weight, config),
    architecture,
  };
}

/**
 * Scales the queries of an attention layer, if the model scales the scores of attention in another
 * way than the layer here.
 */
function scaleQueries(
  { name, shape, values }: Weight,
  { n_head: heads = 1, ...scales }: Config,
): void {
  const block = /^block(\d+)-attention\/(kernel|bias)$/.exec(name)?.[1];
  if (block === undefined) return;
  const {
    scale_attn_weights: isByRoot = true,
    scale_attn_by_inverse_layer_idx: isByBlock = false,
  } = scales;
  // Queries, keys and values, side by side.
  const columns = shape.at(-1)!;
  const width = columns / 3;
  const factor = (isByRoot ? 1 : Math.sqrt(width / heads)) / (isByBlock ? Number(block) : 1);
  if (factor === 1) return;
  for (let start = 0; start < values.length; start += columns)
    for (let column = 0; column < width; column += 1) values[start + column]! *= factor;
}

const embedding = { weight: 'embeddings' };
const norm = { weight: 'gamma', bias: 'beta' };
const dense = { weight: 'kernel', bias: 'bias' };

/**
 * GPT-2's layers (https://huggingface.co/docs/transformers/model_doc/gpt2) and their names here,
 * where blocks, `#`, begin at 1. Kernels are [in, out] in both.
 */
const layers = new Map<string, readonly [layer: string, weights: Readonly<Record<string, string>>]>(
  [
    ['wte', ['tokens', embedding]],
    ['wpe', ['positions', embedding]],
    ['h.#.ln_1', ['block#-norm1', norm]],
    ['h.#.attn.c_attn', ['block#-attention', dense]],
    ['h.#.attn.c_proj', ['block#-projection', dense]],
    ['h.#.ln_2', ['block#-norm2', norm]],
    ['h.#.mlp.c_fc', ['block#-expand', dense]],
    ['h.#.mlp.c_proj', ['block#-contract', dense]],
    ['ln_f', ['norm', norm]],
  ],
);

/** Names of attention masks, which are constants that older files hold as well. */
const masks = /\.attn\.(masked_)?bias$/;

/**
 * Translates the name of a GPT-2 weight: `transformer.h.0.ln_1.weight` -> `block1-norm1/gamma`;
 * undefined for a mask.
 */
export function nameHere(name: string): string | undefined {
  if (masks.test(name)) return undefined;
  const [, there = '', weight = ''] = /^(?:transformer\.)?(.+)\.(weight|bias)$/.exec(name) ?? [];
  const block = /^h\.(\d+)\./.exec(there)?.[1];
  const [layer, weights] =
    layers.get(block === undefined ? there : there.replace(block, '#')) ?? [];
  const own = weights?.[weight];
  if (own === undefined) return name.includes('/') ? name : name.replaceAll('.', '/');
  return `${layer!.replace('#', String(Number(block) + 1))}/${own}`;
}
