/**
 * Loads modules and launches their kernels. PTX comes from three places: the fat binaries in
 * TensorFlow's libraries, Lockstep's own text, and what TensorFlow and XLA compile while they run.
 */
#include <errno.h>

#include <cstring>
#include <fstream>
#include <memory>
#include <mutex>

#include "ptx/instruction.h"
#include "ptx/interpreter.h"
#include "streams.h"

namespace {

/** TensorFlow registers hundreds of modules, so each is unpacked only when it is needed. */
struct LazyModule {
  const char *image;
  std::unique_ptr<ptx::Module> parsed;
  ptx::Module &get() { return *(parsed ? parsed : parsed = std::make_unique<ptx::Module>(image)); }
};

struct Kernel {
  LazyModule *module;
  std::string name;
  std::optional<ptx::Program> program;
};

/** Guards modules and kernels. */
std::mutex lock;

/** The kernels of CUDA's runtime, by the addresses of their stubs on the host. */
std::map<Handle, Kernel> &registeredKernels() {
  static auto &kernels = *new std::map<Handle, Kernel>;
  return kernels;
}

const ptx::Program &programOf(Kernel &kernel) {
  std::lock_guard held(lock);
  if (!kernel.program) kernel.program = ptx::lowerKernel(kernel.module->get(), kernel.name);
  return *kernel.program;
}

bool isWithinLimits(Size grid, Size block, size_t sharedBytes) {
  enum { threadsOfBlock = 1, blockX, blockY, blockZ, gridX, gridY, gridZ, sharedOfBlock = 97 };
  const auto fits = [](uint64_t size, int limit) {
    return size > 0 && size <= uint64_t(deviceAttribute(limit));
  };
  return fits(uint64_t(block.x) * block.y * block.z, threadsOfBlock) && fits(block.z, blockZ) &&
         fits(grid.x, gridX) && fits(grid.y, gridY) && fits(grid.z, gridZ) &&
         sharedBytes <= size_t(deviceAttribute(sharedOfBlock));
}

int launchKernel(Kernel &kernel, Size grid, Size block, size_t sharedBytes, Stream *stream,
                 char **arguments) {
  const ptx::Program &program = programOf(kernel);
  if (!isWithinLimits(grid, block, program.sharedBytes + sharedBytes)) return invalidValue;
  if (arguments == nullptr && !program.parameters.empty()) unsupported("packed kernel arguments");
  std::vector<char> parameters(program.parameterBytes);
  for (const auto &[offset, bytes] : program.parameters)
    memcpy(&parameters[offset], *arguments++, bytes);
  // A GPU adds atomically in any order. Other kernels keep theirs, since a block of a scan waits
  // for the one before it.
  enqueue(stream, [=, &program] {
    ptx::interpret(program, grid, block, parameters, program.hasFloatAtomics && drawBelow(2));
  });
  return launch();
}

/** The image need not outlive the call. */
int loadModule(LazyModule **module, const char *image) {
  if (currentContext == nullptr) return invalidContext;
  if (!canLoadModules()) return newerPtx;
  (*module = new LazyModule{image})->get();
  return success;
}

/**
 * TensorFlow assembles its PTX by `ptxas INPUT -o OUTPUT ...`, and would give the driver machine
 * code. This library is preloaded into that program too, and hands the PTX on instead.
 */
__attribute__((constructor)) void replaceAssembler(int count, char **words) {
  if (strcmp(program_invocation_short_name, "ptxas") != 0) return;
  if (count < 4 || strcmp(words[2], "-o") != 0) return;
  std::ofstream(words[3]) << std::ifstream(words[1]).rdbuf() << '\0';
  _Exit(0);
}

}  // namespace

extern "C" {

int cuModuleLoadData(LazyModule **module, const char *image) { return loadModule(module, image); }
int cuModuleLoadDataEx(LazyModule **module, const char *image) { return loadModule(module, image); }
int cuModuleLoadFatBinary(LazyModule **module, const char *image) {
  return loadModule(module, image);
}

int cuModuleGetFunction(Kernel **kernel, LazyModule *module, const char *name) {
  if (module == nullptr) return newerPtx;
  if (!module->get().source.hasFunction(name)) return notFound;
  return *kernel = new Kernel{module, name}, success;
}

int cuModuleGetGlobal_v2(uintptr_t *address, size_t *bytes, LazyModule *module, const char *name) {
  std::lock_guard held(lock);
  const auto &variables = module->get().source.variables;
  if (!variables.contains(name)) return notFound;
  const Range memory = module->get().memoryOf(variables.at(name));
  *address = memory.start;
  *bytes = memory.bytes;
  return success;
}

int cuLaunchKernel(Kernel *kernel, unsigned gridX, unsigned gridY, unsigned gridZ, unsigned blockX,
                   unsigned blockY, unsigned blockZ, unsigned sharedBytes, Stream *stream,
                   char **arguments) {
  if (currentContext == nullptr) return invalidContext;
  if (kernel == nullptr) return newerPtx;
  const Size grid{gridX, gridY, gridZ}, block{blockX, blockY, blockZ};
  return launchKernel(*kernel, grid, block, sharedBytes, stream, arguments);
}

/** The beginning of a CUlaunchConfig. */
struct LaunchConfiguration {
  Size grid, block;
  unsigned sharedBytes;
  Stream *stream;
};

int cuLaunchKernelEx(const LaunchConfiguration *how, Kernel *kernel, char **arguments) {
  return launchKernel(*kernel, how->grid, how->block, how->sharedBytes, how->stream, arguments);
}

/** nvcc's wrapper has the address of the fat binary behind two integers. */
LazyModule *__cudaRegisterFatBinary(const char *const *wrapper) {
  return new LazyModule{wrapper[1]};
}

void __cudaRegisterFunction(LazyModule *module, Handle stub, char *, const char *name) {
  std::lock_guard held(lock);
  registeredKernels().try_emplace(stub, module, name);
}

int cudaGetFuncBySymbol(Kernel **kernel, Handle stub) {
  std::lock_guard held(lock);
  return *kernel = &registeredKernels().at(stub), success;
}

int cudaLaunchKernel(Handle stub, Size grid, Size block, char **arguments, size_t sharedBytes,
                     Stream *stream) {
  Kernel *kernel;
  cudaGetFuncBySymbol(&kernel, stub);
  return launchKernel(*kernel, grid, block, sharedBytes, stream, arguments);
}

/**
 * CUB sizes its launches by the version of the code that runs. TensorFlow has PTX only for compute
 * capability 9.0, whatever GPU is played.
 */
int cudaFuncGetAttributes(KernelAttributes *attributes) {
  *attributes = {0, 0, 0, 1024, 32, 90, 90};
  return success;
}

}  // extern "C"
