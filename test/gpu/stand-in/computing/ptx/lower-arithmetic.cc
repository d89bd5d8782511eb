/**
 * Lowers the instructions that compute within each lane. Modifiers become steps before and after
 * the operation, and so do the conversions of 16-bit floats, which are computed in float32.
 */
#include <cfenv>
#include <stdexcept>

#include "instruction.h"
#include "operations.h"

namespace ptx {
namespace {

using Rows = std::array<RowIndex, 4>;

bool isHalf(const std::string &type) { return type == "f16" || type == "bf16"; }
bool isFloat(const std::string &type) { return type[0] == 'f' || type.starts_with("bf"); }

template <int mode>
void setRounding(const Warp &, const Step &) {
  std::fesetround(mode);
}

class Computation {
 public:
  Computation(Builder &builder, Instruction &instruction)
      : builder(builder),
        operandCount(instruction.operands.size() - 1),
        rounding(instruction.takeAny({"rn", "rz", "rm", "rp"})),
        toInteger(instruction.takeAny({"rni", "rzi", "rmi", "rpi"})),
        flushes(instruction.take("ftz")),
        saturates(instruction.take("sat")),
        setsCarry(instruction.take("cc")) {
    instruction.takeAny({"approx", "full"});
    if (instruction.name.starts_with("m")) instruction.take("lo");
    if (instruction.name == "set" || instruction.name == "setp")
      logic = instruction.takeAny({"and", "or", "xor"});
    name = instruction.takeFullName();
  }

  /** Appends the steps for one value of each operand, and returns the row of the result. */
  RowIndex compute(std::string to, std::string from, Rows rows) {
    const std::string stored = to;
    if (saturates && !isFloat(from) && !isFloat(to))
      throw std::invalid_argument("saturation of integers");
    if (isHalf(to) && isDirected()) throw std::invalid_argument("this rounding of 16 bits");
    if (flushes && to == "f32" && !isDirected() && !saturates)
      if (const Operation operation = flushing(name)) return builder.emit(operation, rows);
    // The predicate that a comparison is combined with is no number.
    for (size_t index = 0; index < operandCount - !logic.empty(); index++) {
      if (isHalf(from)) rows[index] = builder.emit(conversion("f32", from), {rows[index]});
      if (flushes && from == "f32") rows[index] = apply("ftz", from, {rows[index]});
    }
    if (isHalf(from)) from = "f32";
    if (name.starts_with("set")) return compare(to, from, rows);
    if (isHalf(to)) to = "f32";
    if (isDirected()) builder.emit(directedRounding(), {});
    RowIndex result = name == "cvt" ? convert(to, from, rows[0]) : operate(to, rows);
    if (isDirected()) builder.emit(setRounding<FE_TONEAREST>, {});
    if (saturates && isFloat(to)) result = apply("sat", to, {result});
    if (flushes && stored == "f32") result = apply("ftz", to, {result});
    return isHalf(stored) ? builder.emit(conversion(stored, "f32"), {result}) : result;
  }

  /** The same for both halves of registers that hold two 16-bit floats. */
  std::array<RowIndex, 2> computeHalves(const std::string &to, const std::string &from, Rows rows) {
    const auto half = [](const std::string &type) { return type.substr(0, type.find('x')); };
    // A conversion makes the upper half of its first operand, and the lower of its second.
    Rows lower = rows, upper = rows;
    if (name == "cvt") lower[0] = rows[1];
    else
      for (size_t index = 0; index < operandCount - !logic.empty(); index++)
        upper[index] = apply("shr", "u32", {rows[index], builder.constant(16)});
    return {compute(half(to), half(from), lower), compute(half(to), half(from), upper)};
  }

 private:
  Builder &builder;
  const size_t operandCount;
  const std::string rounding, toInteger;
  const bool flushes, saturates, setsCarry;
  std::string name, logic;

  RowIndex apply(const std::string &operation, const std::string &type, Rows rows) {
    return builder.emit(arithmetic(operation, type), rows);
  }

