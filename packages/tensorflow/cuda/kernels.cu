/**
 * The arithmetic of a replica on an NVIDIA GPU, with the bits of shared/src/numbers/kernels. TensorFlow's own kernels lack them: they flush denormals
 * to zero, and approximate square roots. `npm run ptx` compiles this file into src/cuda/kernels.ptx.ts, with every
 * operation rounded by itself. Sums and optimizers are not here: src/cuda/sweep-ptx.ts generates them from their formulas.
 */

/** The one argument of every kernel, as `gpu.ts` writes it. Each kernel says what it takes from here. */
struct Call {
  float *flat[3];
  double factor;
  unsigned count, kind, word[6];
};

#define KERNEL(name) extern "C" __global__ void name(const Call call)

/** Each thread has one item of `count`. */
#define ITEM(i)                                              \
  const unsigned i = blockIdx.x * blockDim.x + threadIdx.x; \
  if (i >= call.count) return

/** Multiplies by `factor` in float64, and rounds once. */
KERNEL(multiply) {
  ITEM(i);
  call.flat[0][i] = float(call.flat[0][i] * call.factor);
}

/** flat: the target, and the source. As `roundToBfloat16`. */
KERNEL(roundToBfloat16) {
  ITEM(i);
  const float value = call.flat[1][i];
  const unsigned bits = __float_as_uint(value);
  call.flat[0][i] = __uint_as_float((value != value ? ~0u : bits + (bits >> 16 & 1) + 0x7fff) & 0xffff0000);
}

/** flat: the target, and the source. As `roundToFp8` if `kind` is 1, else as `roundToInt8`. A thread has a block of 32, of word[0] elements. */
KERNEL(roundToBytes) {
  ITEM(block);
  const unsigned start = 32 * block, end = min(start + 32, call.word[0]);
  unsigned exponent = call.kind == 1 ? 41 : 30;
#pragma unroll 1
  for (unsigned i = start; i < end; i += 1) exponent = max(exponent, __float_as_uint(call.flat[1][i]) >> 23 & 255);
  const float inverse = __uint_as_float((260 - exponent) << 23);
  const float scale = __uint_as_float(exponent == 255 ? 0x7fc00000 : (exponent - 6) << 23);
#pragma unroll 1
  for (unsigned i = start; i < end; i += 1) {
    const float scaled = call.flat[1][i] * inverse;
    float nearest;
    if (call.kind == 1) {
      const float rounder = __uint_as_float(max(__float_as_uint(scaled) & 0x7f800000, 119u << 23) + (20 << 23) + 0x400000);
      nearest = fmaxf(-120, fminf(120, scaled + rounder - rounder));
    } else nearest = float(max(-127, min(127, __float_as_int(scaled + 12582912.0f) - 0x4b400000)));
    call.flat[0][i] = nearest * scale;
  }
}

/** flat: float64 sums, and the source, of word[0] elements. A thread has one of the eight sums of a block of `squaredNorm`. */
KERNEL(squares) {
  ITEM(lane);
  const unsigned start = lane / 8 * 8192, terms = (min(8192, call.word[0] - start) + 7 - lane % 8) / 8;
  const float *source = call.flat[1] + start + lane % 8;
  double sum = 0;
#pragma unroll 8
  for (unsigned i = 0; i < terms; i += 1) sum += double(source[8 * i]) * source[8 * i];
  ((double *)call.flat[0])[lane] = sum;
}

/** A part of one of TensorFlow's tensors, and where it lies in a flat. */
struct Piece {
  float *tensor;
  unsigned offset, count;
};

/** flat: pieces, and the flat that they are filled from. A block of threads has a piece. */
KERNEL(scatter) {
  const Piece piece = ((const Piece *)call.flat[0])[blockIdx.x];
#pragma unroll 4
  for (unsigned i = threadIdx.x; i < piece.count; i += blockDim.x) piece.tensor[i] = call.flat[1][piece.offset + i];
}

/** flat: numbers, their bytes, and the number that each of the 256 bytes stands for. */
KERNEL(lookUp) {
  ITEM(i);
  call.flat[0][i] = call.flat[2][((const unsigned char *)call.flat[1])[i]];
}

/** The double whose high 32 bits are these: fdlibm's limits. */
#define HIGH(bits) __hiloint2double(bits, 0)

