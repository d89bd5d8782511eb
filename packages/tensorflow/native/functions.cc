/**
 * Lets the addon run a graph as a function of TensorFlow's eager context, as `tf.function` does in Python.
 *
 * The addon's own way, a session, takes its inputs from the host and returns its outputs there. A function is run like any operation, by its
 * name, so inputs and outputs stay on the GPU. src/backends/accelerator/functions.ts calls these through koffi.
 */
#include <memory>
#include <sstream>
#include <string>
#include <vector>

#include "tensorflow/c/c_api.h"
#include "tensorflow/c/eager/c_api.h"

/** The addon's context, which signals.cc sees when it is made. */
TFE_Context *lockstep_context;

namespace {

template <typename Object>
std::unique_ptr<Object, void (*)(Object *)> owned(Object *object, void (*release)(Object *)) {
  return {object, release};
}

/** The first outputs of the nodes that `names` lists, with commas. */
std::vector<TF_Output> outputsOf(TF_Graph *graph, const char *names) {
  std::vector<TF_Output> outputs;
  std::istringstream list(names);
  for (std::string name; std::getline(list, name, ',');) outputs.push_back({TF_GraphOperationByName(graph, name.c_str()), 0});
  return outputs;
}

/** TensorFlow's message, valid until the next call, or null if all went well. */
const char *errorOf(const TF_Status *status) {
  static std::string message;
  return TF_GetCode(status) == TF_OK ? nullptr : (message = TF_Message(status)).c_str();
}

}  // namespace

extern "C" {

/** Adds a GraphDef as the function `name`. Its placeholders `inputs` become the arguments, and its nodes `outputs` the results. */
const char *lockstep_add_function(const char *name, const void *bytes, size_t length, const char *inputs, const char *outputs) {
  const auto status = owned(TF_NewStatus(), TF_DeleteStatus);
  const auto graph = owned(TF_NewGraph(), TF_DeleteGraph);
  const auto options = owned(TF_NewImportGraphDefOptions(), TF_DeleteImportGraphDefOptions);
  const TF_Buffer definition = {bytes, length, nullptr};
  TF_GraphImportGraphDef(graph.get(), &definition, options.get(), status.get());
  if (const char *error = errorOf(status.get())) return error;
  const auto arguments = outputsOf(graph.get(), inputs), results = outputsOf(graph.get(), outputs);
  const int allNodes = -1;
  const auto function = owned(TF_GraphToFunction(graph.get(), name, false, allNodes, nullptr, arguments.size(), arguments.data(),
                                                 results.size(), results.data(), nullptr, nullptr, nullptr, status.get()),
                              TF_DeleteFunction);
  if (const char *error = errorOf(status.get())) return error;
  TFE_ContextAddFunction(lockstep_context, function.get(), status.get());
  return errorOf(status.get());
}

const char *lockstep_remove_function(const char *name) {
  const auto status = owned(TF_NewStatus(), TF_DeleteStatus);
  TFE_ContextRemoveFunction(lockstep_context, name, status.get());
  return errorOf(status.get());
}

}  // extern "C"
