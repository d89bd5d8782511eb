#include "timing.h"

#include <sys/prctl.h>
#include <time.h>

#include <algorithm>
#include <cstdlib>
#include <mutex>

namespace {

/** The model of the GPU, in the order of `Timing` in stand-in.ts. All zero: nothing takes time. */
struct Model {
  double slowdown, launchNs, kernelNs, memoryBytesPerNs, busBytesPerNs;
};

const Model &model() {
  static const Model parsed = [] {
    double numbers[5] = {};
    char *text = getenv("STAND_IN_TIMING");
    for (double &number : numbers) number = text == nullptr ? 0 : strtod(text, &text);
    return Model{numbers[0], numbers[1], numbers[2], numbers[3], numbers[4]};
  }();
  return parsed;
}

/** The longest of Lockstep's own kernels, Adam with an average, moves about so much for a thread. */
constexpr double bytesOfThread = 36;
/** A real driver spins while it waits. This one leaves its core to others, but for the end. */
constexpr int64_t spinNs = 100'000;

/** The function of TensorFlow that is being launched, as `cuStandInBeginFunction` describes it. */
struct Function {
  const double *endsNs = nullptr;
  int kernels = 0, launches = 0, launched = 0;

  /** The predicted time of its first `count` launches, over which its kernels are spread evenly. */
  double timeOf(int count) const {
    const double at = std::min(1.0, double(count) / launches) * kernels;
    const int whole = std::min(int(at), kernels - 1);
    return endsNs[whole] + (at - whole) * (endsNs[whole + 1] - endsNs[whole]);
  }
};

/** Never destroyed: TensorFlow's threads outlive the destructors of a process. */
struct Gpu {
  std::mutex lock;
  int64_t defaultStream = 0, kernelsDone = 0, allDone = 0;
  Function function;
  bool hasComputed = false;
} &gpu = *new Gpu;

int64_t now() {
  timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec * 1'000'000'000 + time.tv_nsec;
}

int64_t &doneAt(Handle work) {
  // CUDA has small numbers for its default streams.
  return uintptr_t(work) < 16 ? gpu.defaultStream : *static_cast<int64_t *>(work);
}

void spinUntil(int64_t time) {
  const int64_t start = now();
  while (now() < time) {}
  counter(ownNanoseconds) += std::max<int64_t>(0, time - start);
}

/** Takes the host's time in a real driver. */
void callDriver() { spinUntil(now() + int64_t(model().launchNs * model().slowdown)); }

/** Returns when the work is done. The caller holds the lock. */
int64_t queue(Handle stream, double ns, int64_t notBefore = 0) {
  int64_t &done = doneAt(stream);
  done = std::max({done, notBefore, now()}) + int64_t(ns * model().slowdown);
  gpu.allDone = std::max(gpu.allDone, done);
  return done;
}

double copyNs(size_t bytes) { return model().kernelNs + bytes / model().busBytesPerNs; }

void waitUntil(int64_t time) {
  if (time - now() > 2 * spinNs) {
    // Linux would otherwise let the sleep end 50 microseconds late.
    prctl(PR_SET_TIMERSLACK, 1);
    const timespec until{(time - spinNs) / 1'000'000'000, (time - spinNs) % 1'000'000'000};
    while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, nullptr) != 0) {}
  }
  spinUntil(time);
}

}  // namespace

bool timing::isTimed() { return model().slowdown > 0; }

void timing::queueKernel(Handle stream, size_t threads) {
  if (!isTimed() || isCapturing) return;
  callDriver();
  std::lock_guard held(gpu.lock);
  Function &function = gpu.function;
  const int index = function.launched++;
  const bool isPredicted = function.kernels > 0 && function.launches > 0;
  const double ns =
      isPredicted ? function.timeOf(index + 1) - function.timeOf(index)
                  : std::max(model().kernelNs, threads * bytesOfThread / model().memoryBytesPerNs);
  gpu.kernelsDone = queue(stream, ns, gpu.kernelsDone);
  gpu.hasComputed |= isPredicted;
  counter(busyNanoseconds) += int64_t(ns);
}

void timing::queueUpload(Handle stream, size_t bytes) {
  if (!isTimed()) return;
  callDriver();
  std::lock_guard held(gpu.lock);
  queue(stream, copyNs(bytes));
}

void timing::queueDownload(Handle stream, size_t bytes) {
  if (!isTimed()) return;
  callDriver();
  std::lock_guard held(gpu.lock);
  const int64_t done = queue(stream, copyNs(bytes));
  if (gpu.hasComputed) counter(resultAtNanoseconds) = done;
  gpu.hasComputed = false;
}

void timing::record(Handle event, Handle stream) { doneAt(event) = doneAt(stream); }

void timing::queueWait(Handle stream, Handle event) {
  std::lock_guard held(gpu.lock);
  doneAt(stream) = std::max(doneAt(stream), doneAt(event));
}

bool timing::isDone(Handle work) { return doneAt(work) <= now(); }
void timing::waitFor(Handle work) { waitUntil(doneAt(work)); }
void timing::waitForAll() { waitUntil(gpu.allDone); }

extern "C" {

/**
 * Says that the next launches are those of a function. `endsNs`: 0, and then the predicted end of
 * each of its kernels. `launches`: how many it made the last time; with 0 they take the least time.
 */
void cuStandInBeginFunction(const double *endsNs, int kernels, int launches) {
  std::lock_guard held(gpu.lock);
  gpu.function = {endsNs, kernels, launches};
}

/** Returns the number of launches since `cuStandInBeginFunction`. */
int cuStandInEndFunction() {
  std::lock_guard held(gpu.lock);
  const int launched = gpu.function.launched;
  gpu.function = {};
  return launched;
}

}  // extern "C"
