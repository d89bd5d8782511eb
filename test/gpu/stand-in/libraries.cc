/**
 * The functions of CUDA's runtime, cuBLAS and cuDNN that describe the machine and the libraries.
 * Parameters that are not read are left out.
 */
#include <cstring>
#include <utility>

#include "machine.h"

namespace {

/** The version of CUDA of the pinned libraries, and the oldest driver that runs them. */
constexpr int runtimeVersion = 12090, oldestDriver = 12000;

/** What `kernel<<<...>>>` passes from one call to the next. */
thread_local struct {
  Size grid, block;
  size_t sharedBytes;
  Handle stream;
} configuration;

int usable() { return driverVersion() < oldestDriver ? oldDriver : success; }

}  // namespace

int describeOnlyEngine(int which, int type, int64_t room, int64_t *count, int64_t *values) {
  enum { heuristicResults = 202, engine = 300, planEngine = 401, workspaceBytes = 402 };
  enum { engineCount = 802, engineIndex = 1301, int64Type = 3 };
  const bool hasOne = which == heuristicResults || which == engine || which == planEngine ||
                      which == workspaceBytes || which == engineCount || which == engineIndex;
  if (count != nullptr) *count = hasOne;
  if (type == int64Type && room > 0 && values != nullptr) *values = which == engineCount;
  return success;
}

extern "C" {

int __cudaPushCallConfiguration(Size grid, Size block, size_t sharedBytes, Handle stream) {
  configuration = {grid, block, sharedBytes, stream};
  return success;
}
int __cudaPopCallConfiguration(Size *grid, Size *block, size_t *sharedBytes, Handle *stream) {
  *grid = configuration.grid;
  *block = configuration.block;
  *sharedBytes = configuration.sharedBytes;
  *stream = configuration.stream;
  return success;
}

int cudaRuntimeGetVersion(int *version) { return *version = runtimeVersion, success; }
int cudaDriverGetVersion(int *version) { return *version = driverVersion(), success; }
const char *cudaGetErrorString(int result) {
  return result == oldDriver ? "CUDA driver version is insufficient" : "the GPU has failed";
}
int cudaGetDeviceCount(int *count) { return *count = gpuCount(), usable(); }
int cudaGetDevice(int *device) { return *device = currentDevice(), usable(); }
int cudaSetDevice(int device) {
  return usable() == success ? retainContext(&currentContext, device) : usable();
}
int cudaDeviceGetStreamPriorityRange(int *least, int *greatest) {
  return *least = *greatest = 0, success;
}
int cudaDeviceGetAttribute(int *value, int which) {
  return *value = deviceAttribute(which), success;
}

/** Fills a cudaDeviceProp of CUDA 12. */
int cudaGetDeviceProperties_v2(char *properties) {
  constexpr int propertiesBytes = 1032, memoryOffset = 288;
  // Offsets of fields, with the attributes that they hold.
  constexpr std::pair<int, int> fields[] = {
      {296, 8},  {304, 12}, {308, 10}, {320, 1},  {324, 2},  {328, 3},  {332, 4},
      {336, 5},  {340, 6},  {344, 7},  {348, 13}, {360, 75}, {364, 76}, {388, 16},
      {608, 36}, {612, 37}, {616, 38}, {624, 39}, {640, 81}, {648, 82}};
  memset(properties, 0, propertiesBytes);
  strcpy(properties, gpuName());
  *reinterpret_cast<size_t *>(properties + memoryOffset) = memoryBytes();
  for (auto [offset, which] : fields)
    *reinterpret_cast<int *>(properties + offset) = deviceAttribute(which);
  return usable();
}

int cudaOccupancyMaxActiveBlocksPerMultiprocessorWithFlags(int *blocks) {
  return *blocks = 2, success;
}

int cublasGetVersion_v2(Handle, int *version) { return *version = 120900, success; }
int cublasLtCreate(Handle *handle) { return newHandle(handle); }
int cublasGetPointerMode_v2(Handle, int *mode) { return *mode = 0, success; }

/** Properties 0, 1 and 2: the parts of the version. */
int cudnnGetProperty(int which, int *value) {
  return *value = which == 0 ? 9 : which == 1 ? 28 : 0, success;
}
size_t cudnnGetVersion() { return 92800; }
size_t cudnnGetCudartVersion() { return runtimeVersion; }
const char *cudnnGetErrorString() { return "CUDNN_STATUS_EXECUTION_FAILED"; }
const char *cublasGetStatusString() { return "the function failed to launch on the GPU"; }

}  // extern "C"
