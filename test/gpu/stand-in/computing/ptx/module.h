/** A module of kernels, as the driver loads it. */
#pragma once

#include "program.h"
#include "syntax.h"

namespace ptx {

class Module {
 public:
  explicit Module(std::string text) : source(std::move(text)) {}

  /** The memory of a variable in the spaces global or const, which the module's kernels share. */
  Range memoryOf(const Variable &variable);

  const Source source;

 private:
  std::map<std::string, Range> memories;
};

/** The bits of a number as PTX writes it, such as `-1`, `0x7fU` or `0f3F800000`. */
uint64_t parseNumber(const std::string &text, std::string_view type);

}  // namespace ptx
