/** The operations that the lanes of a warp compute together. A warp barrier comes before each. */
#include <immintrin.h>

#include "operations.h"

namespace ptx {
namespace {

enum Direction { up, down, butterfly, indexed };

/**
 * `from` has the value, the distance or the index, and the bounds of the lane's segment. Its last
 * row is written: whether the source lane was within these bounds.
 */
template <Direction direction>
void shuffle(const Warp &warp, const Step &step) {
  Row values, isInside;
  warp.forEachLane([&](int lane) {
    const int given = warp.rows[step.from[1]][lane] & 31, bounds = warp.rows[step.from[2]][lane];
    const int segmentMask = bounds >> 8 & 31, first = lane & segmentMask;
    const int bound = first | (bounds & 31 & ~segmentMask);
    const int sources[] = {lane - given, lane + given, lane ^ given,
                           first | (given & ~segmentMask)};
    const int source = sources[direction];
    isInside[lane] = direction == up ? source >= bound : source <= bound;
    values[lane] = warp.rows[step.from[0]][isInside[lane] ? source : lane];
  });
  warp.write(step.to, values);
  warp.write(step.from[3], isInside);
}

/** Makes an operation of a function of the lanes that vote yes, and of all lanes that vote. */
template <class Count>
Operation vote(Count) {
  return [](const Warp &warp, const Step &step) {
    const Lanes yes = warp.lanesWith(step.from[0]);
    warp.forEachLane([&](int lane) {
      const Lanes voters = warp.rows[step.from[1]][lane] & warp.active;
      warp.rows[step.to][lane] = Count()(yes & voters, voters);
    });
  };
}

void activeMask(const Warp &warp, const Step &step) {
  warp.forEachLane([&](int lane) { warp.rows[step.to][lane] = warp.active; });
}

}  // namespace

/**
 * A lane has elements of the rows `lane / 4` and 8 further on in A, C and D, and of that column in B.
 * The products are added before C, so that the bits differ from a chain of fma, as a real card's do.
 */
void multiplyMatrices(const Warp &warp, const Step &step) {
  enum { d = 0, a = 4, b = 8, c = 10 };
  if (warp.active != allLanes) trap("multiplies matrices with a part of a warp");
  /** A register in the four lanes of a row or a column. */
  const auto group = [&](int at, int index) -> __m256i & {
    return reinterpret_cast<__m256i *>(&warp.rows[step.fragments[at]])[index];
  };
  // The factors without their last 13 bits, by register and lane, each followed by a zero.
  alignas(32) float factors[c - a][2 * warpSize];
  for (int at = a; at < c; at++)
    for (int index = 0; index < 8; index++)
      reinterpret_cast<__m256i *>(factors[at - a])[index] =
          group(at, index) & _mm256_set1_epi64x(0xffffe000);
  __m256 right[8];
  for (int term = 0; term < 8; term++) {
    const float *of = &factors[b - a + term / 4][term % 4 * 2];
    right[term] = _mm256_setr_ps(of[0], of[8], of[16], of[24], of[32], of[40], of[48], of[56]);
  }
  for (int index = 0; index < 8; index++) {
    __m256i results[2];
#pragma GCC unroll 2
    for (int half = 0; half < 2; half++) {
      __m256 sum = _mm256_set1_ps(-0.f);
#pragma GCC unroll 8
      for (int term = 0; term < 8; term++) {
        const float left = factors[half + term / 4 * 2][8 * index + term % 4 * 2];
        sum = _mm256_fmadd_ps(_mm256_set1_ps(left), right[term], sum);
      }
      // Even columns and odd ones have registers of their own.
      const __m256i odd = _mm256_slli_epi64(group(c + 2 * half + 1, index), 32);
      const __m256i old = _mm256_blend_epi32(group(c + 2 * half, index), odd, 0xaa);
      results[half] = _mm256_castps_si256(sum + _mm256_castsi256_ps(old));
    }
    for (int half = 0; half < 2; half++) {
      group(d + 2 * half, index) = results[half] & _mm256_set1_epi64x(UINT32_MAX);
      group(d + 2 * half + 1, index) = _mm256_srli_epi64(results[half], 32);
    }
  }
}

Operation acrossLanes(std::string_view name) {
  if (name == "shfl.up") return shuffle<up>;
  if (name == "shfl.down") return shuffle<down>;
  if (name == "shfl.bfly") return shuffle<butterfly>;
  if (name == "shfl.idx") return shuffle<indexed>;
  if (name == "vote.ballot") return vote([](Lanes yes, Lanes) { return yes; });
  if (name == "vote.any") return vote([](Lanes yes, Lanes) { return yes != 0; });
  if (name == "vote.all") return vote([](Lanes yes, Lanes voters) { return yes == voters; });
  return name == "activemask" ? activeMask : nullptr;
}

}  // namespace ptx
