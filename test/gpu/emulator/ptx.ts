/**
 * Runs PTX on the processor, thread after thread: each kernel becomes a function of JavaScript. It
 * knows the instructions of Lockstep's kernels as NVIDIA's PTX ISA describes them, and refuses all
 * others: also those that flush denormals, approximate or fuse.
 */
import { loadKoffi } from '@lockstep/shared';

/** Runs one thread. `call`: the bytes of the kernel's argument. */
export type Kernel = (call: DataView, block: number, thread: number, threads: number) => void;

/** No window begins at address 0: a process has nothing below its program, and that is longer. */
const windowBytes = 2 ** 24;
const windows = new Map<number, DataView>();

/** The memory around an address of this process. Only what is read or written has to exist. */
function windowAt(address: number): DataView {
  const index = Math.floor(address / windowBytes);
  if (!windows.has(index))
    windows.set(index, new DataView(loadKoffi()!.view(BigInt(index * windowBytes), windowBytes)));
  return windows.get(index)!;
}

const word = new DataView(new ArrayBuffer(8));
/**
 * What the generated code calls. Integers of 64 bits are addresses, which a float64 holds exactly.
 */
const helpers = {
  windowAt,
  fround: Math.fround,
  bitsOf: (value: number): number => (word.setFloat32(0, value), word.getInt32(0)),
  floatOf: (bits: number): number => (word.setInt32(0, bits), word.getFloat32(0)),
  doubleOf: (low: number, high: number): number => (
    word.setInt32(4, low),
    word.setInt32(0, high),
    word.getFloat64(0)
  ),
  highOf: (value: number): number => (word.setFloat64(0, value), word.getInt32(0)),
  high: (a: number, b: number): number => Number((BigInt(a >>> 0) * BigInt(b >>> 0)) >> 32n) | 0,
  /** min and max of floats return the other operand for a NaN. */
  pick: (choose: (a: number, b: number) => number, a: number, b: number): number =>
    Number.isNaN(a) ? b : Number.isNaN(b) ? a : choose(a, b),
};

const specials: Readonly<Record<string, string>> = {
  '%ctaid.x': 'block',
  '%tid.x': 'thread',
  '%ntid.x': 'threads',
};

function operand(text: string): string {
  if (text in specials) return specials[text]!;
  if (text.startsWith('%')) return text.slice(1);
  if (!/^0[fd]/.test(text)) return `(${Number(text)})`;
  const bytes = Buffer.from(text.slice(2), 'hex');
  const value = bytes.length === 4 ? bytes.readFloatBE() : bytes.readDoubleBE();
  return `(${Object.is(value, -0) ? '-0' : value})`;
}

const unsigned = (a: string): string => `(${a} >>> 0)`;
const signs: Readonly<Record<string, string>> = {
  add: '+',
  sub: '-',
  mul: '*',
  div: '/',
  and: '&',
  or: '|',
  xor: '^',
};
const comparisons: Readonly<Record<string, string>> = {
  eq: '===',
  ne: '!==',
  neu: '!==',
  lt: '<',
  le: '<=',
  gt: '>',
  ge: '>=',
};

/** The value of an instruction that writes one register. */
function valueOf(
  name: string,
  target: string,
  [a, b, c, d]: readonly [string, string, string, string],
): string {
  const [operation, ...modifiers] = name.split('.') as [string, ...string[]];
  const type = modifiers.at(-1);
  const typed = (value: string): string => (type === 'u32' ? unsigned(value) : value);
  if (/^(add|sub|mul|div)\.rn\.f32$/.test(name)) return `fround(${a} ${signs[operation]} ${b})`;
  if (/^((add|sub|mul|div)\.rn\.f64|(add|sub)\.s64)$/.test(name))
    return `${a} ${signs[operation]} ${b}`;
  if (/^((add|sub)\.s32|(and|or|xor)\.b32)$/.test(name))
    return `(${a} ${signs[operation]} ${b}) | 0`;
  if (/^(min|max)\.[su]32$/.test(name)) return `Math.${operation}(${typed(a)}, ${typed(b)}) | 0`;
  if (/^(min|max)\.f32$/.test(name)) return `pick(Math.${operation}, ${a}, ${b})`;
  if (
    /^setp\.((eq|ne|lt|le|gt|ge)\.[su](32|64)|(eq|neu|lt|le|gt|ge)\.f(32|64)|eq\.b32)$/.test(name)
  )
    return `${typed(a)} ${comparisons[modifiers[0]!]} ${typed(b)}`;
  if (
    /^(mov\.(f32|f64|u32|u64|pred)|cvta\.to\.global\.u64|cvt\.f64\.f32|cvt\.rn\.f64\.s32)$/.test(
      name,
    )
  )
    return a;
  const isFloat = (register: string): boolean => /^f\d/.test(register);
  const others: Readonly<Record<string, string>> = {
    'mov.b32':
      isFloat(target) === isFloat(a) ? a : isFloat(target) ? `floatOf(${a})` : `bitsOf(${a})`,
    'sqrt.rn.f32': `fround(Math.sqrt(${a}))`,
    'neg.f32': `-${a}`,
    'sqrt.rn.f64': `Math.sqrt(${a})`,
    'neg.f64': `-${a}`,
    'abs.f32': `Math.abs(${a})`,
    'max.f32': `Math.max(${a}, ${b})`,
    'abs.f64': `Math.abs(${a})`,
    'cvt.rzi.s32.f64': `${a} | 0`,
    'setp.ltu.f64': `!(${a} >= ${b})`,
    'selp.f64': `${c} ? ${a} : ${b}`,
    'neg.s32': `-${a} | 0`,
    'setp.nan.f32': `Number.isNaN(${a}) || Number.isNaN(${b})`,
    'selp.b32': `${c} ? ${a} : ${b}`,
    'selp.f32': `${c} ? ${a} : ${b}`,
    'mul.lo.s32': `Math.imul(${a}, ${b})`,
    'mad.lo.s32': `(Math.imul(${a}, ${b}) + ${c}) | 0`,
    'mul.hi.u32': `high(${a}, ${b})`,
    'mul.wide.u32': `${unsigned(a)} * ${unsigned(b)}`,
    'div.u32': `(${unsigned(a)} / ${unsigned(b)}) | 0`,
    'shl.b32': `${a} << ${b}`,
    'shl.b64': `${a} * 2 ** ${b}`,
    'shr.u32': `(${a} >>> ${b}) | 0`,
    'bfe.u32': `(${a} >>> ${b}) & (2 ** ${c} - 1)`,
    'bfi.b32': `(${b} & ~((2 ** ${d} - 1) << ${c})) | ((${a} & (2 ** ${d} - 1)) << ${c})`,
    'cvt.u64.u32': unsigned(a),
    'cvt.rn.f32.f64': `fround(${a})`,
    'cvt.rn.f32.s32': `fround(${a})`,
    'cvt.rn.f32.u32': `fround(${unsigned(a)})`,
  };
  if (!(name in others)) throw new Error(`The emulator does not know the instruction ${name}.`);
  return others[name]!;
}

