/**
 * Adamax, Adadelta and Nesterov's momentum. The conventions are those of `kernels.ts`; constants
 * and the order of operations are in packages/shared/src/optimizer/update-rules.ts.
 */
import { product, sampleHasTiny } from './denormals';

export function adamax(
  weights: usize,
  gradient: usize,
  m: usize,
  u: usize,
  count: u32,
  scale: f32,
  b1: f32,
  b2: f32,
  c1: f32,
  e: f32,
  negativeRate: f32,
): void {
  const mayBeTiny = sampleHasTiny(m, u, count);
  for (let left = count; left >= 4; left -= 4) {
    const g = f32x4.mul(v128.load(gradient), f32x4.splat(scale));
    const newM = f32x4.add(
      product(v128.load(m), f32x4.splat(b1), mayBeTiny),
      f32x4.mul(g, f32x4.splat(c1)),
    );
    const newU = f32x4.max(product(v128.load(u), f32x4.splat(b2), mayBeTiny), f32x4.abs(g));
    v128.store(m, newM);
    v128.store(u, newU);
    const direction = f32x4.div(newM, f32x4.add(newU, f32x4.splat(e)));
    const change = f32x4.mul(f32x4.splat(negativeRate), direction);
    v128.store(weights, f32x4.add(change, v128.load(weights)));
    weights += 16;
    gradient += 16;
    m += 16;
    u += 16;
  }
}

export function adadelta(
  weights: usize,
  gradient: usize,
  v: usize,
  u: usize,
  count: u32,
  scale: f32,
  rho: f32,
  c: f32,
  e: f32,
  negativeRate: f32,
): void {
  const rhos = f32x4.splat(rho);
  const cs = f32x4.splat(c);
  const es = f32x4.splat(e);
  const mayBeTiny = sampleHasTiny(v, u, count);
  for (let left = count; left >= 4; left -= 4) {
    const g = f32x4.mul(v128.load(gradient), f32x4.splat(scale));
    const oldV = v128.load(v);
    const oldU = v128.load(u);
    const ratio = f32x4.div(f32x4.sqrt(f32x4.add(oldU, es)), f32x4.sqrt(f32x4.add(oldV, es)));
    const d = f32x4.mul(ratio, g);
    v128.store(v, f32x4.add(product(oldV, rhos, mayBeTiny), f32x4.mul(f32x4.mul(g, g), cs)));
    v128.store(u, f32x4.add(product(oldU, rhos, mayBeTiny), f32x4.mul(f32x4.mul(d, d), cs)));
    v128.store(weights, f32x4.add(f32x4.mul(d, f32x4.splat(negativeRate)), v128.load(weights)));
    weights += 16;
    gradient += 16;
    v += 16;
    u += 16;
  }
}

export function descendWithNesterov(
  weights: usize,
  gradient: usize,
  velocity: usize,
  count: u32,
  scale: f32,
  momentum: f32,
  negativeRate: f32,
): void {
  const momenta = f32x4.splat(momentum);
  const mayBeTiny = sampleHasTiny(velocity, velocity, count);
  for (let left = count; left >= 4; left -= 4) {
    const g = f32x4.mul(v128.load(gradient), f32x4.splat(scale));
    const newVelocity = f32x4.add(product(momenta, v128.load(velocity), mayBeTiny), g);
    v128.store(velocity, newVelocity);
    const direction = f32x4.add(g, product(newVelocity, momenta, mayBeTiny));
    const change = product(f32x4.splat(negativeRate), direction, mayBeTiny);
    v128.store(weights, f32x4.add(change, v128.load(weights)));
    weights += 16;
    gradient += 16;
    velocity += 16;
  }
}
