/**
 * A kernel in the form that is interpreted. As on a GPU, each step works on the 32 lanes of a warp
 * at once. So the cost of interpreting is shared by 32 threads, and no kernel has to be compiled.
 */
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "../../machine.h"

namespace ptx {

constexpr int warpSize = 32;
/** One bit for each lane of a warp. */
using Lanes = uint32_t;
constexpr Lanes allLanes = ~0u;

/** The raw bits of a register in each lane. Whoever reads it ignores the bits beyond its type. */
struct alignas(64) Row : std::array<uint64_t, warpSize> {};
using RowIndex = uint32_t;

/** The rows that the interpreter fills. Sizes and indices have three each: x, y and z. */
enum FixedRow : RowIndex {
  threadIndex = 0,
  blockSize = 3,
  blockIndex = 6,
  gridSize = 9,
  warpIndex = 12,
  /** The address of each thread's local memory. */
  localMemory,
  fixedRowCount,
};

/** The copies of `cp.async` that a thread has begun. They land at the wait that covers them. */
struct PendingCopies {
  struct Copy {
    char *to;
    const char *from;
    /** Zeros fill what is not read. */
    uint16_t bytes, readBytes;
    uint32_t group;
  };
  std::vector<Copy> copies;
  uint32_t committedGroups = 0;
};

/** What a step sees of its warp. */
struct Warp {
  Row *rows;
  /** The lanes that run this step, and those that have not ended. */
  Lanes active, alive;
  /** The shared memory that its block may use. */
  Range shared;
  mutable std::array<PendingCopies, warpSize> pending;

  void write(RowIndex to, const Row &values) const {
    if (active == alive) rows[to] = values;
    else forEachLane([&](int lane) { rows[to][lane] = values[lane]; });
  }

  void forEachLane(auto visit) const {
    for (Lanes left = active; left != 0; left &= left - 1) visit(std::countr_zero(left));
  }

  /** The active lanes in which a predicate is true. */
  Lanes lanesWith(RowIndex predicate) const {
    Lanes lanes = 0;
    for (int lane = 0; lane < warpSize; lane++) lanes |= Lanes(rows[predicate][lane] & 1) << lane;
    return lanes & active;
  }
};

/** Where an address must lie. Those of other state spaces are not checked. */
enum class Space : uint8_t { other, global, shared };

struct Step;
using Operation = void (*)(const Warp &, const Step &);

struct Step {
  enum Kind : uint8_t {
    /** Runs `operation`. */
    plain,
    /** Jumps to the step `target`: always, or in the lanes where `from[0]` is true, or false. */
    jump,
    jumpIf,
    jumpUnless,
    /** Waits until the lanes of the mask in `from[0]` have arrived. */
    warpBarrier,
    /** Waits for the whole block. `to` gets the number of threads in which `from[0]` is true. */
    blockBarrier,
    exit,
  } kind = plain;
  Operation operation = nullptr;
  RowIndex to = 0;
  std::array<RowIndex, 4> from{};
  uint32_t target = 0;
  /** The registers of a product of matrices, which are too many for `from`. */
  std::vector<RowIndex> fragments;

  /** Of a step that uses memory, at `(rows[row] + offset) & mask`. */
  struct Access {
    RowIndex row;
    int64_t offset;
    uint64_t mask;
    Space space;
    /** The allocation that this step has used last in this launch, which saves looking for it. */
    mutable Range allocation;
  } access{};
};

struct Program {
  std::string name;
  std::vector<Step> steps;
  RowIndex rowCount = fixedRowCount;
  /** The rows that no step writes. */
  std::vector<std::pair<RowIndex, Row>> constants;
  /** The offset and the size of each parameter in `parameterMemory`. */
  std::vector<std::pair<size_t, size_t>> parameters;
  size_t parameterBytes = 0, localBytes = 0, sharedBytes = 0;
  /** From `.maxntid` or `.reqntid`. */
  size_t mostThreads = SIZE_MAX;
  bool hasBlockBarrier = false;
  /** Whether it adds floats atomically, so that its result depends on the order of its blocks. */
  bool hasFloatAtomics = false;
};

/** One block runs at a time, so these have fixed addresses. They fit in 32 bits, as PTX needs. */
char *parameterMemory();
char *sharedMemory();
/** Static shared memory ends at this offset, and dynamic shared memory begins there. */
constexpr size_t staticSharedBytes = 48 << 10;

/** Ends the process with the name of the running kernel, which has done what a GPU refuses. */
[[noreturn]] void trap(const std::string &what);

template <class T>
T fromBits(uint64_t bits) {
  if constexpr (std::is_same_v<T, float>) return std::bit_cast<float>(uint32_t(bits));
  else if constexpr (std::is_same_v<T, double>) return std::bit_cast<double>(bits);
  else return T(bits);
}

/** Extends signed integers by their sign, as a load into a wider register does. */
template <class T>
uint64_t toBits(T value) {
  if constexpr (std::is_same_v<T, float>) return std::bit_cast<uint32_t>(value);
  else if constexpr (std::is_same_v<T, double>) return std::bit_cast<uint64_t>(value);
  else return uint64_t(value);
}

}  // namespace ptx
