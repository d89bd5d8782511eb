/**
 * The work of a GPU, counted and not done: a process takes the time that it would take beside an
 * infinitely fast GPU, or beside the one that `timing.h` plays. Parameters that are not read are left
 * out.
 */
#include <time.h>

#include <cstdlib>
#include <cstring>
#include <fstream>
#include <map>
#include <mutex>
#include <string>

#include "modules.h"
#include "timing.h"

namespace {

/** The single numbers that were uploaded since the last launch, by their addresses on the GPU. */
struct UploadedNumbers {
  std::mutex lock;
  std::map<const void *, int32_t> values;
  int64_t launchCount = 0;

  std::map<const void *, int32_t> &current() {
    if (launchCount != counter(launches)) values.clear();
    launchCount = counter(launches);
    return values;
  }
} &uploaded = *new UploadedNumbers;

int64_t threadNanoseconds() {
  timespec time;
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return time.tv_sec * 1'000'000'000 + time.tv_nsec;
}

int copyToDevice(void *device, const void *host, size_t bytes) {
  std::lock_guard held(uploaded.lock);
  if (bytes == sizeof(int32_t)) memcpy(&uploaded.current()[device], host, bytes);
  return upload(device, host, bytes);
}

/**
 * Whether long memory seems to hold the zeros of an earlier download. To write them again would take
 * the host longer than the whole copy takes a GPU.
 */
bool seemsZero(const void *host, size_t bytes) {
  constexpr size_t leastBytes = 1 << 20, strideBytes = 1 << 16;
  static const char zeros[16] = {};
  if (!timing::isTimed() || bytes < leastBytes) return false;
  for (size_t at = 0; at + sizeof zeros <= bytes; at += strideBytes)
    if (memcmp(static_cast<const char *>(host) + at, zeros, sizeof zeros) != 0) return false;
  return true;
}

/**
 * Writes zeros, with two exceptions. A single bool is true: CropAndResize asks whether its indices
 * were valid. A single number that was uploaded since the last launch comes back: Range reads its
 * limits.
 */
int copyToHost(void *host, const void *device, size_t bytes) {
  // A GPU writes this memory without the processor.
  const int64_t before = threadNanoseconds();
  if (!seemsZero(host, bytes)) memset(host, bytes == sizeof(bool), bytes);
  counter(ownNanoseconds) += threadNanoseconds() - before;
  std::lock_guard held(uploaded.lock);
  if (bytes == sizeof(int32_t) && uploaded.current().count(device) > 0)
    memcpy(host, &uploaded.values[device], bytes);
  return download(host, device, bytes);
}

/** The graph that this thread captures: XLA checks that a capture ends with the one it began with. */
thread_local Handle capturedGraph;

/** timing.h keeps a time at the beginning of an event. */
struct Event {
  int64_t doneAt;
  Timestamp timestamp;
};

int launchOn(Handle stream, size_t threads = 0) {
  return timing::queueKernel(stream, threads), launch();
}

/** A handle of cuBLAS or cuDNN. */
struct Library {
  int mathMode;
  Handle stream;
};

/**
 * A descriptor of cuDNN's graph API. A convolution has two engines: that of the heuristics, which may
 * need a workspace, and that of the fallback list, which needs none.
 */
struct Descriptor {
  int kind;
  bool isFallback = false;
  /** Its attributes as JSON, if convolutions are recorded. */
  std::string attributes;

