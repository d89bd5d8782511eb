/**
 * The convolutions of cuDNN's graph API, as products of the filter with each image's patches
 * (im2col). The numbers of kinds, types and attributes are those of cudnn_graph.h.
 */
#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "cudnn.h"

using namespace cudnn;

namespace {

enum Pass { forward = 10, filterGradient = 11, inputGradient = 12 };
enum Role { filter, input, output };

struct Convolution {
  Pass pass;
  float alpha, beta;
  Window window;
  /** By role. An execution gives the address of each tensor's id. */
  std::array<Layout, 3> layouts;
  std::array<int64_t, 3> ids;
};

/** The attributes that were set. A descriptor copies those it refers to, which may go before it. */
struct Descriptor {
  int kind;
  std::map<int, std::vector<int64_t>> integers;
  std::map<int, float> reals;
  std::map<int, Descriptor> children;
  /** It is handed on from the operation to its graph, heuristic, engine and plan. */
  std::optional<Convolution> convolution;
};

template <size_t count>
void overwrite(std::array<int64_t, count> &values, const std::vector<int64_t> &beginning) {
  if (beginning.size() > count) unsupported("convolutions of more than three dimensions");
  std::ranges::copy(beginning, values.begin());
}

/** Returns nothing if the sizes of the tensors do not fit together. */
std::optional<Convolution> readOperation(const Descriptor &operation) {
  // The attributes of each pass are alpha, beta, the window, and the tensors by their roles.
  const Pass pass = Pass(operation.kind);
  const int first = pass == forward ? 700 : pass == inputGradient ? 706 : 712;
  Convolution result{pass, operation.reals.at(first), operation.reals.at(first + 1)};
  for (Role role : {filter, input, output}) {
    enum { type = 901, sizes, strides, id = 906 };
    const auto &tensor = operation.children.at(first + 3 + role).integers;
    result.layouts[role].type = tensor.at(type)[0];
    overwrite(result.layouts[role].sizes, tensor.at(sizes));
    overwrite(result.layouts[role].strides, tensor.at(strides));
    result.ids[role] = tensor.at(id)[0];
  }
  enum { mode = 101, dilations, strides, paddingsAfter, paddingsBefore, crossCorrelation = 1 };
  const auto &settings = operation.children.at(first + 2).integers;
  if (settings.at(mode)[0] != crossCorrelation) unsupported("convolutions that flip their filter");
  const auto &[w, x, y] = result.layouts;
  Window &window = result.window = {w.space()};
  Spatial after{};
  overwrite(window.dilations, settings.at(dilations));
  overwrite(window.strides, settings.at(strides));
  overwrite(window.paddings, settings.at(paddingsBefore));
  overwrite(after, settings.at(paddingsAfter));
  bool fits = x.samples() == y.samples() && w.samples() == y.channels() &&
              x.channels() % w.channels() == 0;
  for (int axis = 0; axis < 3; axis++) {
    const int64_t padded = x.space()[axis] + window.paddings[axis] + after[axis];
    const int64_t reach = (window.sizes[axis] - 1) * window.dilations[axis] + 1;
    fits &= y.space()[axis] == (padded - reach) / window.strides[axis] + 1;
  }
  return fits ? std::optional(result) : std::nullopt;
}

/** Computes one group of channels. A tap is one input channel at one element of the window. */
void convolveGroup(const Convolution &how, Array w, Array x, Array y, int64_t filterCount) {
  const auto &[filters, inputs, outputs] = how.layouts;
  const std::vector<int64_t> elements = filters.positions(), positions = outputs.positions();
  const std::vector<int64_t> sources = how.window.sources(inputs, outputs);
  const int64_t positionCount = positions.size(), tapCount = filters.channels() * elements.size();
  struct Tap {
    int64_t inFilter, inInput;
    const int64_t *sources;
  };
  std::vector<Tap> taps;
  for (int64_t channel = 0; channel < filters.channels(); channel++)
    for (size_t element = 0; element < elements.size(); element++)
      taps.push_back({filters.offsetOf(0, channel) + elements[element], inputs.offsetOf(0, channel),
                      &sources[element * positionCount]});
  const auto inFilter = [&](int64_t k, int64_t t) {
    return filters.offsetOf(k, 0) + taps[t].inFilter;
  };
  const auto inOutput = [&](int64_t n, int64_t k, int64_t p) {
    return outputs.offsetOf(n, k) + positions[p];
  };
  const auto patch = [&](int64_t n, int64_t t, int64_t p) {
    const int64_t source = taps[t].sources[p];
    return source < 0 ? 0 : x[inputs.offsetOf(n, 0) + taps[t].inInput + source];
  };
  const auto outputsOf = [&](int64_t n) {
    return Matrix(filterCount, positionCount, [&](auto k, auto p) { return y[inOutput(n, k, p)]; });
  };
  // TensorFlow puts the channels of float32 last just when it allows TF32.
  const Arithmetic arithmetic = Arithmetic::choose(outputs.strides[1] == 1, inputs.samples());

  if (how.pass == forward) {
    const Matrix weights(filterCount, tapCount, [&](auto k, auto t) { return w[inFilter(k, t)]; });
    for (int64_t n = 0; n < inputs.samples(); n++) {
      const Matrix patches(tapCount, positionCount, [&](auto t, auto p) { return patch(n, t, p); });
      Matrix sums(filterCount, positionCount);
      sums.addProduct(weights, patches, arithmetic).forEach([&](auto k, auto p, float sum) {
        y.blend(inOutput(n, k, p), how.alpha * sum, how.beta);
      });
    }
  } else if (how.pass == filterGradient) {
    Matrix sums(filterCount, tapCount);
    for (int64_t n = 0; n < inputs.samples(); n++) {
      const Matrix patches(positionCount, tapCount, [&](auto p, auto t) { return patch(n, t, p); });
      sums.addProduct(outputsOf(n), patches, arithmetic);
    }
    sums.forEach([&](auto k, auto t, float sum) {
      w.blend(inFilter(k, t), how.alpha * sum, how.beta);
    });
  } else {
    const Matrix weights(tapCount, filterCount, [&](auto t, auto k) { return w[inFilter(k, t)]; });
    const std::vector<int64_t> pixels = inputs.positions();
    // Patches overlap. Their sums stay in float32, laid out as a sample is, until they are whole.
    std::vector<float> sums(taps.back().inInput + pixels.back() + 1);
    for (int64_t n = 0; n < inputs.samples(); n++) {
      Matrix patches(tapCount, positionCount);
      patches.addProduct(weights, outputsOf(n), arithmetic).forEach([&](auto t, auto p, float value) {
        if (taps[t].sources[p] >= 0) sums[taps[t].inInput + taps[t].sources[p]] += value;
      });
      for (int64_t channel = 0; channel < filters.channels(); channel++)
        for (const int64_t pixel : pixels) {
          const float sum = std::exchange(sums[inputs.offsetOf(0, channel) + pixel], 0);
          x.blend(inputs.offsetOf(n, channel) + pixel, how.alpha * sum, how.beta);
        }
    }
  }
}

void convolve(const Convolution &how, std::array<Array, 3> arrays) {
  const auto &[filters, inputs, outputs] = how.layouts;
  const int64_t groupCount = inputs.channels() / filters.channels();
  const int64_t filterCount = filters.samples() / groupCount;
  for (int64_t group = 0; group < groupCount; group++)
    convolveGroup(how, arrays[filter] + filters.offsetOf(group * filterCount, 0),
                  arrays[input] + inputs.offsetOf(0, group * filters.channels()),
                  arrays[output] + outputs.offsetOf(0, group * filterCount), filterCount);
}

enum AttributeType {
  handleType = 0,
  booleanType = 2,
  int64Type,
  floatType,
  doubleType,
  pointerType,
  descriptorType = 15
};

}  // namespace

