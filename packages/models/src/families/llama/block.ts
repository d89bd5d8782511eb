/**
 * One block of the decoder: attention with grouped queries, then the gated MLP. Features are
 * matrices [rows * length, hiddenSize].
 */
import type { Tensor, Tf } from '@lockstep/shared';
import type { LlamaConfig } from './config.ts';
import {
  type Differentiable,
  inScope,
  linear,
  linearBack,
  norm,
  normBack,
  type Pass,
  type Tensors,
} from './layers.ts';
import { anglesAt, queryScaleAt, rotate } from './rope.ts';
import { blockNorms, blockPrefix } from './weights.ts';

/** Added to the scores of keys that a query may not see: its exponential is 0. */
const hiddenScore = -1e9;

/** A configuration as it holds for one block. Blocks that are alike get the same object. */
export function blockConfigs(config: LlamaConfig): LlamaConfig[] {
  const other = { ...config, ...config.otherBlocks?.positions };
  return Array.from({ length: config.layers }, (_, block) =>
    config.otherBlocks?.blocks.includes(block) === true ? other : config,
  );
}

/**
 * The tensors that attention reads in all blocks of one of `blockConfigs`. `positions`: int32
 * [rows, length], below the number of keys. `isVisible`: bool [rows, length, keys]. They are
 * repeated for each head here, once, since operations that broadcast are slower.
 */
export function attentionConstants(
  tf: Tf,
  config: LlamaConfig,
  positions: Tensor,
  isVisible: Tensor,
): Tensors {
  const { heads, keyValueHeads, headSize } = config;
  const [rows, length, keys] = isVisible.shape as [number, number, number];
  const flat = tf.reshape(positions, [-1]);
  const [cos, sin] = anglesAt(tf, config, flat, keys);
  const queryScale = queryScaleAt(tf, config, flat, keys);
  const repeated = (angles: Tensor, count: number): Tensor =>
    tf.reshape(tf.tile(angles, [1, count]), [-1, headSize]);
  const forQueries = (angles: Tensor): Tensor => repeated(tf.mul(angles, queryScale), heads);
  const mask = tf.reshape(tf.mul(tf.sub(1, tf.cast(isVisible, 'float32')), hiddenScore), [
    rows,
    1,
    length,
    keys,
  ]);
  return {
    queryCos: forQueries(cos),
    querySin: forQueries(sin),
    keyCos: repeated(cos, keyValueHeads),
    keySin: repeated(sin, keyValueHeads),
    mask: tf.reshape(tf.tile(mask, [1, keyValueHeads, 1, heads / keyValueHeads]), [
      rows * keyValueHeads,
      -1,
      keys,
    ]),
  };
}

/**
 * Takes the keys or values of new positions, [rows * keyValueHeads, length, headSize], and returns
 * those of all positions.
 */
export type UseCache = (added: Tensor) => Tensor;

/**
 * The block with this number and its own of `blockConfigs`, for `rows` sequences. Its pass must
 * have been given `attentionConstants`.
 */
export function decoderBlock(
  tf: Tf,
  config: LlamaConfig,
  block: number,
  rows: number,
  useCache?: UseCache,
): Differentiable {
  const prefix = blockPrefix(block);
  const norms = blockNorms(config);
  const normed = (name: string | undefined): Differentiable[] =>
    name === undefined ? [] : [normLayer(`${prefix}${name}.weight`)];
  const branches = [
    [
      ...normed(norms.attention[0]),
      attention(tf, config, `${prefix}self_attn.`, rows, useCache),
      ...normed(norms.attention[1]),
    ],
    [...normed(norms.mlp[0]), mlp(tf, config, `${prefix}mlp.`), ...normed(norms.mlp[1])],
  ];
  const through = (pass: Pass, branch: Differentiable[], input: Tensor): Tensor =>
    branch.reduce((x, each) => each.forward(pass, x), input);
  const back = (pass: Pass, branch: Differentiable[], dOutput: Tensor): Tensor =>
    branch.reduceRight((dy, each) => each.backward(pass, dy), dOutput);
  return {
    forward: (pass, input) =>
      branches.reduce((x, branch) => tf.add(x, through(pass, branch, x)), input),
    backward: (pass, dOutput) =>
      branches.reduceRight(
        (dy, branch) => inScope(pass, () => tf.add(dy, back(pass, branch, dy))),
        dOutput,
      ),
  };
}

export function normLayer(weight: string): Differentiable {
  return {
    forward: (pass, x) => norm(pass, weight, x),
    backward: (pass, dy) => normBack(pass, weight, dy),
  };
}

interface Projections {
  forward(pass: Pass, x: Tensor): Tensor[];
  backward(pass: Pass, dys: Tensor[]): Tensor;
}

/**
 * Linear layers that read the same input, by their names and widths. With `fusedProjections` they
 * are one, called `fused`.
 */
function projections(
  tf: Tf,
  { fusedProjections }: LlamaConfig,
  prefix: string,
  widths: Record<string, number>,
  fused: string,
): Projections {
  const modules = (fusedProjections ? [fused] : Object.keys(widths)).map(
    (name) => `${prefix}${name}_proj`,
  );
  return {
    forward: (pass, x) =>
      fusedProjections
        ? tf.split(linear(pass, modules, x)[0]!, Object.values(widths), 1)
        : linear(pass, modules, x),
    backward: (pass, dys) =>
      linearBack(pass, modules, fusedProjections ? [tf.concat(dys, 1)] : dys),
  };
}

