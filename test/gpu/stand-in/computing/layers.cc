/** The handles of cuDNN, and its pooling and batch normalization. */
#include <algorithm>
#include <cmath>

#include "cudnn.h"

using namespace cudnn;

namespace {

struct Pooling {
  enum Mode { maximum, averageWithPadding, average, deterministicMaximum } mode;
  Window window;

  /**
   * Visits each output of a channel with the inputs that make it and their common weight: the
   * window's first maximum, or all of it for an average.
   */
  void forEachOutput(const Layout &inputs, const Layout &outputs, Array x, auto visit) const {
    const std::vector<int64_t> sources = window.sources(inputs, outputs);
    const size_t positionCount = outputs.positions().size();
    const size_t windowSize = sources.size() / positionCount;
    std::vector<int64_t> used;
    for (int64_t sample = 0; sample < inputs.samples(); sample++)
      for (int64_t channel = 0; channel < inputs.channels(); channel++)
        for (size_t position = 0; position < positionCount; position++) {
          const int64_t start = inputs.offsetOf(sample, channel);
          used.clear();
          for (size_t index = position; index < sources.size(); index += positionCount)
            if (sources[index] >= 0) used.push_back(start + sources[index]);
          if (mode == maximum || mode == deterministicMaximum)
            used = {*std::ranges::max_element(used, {}, [&](int64_t at) { return x[at]; })};
          const size_t count = mode == averageWithPadding ? windowSize : used.size();
          visit(sample, channel, position, used, 1.0f / count);
        }
  }
};

/** The offsets of a channel's elements in all samples. */
std::vector<int64_t> offsetsOfChannel(const Layout &layout, int64_t channel) {
  std::vector<int64_t> offsets;
  const std::vector<int64_t> positions = layout.positions();
  for (int64_t sample = 0; sample < layout.samples(); sample++)
    for (const int64_t position : positions)
      offsets.push_back(layout.offsetOf(sample, channel) + position);
  return offsets;
}

double meanOver(const std::vector<int64_t> &offsets, auto valueAt) {
  double sum = 0;
  for (const int64_t offset : offsets) sum += valueAt(offset);
  return sum / offsets.size();
}

/** TensorFlow gives tensors of the same shape the same layout, so one offset serves them all. */
void requireSameLayout(const Layout *first, const Layout *second) {
  if (first->sizes != second->sizes || first->strides != second->strides)
    unsupported("a layer whose tensors have different layouts");
}

void requirePlainNormalization(int mode, int fusedOperations = 0) {
  enum { perActivation };
  if (mode == perActivation || fusedOperations != 0)
    unsupported("batch normalization that is fused with an activation, or not by channel");
}

struct Normalization {
  Layout layout;
  Array x, y;
  float alpha, beta;
  const float *scales, *biases;

  void apply(int64_t channel, double mean, double inverseDeviation) const {
    for (const int64_t offset : offsetsOfChannel(layout, channel)) {
      const double normal = (x[offset] - mean) * inverseDeviation;
      y.blend(offset, alpha * (scales[channel] * normal + biases[channel]), beta);
    }
  }
};

}  // namespace