  std::string json() const {
    return "{\"kind\":" + std::to_string(kind) + ",\"attributes\":[" + attributes + "]}";
  }
};
constexpr int descriptorType = 15;

/** The file that gets TensorFlow's questions to cuDNN's heuristics, for real-cudnn.ts; or null. */
const char *const convolutionsFile = getenv("STAND_IN_CONVOLUTIONS");

/** Notes an attribute as [name, type, values, count]. The values are descriptors, or else bytes. */
void recordAttribute(Descriptor &descriptor, int which, int type, int64_t count, void *values) {
  enum { handleType = 0, boolType = 2, int64Type = 3, doubleType = 5, pointerType = 6 };
  if (type == handleType || type == pointerType) return;
  const bool areChildren = type == descriptorType;
  const int bytes = type == boolType ? 1 : type == int64Type || type == doubleType ? 8 : 4;
  std::string &text = descriptor.attributes;
  text += (text.empty() ? "[" : ",[") + std::to_string(which) + "," + std::to_string(type) + ",[";
  for (int64_t at = 0; at < (areChildren ? count : count * bytes); at++) {
    if (at > 0) text += ",";
    text += areChildren ? static_cast<Descriptor **>(values)[at]->json()
                        : std::to_string(static_cast<uint8_t *>(values)[at]);
  }
  text += "]," + std::to_string(count) + "]";
}

int productOn(Library *library, int type) {
  return timing::queueKernel(library->stream), product(type);
}

int waitFor(Handle work) { return timing::waitFor(work), synchronize(); }

}  // namespace

std::string extractPtx(const char *) { return {}; }
int prepareLaunch(const Launch &given, Work &) { return checkLaunch(given); }
int queueLaunch(Handle stream, size_t threadCount, Work) { return launchOn(stream, threadCount); }

