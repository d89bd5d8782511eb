/** Lowers a kernel: its control flow, and the instructions that move data or synchronize. */
#include <stdexcept>

#include "instruction.h"
#include "operations.h"

namespace ptx {
namespace {

class Lowering {
 public:
  explicit Lowering(Module &module) : builder(module) {}

  Program lowerKernel(const std::string &name) {
    builder.program.name = name;
    const Function kernel = builder.module.source.parseFunction(name);
    for (const Variable &parameter : kernel.parameters) builder.declareKernelParameter(parameter);
    builder.program.mostThreads = kernel.mostThreads;
    lowerBlock(kernel.body);
    append({Step::exit});
    return builder.finish();
  }

 private:
  Builder builder;
  /** The label behind each function that is being inlined. */
  std::vector<uint32_t> returns;

  void append(const Step &step) { builder.program.steps.push_back(step); }

  void lowerBlock(const std::vector<Statement> &statements) {
    auto &scope = builder.scopes.emplace_back();
    for (const Statement &each : statements)
      if (each.kind == Statement::label) scope[each.text] = {Symbol::label, {}, builder.newLabel()};
    for (const Statement &each : statements) {
      if (each.kind == Statement::block) lowerBlock(each.body);
      if (each.kind == Statement::label) builder.placeLabel(scope[each.text].offset);
      if (each.kind == Statement::instruction) lowerOrStop(each);
      for (const Variable &variable : each.variables) builder.declare(variable);
    }
    builder.scopes.pop_back();
  }

  void lowerOrStop(const Statement &statement) {
    try {
      Instruction instruction(statement);
      lowerGuarded(instruction, statement.guard);
      if (!instruction.modifiers.empty())
        throw std::invalid_argument("the modifier " + instruction.modifiers[0]);
      builder.releaseTemporaries();
    } catch (const std::exception &error) {
      unsupported(error.what() + (": " + statement.text) + " in " + builder.program.name);
    }
  }

  /** Only jumps have predicates: the lanes that skip another instruction jump over it. */
  void lowerGuarded(Instruction &instruction, const Operand &guard) {
    instruction.take("uni");
    const bool isBranch = instruction.name == "bra";
    const auto target = [&] { return builder.lookUp(instruction.operands.at(0).name).offset; };
    if (guard.name.empty()) return isBranch ? builder.jump(target()) : lower(instruction);
    const uint32_t label = isBranch ? target() : builder.newLabel();
    const Step::Kind kind = isBranch != guard.isNegated ? Step::jumpIf : Step::jumpUnless;
    builder.jump(label, kind, builder.read({guard.name}));
    if (isBranch) return;
    lower(instruction);
    builder.placeLabel(label);
  }

  void lower(Instruction &instruction) {
    const std::string &name = instruction.name;
    if (name == "ld" || name == "st") return lowerLoadOrStore(instruction);
    if (name == "atom" || name == "red") return lowerAtomic(instruction);
    if (name == "mov" || name == "cvta") return lowerMove(instruction);
    if (name == "bar" || name == "barrier") return lowerBarrier(instruction);
    if (name == "shfl" || name == "vote" || name == "activemask")
      return lowerAcrossLanes(instruction);
    if (name == "cp") return lowerCopy(instruction);
    if (name == "mma") return lowerMatrices(instruction);
    if (name == "call") return lowerCall(instruction);
    if (name == "ret" && !returns.empty()) return builder.jump(returns.back());
    if (name == "ret" || name == "exit") return append({Step::exit});
    if (name == "trap") return lowerTrap();
    // One warp runs at a time, so every write is visible at once.
    if (name == "membar" || name == "fence" || name == "nanosleep")
      return instruction.modifiers.clear();
    lowerArithmetic(builder, instruction);
  }

  void lowerTrap() {
    builder.emit([](const Warp &, const Step &) { trap("has failed an assertion"); }, {});
  }

