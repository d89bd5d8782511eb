/** Parses PTX, the text form of NVIDIA's virtual instruction set. */
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace ptx {

/** A register, a variable or a number; an address, `[name+offset]`; or a list of operands. */
struct Operand {
  std::string name;
  int64_t offset = 0;
  /** A predicate with `!`. */
  bool isNegated = false;
  /** The members of `{a, b}`, `(a, b)` or `a|b`. Such a list has no name. */
  std::vector<Operand> members;
};

struct Variable {
  /** The state space without its dot: reg, param, local, shared, global or const. */
  std::string space;
  std::string name, type;
  /** The number of elements. It is 0 for shared memory whose size the launch gives. */
  size_t length = 1;
  size_t alignment = 1;
  std::vector<Operand> initialValues;

  size_t bytes() const;
};

struct Statement {
  enum { block, label, declaration, instruction } kind;
  std::vector<Statement> body;
  std::vector<Variable> variables;
  /** A label's name, or an instruction with its modifiers, such as `ld.global.f32`. */
  std::string text;
  /** The predicate after `@`. Without one its name is empty. */
  Operand guard;
  std::vector<Operand> operands;
};

struct Function {
  /** The result, if there is one, and then the parameters. */
  std::vector<Variable> parameters;
  std::vector<Statement> body;
  size_t mostThreads = SIZE_MAX;
};

/** A module of TensorFlow has megabytes of kernels, so each is parsed only when it is needed. */
class Source {
 public:
  explicit Source(std::string text);
  Source(const Source &) = delete;
  bool hasFunction(const std::string &name) const { return functions.contains(name); }
  Function parseFunction(const std::string &name) const;

  std::map<std::string, Variable> variables;

 private:
  std::string text;
  std::map<std::string, std::string_view> functions;
};

/** The number of bits of a type such as `u32` or `f16x2`, or 0 if the word is no type. */
int widthOf(std::string_view type);

}  // namespace ptx
