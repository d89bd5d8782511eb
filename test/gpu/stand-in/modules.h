/** Modules, their kernels, and launches of those: what both kinds of stand-in check alike. */
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "machine.h"

namespace ptx {
class Module;
struct Program;
}  // namespace ptx

struct Module;

struct Kernel {
  Module *module;
  std::string name;
  /** The dynamic shared memory that cuFuncSetAttribute has allowed. */
  std::optional<size_t> allowedSharedBytes;
  /** A stand-in that computes makes it at the first launch. */
  std::shared_ptr<const ptx::Program> program;
};

/** It outlives cuModuleUnload as an empty shell, so that a later use is refused. */
struct Module {
  /** Empty for machine code, which is taken to have every kernel. */
  std::string text;
  std::map<std::string, Kernel> kernels;
  bool isLoaded = true;
  /** A stand-in that computes makes it when it is first needed. */
  std::shared_ptr<ptx::Module> parsed;
};

/** The beginning of a CUDA_KERNEL_NODE_PARAMS. */
struct Launch {
  Kernel *kernel;
  Size grid, block;
  unsigned sharedBytes;
  char **arguments;

  size_t threadCount() const {
    return size_t(grid.x) * grid.y * grid.z * block.x * block.y * block.z;
  }
};

using Work = std::function<void()>;

/** Refuses a launch that the played GPU refuses. `staticBytes`: the kernel's own shared memory. */
int checkLaunch(const Launch &given, size_t staticBytes = 0);
int launchKernel(const Launch &given, Handle stream);
/** Returns what stands for the machine code of this PTX, which cuModuleLoadData takes. */
std::string assemble(const std::string &text);

// Each kind of stand-in has its own version of the following.

/** Returns the PTX of a fat binary or of machine code, or nothing if it is not needed. */
std::string extractPtx(const char *binary);
/** Checks a launch, and copies its arguments into work that can run later, and repeatedly. */
int prepareLaunch(const Launch &given, Work &work);
/** Queues a kernel or a graph, which counts as one launch. */
int queueLaunch(Handle stream, size_t threadCount, Work work);