  /** All state spaces lie in the memory of the process, and caches and orderings do not matter. */
  Space takeStateSpace(Instruction &instruction) {
    instruction.takeAny({"nc", "ca", "cg", "cs", "lu", "cv", "wb", "wt", "volatile", "relaxed",
                         "acquire", "release", "acq_rel", "cta", "gpu", "sys"});
    instruction.takeAny({"local", "const", "param"});
    if (instruction.take("global")) return Space::global;
    return instruction.take("shared") ? Space::shared : Space::other;
  }

  void lowerLoadOrStore(Instruction &instruction) {
    const Space space = takeStateSpace(instruction);
    const std::string &type = instruction.types.at(0);
    instruction.takeAny({"v2", "v4"});
    const bool isLoad = instruction.name == "ld";
    const std::vector<Operand> values = membersOf(instruction.operands.at(isLoad ? 0 : 1));
    Step step{.access = builder.access(instruction.operands.at(isLoad ? 1 : 0), space)};
    for (int index = 0; const Operand &value : values)
      step.from.at(index++) = isLoad ? builder.destination(value) : builder.read(value, type);
    const bool isUniform =
        space != Space::shared && step.access.row == builder.constant(0) && values.size() == 1;
    if (!isLoad) step.operation = store(type, values.size());
    else step.operation = isUniform ? loadParameter(type) : load(type, values.size());
    append(step);
  }

  void lowerCopy(Instruction &instruction) {
    instruction.takeAny({"L2::64B", "L2::128B", "L2::256B"});
    const std::vector<Operand> &operands = instruction.operands;
    const std::string name = instruction.takeFullName();
    if (name == "cp.async.commit_group" || name == "cp.async.wait_all") {
      builder.emit(commitCopies, {});
      if (name == "cp.async.wait_all") builder.emit(waitForCopies, {builder.constant(0)});
      return;
    }
    if (name == "cp.async.wait_group")
      return void(builder.emit(waitForCopies, {builder.constant(std::stoul(operands.at(0).name))}));
    const int bytes = std::stoi(operands.at(2).name);
    const bool isKnown = name == "cp.async.ca.shared.global"
                             ? bytes == 4 || bytes == 8 || bytes == 16
                             : name == "cp.async.cg.shared.global" && bytes == 16;
    if (!isKnown) throw std::invalid_argument("this copy with this size");
    const Operand &readBytes = operands.back();
    if (!isdigit(readBytes.name.at(0)) && builder.lookUp(readBytes.name).offset != 32)
      throw std::invalid_argument("a size that has not 32 bits");
    const Step::Access to = builder.access(operands[0], Space::shared);
    const RowIndex address =
        builder.emit(arithmetic("add", "u64"), {to.row, builder.constant(to.offset)});
    builder.emit(beginCopy, {address, builder.constant(bytes), builder.read(readBytes)});
    builder.program.steps.back().access = builder.access(operands[1], Space::global);
  }

  void lowerMatrices(Instruction &instruction) {
    if (instruction.takeFullName() != "mma.sync.aligned.m16n8k8.row.col.tf32.tf32")
      throw std::invalid_argument("this form");
    Step step{.operation = multiplyMatrices};
    for (const Operand &list : instruction.operands)
      for (const Operand &each : list.members) step.fragments.push_back(builder.read(each, "f32"));
    if (step.fragments.size() != 14) throw std::invalid_argument("these fragments");
    append({.kind = Step::warpBarrier, .from = {builder.constant(allLanes)}});
    append(step);
  }

  /** `red` is `atom` without a result. */
  void lowerAtomic(Instruction &instruction) {
    const Space space = takeStateSpace(instruction);
    const std::string &type = instruction.types.at(0);
    std::vector<Operand> operands = instruction.operands;
    if (instruction.name == "red") operands.insert(operands.begin(), {"_"});
    const Step::Access access = builder.access(operands.at(1), space);
    const std::string name = instruction.takeFullName();
    builder.emit(atomic(name.substr(name.find('.') + 1), type),
                 {builder.read(operands.at(2), type), builder.read(operands.back(), type)},
                 builder.destination(operands[0]));
    builder.program.steps.back().access = access;
    builder.program.hasFloatAtomics |= type[0] == 'f';
  }

