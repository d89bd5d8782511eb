/** Loads modules, and launches their kernels, with the refusals of the real driver. */
#include "modules.h"

#include <cstdio>
#include <cstring>
#include <mutex>
#include <string_view>

namespace {

/** Guards the kernels of all modules. */
std::mutex kernelsLock;

/** What precedes the PTX in an image of `assemble`. As machine code does, it has zero bytes. */
struct ImageHeader {
  char magic[8] = "\177PTX";
  int capability = computeCapability();
};

/** The buffer among the options of a call that gets the compiler's complaints. */
struct ErrorLog {
  char *text = nullptr;
  size_t bytes = 0;

  ErrorLog(unsigned count, const int *options, void **values) {
    enum { buffer = 5, bufferBytes = 6 };
    for (unsigned at = 0; at < count; at++) {
      if (options[at] == buffer) text = static_cast<char *>(values[at]);
      if (options[at] == bufferBytes) bytes = unsigned(uintptr_t(values[at]));
    }
  }

  int refuse(Result result, const char *subject, const char *problem) const {
    if (text != nullptr) snprintf(text, bytes, "%s %s", subject, problem);
    return result;
  }
};

std::string withoutComments(std::string text) {
  for (size_t at = 0; (at = text.find("//", at)) != text.npos;)
    for (; at < text.size() && text[at] != '\n'; at++) text[at] = ' ';
  return text;
}

/** 88 for PTX 8.8. CUDA 11.0 brought 7.0, and each later release but 12.6 the next version. */
int newestPtx() {
  const int cuda = driverVersion(), major = cuda / 1000, minor = cuda % 1000 / 10;
  return 10 * (major - 4) + minor - (major == 12 && minor >= 6);
}

/** Checks the directives of PTX against the played machine, and its instructions against those. */
int checkPtx(const std::string &text, const ErrorLog &log) {
  /** Words of PTX, with the first version and the first target that have them. */
  static const struct {
    const char *word;
    int version, target;
  } additions[] = {
      {"cp.async.", 70, 80}, {".tf32", 70, 80}, {"sm_75", 63, 0},  {"sm_80", 70, 0},  {"sm_86", 71, 0},
      {"sm_89", 78, 0},      {"sm_90", 78, 0},  {"sm_100", 86, 0}, {"sm_120", 87, 0},
  };
  int major, minor, target;
  if (sscanf(text.c_str(), " .version %d.%d .target sm_%d", &major, &minor, &target) != 3)
    return log.refuse(invalidPtx, "PTX", "must begin with .version and .target");
  const int version = 10 * major + minor;
  if (version > newestPtx()) return log.refuse(newerPtx, ".version", "is newer than the driver");
  if (target > computeCapability())
    return log.refuse(invalidPtx, ".target", "is newer than the GPU");
  for (const auto &each : additions) {
    if ((version >= each.version && target >= each.target) || text.find(each.word) == text.npos)
      continue;
    return log.refuse(invalidPtx, each.word, "needs a newer .version or .target");
  }
  return success;
}

/** Gets the PTX of any kind of image. */
int readImage(const char *image, const ErrorLog &log, std::string &text) {
  ImageHeader header;
  if (strcmp(image, header.magic) == 0) {
    memcpy(&header, image, sizeof header);
    text = image + sizeof header;
    const int own = computeCapability();
    return header.capability / 10 == own / 10 && header.capability <= own ? success : otherGpu;
  }
  if (strncmp(image, "\177ELF", 4) != 0 && strncmp(image, "\x50\xed\x55\xba", 4) != 0)
    return checkPtx(text = withoutComments(image), log);
  // From Hopper on, TensorFlow's element-wise kernels need a driver for CUDA 12.5.
  if (computeCapability() >= 90 && driverVersion() < 12050) return newerPtx;
  return text = extractPtx(image), success;
}

void findKernels(Module &module) {
  constexpr std::string_view entry = ".entry";
  const std::string &text = module.text;
  for (size_t at = 0; (at = text.find(entry, at)) != text.npos;) {
    at = text.find_first_not_of(" \t\r\n", at + entry.size());
    const std::string name = text.substr(at, text.find_first_of(" \t\r\n({", at) - at);
    module.kernels[name] = {&module, name};
  }
}

}  // namespace

