/** Arrays of the GPU as floats, and the product of matrices that cuBLAS and cuDNN both need. */
#pragma once

#include <cstring>
#include <vector>

#include "../machine.h"
#include "halves.h"

/** An array of cuBLAS or cuDNN, which is read and written as float32. */
struct Array {
  enum Type { float32, float16, bfloat16 };
  void *data;
  Type type = float32;

  Array operator+(int64_t offset) const {
    return {static_cast<char *>(data) + offset * (type == float32 ? 4 : 2), type};
  }

  float operator[](int64_t index) const {
    if (type == float32) return static_cast<float *>(data)[index];
    const uint16_t bits = static_cast<uint16_t *>(data)[index];
    return type == float16 ? fromFloat16(bits) : fromBfloat16(bits);
  }

  /** Stores `value + beta * old`. If `beta` is 0 the old value is not read, since it may be NaN. */
  void blend(int64_t index, float value, float beta) const {
    if (beta != 0) value += beta * (*this)[index];
    if (type == float32) static_cast<float *>(data)[index] = value;
    else if (type == float16) static_cast<uint16_t *>(data)[index] = toFloat16(value);
    else static_cast<uint16_t *>(data)[index] = toBfloat16(value);
  }
};

/** How a product is computed. By default in float32, with its terms in order. */
struct Arithmetic {
  bool roundsToTf32 = false;
  /** Each sum begins at this term, and wraps around. */
  int64_t firstTerm = 0;

  /**
   * Chooses as a GPU with tensor cores does, if the machine has them: the kernel follows the number of
   * rows or images, and the one for few of them computes in float32.
   */
  static Arithmetic choose(bool allowsTf32, int64_t rows) {
    static const bool hasTensorCores = numberSetting("STAND_IN_TENSOR_CORES");
    return hasTensorCores ? Arithmetic{allowsTf32 && rows >= 8, 7 * rows} : Arithmetic{};
  }
};

/** A matrix stored by rows, and padded with zeros to whole tiles. */
class Matrix {
 public:
  const int64_t rowCount, columnCount;

  Matrix(int64_t rowCount, int64_t columnCount)
      : rowCount(rowCount),
        columnCount(columnCount),
        stride(roundUp(columnCount, tileColumns)),
        values(roundUp(rowCount, tileRows) * stride) {}

  /** Makes a matrix of a function of row and column. */
  Matrix(int64_t rowCount, int64_t columnCount, auto valueAt) : Matrix(rowCount, columnCount) {
    forEach([&](int64_t row, int64_t column, float &value) { value = valueAt(row, column); });
  }

  void forEach(auto visit) {
    for (int64_t row = 0; row < rowCount; row++)
      for (int64_t column = 0; column < columnCount; column++)
        visit(row, column, values[row * stride + column]);
  }

  /** Adds `left * right`. */
  Matrix &addProduct(const Matrix &left, const Matrix &right, Arithmetic how) {
    if (how.roundsToTf32) return addProduct(left.inTf32(), right.inTf32(), {false, how.firstTerm});
    const int64_t first = left.columnCount == 0 ? 0 : how.firstTerm % left.columnCount;
    for (int64_t column = 0; column < columnCount; column += tileColumns)
      for (int64_t row = 0; row < rowCount; row += tileRows)
        addTile(left, right, row, column, first);
    return *this;
  }

 private:
  /** The sums of a tile stay in registers. */
  static constexpr int tileRows = 8, tileColumns = 8;
  const int64_t stride;
  std::vector<float> values;

  static int64_t roundUp(int64_t count, int unit) { return (count + unit - 1) / unit * unit; }

  /** A copy whose elements keep 10 of their 23 bits behind the point. */
  Matrix inTf32() const {
    Matrix copy = *this;
    for (float &value : copy.values)
      if (value == value)
        value = std::bit_cast<float>((std::bit_cast<uint32_t>(value) + 0x1000) & ~0x1fffu);
    return copy;
  }

  void addTile(const Matrix &left, const Matrix &right, int64_t row, int64_t column, int64_t first) {
    __m256 sums[tileRows] = {};
    for (int64_t term = first; term < first + left.columnCount; term++) {
      const int64_t inner = term < left.columnCount ? term : term - left.columnCount;
      const __m256 factors = _mm256_loadu_ps(&right.values[inner * right.stride + column]);
#pragma GCC unroll tileRows
      for (int each = 0; each < tileRows; each++) {
        const __m256 factor = _mm256_set1_ps(left.values[(row + each) * left.stride + inner]);
        sums[each] = _mm256_fmadd_ps(factor, factors, sums[each]);
      }
    }
#pragma GCC unroll tileRows
    for (int each = 0; each < tileRows; each++) {
      float *target = &values[(row + each) * stride + column];
      _mm256_storeu_ps(target, _mm256_loadu_ps(target) + sums[each]);
    }
  }
};
