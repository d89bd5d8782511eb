/**
 * Writes the instructions of one kernel in PTX, NVIDIA's portable assembly. Each result gets a register
 * of its own, and the driver allocates the real ones.
 */

/** A register, or an integer. */
export type Operand = string | number;

/** The prefixes of registers with 32 bits, with 64 bits, and of predicates. */
type RegisterKind = 'r' | 'd' | 'p';

export type Writer = ReturnType<typeof createWriter>;

export function createWriter() {
  const lines: string[] = [];
  const counts = { r: 0, d: 0, p: 0, label: 0 };
  /** The registers of `shared` instructions, by their text. */
  let known = new Map<string, string>();
  const register = (kind: RegisterKind = 'r'): string => `%${kind}${counts[kind]++}`;

  /** `predicate`: the instruction is executed only where that holds. */
  function line(text: string, predicate?: string): void {
    lines.push(predicate === undefined ? `${text};` : `@${predicate} ${text};`);
  }
  function compute(kind: RegisterKind, name: string, ...operands: readonly Operand[]): string {
    const result = register(kind);
    line(`${name} ${result}, ${operands.join(', ')}`);
    return result;
  }
  return {
    register,
    line,
    compute,
    /** As `compute`, for operands that never change. Equal instructions are written once. */
    shared(kind: RegisterKind, name: string, ...operands: readonly Operand[]): string {
      const text = `${name} ${operands.join()}`;
      if (!known.has(text)) known.set(text, compute(kind, name, ...operands));
      return known.get(text)!;
    },
    /** Writes a loop of one iteration or more. `body` gets the register that counts them. */
    loop(count: number, body: (counter: string) => void): void {
      const [counter, label] = [compute('r', 'mov.b32', 0), `L${counts.label++}`];
      lines.push(`${label}:`, '.pragma "nounroll";');
      body(counter);
      line(`add.s32 ${counter}, ${counter}, 1`);
      line(`bra ${label}`, compute('p', 'setp.lt.u32', counter, count));
    },
    /** Writes instructions that are skipped unless a predicate holds. */
    when(predicate: string, body: () => void): void {
      const [outer, label] = [known, `L${counts.label++}`];
      known = new Map(outer);
      line(`bra ${label}`, `!${predicate}`);
      body();
      lines.push(`${label}:`);
      known = outer;
    },
    /** The declarations of the registers, and all instructions. */
    finish: (): string[] => [
      `.reg .b32 %r<${counts.r + 1}>;`,
      `.reg .b64 %d<${counts.d + 1}>;`,
      `.reg .pred %p<${counts.p + 1}>;`,
      ...lines,
      'ret;',
    ],
  };
}
