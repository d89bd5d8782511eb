/**
 * Runs kernels. PTX comes from three places: the fat binaries in TensorFlow's libraries, Lockstep's
 * own text, and what TensorFlow and XLA compile while they run.
 */
#include <errno.h>

#include <cstring>
#include <fstream>
#include <mutex>

#include "../modules.h"
#include "ptx/instruction.h"
#include "ptx/interpreter.h"
#include "streams.h"

namespace {

/** Guards what is made of modules and kernels. */
std::mutex lock;

/** What TensorFlow registers with CUDA's runtime, by the time that its libraries are loaded. */
struct Registered {
  /** There are hundreds, so each is unpacked only when it is needed. */
  std::map<Module *, const char *> fatBinaries;
  /** By the addresses of their stubs on the host. */
  std::map<Handle, Kernel> kernels;
};

Registered &registered() {
  static Registered &all = *new Registered;
  return all;
}

/** The caller holds the lock. */
ptx::Module &parse(Module &module) {
  if (module.parsed != nullptr) return *module.parsed;
  module.parsed = std::make_shared<ptx::Module>(
      module.text.empty() ? extractPtx(registered().fatBinaries.at(&module)) : module.text);
  return *module.parsed;
}

std::shared_ptr<const ptx::Program> programOf(Kernel &kernel) {
  std::lock_guard held(lock);
  if (kernel.program != nullptr) return kernel.program;
  ptx::Program program = ptx::lowerKernel(parse(*kernel.module), kernel.name);
  return kernel.program = std::make_shared<ptx::Program>(std::move(program));
}

/**
 * TensorFlow assembles its PTX by `ptxas INPUT -o OUTPUT ...`, and would give the driver machine
 * code. This library is preloaded into that program too, and hands the PTX on instead.
 */
__attribute__((constructor)) void replaceAssembler(int count, char **words) {
  if (strcmp(program_invocation_short_name, "ptxas") != 0) return;
  if (count < 4 || strcmp(words[2], "-o") != 0) return;
  std::string text;
  std::getline(std::ifstream(words[1]), text, '\0');
  std::ofstream(words[3]) << assemble(text);
  _Exit(0);
}

}  // namespace

int prepareLaunch(const Launch &given, Work &work) {
  const std::shared_ptr<const ptx::Program> program = programOf(*given.kernel);
  if (const int refusal = checkLaunch(given, program->sharedBytes)) return refusal;
  if (given.block.x * given.block.y * given.block.z > program->mostThreads) return invalidValue;
  if (given.arguments == nullptr && !program->parameters.empty())
    unsupported("packed kernel arguments");
  std::vector<char> parameters(program->parameterBytes);
  for (char **argument = given.arguments; const auto &[offset, bytes] : program->parameters)
    memcpy(&parameters[offset], *argument++, bytes);
  // A GPU runs blocks in any order. Most kernels of TensorFlow keep theirs, since a block of a scan
  // waits for the one before it.
  const bool mayReverse = isDriverOnly() || program->hasFloatAtomics;
  work = [=] {
    const bool isReversed = mayReverse && drawBelow(2);
    ptx::interpret(*program, given.grid, given.block, given.sharedBytes, parameters, isReversed);
  };
  return success;
}

int queueLaunch(Handle stream, size_t, Work work) {
  return enqueue(static_cast<Stream *>(stream), std::move(work)), launch();
}

extern "C" {

int cuModuleGetGlobal_v2(uintptr_t *address, size_t *bytes, Module *module, const char *name) {
  if (!module->isLoaded) return invalidHandle;
  std::lock_guard held(lock);
  const auto &variables = parse(*module).source.variables;
  if (!variables.contains(name)) return notFound;
  const Range memory = parse(*module).memoryOf(variables.at(name));
  if (address != nullptr) *address = memory.start;
  if (bytes != nullptr) *bytes = memory.bytes;
  return success;
}

/** nvcc's wrapper has the address of the fat binary behind two integers. */
Module *__cudaRegisterFatBinary(const char *const *wrapper) {
  std::lock_guard held(lock);
  return registered().fatBinaries.emplace(new Module, wrapper[1]).first->first;
}

/** The runtime's function for attributes does nothing here, so all shared memory is allowed. */
void __cudaRegisterFunction(Module *module, Handle stub, char *, const char *name) {
  std::lock_guard held(lock);
  registered().kernels.try_emplace(stub, Kernel{module, name, SIZE_MAX});
}

int cudaGetFuncBySymbol(Kernel **kernel, Handle stub) {
  std::lock_guard held(lock);
  return *kernel = &registered().kernels.at(stub), success;
}

int cudaLaunchKernel(Handle stub, Size grid, Size block, char **arguments, size_t sharedBytes,
                     Handle stream) {
  Kernel *kernel;
  cudaGetFuncBySymbol(&kernel, stub);
  return launchKernel({kernel, grid, block, unsigned(sharedBytes), arguments}, stream);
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
