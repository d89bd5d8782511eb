/** The products of cuBLAS. Its matrices are stored by columns. */
#include <algorithm>

#include "matrix.h"
#include "streams.h"

namespace {

struct Blas {
  Stream *stream;
  int mathMode;
};

/** A matrix of a product, or one for each product of a batch. */
struct Operand {
  void *data;
  /** A cudaDataType. */
  int type;
  int leadingDimension;
  /** The elements between the matrices of a batch. If negative, `data` lists their addresses. */
  int64_t stride = 0;

  Array ofProduct(int index) const {
    enum { float32 = 0, float16 = 2, bfloat16 = 14 };
    if (type != float32 && type != float16 && type != bfloat16)
      unsupported("products of cudaDataType " + std::to_string(type));
    const Array::Type known[] = {Array::float32, Array::float16, Array::bfloat16};
    const Array::Type own = known[type == float32 ? 0 : type == float16 ? 1 : 2];
    return stride < 0 ? Array{static_cast<void **>(data)[index], own}
                      : Array{data, own} + index * stride;
  }
};
constexpr int64_t listed = -1;

/** `c = alpha * a * b + beta * c`, where c has m rows and n columns. */
struct Product {
  bool transposesA, transposesB;
  int m, n, k;
  float alpha, beta;
  Arithmetic arithmetic;

  /** It computes the transpose, `b' * a'`, whose rows are the columns of c. */
  void compute(Array a, int64_t lda, Array b, int64_t ldb, Array c, int64_t ldc) const {
    const Matrix left(n, k, [&](int j, int l) {
      return b[transposesB ? l * ldb + j : j * ldb + l];
    });
    const Matrix right(k, m, [&](int l, int i) {
      return a[transposesA ? i * lda + l : l * lda + i];
    });
    Matrix(n, m).addProduct(left, right, arithmetic).forEach([&](int j, int i, float sum) {
      c.blend(j * ldc + i, alpha * sum, beta);
    });
  }
};

/** Queues the products of a batch, or refuses leading dimensions that are too short. */
int enqueueProducts(Blas *library, Product how, Operand a, Operand b, Operand c, int count = 1) {
  enum { invalidStatus = 7, tf32Math = 3 };
  how.arithmetic = Arithmetic::choose(library->mathMode == tf32Math, how.n);
  if (a.leadingDimension < std::max(1, how.transposesA ? how.k : how.m) ||
      b.leadingDimension < std::max(1, how.transposesB ? how.n : how.k) ||
      c.leadingDimension < std::max(1, how.m))
    return invalidStatus;
  enqueue(library->stream, [=] {
    for (int index = 0; index < count; index++)
      how.compute(a.ofProduct(index), a.leadingDimension, b.ofProduct(index), b.leadingDimension,
                  c.ofProduct(index), c.leadingDimension);
  });
  return success;
}

int multiply(Blas *library, Product how, Operand a, Operand b, Operand c, int count = 1) {
  const int refusal = enqueueProducts(library, how, a, b, c, count);
  return refusal != success ? refusal : product(a.type);
}

/** With a compute type of 16 bits, alpha and beta would be no floats. */
void requireFloat32(int computeType) {
  enum { half = 2, compute16 = 64, compute16Pedantic = 65 };
  if (computeType == half || computeType == compute16 || computeType == compute16Pedantic)
    unsupported("products that are summed in 16 bits");
}

}  // namespace

/** The first parameters of every product, and the arguments of `multiply` that they make. */
#define SHAPE Blas *library, int transposesA, int transposesB, int m, int n, int k, float *alpha
#define HOW library, {transposesA != 0, transposesB != 0, m, n, k, *alpha, *beta}

extern "C" {

int cublasCreate_v2(Blas **library) { return *library = new Blas{}, success; }
int cublasSetStream_v2(Blas *library, Stream *stream) {
  return library->stream = stream, success;
}
int cublasGetStream_v2(Blas *library, Stream **stream) {
  return *stream = library->stream, success;
}
int cublasSetMathMode(Blas *library, int mode) { return library->mathMode = mode, success; }
int cublasGetMathMode(Blas *library, int *mode) { return *mode = library->mathMode, success; }
int cublasSetPointerMode_v2(Blas *, int isOnDevice) {
  if (isOnDevice) unsupported("alpha and beta in the GPU's memory");
  return success;
}

int cublasSgemm_v2(SHAPE, void *a, int lda, void *b, int ldb, float *beta, void *c, int ldc) {
  return multiply(HOW, {a, 0, lda}, {b, 0, ldb}, {c, 0, ldc});
}

int cublasSgemmBatched(SHAPE, void *a, int lda, void *b, int ldb, float *beta, void *c, int ldc,
                       int count) {
  return multiply(HOW, {a, 0, lda, listed}, {b, 0, ldb, listed}, {c, 0, ldc, listed}, count);
}

int cublasSgemmStridedBatched(SHAPE, void *a, int lda, int64_t aStride, void *b, int ldb,
                              int64_t bStride, float *beta, void *c, int ldc, int64_t cStride,
                              int count) {
  return multiply(HOW, {a, 0, lda, aStride}, {b, 0, ldb, bStride}, {c, 0, ldc, cStride}, count);
}

int cublasSgemmEx(SHAPE, void *a, int aType, int lda, void *b, int bType, int ldb, float *beta,
                  void *c, int cType, int ldc) {
  return multiply(HOW, {a, aType, lda}, {b, bType, ldb}, {c, cType, ldc});
}

int cublasGemmEx(SHAPE, void *a, int aType, int lda, void *b, int bType, int ldb, float *beta,
                 void *c, int cType, int ldc, int computeType) {
  requireFloat32(computeType);
  return multiply(HOW, {a, aType, lda}, {b, bType, ldb}, {c, cType, ldc});
}

int cublasGemmBatchedEx(SHAPE, void *a, int aType, int lda, void *b, int bType, int ldb,
                        float *beta, void *c, int cType, int ldc, int count, int computeType) {
  requireFloat32(computeType);
  return multiply(HOW, {a, aType, lda, listed}, {b, bType, ldb, listed}, {c, cType, ldc, listed},
                  count);
}

int cublasGemmStridedBatchedEx(SHAPE, void *a, int aType, int lda, int64_t aStride, void *b,
                               int bType, int ldb, int64_t bStride, float *beta, void *c, int cType,
                               int ldc, int64_t cStride, int count, int computeType) {
  requireFloat32(computeType);
  return multiply(HOW, {a, aType, lda, aStride}, {b, bType, ldb, bStride},
                  {c, cType, ldc, cStride}, count);
}

/** A vector is a matrix of one row, whose leading dimension is its increment: `y' = x' * a'`. */
int cublasSgemv_v2(Blas *library, int transposes, int m, int n, float *alpha, void *a, int lda,
                   void *x, int xIncrement, float *beta, void *y, int yIncrement) {
  const Product how{false, !transposes, 1, transposes ? n : m, transposes ? m : n, *alpha, *beta};
  const int refusal =
      enqueueProducts(library, how, {x, 0, xIncrement}, {a, 0, lda}, {y, 0, yIncrement});
  return refusal != success ? refusal : launch();
}

}  // extern "C"
