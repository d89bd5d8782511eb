/** Conversions between float32 and the floats of 16 bits. They round to the nearest even. */
#pragma once

#include <immintrin.h>

#include <bit>
#include <cstdint>

inline float fromFloat16(uint16_t bits) { return _cvtsh_ss(bits); }
inline uint16_t toFloat16(float value) { return _cvtss_sh(value, _MM_FROUND_TO_NEAREST_INT); }

inline float fromBfloat16(uint16_t bits) { return std::bit_cast<float>(uint32_t(bits) << 16); }
inline uint16_t toBfloat16(float value) {
  const uint32_t bits = std::bit_cast<uint32_t>(value), isOdd = bits >> 16 & 1;
  return value != value ? 0x7fff : (bits + 0x7fff + isOdd) >> 16;
}