extern "C" {

int cudnnBackendCreateDescriptor(int kind, Descriptor **descriptor) {
  return *descriptor = new Descriptor{kind}, success;
}
int cudnnBackendDestroyDescriptor(Descriptor *descriptor) { return delete descriptor, success; }

int cudnnBackendSetAttribute(Descriptor *descriptor, int which, int type, int64_t count,
                             void *values) {
  enum { operationsOfGraph = 801 };
  if (count == 0 || type == handleType || type == booleanType) return success;
  if (type == descriptorType) {
    const Descriptor &child = **static_cast<Descriptor **>(values);
    if (which == operationsOfGraph && (count > 1 || !child.convolution))
      unsupported("graphs of cuDNN that are not one convolution");
    if (child.convolution) descriptor->convolution = child.convolution;
    else descriptor->children[which] = child;
  } else if (type == floatType) {
    descriptor->reals[which] = *static_cast<float *>(values);
  } else if (type == doubleType) {
    descriptor->reals[which] = *static_cast<double *>(values);
  } else if (type == int64Type || type == pointerType) {
    const auto *first = static_cast<int64_t *>(values);
    descriptor->integers[which].assign(first, first + count);
  } else {
    const auto *first = static_cast<int *>(values);
    descriptor->integers[which].assign(first, first + count);
  }
  return success;
}

int cudnnBackendFinalize(Descriptor *descriptor) {
  if (descriptor->kind < forward || descriptor->kind > inputGradient) return success;
  descriptor->convolution = readOperation(*descriptor);
  return descriptor->convolution ? success : badParameter;
}

/** A descriptor that is asked for is filled in: the caller has created it. */
int cudnnBackendGetAttribute(Descriptor *descriptor, int which, int type, int64_t room,
                             int64_t *count, int64_t *values) {
  if (type == descriptorType && room > 0 && values != nullptr)
    reinterpret_cast<Descriptor *>(*values)->convolution = descriptor->convolution;
  return describeOnlyEngine(which, type, room, count, values);
}

int cudnnBackendExecute(Library *library, Descriptor *plan, Descriptor *pack) {
  enum { tensorIds = 1000, addresses };
  const Convolution how = plan->convolution.value();
  const std::vector<int64_t> &ids = pack->integers.at(tensorIds);
  std::array<Array, 3> arrays;
  for (Role role : {filter, input, output}) {
    const size_t index = std::ranges::find(ids, how.ids[role]) - ids.begin();
    void *address = reinterpret_cast<void *>(pack->integers.at(addresses).at(index));
    if (deviceRange(address).bytes == 0) return badParameter;
    arrays[role] = how.layouts[role].arrayAt(address);
  }
  enqueue(library->stream, [=] { convolve(how, arrays); });
  return launch(Part::cudnn);
}

}  // extern "C"
