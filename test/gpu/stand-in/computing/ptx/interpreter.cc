#include "interpreter.h"

#include <sys/mman.h>

#include <algorithm>
#include <cstring>

namespace ptx {
namespace {

const Program *running;

char *mapLow(size_t bytes) {
  const int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_32BIT;
  return static_cast<char *>(mmap(nullptr, bytes, PROT_READ | PROT_WRITE, flags, -1, 0));
}

/** The lanes of a warp that are at the same step. A branch divides them. */
struct Path {
  uint32_t step;
  Lanes lanes;
  /** Whether they have arrived at the barrier of that step, and wait for others. */
  bool isWaiting = false;
};

/**
 * Schedules the paths of a warp. The one at the earliest step runs, so paths meet again where their
 * branches join.
 */
class WarpRunner {
 public:
  Warp warp;

  void restart(Lanes lanes) {
    warp.alive = lanes;
    paths.assign(1, {0, lanes});
    for (PendingCopies &each : warp.pending) each.copies.clear();
  }

  /** Runs until every lane has ended or waits at a barrier of the block. */
  void run() {
    for (;;) {
      const auto first = std::ranges::find(paths, false, &Path::isWaiting);
      if (first == paths.end()) {
        if (releaseAtWarpBarrier()) continue;
        return;
      }
      const Path path = *first;
      paths.erase(first);
      follow(path);
    }
  }

  /** The number of lanes at a barrier of the block whose predicate is true. */
  int votes() {
    int count = 0;
    for (const Path &path : paths) {
      const Step &step = running->steps[path.step];
      if (step.kind != Step::blockBarrier) trap("has lanes that wait for each other forever");
      warp.active = path.lanes;
      count += std::popcount(warp.lanesWith(step.from[0]));
    }
    return count;
  }

  void releaseAtBlockBarrier(int votes) {
    Row row;
    row.fill(votes);
    for (Path &path : paths) {
      warp.active = path.lanes;
      warp.write(running->steps[path.step].to, row);
      path = {path.step + 1, path.lanes};
    }
  }

 private:
  /** Ordered by their steps. */
  std::vector<Path> paths;

  void add(Path path) {
    if (path.lanes == 0) return;
    const auto place = std::ranges::lower_bound(paths, path.step, {}, &Path::step);
    if (place == paths.end() || place->step != path.step) paths.insert(place, path);
    else *place = {path.step, place->lanes | path.lanes, path.isWaiting};
  }

  bool isComplete(const Step &barrier, Lanes lanes) const {
    return (warp.rows[barrier.from[0]][std::countr_zero(lanes)] & warp.alive & ~lanes) == 0;
  }

  /** The lanes that a path waits for may have ended meanwhile. */
  bool releaseAtWarpBarrier() {
    for (Path &path : paths) {
      const Step &step = running->steps[path.step];
      if (step.kind != Step::warpBarrier || !isComplete(step, path.lanes)) continue;
      path.isWaiting = false;
      return true;
    }
    return false;
  }