std::string assemble(const std::string &text) {
  const ImageHeader header;
  return std::string(reinterpret_cast<const char *>(&header), sizeof header) + text + '\0';
}

int checkLaunch(const Launch &given, size_t staticBytes) {
  enum { threadsOfBlock = 1, blockZ = 4, gridX, gridY, gridZ, usualShared, mostShared = 97 };
  const auto fits = [](uint64_t size, int limit) {
    return size > 0 && size <= uint64_t(deviceAttribute(limit));
  };
  const auto &[kernel, grid, block, sharedBytes, arguments] = given;
  const std::optional<size_t> allowed = kernel->allowedSharedBytes;
  const size_t sharedLimit = deviceAttribute(allowed ? mostShared : usualShared);
  const bool isValid = fits(uint64_t(block.x) * block.y * block.z, threadsOfBlock) &&
                       fits(block.z, blockZ) && fits(grid.x, gridX) && fits(grid.y, gridY) &&
                       fits(grid.z, gridZ) && sharedBytes <= allowed.value_or(sharedLimit) &&
                       staticBytes + sharedBytes <= sharedLimit;
  return isValid ? success : invalidValue;
}

int launchKernel(const Launch &given, Handle stream) {
  if (!given.kernel->module->isLoaded) return invalidHandle;
  Work work;
  if (const int refusal = prepareLaunch(given, work)) return refusal;
  return queueLaunch(stream, given.threadCount(), std::move(work));
}

extern "C" {

/** The image need not outlive the call. */
int cuModuleLoadDataEx(Module **module, const char *image, unsigned count, const int *options,
                       void **values) {
  if (currentContext == nullptr) return invalidContext;
  std::string text;
  if (const int refusal = readImage(image, {count, options, values}, text)) return refusal;
  findKernels(*(*module = new Module{std::move(text)}));
  return success;
}
int cuModuleLoadData(Module **module, const char *image) {
  return cuModuleLoadDataEx(module, image, 0, nullptr, nullptr);
}
int cuModuleLoadFatBinary(Module **module, const char *image) {
  return cuModuleLoadData(module, image);
}

/** Work that is queued keeps its programs. */
int cuModuleUnload(Module *module) {
  std::lock_guard held(kernelsLock);
  if (module == nullptr || !module->isLoaded) return invalidHandle;
  module->isLoaded = false;
  module->parsed = nullptr;
  std::string().swap(module->text);
  for (auto &[name, kernel] : module->kernels) kernel.program = nullptr;
  return success;
}

/** TensorFlow goes on with a null pointer after a module was refused. */
int cuModuleGetFunction(Kernel **kernel, Module *module, const char *name) {
  if (module == nullptr) return newerPtx;
  std::lock_guard held(kernelsLock);
  if (!module->isLoaded) return invalidHandle;
  if (module->text.empty()) module->kernels.try_emplace(name, Kernel{module, name});
  const auto found = module->kernels.find(name);
  return found == module->kernels.end() ? notFound : (*kernel = &found->second, success);
}

/** The other attributes only tune a real GPU. */
int cuFuncSetAttribute(Kernel *kernel, int which, int value) {
  enum { dynamicSharedBytes = 8, mostShared = 97 };
  if (kernel == nullptr || !kernel->module->isLoaded) return invalidHandle;
  if (which != dynamicSharedBytes) return success;
  if (value < 0 || value > deviceAttribute(mostShared)) return invalidValue;
  return kernel->allowedSharedBytes = value, success;
}

int cuLaunchKernel(Kernel *kernel, unsigned gridX, unsigned gridY, unsigned gridZ, unsigned blockX,
                   unsigned blockY, unsigned blockZ, unsigned sharedBytes, Handle stream,
                   char **arguments) {
  if (currentContext == nullptr) return invalidContext;
  if (kernel == nullptr) return newerPtx;
  const Size grid{gridX, gridY, gridZ}, block{blockX, blockY, blockZ};
  return launchKernel({kernel, grid, block, sharedBytes, arguments}, stream);
}

/** The beginning of a CUlaunchConfig. */
struct LaunchConfiguration {
  Size grid, block;
  unsigned sharedBytes;
  Handle stream;
};

int cuLaunchKernelEx(const LaunchConfiguration *how, Kernel *kernel, char **arguments) {
  return launchKernel({kernel, how->grid, how->block, how->sharedBytes, arguments}, how->stream);
}

}  // extern "C"
