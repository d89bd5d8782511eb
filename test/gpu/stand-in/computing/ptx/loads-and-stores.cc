/** The operations that use memory. They refuse the addresses that a GPU refuses. */
#include <immintrin.h>

#include <algorithm>
#include <cstring>

#include "operations.h"
#include "syntax.h"

namespace ptx {
namespace {

bool holds(Range range, uint64_t address, size_t bytes) {
  return range.contains(address) && range.contains(address + bytes - 1);
}

void checkAlignment(uint64_t address, size_t bytes) {
  if ((address & (bytes - 1)) != 0) trap("uses a misaligned address");
}

void checkShared(const Warp &warp, uint64_t address, size_t bytes) {
  if (!holds(warp.shared, address, bytes)) trap("uses shared memory that its block does not have");
}

void checkRange(const Warp &warp, const Step::Access &access, uint64_t address, size_t bytes) {
  if (access.space == Space::shared) return checkShared(warp, address, bytes);
  if (access.space == Space::other || holds(access.allocation, address, bytes)) return;
  access.allocation = rangeForKernels(address);
  if (!holds(access.allocation, address, bytes))
    trap("uses memory that is neither the GPU's nor pinned");
}

uint64_t addressOf(const Warp &warp, const Step::Access &access, int lane) {
  return (warp.rows[access.row][lane] + access.offset) & access.mask;
}

/**
 * Returns the addresses of a step. Those of active lanes must be multiples of `bytes`, in memory that
 * it may use. Mostly all lie in one range, which is checked for all lanes at once.
 */
[[gnu::noinline]] Row checkedAddresses(const Warp &warp, const Step &step, size_t bytes) {
  const Step::Access &access = step.access;
  const Range range = access.space == Space::global   ? access.allocation
                      : access.space == Space::shared ? warp.shared
                                                      : Range{0, INT64_MAX};
  const uint64_t first = range.start, last = range.start + range.bytes - bytes;
  Row addresses;
  uint64_t bits = 0, distances = 0;
  for (int lane = 0; lane < warpSize; lane++) {
    const uint64_t address = addresses[lane] = addressOf(warp, access, lane);
    bits |= address;
    distances |= (address - first) | (last - address);
  }
  if ((bits & (bytes - 1)) != 0 || int64_t(distances) < 0)
    warp.forEachLane([&](int lane) {
      checkAlignment(addresses[lane], bytes);
      checkRange(warp, access, addresses[lane], bytes);
    });
  return addresses;
}

/** Calls `visit` with each active lane and its address. */
template <class T>
void forEachAddress(const Warp &warp, const Step &step, size_t bytes, auto visit) {
  const Row addresses = checkedAddresses(warp, step, bytes);
  warp.forEachLane([&](int lane) { visit(lane, reinterpret_cast<T *>(addresses[lane])); });
}

/** Loads one word or four for a whole warp, four lanes at a time. Products spend most time here. */
template <int count>
void loadWords(const Warp &warp, const Step &step) {
  const Row addresses = checkedAddresses(warp, step, 4 * count);
  __m256i *rows[count];
  for (int index = 0; index < count; index++)
    rows[index] = reinterpret_cast<__m256i *>(&warp.rows[step.from[index]]);
  const __m256i lowHalves = _mm256_set1_epi64x(UINT32_MAX);
#pragma GCC unroll 8
  for (int part = 0; part < warpSize / 4; part++) {
    const auto wordsOf = [&](int lane) {
      const auto *words = reinterpret_cast<const __m128i *>(addresses[4 * part + lane]);
      return count == 1 ? _mm_loadu_si32(words) : *words;
    };
    const __m256i even = _mm256_set_m128i(wordsOf(2), wordsOf(0));
    const __m256i odd = _mm256_set_m128i(wordsOf(3), wordsOf(1));
    const __m256i pairs[] = {_mm256_unpacklo_epi64(even, odd), _mm256_unpackhi_epi64(even, odd)};
#pragma GCC unroll 4
    for (int index = 0; index < count; index++)
      rows[index][part] =
          index % 2 == 0 ? pairs[index / 2] & lowHalves : _mm256_srli_epi64(pairs[index / 2], 32);
  }
}

template <class T, int count>
void loadVector(const Warp &warp, const Step &step) {
  if constexpr (std::is_same_v<T, uint32_t> && count != 2)
    if (warp.active == allLanes) return loadWords<count>(warp, step);
  Row *rows[count];
  for (int index = 0; index < count; index++) rows[index] = &warp.rows[step.from[index]];
  forEachAddress<T>(warp, step, count * sizeof(T), [&](int lane, const T *values) {
    for (int index = 0; index < count; index++) (*rows[index])[lane] = toBits(values[index]);
  });
}

template <class T, int count>
void storeVector(const Warp &warp, const Step &step) {
  const Row *rows[count];
  for (int index = 0; index < count; index++) rows[index] = &warp.rows[step.from[index]];
  forEachAddress<T>(warp, step, count * sizeof(T), [&](int lane, T *values) {
    for (int index = 0; index < count; index++) values[index] = (*rows[index])[lane];
  });
}

/** Memory holds floats as their bits. */
Operation withStoredType(std::string_view type, auto choose) {
  const std::string bits = (type.starts_with('s') ? "s" : "u") + std::to_string(widthOf(type));
  return withIntegerOrByte(bits, choose);
}

/** Makes an atomic operation of a function from the old value and two operands to the new one. */
template <class T, class Change>
Operation atomically(Change) {
  return [](const Warp &warp, const Step &step) {
    forEachAddress<T>(warp, step, sizeof(T), [&](int lane, T *value) {
      const auto operand = [&](int at) { return fromBits<T>(warp.rows[step.from[at]][lane]); };
      const T old = *value;
      *value = Change()(old, operand(0), operand(1));
      warp.rows[step.to][lane] = toBits(old);
    });
  };
}

}  // namespace

Operation load(std::string_view type, int count) {
  return withStoredType(type, [&]<class T>(T) -> Operation {
    return count == 1 ? loadVector<T, 1> : count == 2 ? loadVector<T, 2> : loadVector<T, 4>;
  });
}

Operation store(std::string_view type, int count) {
  return withStoredType(type, [&]<class T>(T) -> Operation {
    return count == 1 ? storeVector<T, 1> : count == 2 ? storeVector<T, 2> : storeVector<T, 4>;
  });
}

Operation loadParameter(std::string_view type) {
  return withStoredType(type, []<class T>(T) -> Operation {
    return [](const Warp &warp, const Step &step) {
      Row values;
      values.fill(toBits(*reinterpret_cast<const T *>(step.access.offset)));
      warp.write(step.from[0], values);
    };
  });
}

/** Until the copy lands its destination holds NaN, for whoever reads it too early or too late. */
void beginCopy(const Warp &warp, const Step &step) {
  const uint32_t bytes = warp.rows[step.from[1]][0];
  warp.forEachLane([&](int lane) {
    const uint64_t to = uint32_t(warp.rows[step.from[0]][lane]);
    const uint64_t from = addressOf(warp, step.access, lane);
    const uint32_t readBytes = warp.rows[step.from[2]][lane];
    if (readBytes > bytes) trap("reads more bytes than it copies");
    checkAlignment(readBytes > 0 ? to | from : to, bytes);
    checkShared(warp, to, bytes);
    if (readBytes > 0) checkRange(warp, step.access, from, readBytes);
    memset(reinterpret_cast<char *>(to), 0xff, bytes);
    PendingCopies &pending = warp.pending[lane];
    pending.copies.push_back({reinterpret_cast<char *>(to), reinterpret_cast<char *>(from),
                              uint16_t(bytes), uint16_t(readBytes), pending.committedGroups});
  });
}

void commitCopies(const Warp &warp, const Step &) {
  warp.forEachLane([&](int lane) { warp.pending[lane].committedGroups += 1; });
}

void waitForCopies(const Warp &warp, const Step &step) {
  const uint32_t mostPending = warp.rows[step.from[0]][0];
  warp.forEachLane([&](int lane) {
    auto &[copies, committedGroups] = warp.pending[lane];
    auto copy = copies.begin();
    for (; copy != copies.end() && copy->group + mostPending < committedGroups; copy++) {
      if (copy->readBytes < copy->bytes) memset(copy->to, 0, copy->bytes);
      if (copy->readBytes > 0) memcpy(copy->to, copy->from, copy->readBytes);
    }
    copies.erase(copies.begin(), copy);
  });
}

Operation atomic(std::string_view name, std::string_view type) {
  const auto add = []<class T>(T) { return atomically<T>([](T old, T a, T) { return old + a; }); };
  if (name == "add") return type.starts_with('f') ? withFloat(type, add) : withInteger(type, add);
  return withInteger(type, [&]<class T>(T) -> Operation {
    if (name == "min") return atomically<T>([](T old, T a, T) { return std::min(old, a); });
    if (name == "max") return atomically<T>([](T old, T a, T) { return std::max(old, a); });
    if (name == "and") return atomically<T>([](T old, T a, T) { return old & a; });
    if (name == "or") return atomically<T>([](T old, T a, T) { return old | a; });
    if (name == "inc") return atomically<T>([](T old, T a, T) { return old >= a ? 0 : old + 1; });
    if (name == "exch") return atomically<T>([](T, T a, T) { return a; });
    if (name == "cas") return atomically<T>([](T old, T a, T b) { return old == a ? b : old; });
    return nullptr;
  });
}

}  // namespace ptx
