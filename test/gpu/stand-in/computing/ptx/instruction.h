/** An instruction whose modifiers are taken one by one, so that none is ignored by mistake. */
#pragma once

#include <algorithm>
#include <sstream>

#include "builder.h"

namespace ptx {

struct Instruction {
  std::string name;
  /** A conversion has two: that of its result, and that of its operand. */
  std::vector<std::string> types;
  /** The modifiers that have not been taken yet. */
  std::vector<std::string> modifiers;
  const std::vector<Operand> &operands;

  explicit Instruction(const Statement &statement) : operands(statement.operands) {
    std::istringstream words(statement.text);
    std::getline(words, name, '.');
    for (std::string word; std::getline(words, word, '.');)
      (widthOf(word) > 0 ? types : modifiers).push_back(word);
  }

  /** Takes all of these modifiers, and returns the last one that was there, or an empty string. */
  std::string takeAny(std::initializer_list<const char *> wanted) {
    std::string found;
    for (const char *each : wanted)
      if (std::erase(modifiers, each) > 0) found = each;
    return found;
  }

  bool take(const char *modifier) { return !takeAny({modifier}).empty(); }

  /** Takes the remaining modifiers, and returns them behind the name: `shfl.down`. */
  std::string takeFullName() {
    std::string full = name;
    for (const std::string &modifier : std::exchange(modifiers, {})) full += "." + modifier;
    return full;
  }
};

/** The members of a list, or the one operand that is no list. */
inline std::vector<Operand> membersOf(const Operand &operand) {
  return operand.name.empty() ? operand.members : std::vector{operand};
}

/** Appends the steps of an instruction that computes within each lane (lower-arithmetic.cc). */
void lowerArithmetic(Builder &builder, Instruction &instruction);

/** Turns a kernel into a program, with the functions that it calls inlined (lower.cc). */
Program lowerKernel(Module &module, const std::string &name);

}  // namespace ptx
