/** Adam. The rules of kernels.ts hold here too. */
import { hasTiny, sampleHasTiny, wideProduct, wideQuotient, wideRoot } from './denormals';

/**
 * Adam and AdamW; constants and order of operations as in
 * packages/shared/src/optimizer/update-rules.ts.
 */
export function adam(
  weights: usize,
  gradient: usize,
  m: usize,
  v: usize,
  count: u32,
  scale: f32,
  b1: f32,
  b2: f32,
  c1: f32,
  c2: f32,
  r1: f32,
  r2: f32,
  e: f32,
  negativeRate: f32,
  keep: f32,
): void {
  const keeps = f32x4.splat(keep);
  const scales = f32x4.splat(scale);
  const b1s = f32x4.splat(b1);
  const b2s = f32x4.splat(b2);
  const c1s = f32x4.splat(c1);
  const c2s = f32x4.splat(c2);
  const r1s = f32x4.splat(r1);
  const r2s = f32x4.splat(r2);
  const es = f32x4.splat(e);
  const rates = f32x4.splat(negativeRate);
  const mayBeTiny = sampleHasTiny(m, v, count);
  let left = count;
  while (left >= 8) {
    // Ordinary numbers have a loop of their own, which V8 compiles to faster code than one loop for
    // both kinds.
    for (; left >= 8; left -= 8, weights += 32, gradient += 32, m += 32, v += 32) {
      if (mayBeTiny && hasTiny(m, v)) break;
      // Two vectors at a time: each division waits for the one before it, and the processor fills
      // that time with the other vector's.
      const lowG = f32x4.mul(v128.load(gradient), scales);
      const highG = f32x4.mul(v128.load(gradient, 16), scales);
      const lowV = f32x4.div(decayed(v, b2s, f32x4.mul(lowG, lowG), c2s), r2s);
      const highV = f32x4.div(decayed(v + 16, b2s, f32x4.mul(highG, highG), c2s), r2s);
      let lowM = decayed(m, b1s, lowG, c1s);
      let highM = decayed(m + 16, b1s, highG, c1s);
      // This bias correction soon rounds to 1: after 165 updates with beta1 = 0.9.
      if (r1 !== 1) {
        lowM = f32x4.div(lowM, r1s);
        highM = f32x4.div(highM, r1s);
      }
      const low = f32x4.div(lowM, f32x4.add(f32x4.sqrt(lowV), es));
      const high = f32x4.div(highM, f32x4.add(f32x4.sqrt(highV), es));
      const lowWeights = f32x4.add(f32x4.mul(low, rates), f32x4.mul(v128.load(weights), keeps));
      const highWeights = f32x4.add(
        f32x4.mul(high, rates),
        f32x4.mul(v128.load(weights, 16), keeps),
      );
      v128.store(weights, lowWeights);
      v128.store(weights, highWeights, 16);
    }
    if (left < 8) return;
    for (
      let half = 0;
      half < 2;
      half += 1, left -= 4, weights += 16, gradient += 16, m += 16, v += 16
    ) {
      const g = f32x4.mul(v128.load(gradient), scales);
      const newM = f32x4.add(wideProduct(v128.load(m), b1s), f32x4.mul(g, c1s));
      v128.store(m, newM);
      const root = hasTiny(v, v)
        ? tinyRoot(v, b2s, f32x4.mul(f32x4.mul(g, g), c2s), r2s)
        : f32x4.sqrt(f32x4.div(decayed(v, b2s, f32x4.mul(g, g), c2s), r2s));
      const direction = wideQuotient(
        r1 === 1 ? newM : wideQuotient(newM, r1s),
        f32x4.add(root, es),
      );
      v128.store(
        weights,
        f32x4.add(wideProduct(direction, rates), f32x4.mul(v128.load(weights), keeps)),
      );
    }
  }
}

/**
 * Moves one of Adam's moments, and returns it: moment = f(f(moment * decay) + f(value * share)).
 * The compiler inlines it.
 */
function decayed(moment: usize, decays: v128, values: v128, shares: v128): v128 {
  const moved = f32x4.add(f32x4.mul(v128.load(moment), decays), f32x4.mul(values, shares));
  v128.store(moment, moved);
  return moved;
}

/** Moves Adam's second moment as `decayed` does, and returns f(sqrt(f(v / correction))). */
function tinyRoot(v: usize, decays: v128, added: v128, corrections: v128): v128 {
  const moved = f32x4.add(wideProduct(v128.load(v), decays), added);
  v128.store(v, moved);
  return wideRoot(wideQuotient(moved, corrections));
}
