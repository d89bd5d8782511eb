#include "../machine.h"

/** Every function of NVIDIA's that is neither written nor harmless jumps here (build.ts). */
extern "C" [[noreturn]] void stopAtUnknownFunction(const char *name) {
  unsupported(std::string("the function ") + name);
}