function attention(
  tf: Tf,
  config: LlamaConfig,
  prefix: string,
  rows: number,
  useCache: UseCache = (added) => added,
): Differentiable {
  const { keyValueHeads, headSize, rotarySize, queryKeyNorm } = config;
  const { add, sub, mul, matMul, reshape } = tf;
  const widths = {
    q: config.heads * headSize,
    k: keyValueHeads * headSize,
    v: keyValueHeads * headSize,
  };
  const inputs = projections(tf, config, prefix, widths, 'qkv');
  const output = [`${prefix}o_proj`];
  const swapAxes = (x: Tensor, first: number, second: number): Tensor =>
    tf.transpose(reshape(x, [rows, first, second, -1]), [0, 2, 1, 3]);
  // The queries of heads that share their keys become rows of one matrix, so keys and values are
  // never repeated.
  const byHead = (x: Tensor): Tensor =>
    reshape(swapAxes(x, x.shape[0] / rows, keyValueHeads), [rows * keyValueHeads, -1, headSize]);
  const byToken = (x: Tensor, tokens: number): Tensor =>
    reshape(swapAxes(x, keyValueHeads, tokens / rows), [tokens, -1]);
  const turn = (pass: Pass, kind: 'query' | 'key', x: Tensor, isBack = false): Tensor => {
    const gain = `${prefix}${kind[0]}_norm.weight`;
    let heads: Tensor = reshape(x, [-1, headSize]);
    if (queryKeyNorm && !isBack) heads = norm(pass, gain, heads);
    heads = rotate(
      tf,
      heads,
      [pass.saved[`${kind}Cos`]!, pass.saved[`${kind}Sin`]!],
      rotarySize,
      isBack,
    );
    return reshape(queryKeyNorm && isBack ? normBack(pass, gain, heads) : heads, x.shape);
  };
  return {
    forward(pass, x) {
      const [q, k, v] = inputs.forward(pass, x) as [Tensor, Tensor, Tensor];
      const query = byHead(turn(pass, 'query', q));
      const key = useCache(byHead(turn(pass, 'key', k)));
      const value = useCache(byHead(v));
      const attentionWeights = tf.softmax(
        add(matMul(query, key, false, true), pass.saved['mask']!),
      );
      const attended = matMul(attentionWeights, value);
      Object.assign(pass.saved, { query, key, value, attentionWeights, attended });
      return linear(pass, output, byToken(attended, x.shape[0]))[0]!;
    },
    backward(pass, dy) {
      const { query, key, value, attentionWeights, attended } = pass.saved as Record<
        'query' | 'key' | 'value' | 'attentionWeights' | 'attended',
        Tensor
      >;
      const dAttended = byHead(linearBack(pass, output, [dy]));
      const dScores = mul(
        sub(matMul(dAttended, value, false, true), tf.sum(mul(dAttended, attended), 2, true)),
        attentionWeights,
      );
      const [dq, dk, dv] = [
        matMul(dScores, key),
        matMul(dScores, query, true),
        matMul(attentionWeights, dAttended, true),
      ].map((each) => byToken(each, dy.shape[0]));
      return inputs.backward(pass, [
        turn(pass, 'query', dq!, true),
        turn(pass, 'key', dk!, true),
        dv!,
      ]);
    },
  };
}

/**
 * GELU in its form with tanh is x * sigmoid(linear * x + cubic * x^3), as SiLU is x * sigmoid(x).
 */
const gelu = { linear: 2 * Math.sqrt(2 / Math.PI), cubic: 2 * Math.sqrt(2 / Math.PI) * 0.044_715 };

/** SwiGLU or GeGLU (Shazeer 2020): down(activation(gate(x)) * up(x)). */
function mlp(tf: Tf, config: LlamaConfig, prefix: string): Differentiable {
  const { add, sub, mul } = tf;
  const widening = projections(
    tf,
    config,
    prefix,
    { gate: config.intermediateSize, up: config.intermediateSize },
    'gate_up',
  );
  const down = [`${prefix}down_proj`];
  const isSilu = config.activation === 'silu';
  const quadratic = (gate: Tensor, factor: number): Tensor =>
    add(mul(mul(gate, gate), factor), gelu.linear);
  return {
    forward(pass, x) {
      const [gate, up] = widening.forward(pass, x) as [Tensor, Tensor];
      const sigmoid = tf.sigmoid(isSilu ? gate : mul(quadratic(gate, gelu.cubic), gate));
      Object.assign(pass.saved, { sigmoid, gate, up });
      // Not gate * sigmoid first: TensorFlow fuses that, with other last bits, wherever the sigmoid
      // is not saved for the backward pass.
      return linear(pass, down, mul(mul(gate, up), sigmoid))[0]!;
    },
    backward(pass, dy) {
      const { sigmoid, gate, up } = pass.saved as Record<'sigmoid' | 'gate' | 'up', Tensor>;
      const activated = mul(gate, sigmoid);
      const dProduct = linearBack(pass, down, [dy]);
      const ofSigmoid = mul(sub(1, sigmoid), activated);
      const slope = add(
        isSilu ? ofSigmoid : mul(ofSigmoid, quadratic(gate, 3 * gelu.cubic)),
        sigmoid,
      );
      return widening.backward(pass, [mul(mul(dProduct, up), slope), mul(dProduct, activated)]);
    },
  };
}
