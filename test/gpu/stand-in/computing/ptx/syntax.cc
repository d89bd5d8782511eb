#include "syntax.h"

#include <algorithm>

#include "../../machine.h"

namespace ptx {
namespace {

bool isInWord(char letter) {
  return isalnum(letter) || letter == '_' || letter == '$' || letter == '%' || letter == '.';
}

class Parser {
 public:
  explicit Parser(std::string_view text) : rest(text) { next(); }

  /** Reads a function up to its name, which it returns. */
  std::string readHead(Function &function) {
    while (token.starts_with('.')) next();
    readParameters(function);
    return std::string(next());
  }

  Function readFunction() {
    Function function;
    readHead(function);
    readParameters(function);
    // The other directives are hints for the assembler.
    for (std::string_view word; (word = next()) != "{";) {
      if (word != ".maxntid" && word != ".reqntid") continue;
      for (function.mostThreads = readSize(); accept(",");) function.mostThreads *= readSize();
    }
    function.body = readBlock();
    return function;
  }

  /** Reads a declaration such as `.reg .b32 %r<9>, x` or `.global .align 4 .b8 t[2] = {1, 2}`. */
  std::vector<Variable> readDeclaration(bool isParameter = false) {
    Variable common;
    while (token.starts_with('.')) {
      const std::string word(next().substr(1));
      if (word.ends_with("align")) common.alignment = readSize();
      else if (widthOf(word) > 0) common.type = word;
      else if (word == "v2" || word == "v4") unsupported("PTX's variables of vector type");
      else if (common.space.empty() && word != "visible" && word != "extern" && word != "weak")
        common.space = word;
    }
    std::vector<Variable> variables;
    do {
      Variable variable = common;
      variable.name = next();
      if (accept("<")) {
        for (size_t index = 0, count = readSize(); index < count; index++)
          variables.emplace_back(variable).name += std::to_string(index);
        expect(">");
        continue;
      }
      for (; accept("["); expect("]")) variable.length *= token == "]" ? 0 : readSize();
      if (accept("=")) {
        Operand values = readOperand();
        variable.initialValues = values.name.empty() ? values.members : std::vector{values};
      }
      variables.push_back(variable);
    } while (!isParameter && accept(","));
    return variables;
  }

 private:
  std::string_view rest, token;

  /** Returns the current token, and moves on. */
  std::string_view next() {
    rest.remove_prefix(std::min(rest.find_first_not_of(" \t\r\n"), rest.size()));
    size_t length = 0;
    // Two colons belong to a modifier, as in shared::cta. One ends a label.
    while (length < rest.size() && (isInWord(rest[length]) || rest.substr(length, 2) == "::"))
      length += rest[length] == ':' ? 2 : 1;
    const std::string_view current = token;
    token = rest.substr(0, std::max<size_t>(length, 1));
    rest.remove_prefix(token.size());
    return current;
  }

  bool accept(std::string_view wanted) { return token == wanted && (next(), true); }

  void expect(std::string_view wanted) {
    if (!accept(wanted))
      unsupported("the PTX at '" + std::string(token) + std::string(rest.substr(0, 60)) + "'");
  }

  size_t readSize() { return std::stoul(std::string(next())); }

  void readParameters(Function &function) {
    if (!accept("(")) return;
    for (; !accept(")"); accept(",")) function.parameters.push_back(readDeclaration(true)[0]);
  }

  std::string readName() { return accept("-") ? "-" + std::string(next()) : std::string(next()); }

  Operand readOperand() {
    Operand operand;
    if (token == "{" || token == "(") {
      const char *end = next() == "{" ? "}" : ")";
      for (; !accept(end); accept(",")) operand.members.push_back(readOperand());
      return operand;
    }
    const bool isAddress = accept("[");
    operand.isNegated = accept("!");
    operand.name = readName();
    if (accept("+") || token == "-") operand.offset = std::stol(readName(), nullptr, 0);
    if (isAddress) expect("]");
    return accept("|") ? Operand{.members = {operand, readOperand()}} : operand;
  }

  std::vector<Statement> readBlock() {
    std::vector<Statement> statements;
    while (!accept("}")) {
      if (accept(";")) continue;
      if (token == ".pragma") {
        while (next() != ";") continue;
      } else if (accept("{")) {
        statements.push_back({.kind = Statement::block, .body = readBlock()});
      } else if (token.starts_with('.')) {
        statements.push_back({.kind = Statement::declaration, .variables = readDeclaration()});
        expect(";");
      } else {
        statements.push_back(readLabelOrInstruction());
      }
    }
    return statements;
  }

  Statement readLabelOrInstruction() {
    Statement statement{Statement::instruction};
    if (accept("@")) statement.guard = readOperand();
    statement.text = next();
    if (accept(":")) return {.kind = Statement::label, .text = statement.text};
    if (token != ";") do statement.operands.push_back(readOperand()); while (accept(","));
    expect(";");
    return statement;
  }
};

/** Overwrites comments, and the directives that end with their line instead of a semicolon. */
void blankOutRemarks(std::string &text) {
  for (std::string_view remark :
       {"//", ".version ", ".target ", ".address_size ", ".loc ", ".loc\t", ".file ", ".file\t"})
    for (size_t at = 0; (at = text.find(remark, at)) != text.npos;)
      for (; at < text.size() && text[at] != '\n'; at++) text[at] = ' ';
}

size_t endOfBlock(std::string_view text, size_t at) {
  for (int depth = 0;; at++)
    if ((depth += (text.at(at) == '{') - (text[at] == '}')) == 0) return at + 1;
}

}  // namespace

int widthOf(std::string_view type) {
  static const auto &widths = *new std::map<std::string_view, int>{
      {"pred", 1}, {"b8", 8},   {"u8", 8},    {"s8", 8},     {"b16", 16},    {"u16", 16},
      {"s16", 16}, {"f16", 16}, {"bf16", 16}, {"f16x2", 32}, {"bf16x2", 32}, {"b32", 32},
      {"u32", 32}, {"s32", 32}, {"f32", 32},  {"b64", 64},   {"u64", 64},    {"s64", 64},
      {"f64", 64}};
  const auto found = widths.find(type);
  return found == widths.end() ? 0 : found->second;
}

size_t Variable::bytes() const { return length * widthOf(type) / 8; }

Source::Source(std::string given) : text(std::move(given)) {
  blankOutRemarks(text);
  const std::string_view all = text;
  for (size_t start = 0, end; (end = all.find_first_of(";{=", start)) != all.npos; start = end) {
    const std::string_view head = all.substr(start, end - start);
    const bool hasBody = all[end] == '{', isFunction = head.find('(') != head.npos;
    end = hasBody ? endOfBlock(all, end) : all.find(';', end) + 1;
    const std::string_view item = all.substr(start, end - start);
    if (Function ignored; hasBody) functions[Parser(item).readHead(ignored)] = item;
    else if (!isFunction)
      for (const Variable &each : Parser(item).readDeclaration()) variables[each.name] = each;
  }
}

Function Source::parseFunction(const std::string &name) const {
  return Parser(functions.at(name)).readFunction();
}

}  // namespace ptx
