/** Runs a kernel on the CPU, one block after the other. */
#pragma once

#include "program.h"

namespace ptx {

/** `parameters` has the layout of `program.parameters`. */
void interpret(const Program &program, Size grid, Size block, const std::vector<char> &parameters,
               bool isReversed);

}  // namespace ptx
