#include "streams.h"

#include <immintrin.h>

#include <chrono>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

struct Stream {
  std::deque<std::function<void()>> queue;
  uint64_t doneCount = 0;
  uint64_t end() const { return doneCount + queue.size(); }
};

namespace {

/** The work of a stream up to a position. An event that was never recorded has none. */
struct Event {
  Stream *stream = nullptr;
  uint64_t position = 0;
  /** How often a query will still be told that the work is not done. */
  uint32_t delays = 0;
  Timestamp timestamp{};

  bool isDone() const { return stream == nullptr || stream->doneCount >= position; }
};

/** Never destroyed: TensorFlow's threads outlive the destructors of a process. */
struct Gpu {
  /** Held while work runs. A host function may queue more, so the lock is recursive. */
  std::recursive_mutex lock;
  /** The first is the default stream. */
  std::deque<Stream> streams{1};
  /** The places of host functions that have been queued since `callHostFunctions` looked. */
  std::vector<Event> hostFunctions;
};

Gpu &gpu() {
  static Gpu &one = *new Gpu;
  return one;
}

Stream &orDefault(Stream *stream) { return stream == nullptr ? gpu().streams[0] : *stream; }
Event endOf(Stream *stream) { return {&orDefault(stream), orDefault(stream).end()}; }

/** TensorFlow's threads flush denormal floats to zero, which a GPU does only where it is told. */
void runWithDenormals(const std::function<void()> &work) {
  const unsigned before = _mm_getcsr();
  _mm_setcsr(_MM_MASK_MASK);
  work();
  _mm_setcsr(before);
}

void runUpTo(Event event) {
  while (!event.isDone()) {
    const std::function<void()> work = std::move(event.stream->queue.front());
    event.stream->queue.pop_front();
    event.stream->doneCount += 1;
    runWithDenormals(work);
  }
}

/** Whoever waits for a host function does so outside of the driver, so a thread has to call it. */
[[noreturn]] void callHostFunctions() {
  for (;; std::this_thread::sleep_for(std::chrono::milliseconds(2))) {
    std::lock_guard held(gpu().lock);
    for (const Event &event : std::exchange(gpu().hostFunctions, {})) runUpTo(event);
  }
}

}  // namespace

void enqueue(Stream *stream, std::function<void()> work) {
  std::lock_guard held(gpu().lock);
  orDefault(stream).queue.push_back(std::move(work));
  if (drawBelow(32) == 0) runUpTo(endOf(stream));
}

void finishStream(Stream *stream) {
  std::lock_guard held(gpu().lock);
  runUpTo(endOf(stream));
}

void finishAllStreams() {
  std::lock_guard held(gpu().lock);
  const size_t count = gpu().streams.size(), first = drawBelow(count);
  for (size_t done = 0; done < count; done++) finishStream(&gpu().streams[(first + done) % count]);
}

extern "C" {

int cuStreamCreate(Stream **stream, unsigned flags) {
  enum { nonBlocking = 1 };
  if (flags != nonBlocking) unsupported("streams that wait for the default stream");
  if (currentContext == nullptr) return invalidContext;
  std::lock_guard held(gpu().lock);
  *stream = &gpu().streams.emplace_back();
  return success;
}
int cuStreamCreateWithPriority(Stream **stream, unsigned flags) {
  return cuStreamCreate(stream, flags);
}
int cuStreamSynchronize(Stream *stream) { return finishStream(stream), synchronize(); }
int cudaStreamSynchronize(Stream *stream) { return cuStreamSynchronize(stream); }
int cuCtxSynchronize() { return finishAllStreams(), synchronize(); }
int cuStreamQuery(Stream *stream) { return finishStream(stream), health(); }
int cudaStreamQuery(Stream *stream) { return cuStreamQuery(stream); }
int cuStreamDestroy_v2(Stream *stream) { return cuStreamQuery(stream); }

int cuLaunchHostFunc(Stream *stream, void (*function)(void *), void *argument) {
  static std::once_flag started;
  std::call_once(started, [] { std::thread(callHostFunctions).detach(); });
  std::lock_guard held(gpu().lock);
  enqueue(stream, [=] { function(argument); });
  gpu().hostFunctions.push_back(endOf(stream));
  return health();
}

int cuEventCreate(Event **event, unsigned flags) {
  if (currentContext == nullptr) return invalidContext;
  return *event = new Event{.timestamp = Timestamp(flags)}, success;
}
int cuEventDestroy_v2(Event *event) { return delete event, success; }

int cuEventRecord(Event *event, Stream *stream) {
  std::lock_guard held(gpu().lock);
  *event = {&orDefault(stream), orDefault(stream).end(), drawBelow(3), event->timestamp};
  event->timestamp.record();
  return health();
}

/** The stream waits for the event as it is now, whatever is recorded later. */
int cuStreamWaitEvent(Stream *stream, Event *event) {
  std::lock_guard held(gpu().lock);
  orDefault(stream).queue.push_back([recorded = *event] { runUpTo(recorded); });
  return health();
}

int cuEventQuery(Event *event) {
  std::lock_guard held(gpu().lock);
  if (!event->isDone() && event->delays > 0) return event->delays -= 1, notReady;
  return runUpTo(*event), health();
}

int cuEventSynchronize(Event *event) {
  std::lock_guard held(gpu().lock);
  return runUpTo(*event), synchronize();
}

int cuEventElapsedTime(float *milliseconds, Event *start, Event *end) {
  std::lock_guard held(gpu().lock);
  return end->timestamp.since(start->timestamp, start->isDone() && end->isDone(), milliseconds);
}

}  // extern "C"