extern "C" {

int cudnnCreate(Library **library) { return *library = new Library{}, success; }
int cudnnSetStream(Library *library, Stream *stream) { return library->stream = stream, success; }

int cudnnCreateTensorDescriptor(Layout **layout) { return *layout = new Layout, success; }
int cudnnDestroyTensorDescriptor(Layout *layout) { return delete layout, success; }
int cudnnSetTensorNdDescriptor(Layout *layout, int type, int rank, int *sizes, int *strides) {
  if (rank > 5) unsupported("tensors of cuDNN with more than five axes");
  *layout = {type};
  std::copy_n(sizes, rank, layout->sizes.begin());
  std::copy_n(strides, rank, layout->strides.begin());
  return success;
}

int cudnnCreatePoolingDescriptor(Pooling **pooling) { return *pooling = new Pooling, success; }
int cudnnDestroyPoolingDescriptor(Pooling *pooling) { return delete pooling, success; }
int cudnnSetPoolingNdDescriptor(Pooling *pooling, Pooling::Mode mode, int, int rank, int *sizes,
                                int *paddings, int *strides) {
  if (rank > 3) return badParameter;
  *pooling = {mode};
  std::copy_n(sizes, rank, pooling->window.sizes.begin());
  std::copy_n(paddings, rank, pooling->window.paddings.begin());
  std::copy_n(strides, rank, pooling->window.strides.begin());
  return success;
}

int cudnnPoolingForward(Library *library, Pooling *pooling, float *alpha, Layout *xLayout, void *x,
                        float *beta, Layout *yLayout, void *y) {
  enqueue(library->stream, [=, how = *pooling, alpha = *alpha, beta = *beta, inputs = *xLayout,
                            outputs = *yLayout] {
    const Array from = inputs.arrayAt(x), to = outputs.arrayAt(y);
    const std::vector<int64_t> positions = outputs.positions();
    how.forEachOutput(inputs, outputs, from, [&](auto n, auto c, auto p, auto &used, float weight) {
      float sum = 0;
      for (const int64_t offset : used) sum += from[offset];
      to.blend(outputs.offsetOf(n, c) + positions[p], alpha * weight * sum, beta);
    });
  });
  return launch();
}

int cudnnPoolingBackward(Library *library, Pooling *pooling, float *alpha, Layout *, void *,
                         Layout *dyLayout, void *dy, Layout *xLayout, void *x, float *beta,
                         Layout *dxLayout, void *dx) {
  requireSameLayout(xLayout, dxLayout);
  enqueue(library->stream, [=, how = *pooling, alpha = *alpha, beta = *beta, inputs = *xLayout,
                            outputs = *dyLayout] {
    const Array from = outputs.arrayAt(dy), to = inputs.arrayAt(dx), values = inputs.arrayAt(x);
    for (int64_t channel = 0; channel < inputs.channels(); channel++)
      for (const int64_t offset : offsetsOfChannel(inputs, channel)) to.blend(offset, 0, beta);
    const std::vector<int64_t> positions = outputs.positions();
    how.forEachOutput(inputs, outputs, values, [&](auto n, auto c, auto p, auto &used, float part) {
      const float gradient = alpha * part * from[outputs.offsetOf(n, c) + positions[p]];
      for (const int64_t offset : used) to.blend(offset, gradient, 1);
    });
  });
  return launch();
}

int cudnnBatchNormalizationForwardInference(Library *library, int mode, float *alpha, float *beta,
                                            Layout *layout, void *x, Layout *yLayout, void *y,
                                            Layout *, float *scales, float *biases, float *means,
                                            float *variances, double epsilon) {
  requirePlainNormalization(mode);
  requireSameLayout(layout, yLayout);
  const Normalization how{*layout, layout->arrayAt(x), layout->arrayAt(y), *alpha, *beta,
                          scales,  biases};
  enqueue(library->stream, [=] {
    for (int64_t channel = 0; channel < how.layout.channels(); channel++)
      how.apply(channel, means[channel], 1 / std::sqrt(variances[channel] + epsilon));
  });
  return launch();
}

/** The running variance takes the unbiased estimate. */
int cudnnBatchNormalizationForwardTrainingEx(
    Library *library, int mode, int fusedOperations, float *alpha, float *beta, Layout *layout,
    void *x, Layout *, void *, Layout *yLayout, void *y, Layout *, float *scales, float *biases,
    double momentum, float *runningMeans, float *runningVariances, double epsilon,
    float *savedMeans, float *savedInverseDeviations) {
  requirePlainNormalization(mode, fusedOperations);
  requireSameLayout(layout, yLayout);
  const Normalization how{*layout, layout->arrayAt(x), layout->arrayAt(y), *alpha, *beta,
                          scales,  biases};
  enqueue(library->stream, [=] {
    for (int64_t channel = 0; channel < how.layout.channels(); channel++) {
      const std::vector<int64_t> offsets = offsetsOfChannel(how.layout, channel);
      const double mean = meanOver(offsets, [&](auto at) { return how.x[at]; });
      const double variance = meanOver(offsets, [&](auto at) { return pow(how.x[at] - mean, 2); });
      savedMeans[channel] = mean;
      savedInverseDeviations[channel] = 1 / std::sqrt(variance + epsilon);
      how.apply(channel, mean, savedInverseDeviations[channel]);
      if (runningMeans == nullptr) continue;
      const double unbiased = variance * offsets.size() / (offsets.size() - 1);
      Array{runningMeans}.blend(channel, momentum * mean, 1 - momentum);
      Array{runningVariances}.blend(channel, momentum * unbiased, 1 - momentum);
    }
  });
  return launch();
}

int cudnnBatchNormalizationBackwardEx(
    Library *library, int mode, int fusedOperations, float *alpha, float *beta,
    float *parameterAlpha, float *parameterBeta, Layout *xLayout, void *x, Layout *, void *,
    Layout *dyLayout, void *dy, Layout *, void *, Layout *dxLayout, void *dx, Layout *,
    float *scales, float *, float *dScales, float *dBiases, double, float *means,
    float *inverseDeviations) {
  requirePlainNormalization(mode, fusedOperations);
  requireSameLayout(xLayout, dyLayout);
  requireSameLayout(xLayout, dxLayout);
  enqueue(library->stream, [=, layout = *xLayout, alpha = *alpha, beta = *beta,
                            parameterAlpha = *parameterAlpha, parameterBeta = *parameterBeta] {
    const Array values = layout.arrayAt(x), from = layout.arrayAt(dy), to = layout.arrayAt(dx);
    for (int64_t channel = 0; channel < layout.channels(); channel++) {
      const std::vector<int64_t> offsets = offsetsOfChannel(layout, channel);
      const double inverse = inverseDeviations[channel], count = offsets.size();
      const auto normal = [&](int64_t at) { return (values[at] - means[channel]) * inverse; };
      const double plain = meanOver(offsets, [&](auto at) { return from[at]; });
      const double weighted = meanOver(offsets, [&](auto at) { return from[at] * normal(at); });
      for (const int64_t at : offsets) {
        const double centered = from[at] - plain - normal(at) * weighted;
        to.blend(at, alpha * scales[channel] * inverse * centered, beta);
      }
      Array{dScales}.blend(channel, parameterAlpha * weighted * count, parameterBeta);
      Array{dBiases}.blend(channel, parameterAlpha * plain * count, parameterBeta);
    }
  });
  return launch();
}

/** No layer needs a workspace. */
int cudnnGetBatchNormalizationForwardTrainingExWorkspaceSize(Handle, int, int, Handle, Handle,
                                                             Handle, Handle, Handle,
                                                             size_t *bytes) {
  return *bytes = 0, success;
}
int cudnnGetBatchNormalizationTrainingExReserveSpaceSize(Handle, int, int, Handle, Handle,
                                                         size_t *bytes) {
  return *bytes = 0, success;
}
int cudnnGetBatchNormalizationBackwardExWorkspaceSize(Handle, int, int, Handle, Handle, Handle,
                                                      Handle, Handle, Handle, Handle,
                                                      size_t *bytes) {
  return *bytes = 0, success;
}

}  // extern "C"