/** The next three are those of shared/assembly/normals.ts, which has fdlibm's notice. `exact` has at most 24 bits. */
static __device__ double logarithm(const float exact) {
  const int bits = __float_as_int(exact), exponent = int(unsigned(bits + (0x95f64 << 3)) >> 23) - 127;
  const double k = exponent, normalised = __int_as_float(bits - (exponent << 23)), f = normalised - 1;
  const double s = f / (2 + f), z = s * s, w = z * z;
  const double even = w * (3.999999999940941908e-1 + w * (2.222219843214978396e-1 + w * 1.531383769920937332e-1));
  const double six = 1.818357216161805012e-1 + w * 1.479819860511658591e-1;
  const double r = z * (6.66666666666673513e-1 + w * (2.857142874366239149e-1 + w * six)) + even;
  const double low = k * 1.90821492927058770002e-10, halfSquare = 0.5 * f * f;
  const bool isFar = normalised >= HIGH(0x3ff6147a) || normalised < HIGH(0x3fe6b852);
  return k * 6.9314718036912381649e-1 - ((isFar ? halfSquare - (s * (halfSquare + r) + low) : s * (f - r) - low) - f);
}

static __device__ double kernelSine(const double x, const double y, const bool hasTail) {
  const double z = x * x, v = z * x, first = -1.66666666666666324348e-1;
  const double four = 2.75573137070700676789e-6 + z * (-2.50507602534068634195e-8 + z * 1.58969099521155010221e-10);
  const double r = 8.33333333332248946124e-3 + z * (-1.98412698298579493134e-4 + z * four);
  return hasTail ? x - ((z * (0.5 * y - v * r) - y) - v * first) : x + v * (first + z * r);
}

static __device__ double kernelCosine(const double x, const double y) {
  const double z = x * x, size = fabs(x);
  const double four = -2.75573143513906633035e-7 + z * (2.0875723212981748279e-9 + z * -1.13596475577881948265e-11);
  const double r = z * (4.16666666666666019037e-2 + z * (-1.38888888888741095749e-3 + z * (2.48015872894767294178e-5 + z * four)));
  const double part = size < HIGH(0x3fd33333) ? 0 : size >= HIGH(0x3fe90001) ? 0.28125 : HIGH(__double2hiint(size) - 0x00200000);
  return (1 - part) - ((0.5 * z - part) - (z * r - x * y));
}

/** Turns two uniform numbers into two normal ones (Box & Muller 1958). */
static __device__ void makeNormal(float &across, float &up) {
  const double radius = sqrt(-2 * logarithm(across + 1.0f / 16777216)), angle = 6.283185307179586 * up;
  const bool beyondFirst = angle >= HIGH(0x3fe921fc);
  const int quadrant = beyondFirst ? int(angle * 6.36619772367581382433e-1 + 0.5) : 0;
  const double rest = angle - quadrant * 1.57079632673412561417, next = quadrant * 6.0771005063039659766e-11, head = rest - next;
  const double tail = quadrant * 2.02226624879595063154e-21 - ((rest - head) - next), x = head - tail, y = (head - x) - tail;
  const double sine = kernelSine(x, y, beyondFirst), cosine = kernelCosine(x, y);
  const double first = quadrant & 1 ? sine : cosine, second = quadrant & 1 ? cosine : sine;
  across = radius * ((quadrant + 1) & 2 ? -first : first);
  up = radius * (quadrant & 2 ? -second : second);
}

/**
 * Noise as `drawRows` has it, in rows of word[5] elements: normal for kind 1, else uniform. word: the key of Philox, then its counter's last
 * three words. A thread has a block of four numbers.
 */
KERNEL(noise) {
  ITEM(i);
  const unsigned length = call.word[5], blocks = (length + 3) / 4, row = i / blocks, block = i - row * blocks;
  unsigned x[4] = {block, call.word[2], call.word[3] + row, call.word[4]}, key0 = call.word[0], key1 = call.word[1];
#pragma unroll 1
  for (int round = 0; round < 10; round += 1, key0 += 0x9e3779b9, key1 += 0xbb67ae85) {
    const unsigned first = x[0], third = x[2];
    x[0] = __umulhi(0xcd9e8d57, third) ^ x[1] ^ key0;
    x[1] = 0xcd9e8d57 * third;
    x[2] = __umulhi(0xd2511f53, first) ^ x[3] ^ key1;
    x[3] = 0xd2511f53 * first;
  }
  float numbers[4];
#pragma unroll
  for (unsigned at = 0; at < 4; at += 1) numbers[at] = float(x[at] >> 8) * (1.0f / 16777216);
  if (call.kind == 1) {
    makeNormal(numbers[0], numbers[1]);
    makeNormal(numbers[2], numbers[3]);
  }
#pragma unroll
  for (unsigned at = 0; at < 4; at += 1)
    if (4 * block + at < length) call.flat[0][row * length + 4 * block + at] = numbers[at];
}
