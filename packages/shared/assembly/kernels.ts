/**
 * Arithmetic over flats as float32 SIMD WebAssembly, in AssemblyScript: `npm run kernels` compiles
 * it into src/numbers/kernels/kernels.wasm.ts.
 *
 * Every operation is one IEEE 754 operation rounded to its own width: WebAssembly has no
 * contraction and no flush to zero, and neither the compiler nor the engine may reorder. So the
 * bits are those of a plain loop (src/numbers/kernels/testing/reference.ts). Callers round
 * constants.
 *
 * All addresses are in bytes, multiples of 16; `count` is in elements and a multiple of 8. Loops
 * count down rather than compare addresses, so that a flat may end where the address space does.
 */

/** target[i] = f(target[i] + source[i]). */
export function add(target: usize, source: usize, count: u32): void {
  for (let left = count; left >= 8; left -= 8) {
    v128.store(target, f32x4.add(v128.load(target), v128.load(source)));
    v128.store(target, f32x4.add(v128.load(target, 16), v128.load(source, 16)), 16);
    target += 32;
    source += 32;
  }
}

/**
 * Adds `count` rows of `width` numbers to the rows of `table` that `indices` name, in their order,
 * and skips negative indices. Denormal addends and sums become zero, as in TensorFlow. `count` and
 * `width` may be any numbers.
 */
export function addRows(table: usize, rows: usize, indices: usize, count: u32, width: u32): void {
  for (let left = count; left > 0; left -= 1, indices += 4, rows += 4 * width) {
    const index = load<i32>(indices);
    if (index < 0) continue;
    const sums = table + 4 * width * index;
    let at: usize = 0;
    for (; at + 16 <= 4 * width; at += 16)
      v128.store(
        sums + at,
        flushed(f32x4.add(v128.load(sums + at), flushed(v128.load(rows + at)))),
      );
    for (; at < 4 * width; at += 4) {
      const sum = f32x4.add(v128.load32_zero(sums + at), flushed(v128.load32_zero(rows + at)));
      v128.store32_lane(sums + at, flushed(sum), 0);
    }
  }
}

/** Turns denormals into zeros of the same sign. The compiler inlines it. */
function flushed(numbers: v128): v128 {
  const hasNoExponent = i32x4.eq(i32x4.shr_u(i32x4.shl(numbers, 1), 24), i32x4.splat(0));
  return v128.andnot(numbers, i32x4.shr_u(hasNoExponent, 1));
}

/**
 * Eight float64 sums at `lanes`: lanes[i mod 8] += source[i]^2, each square exact, each addition
 * rounded to float64.
 */
export function addSquares(lanes: usize, source: usize, count: u32): void {
  let sum01 = v128.load(lanes);
  let sum23 = v128.load(lanes, 16);
  let sum45 = v128.load(lanes, 32);
  let sum67 = v128.load(lanes, 48);
  for (let left = count; left >= 8; left -= 8) {
    // Loaded pair by pair: V8 makes one instruction of such a load and its conversion, and several
    // of a shuffle.
    sum01 = addSquaresOfLowHalf(sum01, v128.load64_zero(source));
    sum23 = addSquaresOfLowHalf(sum23, v128.load64_zero(source, 8));
    sum45 = addSquaresOfLowHalf(sum45, v128.load64_zero(source, 16));
    sum67 = addSquaresOfLowHalf(sum67, v128.load64_zero(source, 24));
    source += 32;
  }
  v128.store(lanes, sum01);
  v128.store(lanes, sum23, 16);
  v128.store(lanes, sum45, 32);
  v128.store(lanes, sum67, 48);
}

/** Adds the squares of the two lower lanes. The compiler inlines it. */
function addSquaresOfLowHalf(sums: v128, values: v128): v128 {
  const wide = f64x2.promote_low_f32x4(values);
  return f64x2.add(sums, f64x2.mul(wide, wide));
}

/**
 * Eight pairs of uint32 sums at `sums`, first a[0] to a[7], then b[0] to b[7], after Fletcher ("An
 * arithmetic checksum for serial transmissions", 1982), modulo 2^32: word i is added to a[i mod 8],
 * which has been rotated left by 5 bits, and that to b[i mod 8]. Without rotating, two changed
 * signs would often cancel. Four pairs would take twice as long: each addition waits for the one
 * before.
 */
export function checksum(sums: usize, source: usize, count: u32): void {
  let a0123 = v128.load(sums);
  let a4567 = v128.load(sums, 16);
  let b0123 = v128.load(sums, 32);
  let b4567 = v128.load(sums, 48);
  for (let left = count; left >= 8; left -= 8) {
    a0123 = i32x4.add(rotated(a0123), v128.load(source));
    a4567 = i32x4.add(rotated(a4567), v128.load(source, 16));
    b0123 = i32x4.add(b0123, a0123);
    b4567 = i32x4.add(b4567, a4567);
    source += 32;
  }
  v128.store(sums, a0123);
  v128.store(sums, a4567, 16);
  v128.store(sums, b0123, 32);
  v128.store(sums, b4567, 48);
}

function rotated(words: v128): v128 {
  return v128.or(i32x4.shl(words, 5), i32x4.shr_u(words, 27));
}

/** target[i] = table[source[i]]: `source` has bytes, and `table` 256 numbers. */
export function lookUp(target: usize, source: usize, count: u32, table: usize): void {
  for (let left = count; left >= 4; left -= 4) {
    const four = load<u32>(source);
    store<u32>(target, load<u32>(table + 4 * (four & 255)));
    store<u32>(target, load<u32>(table + 4 * ((four >> 8) & 255)), 4);
    store<u32>(target, load<u32>(table + 4 * ((four >> 16) & 255)), 8);
    store<u32>(target, load<u32>(table + 4 * (four >> 24)), 12);
    target += 16;
    source += 4;
  }
}
