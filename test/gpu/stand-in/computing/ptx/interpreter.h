/** Runs a kernel on the CPU, one block after the other. */
#pragma once

#include "program.h"

namespace ptx {

/**
 * `sharedBytes`: the dynamic ones. `parameters` has the layout of `program.parameters`. `isReversed`:
 * whether the last block runs first.
 */
void interpret(const Program &program, Size grid, Size block, size_t sharedBytes,
               const std::vector<char> &parameters, bool isReversed);

}  // namespace ptx
