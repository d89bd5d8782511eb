/** Allocations, copies and fills, with the times at which CUDA reads and writes the host. */
#include <algorithm>
#include <cstring>
#include <vector>

#include "streams.h"

namespace {

bool isOnDevice(const void *address) { return deviceRange(address).bytes > 0; }

template <class T>
int fill(T *to, T value, size_t count, Stream *stream) {
  if (const int refusal = checkOnDevice(to, count * sizeof(T), sizeof(T))) return refusal;
  enqueue(stream, [=] { std::fill_n(to, count, value); });
  return launch();
}

}  // namespace

extern "C" {

/**
 * A GPU's new memory holds anything. Here its beginning holds NaN: all of it would be slow,
 * above all for TensorFlow, which takes much more than it uses.
 */
int cuMemAlloc_v2(void **address, size_t bytes) {
  const size_t mostBytes = (isDriverOnly() ? 256 : 16) << 20;
  const int result = allocateOnDevice(address, bytes);
  if (result == success) memset(*address, 0xff, std::min(bytes, mostBytes));
  return result;
}

// The driver waits for all work before it takes memory away from the GPU.
int cuMemFree_v2(void *address) { return finishAllStreams(), freeOnDevice(address); }
int cuMemFreeHost(void *address) { return finishAllStreams(), freePinned(address); }
int cuMemHostUnregister(void *address) { return finishAllStreams(), unregisterPinned(address); }

/** Pinned memory is read when the copy runs, and pageable memory before the call returns. */
int cuMemcpyHtoDAsync_v2(void *to, const char *from, size_t bytes, Stream *stream) {
  if (const int refusal = upload(to, from, bytes)) return refusal;
  if (pinnedRange(from).bytes > 0)
    enqueue(stream, [=] { memcpy(to, from, bytes); });
  else
    enqueue(stream, [=, kept = std::vector(from, from + bytes)] { memcpy(to, &kept[0], bytes); });
  return success;
}

/** A copy to pageable memory is done when the call returns. */
int cuMemcpyDtoHAsync_v2(void *to, const void *from, size_t bytes, Stream *stream) {
  if (const int refusal = download(to, from, bytes)) return refusal;
  enqueue(stream, [=] { memcpy(to, from, bytes); });
  if (pinnedRange(to).bytes == 0) finishStream(stream);
  return success;
}

int cuMemcpyDtoDAsync_v2(void *to, const void *from, size_t bytes, Stream *stream) {
  if (checkOnDevice(to, bytes) || checkOnDevice(from, bytes)) return invalidValue;
  enqueue(stream, [=] { memmove(to, from, bytes); });
  return launch();
}

/** The addresses tell the direction. */
int cuMemcpyAsync(void *to, const char *from, size_t bytes, Stream *stream) {
  if (!isOnDevice(from)) return cuMemcpyHtoDAsync_v2(to, from, bytes, stream);
  if (!isOnDevice(to)) return cuMemcpyDtoHAsync_v2(to, from, bytes, stream);
  return cuMemcpyDtoDAsync_v2(to, from, bytes, stream);
}

int cudaMemcpyAsync(void *to, const char *from, size_t bytes, int, Stream *stream) {
  return cuMemcpyAsync(to, from, bytes, stream);
}

int cuMemcpyHtoD_v2(void *to, const char *from, size_t bytes) {
  const int result = cuMemcpyHtoDAsync_v2(to, from, bytes, nullptr);
  return finishStream(nullptr), result;
}

int cuMemcpyDtoH_v2(void *to, const char *from, size_t bytes) {
  const int result = cuMemcpyDtoHAsync_v2(to, from, bytes, nullptr);
  return finishStream(nullptr), result;
}

int cuMemsetD8Async(uint8_t *to, uint8_t value, size_t count, Stream *stream) {
  return fill(to, value, count, stream);
}
int cuMemsetD32Async(uint32_t *to, uint32_t value, size_t count, Stream *stream) {
  return fill(to, value, count, stream);
}
int cudaMemsetAsync(uint8_t *to, int value, size_t count, Stream *stream) {
  return fill(to, uint8_t(value), count, stream);
}

}  // extern "C"
