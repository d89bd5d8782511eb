/**
 * The machine that the stand-in plays, and what a process has asked of it.
 *
 * stand-in.ts describes the machine in environment variables. Each process that initializes the
 * driver maps a file of counters, which tests read, and through which they break its GPU.
 *
 * The files of this folder answer questions, and manage memory, modules and graphs. The work of a
 * GPU is either counted (counting.cc) or computed (computing/).
 */
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>

using Handle = void *;

/** Results of the driver's functions (cuda.h); CUDA's runtime has the same numbers. */
enum Result {
  success = 0,
  invalidValue = 1,
  outOfMemory = 2,
  oldDriver = 35,
  deviceUnavailable = 46,
  noDevice = 100,
  invalidContext = 201,
  otherGpu = 209,
  uncorrectableMemory = 214,
  invalidPtx = 218,
  newerPtx = 222,
  invalidHandle = 400,
  notFound = 500,
  notReady = 600,
  alreadyRegistered = 712,
  notRegistered = 713,
  notSupported = 801,
  systemNotReady = 802,
  driverMismatch = 803,
};

/** The size of a grid or a block. */
struct Size {
  unsigned x, y, z;
};

/** The beginning of a cudaFuncAttributes. */
struct KernelAttributes {
  size_t sharedBytes, constantBytes, localBytes;
  int threads, registers, ptxVersion, binaryVersion;
};

struct Range {
  uintptr_t start;
  size_t bytes;
  bool contains(uintptr_t address) const { return address - start < bytes; }
};

/** In the order of `counterNames` in stand-in.ts. */
enum Counter {
  launches,
  uploads,
  uploadedBytes,
  pageableBytes,
  downloads,
  downloadedBytes,
  waits,
  ownNanoseconds,
  products,
  products16,
  peakDeviceBytes,
  pinnedBytes,
  openedGpus,
  busyNanoseconds,
  resultAtNanoseconds,
  fallbackConvolutions,
  graphKernels,
  // Tests write these two.
  brokenPart,
  takenMebibytes,
  counterCount
};

std::atomic<int64_t> &counter(Counter which);

/** Returns an environment variable that stand-in.ts sets. */
const char *setting(const char *name);
/** The same for a number, which is 0 if it is not set. */
int numberSetting(const char *name);
[[noreturn]] void stopProcess(const std::string &sentence);
/** Ends the process for something that the stand-in cannot do: going on would give wrong numbers. */
[[noreturn]] void unsupported(const std::string &what);

/** Without TensorFlow, whose kernels and tuners are not ours to mend, more is varied and checked. */
bool isDriverOnly();
/** Returns a random number below `bound`, seeded by STAND_IN_SEED and the process's first GPU. */
uint32_t drawBelow(uint32_t bound);

/** The number of GPUs that CUDA_VISIBLE_DEVICES leaves to this process. */
int gpuCount();
/** 86 for compute capability 8.6. */
int computeCapability();
/** The newest CUDA that the driver supports: 12090 for 12.9. */
int driverVersion();
size_t memoryBytes();
size_t freeBytes();
const char *gpuName();
/** A value of cuDeviceGetAttribute: an A100's, but for what stand-in.ts describes. */
int deviceAttribute(int which);

/** Returns the context of a visible GPU. Fails if other processes have filled its memory. */
int retainContext(Handle *context, int device);
extern thread_local Handle currentContext;
int currentDevice();

/** Gives the caller something to hold, for a stream, an event, a module or a descriptor. */
int newHandle(Handle *handle);
/** In the order of `parts` in stand-in.ts. */
enum class Part { none, gpu, cublas, cudnn };
/** Fails, with the error that this part would give, if it or the whole GPU is broken. */
int health(Part part = Part::gpu);

/** The time of an event. It is drawn at random, so that a tuner chooses differently for each seed. */
class Timestamp {
 public:
  /** `flags`: those of cuEventCreate. */
  explicit Timestamp(unsigned flags = 0) : isEnabled((flags & 2) == 0) {}
  void record();
  /** Answers cuEventElapsedTime. `areDone`: whether both events have happened. */
  int since(const Timestamp &start, bool areDone, float *milliseconds) const;

 private:
  bool isEnabled;
  int64_t microseconds = 0;
};

int allocateOnDevice(void **address, size_t bytes);
int freeOnDevice(void *address);
/** Returns addresses of the GPU that do not count as its used memory. */
void *reserveUncounted(size_t bytes);
int allocatePinned(void **address, size_t bytes);
int freePinned(void *address);
/** Pins memory that the process has already. */
int registerPinned(void *address, size_t bytes, unsigned flags = 0);
int unregisterPinned(void *address);
/** These return the allocation that holds an address, or an empty range. */
Range deviceRange(const void *address);
Range pinnedRange(const void *address);
Range rangeForKernels(uintptr_t address);

/** Counts a kernel, a copy within the GPU, or a call of cuBLAS or cuDNN. */
int launch(Part part = Part::gpu);
/** Counts a product of cuBLAS, whose factors have this cudaDataType. */
int product(int type);
/** Whether this thread's launches go into a CUDA graph, which counts as one launch. */
extern thread_local bool isCapturing;
/** These count a copy, or refuse it if it is not within one allocation on each side. */
int upload(void *device, const void *host, size_t bytes);
int download(void *host, const void *device, size_t bytes);
/** Refuses bytes that are not within one allocation of the GPU, or that are misaligned. */
int checkOnDevice(const void *address, size_t bytes, size_t alignment = 1);
int synchronize();

/** Answers cudnnBackendGetAttribute: every convolution has one engine, without a workspace. */
int describeOnlyEngine(int which, int type, int64_t room, int64_t *count, int64_t *values);
