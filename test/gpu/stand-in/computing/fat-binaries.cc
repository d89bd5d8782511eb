/** Unpacks the PTX that the fat binaries of TensorFlow have beside their machine code. */
#include <dlfcn.h>

#include <cstring>

#include "../modules.h"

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

/** Every Debian has liblz4. It is loaded here, so that the driver builds without it. */
int decompress(const char *from, char *to, int bytes, int capacity) {
  static void *library = dlopen("liblz4.so.1", RTLD_NOW);
  if (library == nullptr) stopProcess("TensorFlow's kernels need liblz4.so.1: install it");
  void *function = dlsym(library, "LZ4_decompress_safe");
  return reinterpret_cast<decltype(&decompress)>(function)(from, to, bytes, capacity);
}

}  // namespace

std::string extractPtx(const char *image) {
  enum : uint32_t { ptxKind = 1, lz4Flag = 0x2000, zstdFlag = 0x8000 };
  if (strncmp(image, "\177ELF", 4) == 0) unsupported("a module of machine code without PTX");
  const auto fat = readAt<FatBinary>(image);
  for (uint64_t offset = 0; offset < fat.bytes;) {
    const auto entry = readAt<Entry>(image + fat.headerBytes + offset);
    const char *code = image + fat.headerBytes + offset + entry.headerBytes;
    offset += entry.headerBytes + entry.bytes;
    if (entry.kind != ptxKind) continue;
    if (entry.flags & zstdFlag) unsupported("PTX that is compressed with zstd");
    if (!(entry.flags & lz4Flag)) return code;
    std::string text(entry.uncompressedBytes, '\0');
    if (decompress(code, text.data(), entry.compressedBytes, text.size()) < 0) break;
    return text.c_str();
  }
  unsupported("a fat binary without readable PTX");
}
