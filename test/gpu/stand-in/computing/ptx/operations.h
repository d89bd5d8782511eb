/**
 * What the steps of a program do. Each function returns null for a name or a type that it does not
 * know. Types are PTX's: `u32`, `f64`.
 */
#pragma once

#include <string_view>

#include "program.h"

namespace ptx {

/**
 * Arithmetic, logic and comparisons within each lane. `name` is the instruction with the modifiers
 * that choose what it computes, such as `mul.hi` or `setp.ltu`. Floats of 16 bits have none: they
 * are converted.
 */
Operation arithmetic(std::string_view name, std::string_view type);
/** `add`, `sub`, `mul`, `div` and `fma` with `.ftz.f32`, rounded to the nearest. */
Operation flushing(std::string_view name);
Operation conversion(std::string_view to, std::string_view from);

/** These load into, and store from, the first `count` rows of `Step::from`. */
Operation load(std::string_view type, int count);
Operation store(std::string_view type, int count);
/** Loads one value for all lanes into `from[0]`, from the address `access.offset`. */
Operation loadParameter(std::string_view type);
Operation atomic(std::string_view name, std::string_view type);

/**
 * `cp.async` from `Step::access`. `from` has the address in shared memory, the number of bytes, and
 * the number of those that are read.
 */
void beginCopy(const Warp &warp, const Step &step);
void commitCopies(const Warp &warp, const Step &step);
/** `from[0]` has the number of groups that may stay pending. */
void waitForCopies(const Warp &warp, const Step &step);

/** `mma.m16n8k8` of TF32. `Step::fragments` has the registers of D, A, B and C. */
void multiplyMatrices(const Warp &warp, const Step &step);

/** What lanes compute together, such as `shfl.bfly` or `vote.ballot`. */
Operation acrossLanes(std::string_view name);

/** Calls `choose` with a zero of the C++ type for one of PTX's integer types of 16 bits or more. */
Operation withInteger(std::string_view type, auto choose) {
  if (type == "s16") return choose(int16_t());
  if (type == "s32") return choose(int32_t());
  if (type == "s64") return choose(int64_t());
  if (type == "u16" || type == "b16") return choose(uint16_t());
  if (type == "u32" || type == "b32") return choose(uint32_t());
  return type == "u64" || type == "b64" ? choose(uint64_t()) : nullptr;
}

Operation withIntegerOrByte(std::string_view type, auto choose) {
  if (type == "s8") return choose(int8_t());
  return type == "u8" || type == "b8" ? choose(uint8_t()) : withInteger(type, choose);
}

Operation withFloat(std::string_view type, auto choose) {
  return type == "f32" ? choose(float()) : type == "f64" ? choose(double()) : nullptr;
}

}  // namespace ptx
