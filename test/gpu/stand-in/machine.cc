#include "machine.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <sstream>
#include <vector>

namespace {

std::atomic<int64_t> *mapCounters() {
  const std::string name = std::to_string(getpid()) + ".counters";
  const std::string path = std::string(setting("STAND_IN_DIRECTORY")) + "/" + name;
  const size_t bytes = counterCount * sizeof(int64_t);
  const int file = open(path.c_str(), O_RDWR | O_CREAT | O_TRUNC, 0600);
  if (file < 0 || ftruncate(file, bytes) != 0) perror(path.c_str()), abort();
  void *counters = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  close(file);
  auto *mapped = static_cast<std::atomic<int64_t> *>(counters);
  mapped[brokenPart] = numberSetting("STAND_IN_BROKEN_PART");
  mapped[takenMebibytes] = numberSetting("STAND_IN_TAKEN_MEBIBYTES");
  return mapped;
}

std::vector<std::string> splitAtCommas(const char *text) {
  std::vector<std::string> entries;
  std::istringstream stream(text == nullptr ? "" : text);
  for (std::string entry; getline(stream, entry, ',');) entries.push_back(entry);
  return entries;
}

/** The indices of the visible GPUs. As in CUDA, the list ends at an entry that names none. */
std::vector<int> visibleGpus() {
  const std::vector<std::string> uuids = splitAtCommas(setting("STAND_IN_UUIDS"));
  const char *visible = getenv("CUDA_VISIBLE_DEVICES");
  std::vector<int> indices;
  for (const std::string &entry : visible == nullptr ? uuids : splitAtCommas(visible)) {
    size_t index = 0;
    while (index < uuids.size() && entry != uuids[index] && entry != std::to_string(index)) index++;
    if (index == uuids.size()) break;
    indices.push_back(index);
  }
  return indices;
}

/** A context is the address of its GPU's element. */
char contexts[64];

/** The most shared memory of a block that asks for it. */
int mostSharedBytes() {
  const int capability = computeCapability();
  if (capability < 80) return (capability < 70 ? 48 : capability < 75 ? 96 : 64) << 10;
  if (capability == 80 || capability == 87) return 163 << 10;
  return (capability < 90 || capability >= 120 ? 99 : 227) << 10;
}

}  // namespace

std::atomic<int64_t> &counter(Counter which) {
  static std::atomic<int64_t> *counters = mapCounters();
  return counters[which];
}

const char *setting(const char *name) {
  if (const char *value = getenv(name)) return value;
  stopProcess(std::string(name) + " is not set: start the program with npm run stand-in");
}

int numberSetting(const char *name) { return getenv(name) == nullptr ? 0 : atoi(getenv(name)); }

void stopProcess(const std::string &sentence) {
  fprintf(stderr, "The stand-in for NVIDIA's driver ends this process. %s.\n", sentence.c_str());
  abort();
}

void unsupported(const std::string &what) { stopProcess("It does not know " + what); }

bool isDriverOnly() {
  static const bool isSet = numberSetting("STAND_IN_DRIVER_ONLY");
  return isSet;
}

/** SplitMix64, whose state threads can share without a lock. */
uint32_t drawBelow(uint32_t bound) {
  static std::atomic<uint64_t> state =
      uint64_t(atol(setting("STAND_IN_SEED"))) << 8 | (gpuCount() > 0 ? visibleGpus()[0] : 0);
  uint64_t bits = state += 0x9e3779b97f4a7c15;
  bits = (bits ^ bits >> 30) * 0xbf58476d1ce4e5b9;
  bits = (bits ^ bits >> 27) * 0x94d049bb133111eb;
  return (bits ^ bits >> 31) % bound;
}

int gpuCount() { return visibleGpus().size(); }
int computeCapability() { return atoi(setting("STAND_IN_CAPABILITY")); }
int driverVersion() { return atoi(setting("STAND_IN_CUDA")); }
size_t memoryBytes() { return size_t(atoi(setting("STAND_IN_MEBIBYTES"))) << 20; }
const char *gpuName() { return setting("STAND_IN_NAME"); }

int deviceAttribute(int which) {
  static const auto &attributes = *new std::map<int, int>{
      {1, 1024},  // threads of a block
      {2, 1024},  // a block's size in x, y and z
      {3, 1024},
      {4, 64},
      {5, 2147483647},  // a grid's
      {6, 65535},
      {7, 65535},
      {8, 49152},      // shared memory of a block
      {10, 32},        // threads of a warp
      {12, 65536},     // registers of a block
      {13, 1410000},   // clock, in kHz
      {16, numberSetting("STAND_IN_MULTIPROCESSORS")},
      {36, 1215000},   // the memory's clock
      {37, 5120},      // bits of its bus
      {38, 41943040},  // L2 cache
      {39, 2048},      // threads of a multiprocessor
      {41, 1},         // unified addressing
      {75, computeCapability() / 10},
      {76, computeCapability() % 10},
      {81, mostSharedBytes() + (computeCapability() < 80 ? 0 : 1024)},  // of a multiprocessor
      {82, 65536},   // its registers
      {97, mostSharedBytes()},
      {106, 32},     // blocks of a multiprocessor
      {113, numberSetting("STAND_IN_PINS_READ_ONLY")},
  };
  const auto found = attributes.find(which);
  return found == attributes.end() ? 0 : found->second;
}

int retainContext(Handle *context, int device) {
  const int index = visibleGpus().at(device);
  counter(openedGpus) |= int64_t(1) << index;
  const std::vector<std::string> busy = splitAtCommas(getenv("STAND_IN_BUSY_GPUS"));
  if (std::count(busy.begin(), busy.end(), std::to_string(index)) > 0) return outOfMemory;
  static const int refusal = numberSetting("STAND_IN_CONTEXT_ERROR");
  if (refusal != success) return refusal;
  *context = &contexts[device];
  return success;
}

thread_local Handle currentContext;

int currentDevice() {
  return currentContext == nullptr ? 0 : static_cast<char *>(currentContext) - contexts;
}

int newHandle(Handle *handle) {
  *handle = calloc(1, 64);
  return success;
}

int health(Part part) {
  enum { cublasExecutionFailed = 13, cudnnExecutionFailed = 5000 };
  const Part broken = Part(counter(brokenPart).load());
  if (broken == Part::gpu) return uncorrectableMemory;
  if (broken != part) return success;
  return part == Part::cublas ? cublasExecutionFailed : cudnnExecutionFailed;
}

void Timestamp::record() {
  static std::atomic<int64_t> clock;
  if (isEnabled) microseconds = clock += 10 + drawBelow(1000);
}

int Timestamp::since(const Timestamp &start, bool areDone, float *milliseconds) const {
  if (microseconds == 0 || start.microseconds == 0) return invalidHandle;
  if (!areDone) return notReady;
  *milliseconds = isDriverOnly() ? (microseconds - start.microseconds) / 1e3 : 1;
  return health();
}

thread_local bool isCapturing;

int launch(Part part) {
  if (!isCapturing) counter(launches) += 1;
  return health(part);
}

int product(int type) {
  enum { float16 = 2, bfloat16 = 14 };
  counter(products) += 1;
  if (type == float16 || type == bfloat16) counter(products16) += 1;
  return launch(Part::cublas);
}

int synchronize() {
  counter(waits) += 1;
  return health();
}
