/** The GPU's memory and the host's pinned memory, with the refusals of CUDA's documentation. */
#include <sys/mman.h>

#include <cinttypes>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <mutex>

#include "machine.h"

namespace {

/** Sizes by address. */
using Allocations = std::map<uintptr_t, size_t>;

/** Never destroyed: TensorFlow's threads outlive the destructors of a process. */
struct Memory {
  std::mutex lock;
  Allocations onDevice, pinned;
  size_t usedBytes = 0;
} &memory = *new Memory;

/** Unused addresses behind each allocation, so that an overrun does not land in the next one. */
constexpr size_t gapBytes = 1 << 20;

/** Addresses that cost nothing until they are written. */
void *reserve(Allocations &allocations, size_t bytes) {
  const int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE;
  void *address = mmap(nullptr, bytes + gapBytes, PROT_READ | PROT_WRITE, flags, -1, 0);
  allocations[uintptr_t(address)] = bytes;
  return address;
}

/** Returns the size of the allocation that began at `address`, or 0 if there was none. */
size_t forget(Allocations &allocations, void *address) {
  const auto allocation = allocations.extract(uintptr_t(address));
  return allocation.empty() ? 0 : allocation.mapped();
}

/** `bytes`: the result of `forget`. */
int release(void *address, size_t bytes) {
  if (bytes > 0) munmap(address, bytes + gapBytes);
  return bytes > 0 || address == nullptr ? success : invalidValue;
}

/** The last allocation that has a part of these bytes. */
Range overlap(const Allocations &allocations, const void *address, size_t bytes = 1) {
  auto found = allocations.lower_bound(uintptr_t(address) + bytes);
  if (found == allocations.begin()) return {};
  const auto [start, size] = *--found;
  return start + size > uintptr_t(address) ? Range{start, size} : Range{};
}

bool isWithin(Range range, const void *address, size_t bytes) {
  return range.contains(uintptr_t(address)) && range.contains(uintptr_t(address) + bytes - 1);
}

bool isWritable(const void *address) {
  FILE *maps = fopen("/proc/self/maps", "r");
  uintptr_t end = 0;
  char permissions[5] = "";
  while (end <= uintptr_t(address))
    if (fscanf(maps, "%*x-%" SCNxPTR " %4s%*[^\n]", &end, permissions) != 2) break;
  fclose(maps);
  return permissions[1] == 'w';
}

/** The host's side must be pinned as a whole, or not at all. */
int checkCopy(const void *device, const void *host, size_t bytes) {
  if (bytes == 0) return health();
  std::lock_guard held(memory.lock);
  const Range pinned = overlap(memory.pinned, host, bytes);
  if (!isWithin(overlap(memory.onDevice, device), device, bytes)) return invalidValue;
  if (pinned.bytes == 0) counter(pageableBytes) += bytes;
  else if (!isWithin(pinned, host, bytes)) return invalidValue;
  return health();
}

/** What neither this process nor others have taken. The caller holds the lock. */
size_t unusedBytes() {
  const size_t used = memory.usedBytes + (size_t(counter(takenMebibytes)) << 20);
  return used < memoryBytes() ? memoryBytes() - used : 0;
}

/** Whether the driver pins so many more bytes. The caller holds the lock. */
bool mayPin(size_t bytes) {
  static const char *limit = getenv("STAND_IN_PINNED_MEBIBYTES");
  return limit == nullptr || counter(pinnedBytes) + bytes <= size_t(atoi(limit)) << 20;
}

}  // namespace

size_t freeBytes() {
  std::lock_guard held(memory.lock);
  return unusedBytes();
}

int allocateOnDevice(void **address, size_t bytes) {
  if (currentContext == nullptr) return invalidContext;
  if (bytes == 0) return invalidValue;
  std::lock_guard held(memory.lock);
  if (bytes > unusedBytes()) return outOfMemory;
  const int64_t usedBytes = memory.usedBytes += bytes;
  if (usedBytes > counter(peakDeviceBytes)) counter(peakDeviceBytes) = usedBytes;
  *address = reserve(memory.onDevice, bytes);
  return success;
}

int freeOnDevice(void *address) {
  std::lock_guard held(memory.lock);
  const size_t bytes = forget(memory.onDevice, address);
  memory.usedBytes -= bytes;
  return release(address, bytes);
}

void *reserveUncounted(size_t bytes) {
  std::lock_guard held(memory.lock);
  return reserve(memory.onDevice, bytes);
}

int allocatePinned(void **address, size_t bytes) {
  if (currentContext == nullptr) return invalidContext;
  std::lock_guard held(memory.lock);
  if (!mayPin(bytes)) return outOfMemory;
  counter(pinnedBytes) += bytes;
  *address = reserve(memory.pinned, bytes);
  return success;
}

int freePinned(void *address) {
  std::lock_guard held(memory.lock);
  const size_t bytes = forget(memory.pinned, address);
  counter(pinnedBytes) -= bytes;
  return release(address, bytes);
}

int registerPinned(void *address, size_t bytes, unsigned flags) {
  enum { readOnlyFlag = 8, pinsReadOnly = 113 };
  if (flags & readOnlyFlag && !deviceAttribute(pinsReadOnly)) return notSupported;
  if (currentContext == nullptr) return invalidContext;
  if (bytes == 0 || !(flags & readOnlyFlag || isWritable(address))) return invalidValue;
  std::lock_guard held(memory.lock);
  if (overlap(memory.pinned, address, bytes).bytes > 0) return alreadyRegistered;
  if (!mayPin(bytes)) return outOfMemory;
  counter(pinnedBytes) += memory.pinned[uintptr_t(address)] = bytes;
  return success;
}

int unregisterPinned(void *address) {
  std::lock_guard held(memory.lock);
  const size_t bytes = forget(memory.pinned, address);
  counter(pinnedBytes) -= bytes;
  return bytes > 0 ? success : notRegistered;
}

Range deviceRange(const void *address) {
  std::lock_guard held(memory.lock);
  return overlap(memory.onDevice, address);
}

Range pinnedRange(const void *address) {
  std::lock_guard held(memory.lock);
  return overlap(memory.pinned, address);
}

Range rangeForKernels(uintptr_t address) {
  const Range onDevice = deviceRange(reinterpret_cast<void *>(address));
  return onDevice.bytes > 0 ? onDevice : pinnedRange(reinterpret_cast<void *>(address));
}

int checkOnDevice(const void *address, size_t bytes, size_t alignment) {
  const bool isInside = bytes == 0 || isWithin(deviceRange(address), address, bytes);
  return isInside && uintptr_t(address) % alignment == 0 ? success : invalidValue;
}

int upload(void *device, const void *host, size_t bytes) {
  counter(uploads) += 1;
  counter(uploadedBytes) += bytes;
  return checkCopy(device, host, bytes);
}

int download(void *host, const void *device, size_t bytes) {
  counter(downloads) += 1;
  counter(downloadedBytes) += bytes;
  return checkCopy(device, host, bytes);
}
