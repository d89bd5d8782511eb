/**
 * The operations within a lane. They are computed for inactive lanes too, whose registers may hold
 * anything, so none may trap. Approximate instructions are exact here.
 */
#include <algorithm>
#include <cmath>
#include <limits>

#include "../halves.h"
#include "operations.h"

namespace ptx {
namespace {

/** Makes an operation of a function of up to four values of type T. */
template <class T, class Compute>
Operation lanewise(Compute) {
  return [](const Warp &warp, const Step &step) {
    const Row *rows = warp.rows;
    const Row &a = rows[step.from[0]], &b = rows[step.from[1]];
    const Row &c = rows[step.from[2]], &d = rows[step.from[3]];
    const auto resultOf = [&](int lane) {
      const auto in = [lane](const Row &row) { return fromBits<T>(row[lane]); };
      if constexpr (std::is_invocable_v<Compute, T>) return Compute()(in(a));
      else if constexpr (std::is_invocable_v<Compute, T, T>) return Compute()(in(a), in(b));
      else if constexpr (std::is_invocable_v<Compute, T, T, T>)
        return Compute()(in(a), in(b), in(c));
      else return Compute()(in(a), in(b), in(c), in(d));
    };
    Row spare, &results = warp.active == warp.alive ? warp.rows[step.to] : spare;
#pragma GCC ivdep
    for (int lane = 0; lane < warpSize; lane++) results[lane] = toBits(resultOf(lane));
    if (&results == &spare) warp.write(step.to, spare);
  };
}

/** Returns from the enclosing function, which has `name` and `T`, if this operation is meant. */
#define OPERATION(wanted, parameters, result) \
  if (name == wanted) return lanewise<T>([] parameters { return result; })

/** Comparisons are false if a float is NaN, and those that end in `u` are true then. */
template <class T>
Operation common(std::string_view name) {
  OPERATION("add", (T a, T b), T(a + b));
  OPERATION("sub", (T a, T b), T(a - b));
  OPERATION("mul", (T a, T b), T(a * b));
  OPERATION("neg", (T a), T(-a));
  OPERATION("setp.eq", (T a, T b), a == b);
  OPERATION("setp.ne", (T a, T b), (a < b) | (a > b));
  OPERATION("setp.lt", (T a, T b), a < b);
  OPERATION("setp.le", (T a, T b), a <= b);
  OPERATION("setp.gt", (T a, T b), a > b);
  OPERATION("setp.ge", (T a, T b), a >= b);
  return nullptr;
}

/** A NaN loses against a number, and -0 is less than 0. */
template <class T>
T minimum(T a, T b) {
  return a != a ? b : a == b ? fromBits<T>(toBits(a) | toBits(b)) : b < a ? b : a;
}

/** Works on the bits, which the compiler can vectorize. */
template <class T>
T flushDenormal(T value) {
  const uint64_t bits = toBits(value), exponent = toBits(std::numeric_limits<T>::infinity());
  return fromBits<T>(bits & exponent ? bits : bits & toBits(-T(0)));
}

template <class T>
Operation ofFloats(std::string_view name) {
  OPERATION("div", (T a, T b), a / b);
  OPERATION("rcp", (T a), 1 / a);
  OPERATION("fma", (T a, T b, T c), std::fma(a, b, c));
  OPERATION("abs", (T a), std::abs(a));
  OPERATION("copysign", (T a, T b), std::copysign(b, a));
  OPERATION("min", (T a, T b), minimum(a, b));
  OPERATION("max", (T a, T b), -minimum(-a, -b));
  OPERATION("min.NaN", (T a, T b), std::isunordered(a, b) ? a + b : minimum(a, b));
  OPERATION("max.NaN", (T a, T b), std::isunordered(a, b) ? a + b : -minimum(-a, -b));
  OPERATION("sqrt", (T a), std::sqrt(a));
  OPERATION("rsqrt", (T a), T(1 / std::sqrt(double(a))));
  OPERATION("ex2", (T a), std::exp2(a));
  OPERATION("lg2", (T a), std::log2(a));
  OPERATION("sin", (T a), std::sin(a));
  OPERATION("cos", (T a), std::cos(a));
  OPERATION("tanh", (T a), std::tanh(a));
  OPERATION("setp.equ", (T a, T b), !((a < b) | (a > b)));
  OPERATION("setp.neu", (T a, T b), a != b);
  OPERATION("setp.ltu", (T a, T b), !(a >= b));
  OPERATION("setp.leu", (T a, T b), !(a > b));
  OPERATION("setp.gtu", (T a, T b), !(a <= b));
  OPERATION("setp.geu", (T a, T b), !(a < b));
  OPERATION("setp.nan", (T a, T b), std::isunordered(a, b));
  OPERATION("setp.num", (T a, T b), !std::isunordered(a, b));
  // These are modifiers in PTX, and steps of their own here.
  OPERATION("rni", (T a), std::rint(a));
  OPERATION("rzi", (T a), std::trunc(a));
  OPERATION("rmi", (T a), std::floor(a));
  OPERATION("rpi", (T a), std::ceil(a));
  OPERATION("sat", (T a), a > 0 ? std::min<T>(a, 1) : 0);
  OPERATION("ftz", (T a), flushDenormal(a));
  return common<T>(name);
}

template <class T>
T quotient(T a, T b) {
  if (b == 0) return T(-1);
  return std::is_signed_v<T> && b == T(-1) ? T(-a) : T(a / b);
}

uint64_t lowBits(int count) { return count >= 64 ? ~uint64_t() : (uint64_t(1) << count) - 1; }

/** A field of a signed integer is extended by its highest bit. */
template <class T>
T extractField(T value, int start, int length) {
  constexpr int width = 8 * sizeof(T);
  const int available = std::clamp(width - start, 0, length);
  const uint64_t field = uint64_t(value) >> (start & 63) & lowBits(available);
  const int highest = std::clamp(start + length - 1, 0, width - 1);
  const bool isNegative = std::is_signed_v<T> && length > 0 && (value >> highest & 1);
  return isNegative ? field | ~lowBits(available) : field;
}

uint64_t insertField(uint64_t field, uint64_t into, int start, int length) {
  const uint64_t mask = start >= 64 ? 0 : lowBits(length) << start;
  return (into & ~mask) | (field << (start & 63) & mask);
}

template <class T>
Operation ofIntegers(std::string_view name) {
  using Unsigned = std::make_unsigned_t<T>;
  using Long = std::conditional_t<std::is_signed_v<T>, int64_t, uint64_t>;
  using Longer = std::conditional_t<std::is_signed_v<T>, __int128, unsigned __int128>;
  using Wide = std::conditional_t<sizeof(T) == 8, Longer, Long>;
  constexpr uint32_t width = 8 * sizeof(T);
  OPERATION("mad", (T a, T b, T c), T(a * b + c));
  OPERATION("mul.hi", (T a, T b), T(Wide(a) * b >> width));
  OPERATION("mad.hi", (T a, T b, T c), T((Wide(a) * b >> width) + c));
  OPERATION("mul.wide", (T a, T b), Long(a) * b);
  OPERATION("div", (T a, T b), quotient(a, b));
  OPERATION("rem", (T a, T b), T(a - quotient(a, b) * b));
  OPERATION("abs", (T a), T(a < 0 ? -a : a));
  OPERATION("min", (T a, T b), a < b ? a : b);
  OPERATION("max", (T a, T b), a > b ? a : b);
  OPERATION("shl", (T a, T b), T(uint32_t(b) >= width ? 0 : a << uint32_t(b)));
  OPERATION("shr", (T a, T b), T(uint32_t(b) >= width ? -(a < 0) : a >> uint32_t(b)));
  OPERATION("popc", (T a), std::popcount(Unsigned(a)));
  OPERATION("clz", (T a), std::countl_zero(Unsigned(a)));
  OPERATION("bfind", (T a), int(std::bit_width(Unsigned(a < 0 ? ~a : a))) - 1);
  OPERATION("bfe", (T a, T b, T c), extractField(a, b & 255, c & 255));
  // Sums with a carry, c, and whether they carry over.
  OPERATION("addc", (T a, T b, T c), T(a + b + c));
  OPERATION("subc", (T a, T b, T c), T(a - b - c));
  OPERATION("addc.cc", (T a, T b, T c), (__int128(Unsigned(a)) + Unsigned(b) + c) >> width != 0);
  OPERATION("subc.cc", (T a, T b, T c), __int128(Unsigned(a)) - Unsigned(b) - c < 0);
  return common<T>(name);
}

uint64_t joined(uint64_t low, uint64_t high) { return high << 32 | uint32_t(low); }

/** Each four bits of `selector` choose a byte, or with their highest bit its sign. */
uint32_t permuteBytes(uint64_t bytes, uint32_t selector) {
  uint32_t result = 0;
  for (int shift = 0; shift < 32; shift += 8, selector >>= 4) {
    const uint32_t byte = bytes >> 8 * (selector & 7) & 255;
    result |= (selector & 8 ? (byte >> 7) * 255 : byte) << shift;
  }
  return result;
}

uint32_t reverseBits(uint32_t value) {
  uint32_t result = 0;
  for (int bit = 0; bit < 32; bit++) result = result << 1 | (value >> bit & 1);
  return result;
}

/** To the nearest, and away from zero in a tie. Infinities and NaNs only lose their last 13 bits. */
uint32_t roundToTf32(uint32_t bits) {
  return (bits + ((bits & 0x7f800000) == 0x7f800000 ? 0 : 0x1000)) & ~0x1fffu;
}

/** Operations whose low bits do not depend on the type. */
Operation ofBits(std::string_view name, std::string_view type) {
  using T = uint64_t;
  OPERATION("mov", (T a), a);
  OPERATION("selp", (T a, T b, T c), c & 1 ? a : b);
  OPERATION("and", (T a, T b), a & b);
  OPERATION("or", (T a, T b), a | b);
  OPERATION("xor", (T a, T b), a ^ b);
  OPERATION("not", (T a), ~a);
  OPERATION("bfi", (T a, T b, T c, T d), insertField(a, b, c & 255, d & 255));
  OPERATION("cvt.rna.tf32", (T a), roundToTf32(a));
  if (type != "b32") return nullptr;
  OPERATION("brev", (T a), reverseBits(a));
  OPERATION("prmt", (T a, T b, T c), permuteBytes(joined(a, b), c));
  OPERATION("shf.l.wrap", (T a, T b, T c), joined(a, b) << (c & 31) >> 32);
  OPERATION("shf.r.wrap", (T a, T b, T c), joined(a, b) >> (c & 31));
  OPERATION("shf.l.clamp", (T a, T b, T c), joined(a, b) << std::min(uint32_t(c), 32u) >> 32);
  OPERATION("shf.r.clamp", (T a, T b, T c), joined(a, b) >> std::min(uint32_t(c), 32u));
  return nullptr;
}

/** Floats become integers by clamping, and NaN becomes 0. */
template <class To, class From>
To convert(From value) {
  if constexpr (std::is_floating_point_v<From> && std::is_integral_v<To>) {
    using Limits = std::numeric_limits<To>;
    if (value != value) return 0;
    if (value <= From(Limits::min())) return Limits::min();
    if (value >= From(Limits::max())) return Limits::max();
  }
  return To(value);
}

Operation withNumber(std::string_view type, auto choose) {
  return type.starts_with('f') ? withFloat(type, choose) : withIntegerOrByte(type, choose);
}

}  // namespace

Operation arithmetic(std::string_view name, std::string_view type) {
  if (const Operation found = ofBits(name, type)) return found;
  if (type.starts_with('f')) return withFloat(type, [&]<class T>(T) { return ofFloats<T>(name); });
  return withInteger(type, [&]<class T>(T) { return ofIntegers<T>(name); });
}

Operation conversion(std::string_view to, std::string_view from) {
  if (to == "f32" && from == "f16")
    return lanewise<uint16_t>([](auto a) { return fromFloat16(a); });
  if (to == "f16" && from == "f32") return lanewise<float>([](auto a) { return toFloat16(a); });
  if (to == "f32" && from == "bf16")
    return lanewise<uint16_t>([](auto a) { return fromBfloat16(a); });
  if (to == "bf16" && from == "f32") return lanewise<float>([](auto a) { return toBfloat16(a); });
  return withNumber(from, [&]<class From>(From) {
    return withNumber(to, []<class To>(To) {
      return lanewise<From>([](From a) { return convert<To>(a); });
    });
  });
}

}  // namespace ptx
