#include "module.h"

#include <cstring>

namespace ptx {

Range Module::memoryOf(const Variable &variable) {
  if (memories.contains(variable.name)) return memories[variable.name];
  char *start = static_cast<char *>(reserveUncounted(variable.bytes() + 1));
  const size_t elementBytes = widthOf(variable.type) / 8;
  for (char *next = start; const Operand &value : variable.initialValues) {
    const uint64_t bits = parseNumber(value.name, variable.type);
    next = static_cast<char *>(mempcpy(next, &bits, elementBytes));
  }
  return memories[variable.name] = {uintptr_t(start), variable.bytes()};
}

uint64_t parseNumber(const std::string &text, std::string_view type) {
  const auto asType = [&](double value) {
    return type == "f32" ? toBits(float(value)) : toBits(value);
  };
  const int base = text.size() > 2 && text[0] == '0' ? tolower(text[1]) : 0;
  if (base == 'f') return std::stoull(text.substr(2), nullptr, 16);
  if (base == 'd') return asType(fromBits<double>(std::stoull(text.substr(2), nullptr, 16)));
  if (text.find('.') != text.npos) return asType(std::stod(text));
  return std::stoull(text, nullptr, 0);
}

}  // namespace ptx