const accessors: Readonly<Record<string, string>> = {
  f32: 'Float32',
  f64: 'Float64',
  u32: 'Int32',
  u64: 'BigUint64',
};

/**
 * Loads and stores, of one register or several. A GPU refuses addresses that are no multiple of
 * their size.
 */
function accessOf(name: string, operands: string): string {
  const [operation, space, ...modifiers] = name.split('.');
  const type = modifiers.at(-1)!;
  const [, base, offset = '0'] = /\[([^\]+]+)(?:\+(-?\d+))?\]/.exec(operands)!;
  const registers = operands
    .replace(/\[.*\]/, '')
    .match(/%?\w+/g)!
    .map(operand);
  const bytes = Number(type.slice(1)) / 8;
  const isArgument = space === 'param';
  const place = isArgument
    ? `memory = call; at = ${offset};`
    : `at = ${operand(base!)} + ${offset}; memory = windowAt(at); at %= ${windowBytes};`;
  const accesses = registers.map((register, index) => {
    const where = `${accessors[type]}(at + ${index * bytes}`;
    return operation === 'ld'
      ? `${register} = Number(memory.get${where}, true));`
      : `memory.set${where}, ${register}, true);`;
  });
  return `${place} if (at % ${bytes * registers.length} !== 0) throw new Error('misaligned address'); ${accesses.join(' ')}`;
}

function statementOf(line: string, labels: readonly string[]): string {
  if (line.endsWith(':')) return `case ${labels.indexOf(line.slice(0, -1)) + 1}:`;
  const [, negated, guard, name, operands = ''] = /^(?:@(!?)%(p\d+) )?([\w.]+) ?(.*);$/.exec(line)!;
  const guarded = (statement: string): string =>
    guard === undefined ? statement : `if (${negated}${guard}) { ${statement} }`;
  if (name === 'ret') return guarded('return;');
  if (name!.startsWith('bra')) return guarded(`label = ${labels.indexOf(operands) + 1}; continue;`);
  if (/^(ld|st)\./.test(name!)) return guarded(accessOf(name!, operands));
  if (name === 'mov.b64') {
    // A float64 from its two words, or its high word.
    const [first, second, third] = operands.match(/%\w+/g)!.map(operand);
    return guarded(
      first === 'temp'
        ? `${second} = highOf(${third});`
        : `${first} = doubleOf(${second}, ${third});`,
    );
  }
  const [target, ...sources] = operands.split(', ').map(operand);
  return guarded(
    `${target} = ${valueOf(name!, target!, sources as [string, string, string, string])};`,
  );
}

/** The kernels of a module, by name. Throws for an instruction that it does not know. */
export function compilePtx(ptx: string): ReadonlyMap<string, Kernel> {
  const entries = [...ptx.matchAll(/\.entry (\w+)\([^{]*\{\n([^]*?\nret;)\n\}/g)].map(
    ([, name, body]) => {
      const lines = body!.split('\n').filter((line) => !/^[.{}]/.test(line));
      const labels = lines.filter((line) => line.endsWith(':')).map((line) => line.slice(0, -1));
      const registers = new Set(lines.join().match(/(?<=%)[a-z]+\d+/g));
      const statements = lines.map((line) => statementOf(line, labels)).join('\n');
      const source = `return (call, block, thread, threads) => {
      let label = 0, at, memory, ${[...registers].join()};
      for (;;) switch (label) { case 0: ${statements} }
    }`;
      return [
        name!,
        // oxlint-disable-next-line no-implied-eval, no-new-func -- an interpreter would take minutes for what this does in seconds.
        new Function(...Object.keys(helpers), source)(...Object.values(helpers)) as Kernel,
      ] as const;
    },
  );
  return new Map(entries);
}
