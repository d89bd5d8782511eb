/**
 * GELU in its tanh form, x sigmoid(2u), and its gradient (`inference/composed-layers.ts`). The
 * rules of kernels.ts hold here too, but `count` is any.
 */
import { exponential } from './exponential';

/** 2u = x (linear + cubic x^2) */
const linear: f32 = 1.5957691216057308;
const cubic: f32 = 0.07135481282553746;

export function gelu(target: usize, source: usize, count: u32): void {
  let done: u32 = 0;
  for (; done + 4 <= count; done += 4) {
    const x = v128.load(source);
    v128.store(target, f32x4.mul(x, share(x)));
    source += 16;
    target += 16;
  }
  for (; done < count; done += 1) {
    const x = v128.load32_splat(source);
    f32.store(target, f32x4.extract_lane(f32x4.mul(x, share(x)), 0));
    source += 4;
    target += 4;
  }
}

/** target[i] = dy[i] times the slope at source[i]. */
export function geluGradient(target: usize, source: usize, dy: usize, count: u32): void {
  let done: u32 = 0;
  for (; done + 4 <= count; done += 4) {
    v128.store(target, f32x4.mul(v128.load(dy), slope(v128.load(source))));
    source += 16;
    dy += 16;
    target += 16;
  }
  for (; done < count; done += 1) {
    f32.store(target, f32.load(dy) * f32x4.extract_lane(slope(v128.load32_splat(source)), 0));
    source += 4;
    dy += 4;
    target += 4;
  }
}

/** sigmoid(2u) */
function share(x: v128): v128 {
  const twice = f32x4.mul(
    x,
    f32x4.add(f32x4.mul(f32x4.mul(x, x), f32x4.splat(cubic)), f32x4.splat(linear)),
  );
  const e = exponential(f32x4.min(f32x4.neg(twice), f32x4.splat(87)));
  return f32x4.div(f32x4.splat(1), f32x4.add(f32x4.splat(1), e));
}

function slope(x: v128): v128 {
  const s = share(x);
  const inner = f32x4.add(f32x4.mul(f32x4.mul(x, x), f32x4.splat(3 * cubic)), f32x4.splat(linear));
  const change = f32x4.mul(f32x4.mul(x, f32x4.sub(f32x4.splat(1), s)), inner);
  return f32x4.mul(s, f32x4.add(change, f32x4.splat(1)));
}
