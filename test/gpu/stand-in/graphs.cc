/** CUDA graphs of kernels, which run in any order that their dependencies allow. */
#include <algorithm>
#include <vector>

#include "modules.h"

namespace {

struct Node {
  Module *module;
  size_t threadCount;
  Work work;
  size_t dependencyCount;
  std::vector<size_t> dependents;
};

using Nodes = std::vector<Node>;

/** A graph, or an executable copy of one. Once destroyed it has no nodes, and is refused. */
struct Graph {
  std::shared_ptr<Nodes> nodes = std::make_shared<Nodes>();
  bool isExecutable = false;
  /** The addresses of its nodes' handles, with their indices. */
  std::map<Handle, size_t> handles;
};

bool isUsable(const Graph *graph, bool asExecutable) {
  return graph != nullptr && graph->nodes != nullptr && graph->isExecutable == asExecutable;
}

int destroy(Graph *graph, bool asExecutable) {
  if (!isUsable(graph, asExecutable)) return invalidValue;
  return *graph = {nullptr}, success;
}

/**
 * Of the nodes that are ready, the one of the highest rank runs. Ranks are random, or in every other
 * launch the order of adding: a node that lacks an edge then overtakes the earlier one if it can.
 */
void runNodes(const Nodes &nodes) {
  const bool isLatestFirst = drawBelow(2);
  std::multimap<size_t, size_t, std::greater<>> ready;
  std::vector<size_t> doneDependencies(nodes.size());
  const auto offer = [&](size_t index) {
    if (doneDependencies[index] == nodes[index].dependencyCount)
      ready.emplace(isLatestFirst ? index : drawBelow(UINT32_MAX), index);
  };
  for (size_t index = 0; index < nodes.size(); index++) offer(index);
  while (!ready.empty()) {
    const Node &node = nodes[ready.extract(ready.begin()).mapped()];
    node.work();
    for (const size_t index : node.dependents) doneDependencies[index] += 1, offer(index);
  }
}

}  // namespace

extern "C" {

int cuGraphCreate(Handle *graph, unsigned flags) {
  return flags == 0 ? (*graph = new Graph, success) : invalidValue;
}

int cuGraphAddKernelNode(Handle *node, Handle handle, const Handle *dependencies, size_t count,
                         const Launch *given) {
  static std::atomic<uintptr_t> lastHandle = 1 << 20;
  Graph *graph = static_cast<Graph *>(handle);
  if (currentContext == nullptr) return invalidContext;
  if (!isUsable(graph, false) || (count > 0 && dependencies == nullptr)) return invalidValue;
  if (given->kernel == nullptr || !given->kernel->module->isLoaded) return invalidHandle;
  for (const Handle *each = dependencies; each < dependencies + count; each++)
    if (!graph->handles.contains(*each) || std::find(dependencies, each, *each) != each)
      return invalidValue;
  Work work;
  if (const int refusal = prepareLaunch(*given, work)) return refusal;
  Nodes &nodes = *graph->nodes;
  for (size_t at = 0; at < count; at++)
    nodes[graph->handles[dependencies[at]]].dependents.push_back(nodes.size());
  graph->handles[*node = Handle(lastHandle += 8)] = nodes.size();
  nodes.push_back({given->kernel->module, given->threadCount(), std::move(work), count});
  return success;
}

/** Later changes of the graph do not reach the executable. */
int cuGraphInstantiateWithFlags(Handle *executable, Handle handle) {
  const Graph *graph = static_cast<Graph *>(handle);
  if (currentContext == nullptr) return invalidContext;
  if (!isUsable(graph, false)) return invalidValue;
  return *executable = new Graph{std::make_shared<Nodes>(*graph->nodes), true}, success;
}

int cuGraphLaunch(Handle executable, Handle stream) {
  const Graph *graph = static_cast<Graph *>(executable);
  if (currentContext == nullptr) return invalidContext;
  if (!isUsable(graph, true)) return invalidValue;
  size_t threadCount = 0;
  for (const Node &node : *graph->nodes) {
    if (!node.module->isLoaded) stopProcess("A graph has a kernel whose module was unloaded");
    threadCount += node.threadCount;
  }
  counter(graphKernels) += graph->nodes->size();
  return queueLaunch(stream, threadCount, [nodes = graph->nodes] { runNodes(*nodes); });
}

int cuGraphDestroy(Handle graph) { return destroy(static_cast<Graph *>(graph), false); }
int cuGraphExecDestroy(Handle graph) { return destroy(static_cast<Graph *>(graph), true); }

}  // extern "C"
