/** Builds a program: gives the names of PTX their rows and addresses, and appends steps. */
#pragma once

#include <deque>
#include <optional>
#include <unordered_map>

#include "module.h"

namespace ptx {

/** A variable in memory lies at `offset` from the address in `row`. A register has a row. */
struct Symbol {
  enum { inRegister, inMemory, label } kind;
  /** A register gets its row at its first use, since compilers declare many that they drop. */
  std::optional<RowIndex> row;
  /** The address of a variable, the width of a register in bits, or the number of a label. */
  int64_t offset = 0;
};

class Builder {
 public:
  explicit Builder(Module &module) : module(module) {}

  Module &module;
  Program program;
  /** The names that are visible, the innermost last. */
  std::deque<std::unordered_map<std::string, Symbol>> scopes{1};

  void declare(const Variable &variable);
  void declareKernelParameter(const Variable &variable);
  Symbol &lookUp(const std::string &name);

  /** The row with the value of an operand. `type` says how a number is to be read. */
  RowIndex read(const Operand &operand, std::string_view type = "u64");
  /** The row of a register that is written. */
  RowIndex destination(const Operand &operand);
  Step::Access access(const Operand &address, Space space);
  RowIndex constant(uint64_t value);
  /** A row that is valid until `releaseTemporaries`. */
  RowIndex temporary();
  void releaseTemporaries() { usedTemporaries = 0; }
  /** The row of the carry flag. */
  RowIndex carry() { return destination({"%carry"}); }

  /** Appends a step that computes `to`, or a temporary, and returns that row. Throws for null. */
  RowIndex emit(Operation operation, std::array<RowIndex, 4> from, std::optional<RowIndex> to = {});

  uint32_t newLabel();
  void placeLabel(uint32_t label) { labelSteps[label] = program.steps.size(); }
  void jump(uint32_t label, Step::Kind kind = Step::jump, RowIndex predicate = 0);
  /** Replaces the labels of jumps by their steps. */
  Program finish();

 private:
  std::map<std::array<uint64_t, warpSize>, RowIndex> constants;
  std::vector<RowIndex> temporaries;
  size_t usedTemporaries = 0;
  std::vector<uint32_t> labelSteps;

  RowIndex constant(const Row &values);
  std::optional<RowIndex> specialRegister(const std::string &name);
};

}  // namespace ptx
