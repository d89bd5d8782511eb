/** What the convolutions and the other layers of cuDNN share. */
#pragma once

#include <array>

#include "matrix.h"
#include "streams.h"

namespace cudnn {

constexpr int badParameter = 2000;

struct Library {
  Stream *stream;
};

/** One value for each spatial axis. Images have a third axis of size 1. */
using Spatial = std::array<int64_t, 3>;

/** Visits the positions of a box in order, the last axis fastest. */
void forEachPosition(Spatial sizes, auto visit) {
  for (int64_t first = 0; first < sizes[0]; first++)
    for (int64_t second = 0; second < sizes[1]; second++)
      for (int64_t third = 0; third < sizes[2]; third++) visit(Spatial{first, second, third});
}

/**
 * The layout of a tensor. Whatever its order in memory, its axes are listed as samples, channels,
 * and space. A filter has its output channels in the place of samples.
 */
struct Layout {
  int type = 0;
  std::array<int64_t, 5> sizes{1, 1, 1, 1, 1}, strides{};

  int64_t samples() const { return sizes[0]; }
  int64_t channels() const { return sizes[1]; }
  Spatial space() const { return {sizes[2], sizes[3], sizes[4]}; }

  int64_t offsetOf(int64_t sample, int64_t channel) const {
    return sample * strides[0] + channel * strides[1];
  }

  /** The offset of a position within a channel, or -1 if it lies in the padding. */
  int64_t offsetOf(Spatial position) const {
    int64_t offset = 0;
    for (int axis = 0; axis < 3; axis++) {
      if (position[axis] < 0 || position[axis] >= sizes[2 + axis]) return -1;
      offset += position[axis] * strides[2 + axis];
    }
    return offset;
  }

  /** The offsets of all positions within a channel. */
  std::vector<int64_t> positions() const {
    std::vector<int64_t> offsets;
    forEachPosition(space(), [&](Spatial position) { offsets.push_back(offsetOf(position)); });
    return offsets;
  }

  Array arrayAt(void *data) const {
    enum { float32 = 0, float16 = 2, bfloat16 = 9 };
    if (type == float32 || type == float16) return {data, type ? Array::float16 : Array::float32};
    if (type != bfloat16) unsupported("tensors of cudnnDataType_t " + std::to_string(type));
    return {data, Array::bfloat16};
  }
};

/** A window that slides over the input: a filter, or that of a pooling. */
struct Window {
  Spatial sizes{1, 1, 1}, strides{1, 1, 1}, dilations{1, 1, 1}, paddings{};

  /**
   * For each element of the window and then each output position, the offset of the input that it
   * reads within a channel, or -1 for padding.
   */
  std::vector<int64_t> sources(const Layout &input, const Layout &output) const {
    std::vector<int64_t> offsets;
    forEachPosition(sizes, [&](Spatial element) {
      forEachPosition(output.space(), [&](Spatial position) {
        for (int axis = 0; axis < 3; axis++)
          position[axis] =
              position[axis] * strides[axis] + element[axis] * dilations[axis] - paddings[axis];
        offsets.push_back(input.offsetOf(position));
      });
    });
    return offsets;
  }
};

}  // namespace cudnn
