/** The operations that use memory. They refuse the addresses that a GPU refuses. */
#include <algorithm>

#include "operations.h"
#include "syntax.h"

namespace ptx {
namespace {

/** Calls `visit` with each active lane and its address, which must be a multiple of `bytes`. */
template <class T>
void forEachAddress(const Warp &warp, const Step &step, size_t bytes, auto visit) {
  const Step::Access &access = step.access;
  const Row &bases = warp.rows[access.row];
  const uint64_t offset = access.offset, mask = access.mask;
  Range allowed = access.isGlobal ? access.allocation : Range{0, UINTPTR_MAX};
  warp.forEachLane([&](int lane) {
    const uint64_t address = (bases[lane] + offset) & mask;
    if (address % bytes != 0) trap("uses a misaligned address");
    if (!allowed.contains(address)) [[unlikely]] {
      allowed = access.allocation = rangeForKernels(address);
      if (!allowed.contains(address)) trap("uses memory that is neither the GPU's nor pinned");
    }
    visit(lane, reinterpret_cast<T *>(address));
  });
}

template <class T, int count>
void loadVector(const Warp &warp, const Step &step) {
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
