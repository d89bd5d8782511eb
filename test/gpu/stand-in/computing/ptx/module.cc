#include "module.h"

#include <cstring>

/** From liblz4, which every Debian has. Its header would need a package of its own. */
extern "C" int LZ4_decompress_safe(const char *from, char *to, int bytes, int capacity);

namespace ptx {
namespace {

struct FatBinary {
  uint32_t magic;
  uint16_t version, headerBytes;
  uint64_t bytes;
};

/** The header of the code for one generation of GPUs, in a fat binary. */
struct Entry {
  uint16_t kind, version;
  uint32_t headerBytes;
  uint64_t bytes;
  uint32_t compressedBytes, unused[5];
  uint64_t flags, alsoUnused, uncompressedBytes;
};

template <class T>
T readAt(const char *address) {
  T value;
  memcpy(&value, address, sizeof value);
  return value;
}

std::string extractPtx(const char *image) {
  enum : uint32_t { fatMagic = 0xba55ed50, ptxKind = 1, lz4Flag = 0x2000, zstdFlag = 0x8000 };
  if (strncmp(image, "\177ELF", 4) == 0) unsupported("a module of machine code without PTX");
  const auto fat = readAt<FatBinary>(image);
  if (fat.magic != fatMagic) return image;
  for (uint64_t offset = 0; offset < fat.bytes;) {
    const auto entry = readAt<Entry>(image + fat.headerBytes + offset);
    const char *code = image + fat.headerBytes + offset + entry.headerBytes;
    offset += entry.headerBytes + entry.bytes;
    if (entry.kind != ptxKind) continue;
    if (entry.flags & zstdFlag) unsupported("PTX that is compressed with zstd");
    if (!(entry.flags & lz4Flag)) return code;
    std::string text(entry.uncompressedBytes, '\0');
    if (LZ4_decompress_safe(code, text.data(), entry.compressedBytes, text.size()) < 0) break;
    return text.c_str();
  }
  unsupported("a fat binary without readable PTX");
}

}  // namespace

Module::Module(const char *image) : source(extractPtx(image)) {}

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
