/**
 * The functions of NVIDIA's driver (libcuda.so.1) that describe the machine and hand out memory.
 * Parameters that are not read are left out.
 */
#include <cstdio>
#include <cstring>
#include <vector>

#include "machine.h"

namespace {

template <typename Value, typename Given>
int answer(Value *target, Given value) {
  *target = value;
  return success;
}

const char *nameOf(int result) {
  switch (result) {
    case invalidValue: return "CUDA_ERROR_INVALID_VALUE";
    case outOfMemory: return "CUDA_ERROR_OUT_OF_MEMORY";
    case noDevice: return "CUDA_ERROR_NO_DEVICE";
    case invalidContext: return "CUDA_ERROR_INVALID_CONTEXT";
    case uncorrectableMemory: return "CUDA_ERROR_ECC_UNCORRECTABLE";
    case newerPtx: return "CUDA_ERROR_UNSUPPORTED_PTX_VERSION";
    case otherGpu: return "CUDA_ERROR_NO_BINARY_FOR_GPU";
    case invalidPtx: return "CUDA_ERROR_INVALID_PTX";
    case invalidHandle: return "CUDA_ERROR_INVALID_HANDLE";
    case notReady: return "CUDA_ERROR_NOT_READY";
    case notFound: return "CUDA_ERROR_NOT_FOUND";
    case alreadyRegistered: return "CUDA_ERROR_HOST_MEMORY_ALREADY_REGISTERED";
    case deviceUnavailable: return "CUDA_ERROR_DEVICE_UNAVAILABLE";
    case notSupported: return "CUDA_ERROR_NOT_SUPPORTED";
    case systemNotReady: return "CUDA_ERROR_SYSTEM_NOT_READY";
    case driverMismatch: return "CUDA_ERROR_SYSTEM_DRIVER_MISMATCH";
    default: return "CUDA_ERROR_UNKNOWN";
  }
}

thread_local std::vector<Handle> pushedContexts;

}  // namespace

extern "C" {

int cuInit() {
  if (const int refusal = numberSetting("STAND_IN_INIT_ERROR")) return refusal;
  return gpuCount() > 0 ? health() : noDevice;
}
int cuDriverGetVersion(int *version) { return answer(version, driverVersion()); }
int cuGetErrorName(int result, const char **name) { return answer(name, nameOf(result)); }
int cuGetErrorString(int result, const char **text) { return answer(text, nameOf(result)); }

int cuDeviceGetCount(int *count) { return answer(count, gpuCount()); }
int cuDeviceGet(int *device, int ordinal) { return answer(device, ordinal); }
int cuDeviceGetName(char *name) { return strcpy(name, gpuName()), success; }
/** The UUIDs of nvidia-smi.ts, in a process that sees all GPUs. */
int cuDeviceGetUuid(char *uuid, int device) {
  memset(uuid, 0, 16);
  return answer(uuid + 15, device / 10 * 16 + device % 10);
}
int cuDeviceGetPCIBusId(char *id, int room, int device) {
  snprintf(id, room, "0000:%02x:00.0", device + 1);
  return success;
}
int cuDeviceGetAttribute(int *value, int which) { return answer(value, deviceAttribute(which)); }
int cuDeviceTotalMem_v2(size_t *bytes) { return answer(bytes, memoryBytes()); }
int cuDeviceCanAccessPeer(int *canAccess) { return answer(canAccess, 0); }

int cuDevicePrimaryCtxGetState(int, unsigned *flags, int *isActive) {
  *flags = 0;
  return answer(isActive, 0);
}
int cuDevicePrimaryCtxRetain(Handle *context, int device) { return retainContext(context, device); }
int cuDevicePrimaryCtxRelease_v2() { return success; }
int cuDevicePrimaryCtxSetFlags_v2() { return success; }
int cuCtxGetCurrent(Handle *context) { return answer(context, currentContext); }
int cuCtxSetCurrent(Handle context) { return answer(&currentContext, context); }
int cuCtxPushCurrent_v2(Handle context) {
  pushedContexts.push_back(currentContext);
  return answer(&currentContext, context);
}
int cuCtxPopCurrent_v2(Handle *context) {
  if (pushedContexts.empty()) return invalidContext;
  if (context != nullptr) *context = currentContext;
  currentContext = pushedContexts.back();
  pushedContexts.pop_back();
  return success;
}
int cuCtxGetStreamPriorityRange(int *least, int *greatest) {
  *least = 0;
  return answer(greatest, 0);
}
int cuCtxGetDevice(int *device) { return answer(device, currentDevice()); }
int cuStreamGetCtx(Handle, Handle *context) { return retainContext(context, currentDevice()); }

int cuMemGetInfo_v2(size_t *free, size_t *total) {
  *free = freeBytes();
  return answer(total, memoryBytes());
}
int cuMemHostAlloc(void **address, size_t bytes) { return allocatePinned(address, bytes); }
int cuMemAllocHost_v2(void **address, size_t bytes) { return allocatePinned(address, bytes); }
int cuMemHostRegister_v2(void *address, size_t bytes, unsigned flags) {
  return registerPinned(address, bytes, flags);
}
int cuMemHostGetDevicePointer_v2(void **device, void *host) { return answer(device, host); }
int cuPointerGetAttribute(void *value, int which) {
  enum { context = 1, memoryType = 2, deviceMemory = 2, deviceOrdinal = 9 };
  if (which == deviceOrdinal) return answer(static_cast<int *>(value), currentDevice());
  if (which == context) return retainContext(static_cast<Handle *>(value), currentDevice());
  return which == memoryType ? answer(static_cast<int *>(value), deviceMemory) : success;
}

/** Attribute 0: the most threads of a block. */
int cuFuncGetAttribute(int *value, int which) { return answer(value, which == 0 ? 1024 : 0); }
int cuOccupancyMaxActiveBlocksPerMultiprocessorWithFlags(int *blocks) { return answer(blocks, 2); }
int cuStreamIsCapturing(Handle, int *status) { return answer(status, isCapturing); }

}  // extern "C"