  /** Runs a path until it ends, waits, divides, or has caught up with another one. */
  void follow(Path path) {
    const Step *steps = running->steps.data();
    const auto ahead = std::ranges::upper_bound(paths, path.step, {}, &Path::step);
    const uint32_t limit = ahead == paths.end() ? UINT32_MAX : ahead->step;
    warp.active = path.lanes;
    uint32_t at = path.step;
    while (at < limit) {
      const Step &step = steps[at++];
      if (step.kind == Step::plain) {
        step.operation(warp, step);
      } else if (step.kind == Step::exit) {
        warp.alive &= ~path.lanes;
        return;
      } else if (step.kind == Step::warpBarrier || step.kind == Step::blockBarrier) {
        if (step.kind == Step::warpBarrier && isComplete(step, path.lanes)) continue;
        return add({at - 1, path.lanes, true});
      } else {
        Lanes taken = step.kind == Step::jump ? path.lanes : warp.lanesWith(step.from[0]);
        if (step.kind == Step::jumpUnless) taken ^= path.lanes;
        if (taken == 0) continue;
        if (taken == path.lanes && paths.empty()) {
          at = step.target;
          continue;
        }
        add({step.target, taken});
        return add({at, path.lanes & ~taken});
      }
    }
    add({at, path.lanes});
  }
};

std::array<uint32_t, 3> coordinatesOf(uint64_t index, Size size) {
  return {uint32_t(index % size.x), uint32_t(index / size.x % size.y),
          uint32_t(index / size.x / size.y)};
}

void fillRows(Row *rows, std::array<uint32_t, 3> values) {
  for (int axis = 0; axis < 3; axis++) rows[axis].fill(values[axis]);
}

}  // namespace

char *parameterMemory() {
  static char *memory = mapLow(32 << 10);
  return memory;
}

char *sharedMemory() {
  static char *memory = mapLow(staticSharedBytes + (256 << 10));
  return memory;
}

void trap(const std::string &what) { stopProcess("The kernel " + running->name + " " + what); }

void interpret(const Program &program, Size grid, Size block, size_t sharedBytes,
               const std::vector<char> &parameters, bool isReversed) {
  running = &program;
  // Memory may have been freed since the last launch.
  for (const Step &step : program.steps) step.access.allocation = {};
  char *sharedStart = sharedMemory() + staticSharedBytes - program.sharedBytes;
  const Range shared{uintptr_t(sharedStart), program.sharedBytes + sharedBytes};
  std::ranges::copy(parameters, parameterMemory());
  const int threadCount = block.x * block.y * block.z;
  const int warpCount = (threadCount + warpSize - 1) / warpSize;
  std::vector<std::array<Row, 3>> threadIndices(warpCount);
  for (int thread = 0; thread < threadCount; thread++)
    for (int axis = 0; uint32_t index : coordinatesOf(thread, block))
      threadIndices[thread / warpSize][axis++][thread % warpSize] = index;

  // Without a barrier each warp runs to its end, and the next one takes over its registers.
  std::vector<WarpRunner> runners(program.hasBlockBarrier ? warpCount : 1);
  const size_t localRows = program.localBytes / sizeof(Row) + 1;
  const size_t rowsOfRunner = program.rowCount + warpSize * localRows;
  static auto &storage = *new std::vector<Row>;
  storage.resize(std::max(storage.size(), runners.size() * rowsOfRunner));
  for (Row *rows = storage.data(); WarpRunner &runner : runners) {
    runner.warp.rows = rows;
    runner.warp.shared = isDriverOnly() ? shared : Range{0, UINT32_MAX};
    for (const auto &[index, values] : program.constants) rows[index] = values;
    fillRows(rows + blockSize, {block.x, block.y, block.z});
    fillRows(rows + gridSize, {grid.x, grid.y, grid.z});
    for (int lane = 0; lane < warpSize; lane++)
      rows[localMemory][lane] = uint64_t(rows + program.rowCount + lane * localRows);
    rows += rowsOfRunner;
  }

  // Between two barriers warps run in a new order, so that one that is missing shows.
  std::vector<int> order;
  for (int index = 0; index < warpCount; index++) order.push_back(index);
  const auto shuffled = [&]() -> const std::vector<int> & {
    for (int at = 1; at < warpCount; at++) std::swap(order[at], order[drawBelow(at + 1)]);
    return order;
  };

  const uint64_t blockCount = uint64_t(grid.x) * grid.y * grid.z;
  for (uint64_t done = 0; done < blockCount; done++) {
    const auto place = coordinatesOf(isReversed ? blockCount - 1 - done : done, grid);
    for (WarpRunner &runner : runners) fillRows(runner.warp.rows + blockIndex, place);
    memset(sharedStart, 0xff, shared.bytes);
    for (const int index : shuffled()) {
      WarpRunner &runner = runners[program.hasBlockBarrier ? index : 0];
      std::ranges::copy(threadIndices[index], runner.warp.rows + threadIndex);
      runner.warp.rows[warpIndex].fill(index);
      runner.restart(allLanes >> std::max(0, warpSize * (index + 1) - threadCount));
      runner.run();
    }
    while (std::ranges::any_of(runners, [](auto &runner) { return runner.warp.alive != 0; })) {
      int votes = 0;
      for (WarpRunner &runner : runners) votes += runner.votes();
      for (const int index : shuffled())
        runners[index].releaseAtBlockBarrier(votes), runners[index].run();
    }
  }
}

}  // namespace ptx