extern "C" {

int cuMemAlloc_v2(void **address, size_t bytes) { return allocateOnDevice(address, bytes); }
int cuMemFree_v2(void *address) { return freeOnDevice(address); }
int cuMemFreeHost(void *address) { return freePinned(address); }
int cuMemHostUnregister(void *address) { return unregisterPinned(address); }

int cuMemcpyHtoD_v2(void *to, void *from, size_t bytes) { return copyToDevice(to, from, bytes); }
int cuMemcpyDtoH_v2(void *to, void *from, size_t bytes) { return copyToHost(to, from, bytes); }
int cuMemcpyHtoDAsync_v2(void *to, void *from, size_t bytes, Handle stream) {
  return timing::queueUpload(stream, bytes), copyToDevice(to, from, bytes);
}
int cuMemcpyDtoHAsync_v2(void *to, void *from, size_t bytes, Handle stream) {
  return timing::queueDownload(stream, bytes), copyToHost(to, from, bytes);
}
int cudaMemcpyAsync(void *to, void *from, size_t bytes, int direction, Handle stream) {
  enum { toDevice = 1, toHost = 2 };
  if (direction == toDevice) return cuMemcpyHtoDAsync_v2(to, from, bytes, stream);
  return direction == toHost ? cuMemcpyDtoHAsync_v2(to, from, bytes, stream) : launchOn(stream);
}
int cuMemcpyDtoDAsync_v2(void *to, void *from, size_t bytes, Handle stream) {
  return checkOnDevice(to, bytes) || checkOnDevice(from, bytes) ? invalidValue : launchOn(stream);
}
int cuMemcpyAsync(void *, void *, size_t, Handle stream) { return launchOn(stream); }
int cuMemsetD8Async(void *to, int, size_t count, Handle stream) {
  return checkOnDevice(to, count) ? invalidValue : launchOn(stream);
}
int cuMemsetD32Async(void *to, int, size_t count, Handle stream) {
  return checkOnDevice(to, 4 * count, 4) ? invalidValue : launchOn(stream);
}
int cudaMemsetAsync(void *, int, size_t, Handle stream) { return launchOn(stream); }

int cuStreamCreate(Handle *stream) { return newHandle(stream); }
int cuStreamCreateWithPriority(Handle *stream) { return newHandle(stream); }
int cuStreamDestroy_v2() { return success; }
int cuStreamQuery(Handle stream) { return timing::isDone(stream) ? health() : notReady; }
int cuLaunchHostFunc(Handle, void (*function)(void *), void *argument) {
  function(argument);
  return success;
}
int cuEventCreate(Event **event, unsigned flags) {
  if (currentContext == nullptr) return invalidContext;
  return *event = new Event{0, Timestamp(flags)}, success;
}
int cuEventDestroy_v2(Event *event) { return delete event, success; }
int cuEventRecord(Event *event, Handle stream) {
  event->timestamp.record();
  return timing::record(event, stream), success;
}
int cuEventElapsedTime(float *milliseconds, Event *start, Event *end) {
  const bool areDone = timing::isDone(start) && timing::isDone(end);
  return end->timestamp.since(start->timestamp, areDone, milliseconds);
}
int cuStreamWaitEvent(Handle stream, Handle event) {
  return timing::queueWait(stream, event), success;
}
int cuEventQuery(Handle event) { return timing::isDone(event) ? health() : notReady; }
int cuEventSynchronize(Handle event) { return waitFor(event); }
int cuStreamSynchronize(Handle stream) { return waitFor(stream); }
int cudaStreamSynchronize(Handle stream) { return waitFor(stream); }
int cuCtxSynchronize() { return timing::waitForAll(), synchronize(); }

/**
 * A constant of XLA's, which has to be at least as large as it expects. All share one memory, which
 * is never touched.
 */
int cuModuleGetGlobal_v2(void **address, size_t *bytes) {
  constexpr size_t largestBytes = 1 << 26;
  static void *memory = reserveUncounted(largestBytes);
  *address = memory;
  *bytes = largestBytes;
  return success;
}

Handle __cudaRegisterFatBinary() { return calloc(1, 64); }
int cudaFuncGetAttributes(KernelAttributes *attributes) {
  *attributes = {0, 0, 0, 1024, 32, computeCapability(), computeCapability()};
  return success;
}
int cudaGetFuncBySymbol(Kernel **kernel) {
  static Kernel *any = new Kernel{new Module, "", SIZE_MAX};
  return *kernel = any, success;
}
int cudaLaunchKernel(Handle, Size, Size, Handle, size_t, Handle stream) { return launchOn(stream); }

// XLA records its launches in CUDA graphs, node by node or by capturing a stream. They are not
// kept, and every graph is said to have one node.
int cuGraphCreate(Handle *graph, unsigned flags);
int cuStreamBeginCapture_v2() { return isCapturing = true, cuGraphCreate(&capturedGraph, 0); }
int cuStreamBeginCaptureToGraph(Handle, Handle graph) {
  isCapturing = true;
  return capturedGraph = graph, success;
}
int cuStreamEndCapture(Handle, Handle *graph) {
  isCapturing = false;
  return *graph = capturedGraph, success;
}
int cuGraphGetNodes(Handle, Handle *, size_t *count) { return *count = 1, success; }
int cuGraphGetRootNodes(Handle, Handle *, size_t *count) { return *count = 1, success; }
int cuGraphAddNode_v2(Handle *node) { return newHandle(node); }
int cuGraphAddKernelNode_v2(Handle *node) { return newHandle(node); }
int cuGraphAddChildGraphNode(Handle *node) { return newHandle(node); }
int cuGraphAddMemcpyNode(Handle *node) { return newHandle(node); }
int cuGraphAddMemsetNode(Handle *node) { return newHandle(node); }
int cuGraphAddEmptyNode(Handle *node) { return newHandle(node); }

int cublasCreate_v2(Handle *handle) { return newHandle(handle); }
int cublasGetMathMode(Library *library, int *mode) { return *mode = library->mathMode, success; }
int cublasSetMathMode(Library *library, int mode) { return library->mathMode = mode, success; }
int cublasSetStream_v2(Library *library, Handle stream) {
  return library->stream = stream, success;
}
int cublasSgemv_v2(Library *library) { return launchOn(library->stream); }
int cublasSgemm_v2(Library *library) { return productOn(library, 0); }
int cublasSgemmBatched(Library *library) { return productOn(library, 0); }
int cublasSgemmStridedBatched(Library *library) { return productOn(library, 0); }
/** The parameters of a product, up to the type of its first factor. */
#define PRODUCT Library *library, int, int, int, int, int, Handle, Handle, int type
int cublasSgemmEx(PRODUCT) { return productOn(library, type); }
int cublasGemmEx(PRODUCT) { return productOn(library, type); }
int cublasGemmBatchedEx(PRODUCT) { return productOn(library, type); }
int cublasGemmStridedBatchedEx(PRODUCT) { return productOn(library, type); }
#define FIVE_PARAMETERS Handle, Handle, Handle, Handle, Handle
int cublasLtMatmul(FIVE_PARAMETERS, FIVE_PARAMETERS, FIVE_PARAMETERS, Handle stream) {
  return launchOn(stream);
}

int cudnnCreate(Handle *handle) { return newHandle(handle); }
int cudnnSetStream(Library *library, Handle stream) { return library->stream = stream, success; }
int cudnnCreateTensorDescriptor(Handle *descriptor) { return newHandle(descriptor); }
int cudnnCreateFilterDescriptor(Handle *descriptor) { return newHandle(descriptor); }
int cudnnCreateConvolutionDescriptor(Handle *descriptor) { return newHandle(descriptor); }
int cudnnCreatePoolingDescriptor(Handle *descriptor) { return newHandle(descriptor); }
int cudnnCreateActivationDescriptor(Handle *descriptor) { return newHandle(descriptor); }
int cudnnBackendCreateDescriptor(int kind, Descriptor **descriptor) {
  return *descriptor = new Descriptor{kind}, success;
}
int cudnnBackendDestroyDescriptor(Descriptor *descriptor) { return delete descriptor, success; }
int cudnnBackendFinalize(Descriptor *descriptor) {
  enum { heuristics = 4 };
  if (convolutionsFile != nullptr && descriptor->kind == heuristics && !descriptor->isFallback)
    std::ofstream(convolutionsFile, std::ios::app) << descriptor->json() + "\n";
  return success;
}
int cudnnBackendSetAttribute(Descriptor *descriptor, int which, int type, int64_t count,
                             void *values) {
  enum { heuristicMode = 200, fallbackList = 2 };
  if (convolutionsFile != nullptr) recordAttribute(*descriptor, which, type, count, values);
  if (which == heuristicMode) descriptor->isFallback = *static_cast<int *>(values) == fallbackList;
  else if (type == descriptorType && count > 0)
    descriptor->isFallback |= (*static_cast<Descriptor **>(values))->isFallback;
  return success;
}
int cudnnBackendGetAttribute(Descriptor *descriptor, int which, int type, int64_t room,
                             int64_t *count, int64_t *values) {
  enum { workspaceBytes = 402 };
  describeOnlyEngine(which, type, room, count, values);
  if (room == 0 || values == nullptr) return success;
  if (type == descriptorType && *values != 0)
    reinterpret_cast<Descriptor *>(*values)->isFallback = descriptor->isFallback;
  if (which == workspaceBytes && !descriptor->isFallback)
    *values = int64_t(numberSetting("STAND_IN_WORKSPACE_MEBIBYTES")) << 20;
  return success;
}
int cudnnBackendExecute(Library *library, Descriptor *plan) {
  enum { executionFailed = 5000 };
  static const bool firstEngineFails = numberSetting("STAND_IN_FIRST_ENGINE_FAILS");
  if (firstEngineFails && !plan->isFallback) return executionFailed;
  counter(fallbackConvolutions) += plan->isFallback;
  return timing::queueKernel(library->stream), launch(Part::cudnn);
}
int cudnnPoolingForward(Library *it) { return launchOn(it->stream); }
int cudnnPoolingBackward(Library *it) { return launchOn(it->stream); }
int cudnnTransformTensor(Library *it) { return launchOn(it->stream); }
int cudnnBatchNormalizationForwardInference(Library *it) { return launchOn(it->stream); }
int cudnnBatchNormalizationForwardTrainingEx(Library *it) { return launchOn(it->stream); }
int cudnnBatchNormalizationBackwardEx(Library *it) { return launchOn(it->stream); }

}  // extern "C"
