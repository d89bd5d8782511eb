/**
 * The work of a GPU, counted and not done: a process takes the time that it would take beside an
 * infinitely fast GPU. Parameters that are not read are left out.
 */
#include <time.h>

#include <cstdlib>
#include <cstring>
#include <map>
#include <mutex>

#include "machine.h"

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
 * Writes zeros, with two exceptions. A single bool is true: CropAndResize asks whether its indices
 * were valid. A single number that was uploaded since the last launch comes back: Range reads its
 * limits.
 */
int copyToHost(void *host, const void *device, size_t bytes) {
  // A GPU writes this memory without the processor.
  const int64_t before = threadNanoseconds();
  memset(host, bytes == sizeof(bool), bytes);
  counter(ownNanoseconds) += threadNanoseconds() - before;
  std::lock_guard held(uploaded.lock);
  if (bytes == sizeof(int32_t) && uploaded.current().count(device) > 0)
    memcpy(host, &uploaded.values[device], bytes);
  return download(host, device, bytes);
}

int loadModule(Handle *module) { return canLoadModules() ? newHandle(module) : newerPtx; }

/** The handle of all CUDA graphs: XLA checks that a capture ends with the graph it began with. */
char oneGraph;

}  // namespace

extern "C" {

int cuMemAlloc_v2(void **address, size_t bytes) { return allocateOnDevice(address, bytes); }
int cuMemFree_v2(void *address) { return freeOnDevice(address); }
int cuMemFreeHost(void *address) { return freePinned(address); }
int cuMemHostUnregister(void *address) { return unregisterPinned(address); }

int cuMemcpyHtoD_v2(void *to, void *from, size_t bytes) { return copyToDevice(to, from, bytes); }
int cuMemcpyDtoH_v2(void *to, void *from, size_t bytes) { return copyToHost(to, from, bytes); }
int cuMemcpyHtoDAsync_v2(void *to, void *from, size_t bytes) {
  return copyToDevice(to, from, bytes);
}
int cuMemcpyDtoHAsync_v2(void *to, void *from, size_t bytes) { return copyToHost(to, from, bytes); }
int cudaMemcpyAsync(void *to, void *from, size_t bytes, int direction) {
  enum { toDevice = 1, toHost = 2 };
  if (direction == toDevice) return copyToDevice(to, from, bytes);
  return direction == toHost ? copyToHost(to, from, bytes) : launch();
}
int cuMemcpyDtoDAsync_v2() { return launch(); }
int cuMemcpyAsync() { return launch(); }
int cuMemsetD8Async() { return launch(); }
int cuMemsetD32Async() { return launch(); }
int cudaMemsetAsync() { return launch(); }

int cuStreamCreate(Handle *stream) { return newHandle(stream); }
int cuStreamCreateWithPriority(Handle *stream) { return newHandle(stream); }
int cuLaunchHostFunc(Handle, void (*function)(void *), void *argument) {
  function(argument);
  return success;
}
int cuEventCreate(Handle *event) { return newHandle(event); }
int cuEventQuery() { return health(); }
int cuEventSynchronize() { return synchronize(); }
int cuStreamSynchronize() { return synchronize(); }
int cudaStreamSynchronize() { return synchronize(); }
int cuCtxSynchronize() { return synchronize(); }

int cuModuleLoadData(Handle *module) { return loadModule(module); }
int cuModuleLoadDataEx(Handle *module) { return loadModule(module); }
int cuModuleLoadFatBinary(Handle *module) { return loadModule(module); }
int cuModuleGetFunction(Handle *function, Handle module) {
  return module == nullptr ? newerPtx : newHandle(function);
}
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
int cuLaunchKernel(Handle function) { return function == nullptr ? newerPtx : launch(); }
int cuLaunchKernelEx() { return launch(); }

Handle __cudaRegisterFatBinary() { return calloc(1, 64); }
int cudaFuncGetAttributes(KernelAttributes *attributes) {
  *attributes = {0, 0, 0, 1024, 32, computeCapability(), computeCapability()};
  return success;
}
int cudaGetFuncBySymbol(Handle *function, Handle symbol) { return *function = symbol, success; }
int cudaLaunchKernel() { return launch(); }

// XLA records its launches in CUDA graphs, node by node or by capturing a stream. Every graph is
// said to have one node.
int cuStreamBeginCapture_v2() { return isCapturing = true, success; }
int cuStreamBeginCaptureToGraph() { return isCapturing = true, success; }
int cuStreamEndCapture(Handle, Handle *graph) {
  isCapturing = false;
  return *graph = &oneGraph, success;
}
int cuGraphCreate(Handle *graph) { return *graph = &oneGraph, success; }
int cuGraphGetNodes(Handle, Handle *, size_t *count) { return *count = 1, success; }
int cuGraphGetRootNodes(Handle, Handle *, size_t *count) { return *count = 1, success; }
int cuGraphAddNode_v2(Handle *node) { return newHandle(node); }
int cuGraphAddKernelNode_v2(Handle *node) { return newHandle(node); }
int cuGraphAddChildGraphNode(Handle *node) { return newHandle(node); }
int cuGraphAddMemcpyNode(Handle *node) { return newHandle(node); }
int cuGraphAddMemsetNode(Handle *node) { return newHandle(node); }
int cuGraphAddEmptyNode(Handle *node) { return newHandle(node); }
int cuGraphInstantiateWithFlags(Handle *executable) { return newHandle(executable); }
int cuGraphLaunch() { return launch(); }

int cublasCreate_v2(Handle *handle) { return newHandle(handle); }
int cublasGetMathMode(int *handle, int *mode) { return *mode = *handle, success; }
int cublasSetMathMode(int *handle, int mode) { return *handle = mode, success; }
int cublasSgemv_v2() { return launch(); }
int cublasSgemm_v2() { return product(0); }
int cublasSgemmBatched() { return product(0); }
int cublasSgemmStridedBatched() { return product(0); }
/** The parameters of a product, up to the type of its first factor. */
#define PRODUCT Handle, int, int, int, int, int, Handle, Handle, int type
int cublasSgemmEx(PRODUCT) { return product(type); }
int cublasGemmEx(PRODUCT) { return product(type); }
int cublasGemmBatchedEx(PRODUCT) { return product(type); }
int cublasGemmStridedBatchedEx(PRODUCT) { return product(type); }
int cublasLtMatmul() { return launch(); }

int cudnnCreate(Handle *handle) { return newHandle(handle); }
int cudnnCreateTensorDescriptor(Handle *descriptor) { return newHandle(descriptor); }
int cudnnCreateFilterDescriptor(Handle *descriptor) { return newHandle(descriptor); }
int cudnnCreateConvolutionDescriptor(Handle *descriptor) { return newHandle(descriptor); }
int cudnnCreatePoolingDescriptor(Handle *descriptor) { return newHandle(descriptor); }
int cudnnCreateActivationDescriptor(Handle *descriptor) { return newHandle(descriptor); }
int cudnnBackendCreateDescriptor(int, Handle *descriptor) { return newHandle(descriptor); }
int cudnnBackendDestroyDescriptor(Handle descriptor) { return free(descriptor), success; }
int cudnnBackendGetAttribute(Handle, int which, int type, int64_t room, int64_t *count,
                             int64_t *values) {
  return describeOnlyEngine(which, type, room, count, values);
}
int cudnnBackendExecute() { return launch(); }
int cudnnPoolingForward() { return launch(); }
int cudnnPoolingBackward() { return launch(); }
int cudnnTransformTensor() { return launch(); }
int cudnnBatchNormalizationForwardInference() { return launch(); }
int cudnnBatchNormalizationForwardTrainingEx() { return launch(); }
int cudnnBatchNormalizationBackwardEx() { return launch(); }

}  // extern "C"
