/**
 * Preloaded into a worker on a timed stand-in: tells it what each function of TensorFlow is
 * predicted to take (`roofline.ts`). It listens where the worker calls TensorFlow's C interface, so
 * the worker is the program that users run.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isMainThread } from 'node:worker_threads';
import type { LibraryHandle } from 'koffi';
import protobuf from 'protobufjs';
import { loadKoffi } from '@lockstep/shared';
import { type CApi, openCApi } from '../packages/tensorflow/src/native/binding/c-api.ts';
import { inferTypes } from '../packages/tensorflow/src/native/binding/graphs.ts';
import { type Kernel, kernelsOfHlo, kernelsOfNodes } from './roofline.ts';

/** As much of TensorFlow's GraphDef as the model needs. */
const graphDef = protobuf
  .parse(
    `syntax = "proto3";
    message GraphDef { repeated NodeDef node = 1; }
    message NodeDef { string name = 1; string op = 2; repeated string input = 3; map<string, AttrValue> attr = 5; }
    message AttrValue { int32 type = 6; }`,
  )
  .root.lookupType('GraphDef');

interface Node {
  readonly name: string;
  readonly op: string;
  readonly input: string[];
  readonly attr: Record<string, { readonly type: number }>;
}

interface TimedFunction {
  kernels: readonly Kernel[];
  /** Whether XLA compiles it: then its kernels are known once it has run. */
  isCompiled: boolean;
  endsNs: Float64Array;
  launches: number;
}

const functions = new Map<string, TimedFunction>();

function endsOf(kernels: readonly Kernel[]): Float64Array {
  let endNs = 0;
  return Float64Array.from([0, ...kernels.map(({ seconds }) => (endNs += 1e9 * seconds))]);
}

function predict(api: CApi, bytes: Uint8Array): TimedFunction {
  const { node: nodes } = graphDef.decode(bytes) as unknown as { node: Node[] };
  const sources = nodes.flatMap(({ name, op, input }) => (op === 'NoOp' ? [] : [name, ...input]));
  const names = [...new Set(sources.filter((source) => !source.startsWith('^')))];
  const types = inferTypes(api, bytes, names.join());
  const shapes = new Map(names.map((name, index) => [name, types[index]!.shape ?? []]));
  const kernels = kernelsOfNodes(
    nodes,
    (source) => shapes.get(source)!.map(Math.abs),
    ({ attr }) => ['SrcT', 'DstT'].map((key) => (attr[key] ?? attr['T'])?.type),
  );
  const isCompiled = nodes.some(({ attr }) => '_XlaCompile' in attr);
  return { kernels, isCompiled, endsNs: endsOf(kernels), launches: 0 };
}

/** The kernels of the one module that XLA has compiled, from the folder of `--xla_dump_to`. */
function compiledKernels(): Kernel[] {
  const dump = /--xla_dump_to=(\S+)/.exec(process.env['XLA_FLAGS']!)![1]!;
  const modules = readdirSync(dump).filter((name) => name.endsWith('gpu_after_optimizations.txt'));
  if (modules.length !== 1)
    throw new Error(`XLA has compiled a shard in ${modules.length} pieces, and not in one.`);
  return kernelsOfHlo(readFileSync(join(dump, modules[0]!), 'utf8'));
}

type CFunction = (...parameters: unknown[]) => unknown;

/** Returns, by name, what takes the place of some functions of TensorFlow's library. */
function listeners(path: string): Record<string, (call: CFunction) => CFunction> {
  const driver = load('libcuda.so.1');
  const begin = driver.func('void cuStandInBeginFunction(double *, int, int)');
  const end = driver.func('int cuStandInEndFunction()');
  const byOp = new Map<unknown, TimedFunction | undefined>();
  let bytes: Uint8Array;
  let api: CApi | undefined;
  return {
    TF_NewBufferFromString: (call) => (given, length) =>
      call((bytes = given as Uint8Array), length),
    TF_GraphToFunction:
      (call) =>
      (...given) => {
        functions.set(given[1] as string, predict((api ??= openCApi([path])), bytes));
        return call(...given);
      },
    TFE_NewOp: (call) => (context, name, status) => {
      const op = call(context, name, status);
      byOp.set(op, functions.get(name as string));
      return op;
    },
    TFE_Execute: (call) => (op, results, count, status) => {
      const timed = byOp.get(op);
      byOp.delete(op);
      if (timed === undefined) return call(op, results, count, status);
      begin(timed.endsNs, timed.kernels.length, timed.launches);
      call(op, results, count, status);
      timed.launches = end() as number;
      if (!timed.isCompiled) return undefined;
      const kernels = compiledKernels();
      return void Object.assign(timed, { kernels, isCompiled: false, endsNs: endsOf(kernels) });
    },
  };
}

const koffi = loadKoffi()!;
const { load } = koffi;

function listenedTo(path: string, library: LibraryHandle): LibraryHandle {
  const wrappers = listeners(path);
  const func = (...given: [string]): CFunction => {
    const call = library.func(...given) as CFunction;
    return wrappers[/TFE?_\w+/.exec(given[0])?.[0] ?? '']?.(call) ?? call;
  };
  return { func, symbol: library.symbol.bind(library) } as unknown as LibraryHandle;
}

if (isMainThread)
  Object.assign(koffi, {
    load(...given: Parameters<typeof load>): LibraryHandle {
      const [path] = given;
      return path?.includes('libtensorflow') ? listenedTo(path, load(...given)) : load(...given);
    },
  });
