/**
 * Arithmetic in float32 that flushes denormals. Products are chains of it, so each instruction is one
 * step, which computes with denormals and turns to single lanes only if it has met a tiny number.
 */
#include <immintrin.h>

#include <cmath>

#include "operations.h"

namespace ptx {
namespace {

constexpr float leastNormal = 0x1p-126f;

/** In the order of `underflows` in stand-in.ts. */
enum class Underflow { afterRounding, afterDenormalRounding, beforeRounding };

float flush(float value) {
  return std::abs(value) < leastNormal ? std::copysign(0.f, value) : value;
}

using Compute = __m256 (*)(__m256, __m256, __m256);

/** Computes with these bits in the processor's control word. */
float computeWith(unsigned bits, Compute compute, float a, float b, float c) {
  const unsigned before = _mm_getcsr();
  _mm_setcsr(before | bits);
  // The compiler must not move the arithmetic away from its control word.
  const volatile float operands[] = {a, b, c};
  const volatile float result = _mm256_cvtss_f32(compute(
      _mm256_set1_ps(operands[0]), _mm256_set1_ps(operands[1]), _mm256_set1_ps(operands[2])));
  _mm_setcsr(before);
  return result;
}

/** The ways to underflow differ only where IEEE's rounding gives the least normal number. */
float computeOne(Compute compute, float a, float b, float c) {
  static const auto underflow = Underflow(numberSetting("STAND_IN_UNDERFLOW"));
  const float result = computeWith(0, compute, a, b, c);
  if (std::abs(result) != leastNormal || underflow == Underflow::afterDenormalRounding)
    return flush(result);
  // The processor flushes after rounding to 24 digits. Toward zero, no tiny result rounds up.
  const unsigned rounding = underflow == Underflow::beforeRounding ? _MM_ROUND_TOWARD_ZERO : 0;
  return computeWith(_MM_FLUSH_ZERO_ON | rounding, compute, a, b, c);
}

[[gnu::noinline]] void computeEach(const Warp &warp, const Step &step, Compute compute) {
  warp.forEachLane([&](int lane) {
    const auto in = [&](int at) { return flush(fromBits<float>(warp.rows[step.from[at]][lane])); };
    warp.rows[step.to][lane] = toBits(computeOne(compute, in(0), in(1), in(2)));
  });
}

/** Twice the magnitude less one, so that zero is the greatest, and tiny numbers are the least. */
__m256i rankOf(__m256 values) {
  const __m256i bits = _mm256_castps_si256(values);
  return _mm256_add_epi32(_mm256_add_epi32(bits, bits), _mm256_set1_epi32(-1));
}

template <Compute compute, int operandCount>
void computeAll(const Warp &warp, const Step &step) {
  __m256 results[warpSize / 8];
  __m256i least = _mm256_set1_epi32(-1);
#pragma GCC unroll 4
  for (int part = 0; part < warpSize / 8; part++) {
    __m256 in[3] = {};
#pragma GCC unroll 3
    for (int at = 0; at < operandCount; at++) {
      const float *words = reinterpret_cast<const float *>(&warp.rows[step.from[at]][8 * part]);
      in[at] = _mm256_shuffle_ps(_mm256_load_ps(words), _mm256_load_ps(words + 8), 0x88);
      least = _mm256_min_epu32(least, rankOf(in[at]));
    }
    results[part] = compute(in[0], in[1], in[2]);
    least = _mm256_min_epu32(least, rankOf(results[part]));
  }
  const __m256i isTiny = _mm256_cmpeq_epi32(_mm256_srli_epi32(least, 24), _mm256_setzero_si256());
  if (_mm256_movemask_epi8(isTiny) != 0) return computeEach(warp, step, compute);
  Row spare, &row = warp.active == warp.alive ? warp.rows[step.to] : spare;
#pragma GCC unroll 4
  for (int part = 0; part < warpSize / 8; part++) {
    float *words = reinterpret_cast<float *>(&row[8 * part]);
    _mm256_store_ps(words, _mm256_unpacklo_ps(results[part], _mm256_setzero_ps()));
    _mm256_store_ps(words + 8, _mm256_unpackhi_ps(results[part], _mm256_setzero_ps()));
  }
  if (&row == &spare) warp.write(step.to, spare);
}

__m256 add(__m256 a, __m256 b, __m256) { return a + b; }
__m256 subtract(__m256 a, __m256 b, __m256) { return a - b; }
__m256 multiply(__m256 a, __m256 b, __m256) { return a * b; }
__m256 divide(__m256 a, __m256 b, __m256) { return a / b; }
__m256 multiplyAdd(__m256 a, __m256 b, __m256 c) { return _mm256_fmadd_ps(a, b, c); }
__m256 multiplyThenAdd(__m256 a, __m256 b, __m256 c) { return a * b + c; }

}  // namespace

Operation flushing(std::string_view name) {
  static const bool isUnfused = numberSetting("STAND_IN_UNFUSED");
  if (name == "add") return computeAll<add, 2>;
  if (name == "sub") return computeAll<subtract, 2>;
  if (name == "mul") return computeAll<multiply, 2>;
  if (name == "div") return computeAll<divide, 2>;
  if (name != "fma") return nullptr;
  return isUnfused ? computeAll<multiplyThenAdd, 3> : computeAll<multiplyAdd, 3>;
}

}  // namespace ptx
