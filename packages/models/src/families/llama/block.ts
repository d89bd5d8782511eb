/** One block of the decoder: attention with grouped queries, then the gated MLP. Features are matrices [rows * length, hiddenSize]. */
import type { Tensor, Tf } from '@lockstep/shared';
import type { LlamaConfig } from './config.ts';
import { type Differentiable, linear, linearBack, norm, normBack, type Pass, type Tensors } from './layers.ts';
import { anglesAt, rotate } from './rope.ts';
import { blockPrefix } from './weights.ts';

/** Added to the scores of keys that a query may not see: its exponential is 0. */
const hiddenScore = -1e9;

/**
 * The tensors that attention reads in every block. `positions`: int32 [rows, length], below the number of keys. `isVisible`: bool
 * [rows, length, keys]. They are repeated for each head here, once, since operations that broadcast are slower.
 */
export function attentionConstants(tf: Tf, config: LlamaConfig, positions: Tensor, isVisible: Tensor): Tensors {
  const { heads, keyValueHeads, headSize } = config;
  const [rows, length, keys] = isVisible.shape as [number, number, number];
  const [cos, sin] = anglesAt(tf, config, tf.reshape(positions, [-1]), keys);
  const repeated = (angles: Tensor, count: number): Tensor => tf.reshape(tf.tile(angles, [1, count]), [-1, headSize]);
  const forQueries = (angles: Tensor): Tensor => repeated(tf.mul(angles, 1 / Math.sqrt(headSize)), heads);
  const mask = tf.reshape(tf.mul(tf.sub(1, tf.cast(isVisible, 'float32')), hiddenScore), [rows, 1, length, keys]);
  return {
    queryCos: forQueries(cos),
    querySin: forQueries(sin),
    keyCos: repeated(cos, keyValueHeads),
    keySin: repeated(sin, keyValueHeads),
    mask: tf.reshape(tf.tile(mask, [1, keyValueHeads, 1, heads / keyValueHeads]), [rows * keyValueHeads, -1, keys]),
  };
}

/** Takes the keys or values of new positions, [rows * keyValueHeads, length, headSize], and returns those of all positions. */
export type UseCache = (added: Tensor) => Tensor;

/** The block with this number, for `rows` sequences. Its pass must have been given `attentionConstants`. */
export function decoderBlock(tf: Tf, config: LlamaConfig, block: number, rows: number, useCache?: UseCache): Differentiable {
  const prefix = blockPrefix(block);
  const branches = [
    { gain: `${prefix}input_layernorm.weight`, ...attention(tf, config, `${prefix}self_attn.`, rows, useCache) },
    { gain: `${prefix}post_attention_layernorm.weight`, ...mlp(tf, `${prefix}mlp.`) },
  ];
  return {
    forward: (pass, input) => branches.reduce((x, { gain, forward }) => tf.add(x, forward(pass, norm(pass, gain, x))), input),
    backward: (pass, dOutput) =>
      branches.reduceRight((dy, { gain, backward }) => tf.add(dy, normBack(pass, gain, backward(pass, dy))), dOutput),
  };
}

function attention(tf: Tf, config: LlamaConfig, prefix: string, rows: number, useCache: UseCache = (added) => added): Differentiable {
  const { keyValueHeads, headSize, queryKeyNorm } = config;
  const { add, sub, mul, matMul, reshape } = tf;
  const [projections, output] = [['q', 'k', 'v'].map((name) => `${prefix}${name}_proj`), [`${prefix}o_proj`]];
  const swapAxes = (x: Tensor, first: number, second: number): Tensor => tf.transpose(reshape(x, [rows, first, second, -1]), [0, 2, 1, 3]);
  // The queries of heads that share their keys become rows of one matrix, so keys and values are never repeated.
  const byHead = (x: Tensor): Tensor => reshape(swapAxes(x, x.shape[0] / rows, keyValueHeads), [rows * keyValueHeads, -1, headSize]);
  const byToken = (x: Tensor, tokens: number): Tensor => reshape(swapAxes(x, keyValueHeads, tokens / rows), [tokens, -1]);
  const turn = (pass: Pass, kind: 'query' | 'key', x: Tensor, isBack = false): Tensor => {
    const gain = `${prefix}${kind[0]}_norm.weight`;
    let heads: Tensor = reshape(x, [-1, headSize]);
    if (queryKeyNorm && !isBack) heads = norm(pass, gain, heads);
    heads = rotate(tf, heads, pass.saved[`${kind}Cos`]!, pass.saved[`${kind}Sin`]!, isBack);
    return reshape(queryKeyNorm && isBack ? normBack(pass, gain, heads) : heads, x.shape);
  };
  return {
    forward(pass, x) {
      const [q, k, v] = linear(pass, projections, x) as [Tensor, Tensor, Tensor];
      const [query, key, value] = [byHead(turn(pass, 'query', q)), useCache(byHead(turn(pass, 'key', k))), useCache(byHead(v))];
      const shares = tf.softmax(add(matMul(query, key, false, true), pass.saved['mask']!));
      const attended = matMul(shares, value);
      Object.assign(pass.saved, { query, key, value, shares, attended });
      return linear(pass, output, byToken(attended, x.shape[0]))[0]!;
    },
    backward(pass, dy) {
      const { query, key, value, shares, attended } = pass.saved as Record<'query' | 'key' | 'value' | 'shares' | 'attended', Tensor>;
      const dAttended = byHead(linearBack(pass, output, [dy]));
      const dScores = mul(sub(matMul(dAttended, value, false, true), tf.sum(mul(dAttended, attended), 2, true)), shares);
      const [dq, dk, dv] = [matMul(dScores, key), matMul(dScores, query, true), matMul(shares, dAttended, true)].map((each) =>
        byToken(each, dy.shape[0]),
      );
      return linearBack(pass, projections, [turn(pass, 'query', dq!, true), turn(pass, 'key', dk!, true), dv!]);
    },
  };
}

/** SwiGLU (Shazeer 2020): down(silu(gate(x)) * up(x)). */
function mlp(tf: Tf, prefix: string): Differentiable {
  const { add, sub, mul } = tf;
  const [widening, down] = [[`${prefix}gate_proj`, `${prefix}up_proj`], [`${prefix}down_proj`]];
  return {
    forward(pass, x) {
      const [gate, up] = linear(pass, widening, x) as [Tensor, Tensor];
      const sigmoid = tf.sigmoid(gate);
      Object.assign(pass.saved, { sigmoid, gate, up });
      // Not gate * sigmoid first: TensorFlow fuses that, with other last bits, wherever the sigmoid is not saved for the backward pass.
      return linear(pass, down, mul(mul(gate, up), sigmoid))[0]!;
    },
    backward(pass, dy) {
      const { sigmoid, gate, up } = pass.saved as Record<'sigmoid' | 'gate' | 'up', Tensor>;
      const silu = mul(gate, sigmoid);
      const dProduct = linearBack(pass, down, [dy]);
      const slope = add(mul(sub(1, sigmoid), silu), sigmoid);
      return linearBack(pass, widening, [mul(mul(dProduct, up), slope), mul(dProduct, silu)]);
    },
  };
}