  bool isDirected() const { return !rounding.empty() && rounding != "rn"; }

  Operation directedRounding() const {
    if (rounding == "rz") return setRounding<FE_TOWARDZERO>;
    return rounding == "rm" ? setRounding<FE_DOWNWARD> : setRounding<FE_UPWARD>;
  }

  RowIndex convert(const std::string &to, const std::string &from, RowIndex row) {
    if (!toInteger.empty()) row = apply(toInteger, from, {row});
    return builder.emit(conversion(to, from), {row});
  }

  /** `setp` gives a predicate. `set` gives 1.0 or an integer of ones for true. */
  RowIndex compare(const std::string &to, const std::string &from, Rows rows) {
    static const auto &ofUnsigned = *new std::map<std::string, std::string>{
        {".lo", ".lt"}, {".ls", ".le"}, {".hi", ".gt"}, {".hs", ".ge"}};
    std::string how = name.substr(name.find('.'));
    if (ofUnsigned.contains(how)) how = ofUnsigned.at(how);
    RowIndex result = apply("setp" + how, from, rows);
    if (!logic.empty()) result = apply(logic, "pred", {result, rows[2]});
    if (name.starts_with("setp")) return result;
    const uint64_t one = to == "f32" ? 0x3f800000 : to == "bf16" ? 0x3f80 : 0x3c00;
    const RowIndex yes = builder.constant(isFloat(to) ? one : UINT64_MAX);
    return apply("selp", to, {yes, builder.constant(0), result});
  }

  RowIndex operate(const std::string &type, Rows rows) {
    const std::string base = name.substr(0, name.find('.'));
    if (setsCarry || base == "addc" || base == "subc" || base == "madc")
      return addWithCarry(base, type, rows);
    if (name == "mad.wide") return apply("add", "u64", {apply("mul.wide", type, rows), rows[2]});
    return apply(name == "mad" && isFloat(type) ? "fma" : name, type, rows);
  }

  RowIndex addWithCarry(const std::string &base, const std::string &type, Rows rows) {
    if (base.starts_with("mad"))
      rows = {apply("mul" + name.substr(base.size()), type, rows), rows[2]};
    rows[2] = base.ends_with('c') ? builder.carry() : builder.constant(0);
    const std::string operation = base.starts_with("sub") ? "subc" : "addc";
    const RowIndex result = apply(operation, type, rows);
    if (setsCarry) builder.emit(arithmetic(operation + ".cc", type), rows, builder.carry());
    return result;
  }
};

/** Moves a temporary to its register, by redirecting the last step if that has computed it. */
void assign(Builder &builder, const Operand &target, RowIndex result) {
  Step &last = builder.program.steps.back();
  if (last.to == result) last.to = builder.destination(target);
  else builder.emit(arithmetic("mov", "b64"), {result}, builder.destination(target));
}

}  // namespace

void lowerArithmetic(Builder &builder, Instruction &instruction) {
  const std::string to = instruction.types.at(0), from = instruction.types.back();
  Rows rows{};
  for (size_t index = 1; index < instruction.operands.size(); index++)
    rows.at(index - 1) = builder.read(instruction.operands[index], from);
  const std::vector<Operand> targets = membersOf(instruction.operands.at(0));
  Computation computation(builder, instruction);
  if (!to.ends_with("x2") && !from.ends_with("x2")) {
    if (targets.size() > 1) throw std::invalid_argument("a second result");
    return assign(builder, targets[0], computation.compute(to, from, rows));
  }
  const auto [lower, upper] = computation.computeHalves(to, from, rows);
  if (targets.size() == 2) {
    assign(builder, targets[1], upper);
    assign(builder, targets[0], lower);
  } else {
    const RowIndex sixteen = builder.constant(16), both = builder.destination(targets[0]);
    builder.emit(arithmetic("bfi", "b32"), {upper, lower, sixteen, sixteen}, both);
  }
}

}  // namespace ptx
