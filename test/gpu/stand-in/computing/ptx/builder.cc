#include "builder.h"

#include <algorithm>
#include <stdexcept>

#include "operations.h"

namespace ptx {
namespace {

/** Appends a variable to a memory of `usedBytes`, and returns its offset. */
int64_t append(size_t &usedBytes, const Variable &variable) {
  const size_t alignment = std::max<size_t>(variable.alignment, widthOf(variable.type) / 8);
  const size_t offset = (usedBytes + alignment - 1) / alignment * alignment;
  usedBytes = offset + variable.bytes();
  return offset;
}

bool isNumber(const std::string &name) { return isdigit(name[0]) || name[0] == '-'; }

}  // namespace

void Builder::declare(const Variable &variable) {
  Symbol &symbol = scopes.back()[variable.name] = {Symbol::inMemory};
  if (variable.space == "reg") {
    symbol = {Symbol::inRegister, {}, widthOf(variable.type)};
  } else if (variable.space == "local" || variable.space == "param") {
    // Calls are inlined, and pass their parameters in the thread's local memory.
    symbol = {Symbol::inMemory, localMemory, append(program.localBytes, variable)};
  } else if (variable.space == "shared") {
    // Static variables lie downward from the dynamic memory, so that no gap hides an overrun.
    const size_t alignment = std::max<size_t>(variable.alignment, widthOf(variable.type) / 8);
    size_t &used = program.sharedBytes;
    if (variable.length > 0)
      used = (used + variable.bytes() + alignment - 1) / alignment * alignment;
    symbol.offset = int64_t(sharedMemory()) + staticSharedBytes - (variable.length > 0 ? used : 0);
  } else {
    symbol.offset = module.memoryOf(variable).start;
  }
}

void Builder::declareKernelParameter(const Variable &variable) {
  const int64_t offset = append(program.parameterBytes, variable);
  program.parameters.emplace_back(offset, variable.bytes());
  scopes.back()[variable.name] = {Symbol::inMemory, {}, int64_t(parameterMemory() + offset)};
}

Symbol &Builder::lookUp(const std::string &name) {
  for (auto scope = scopes.rbegin(); scope != scopes.rend(); scope++)
    if (scope->contains(name)) return scope->at(name);
  // The sink and the carry flag are registers that nobody declares.
  if (name == "_" || name == "%carry") return scopes.front()[name] = {Symbol::inRegister};
  if (!module.source.variables.contains(name)) throw std::invalid_argument("the name " + name);
  scopes.emplace_back();
  declare(module.source.variables.at(name));
  const Symbol symbol = scopes.back().at(name);
  scopes.pop_back();
  return scopes.front()[name] = symbol;
}

std::optional<RowIndex> Builder::specialRegister(const std::string &name) {
  for (const auto &[prefix, row] : {std::pair<std::string, RowIndex>{"%tid.", threadIndex},
                                    {"%ntid.", blockSize},
                                    {"%ctaid.", blockIndex},
                                    {"%nctaid.", gridSize}})
    if (name.starts_with(prefix)) return row + (name.back() - 'x');
  if (name == "%warpid") return warpIndex;
  if (name == "WARP_SZ") return constant(warpSize);
  if (!name.starts_with("%lane")) return {};
  Row values;
  for (uint32_t lane = 0; lane < warpSize; lane++) {
    const Lanes own = 1u << lane, below = own - 1;
    const std::map<std::string, uint32_t> ofLane = {
        {"%laneid", lane},        {"%lanemask_eq", own},           {"%lanemask_lt", below},
        {"%lanemask_ge", ~below}, {"%lanemask_le", below | own}, {"%lanemask_gt", ~(below | own)}};
    values[lane] = ofLane.at(name);
  }
  return constant(values);
}

RowIndex Builder::read(const Operand &operand, std::string_view type) {
  if (operand.isNegated) return emit(arithmetic("not", "pred"), {read({operand.name})});
  if (isNumber(operand.name)) return constant(parseNumber(operand.name, type));
  if (const auto row = specialRegister(operand.name)) return *row;
  const Symbol &symbol = lookUp(operand.name);
  if (symbol.kind == Symbol::inRegister) return destination(operand);
  const RowIndex offset = constant(symbol.offset + operand.offset);
  return symbol.row ? emit(arithmetic("add", "u64"), {*symbol.row, offset}) : offset;
}

RowIndex Builder::destination(const Operand &operand) {
  Symbol &symbol = lookUp(operand.name);
  if (!symbol.row) symbol.row = program.rowCount++;
  return *symbol.row;
}

Step::Access Builder::access(const Operand &address, Space space) {
  if (isNumber(address.name)) return {read(address), address.offset, UINT64_MAX, space};
  const Symbol &symbol = lookUp(address.name);
  if (symbol.kind == Symbol::inMemory)
    return {symbol.row.value_or(constant(0)), symbol.offset + address.offset, UINT64_MAX, space};
  const uint64_t mask = symbol.offset == 32 ? UINT32_MAX : UINT64_MAX;
  return {destination(address), address.offset, mask, space};
}

RowIndex Builder::constant(uint64_t value) {
  Row values;
  values.fill(value);
  return constant(values);
}

RowIndex Builder::constant(const Row &values) {
  const auto [place, isNew] = constants.emplace(values, program.rowCount);
  if (isNew) program.constants.emplace_back(program.rowCount++, values);
  return place->second;
}

RowIndex Builder::temporary() {
  if (usedTemporaries == temporaries.size()) temporaries.push_back(program.rowCount++);
  return temporaries[usedTemporaries++];
}

RowIndex Builder::emit(Operation operation, std::array<RowIndex, 4> from,
                       std::optional<RowIndex> to) {
  if (operation == nullptr) throw std::invalid_argument("this operation with this type");
  program.steps.push_back({Step::plain, operation, to ? *to : temporary(), from});
  return program.steps.back().to;
}

uint32_t Builder::newLabel() {
  labelSteps.push_back(0);
  return labelSteps.size() - 1;
}

void Builder::jump(uint32_t label, Step::Kind kind, RowIndex predicate) {
  program.steps.push_back({.kind = kind, .from = {predicate}, .target = label});
}

Program Builder::finish() {
  for (Step &step : program.steps)
    if (step.kind >= Step::jump && step.kind <= Step::jumpUnless)
      step.target = labelSteps[step.target];
  return std::move(program);
}

}  // namespace ptx