  /** A move also joins a list of registers into a wider one, or splits that. */
  void lowerMove(Instruction &instruction) {
    takeStateSpace(instruction);
    instruction.take("to");
    const std::string &type = instruction.types.at(0);
    const std::vector<Operand> targets = membersOf(instruction.operands.at(0));
    const std::vector<Operand> sources = membersOf(instruction.operands.at(1));
    const uint64_t width = widthOf(type) / std::max(targets.size(), sources.size());
    RowIndex value = builder.read(sources[0], type);
    for (size_t index = 1; index < sources.size(); index++)
      value = builder.emit(arithmetic("bfi", "b64"),
                           {builder.read(sources[index]), value, builder.constant(index * width),
                            builder.constant(width)});
    builder.emit(arithmetic("mov", type), {value}, builder.destination(targets[0]));
    for (size_t index = 1; index < targets.size(); index++)
      builder.emit(arithmetic("shr", "u64"), {value, builder.constant(index * width)},
                   builder.destination(targets[index]));
  }

  void lowerBarrier(Instruction &instruction) {
    instruction.takeAny({"sync", "aligned", "cta"});
    const std::vector<Operand> &operands = instruction.operands;
    if (instruction.take("warp"))
      return append({.kind = Step::warpBarrier, .from = {builder.read(operands.at(0))}});
    const bool counts = instruction.take("red");
    if (operands.size() != (counts ? 3 : 1))
      throw std::invalid_argument("a barrier for a part of a block");
    builder.program.hasBlockBarrier = true;
    const std::string how = instruction.takeAny({"popc", "and", "or"});
    RowIndex vote = counts ? builder.read(operands[2]) : builder.constant(0);
    // All threads vote yes if none votes no.
    if (how == "and") vote = builder.emit(arithmetic("not", "pred"), {vote});
    const RowIndex votes = builder.temporary();
    append({.kind = Step::blockBarrier, .to = votes, .from = {vote}});
    if (!counts) return;
    const char *operation = how == "and" ? "setp.eq" : how == "or" ? "setp.ne" : "mov";
    builder.emit(arithmetic(operation, "u32"), {votes, builder.constant(0)},
                 builder.destination(operands[0]));
  }

  void lowerAcrossLanes(Instruction &instruction) {
    const std::vector<Operand> &operands = instruction.operands;
    if (instruction.take("sync"))
      append({.kind = Step::warpBarrier, .from = {builder.read(operands.back())}});
    std::array<RowIndex, 4> from{};
    for (size_t index = 1; index < operands.size(); index++)
      from.at(index - 1) = builder.read(operands[index]);
    const std::vector<Operand> targets = membersOf(operands.at(0));
    from[3] = builder.destination(targets.size() > 1 ? targets[1] : Operand{"_"});
    builder.emit(acrossLanes(instruction.takeFullName()), from, builder.destination(targets[0]));
  }

  /** The operands are the list of results if there is one, the function, and its arguments. */
  void lowerCall(Instruction &instruction) {
    std::string name;
    std::vector<Symbol> arguments;
    for (const Operand &operand : instruction.operands) {
      if (!operand.name.empty()) name = operand.name;
      for (const Operand &each : operand.members) arguments.push_back(builder.lookUp(each.name));
    }
    // These two belong to the driver. Kernels print only before they fail.
    if (name == "vprintf") return;
    if (name == "__assertfail") return lowerTrap();
    if (!builder.module.source.hasFunction(name)) throw std::invalid_argument("a call of " + name);
    if (returns.size() > 32) throw std::invalid_argument("recursion");
    const Function function = builder.module.source.parseFunction(name);
    auto &scope = builder.scopes.emplace_back();
    for (int index = 0; const Variable &parameter : function.parameters)
      scope[parameter.name] = arguments.at(index++);
    returns.push_back(builder.newLabel());
    lowerBlock(function.body);
    builder.placeLabel(returns.back());
    returns.pop_back();
    builder.scopes.pop_back();
  }
};

}  // namespace

Program lowerKernel(Module &module, const std::string &name) {
  return Lowering(module).lowerKernel(name);
}

}  // namespace ptx
