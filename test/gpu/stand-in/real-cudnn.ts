/**
 * Puts the questions that TensorFlow asked the stand-in's cuDNN to the real one. Since 9.8, it
 * proposes engines and builds their plans for a described GPU, without a driver. Nothing is executed.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { loadLibrary } from '../../../packages/tensorflow/src/native/binding/load-library.ts';
import { cudaFiles } from '../../../packages/tensorflow/src/native/store/cuda-files.ts';
import { storeDirectory } from '../../../packages/tensorflow/src/native/store/store-directory.ts';
import { type Card, serializeCard } from './cards.ts';

/** The numbers of cudnn_graph.h. */
const kinds = { engine: 2, configuration: 3, plan: 5, device: 38 };
const types = { int64: 3, note: 11, descriptor: 15, char: 24 };
const names = {
  proposals: 202,
  heuristicsDevice: 204,
  engine: 300,
  planConfiguration: 401,
  workspaceBytes: 402,
  planDevice: 407,
  notes: 1303,
  deviceJson: 2702,
};
const notes = { tensorCores: 0, downConvertsInputs: 1, nondeterministic: 4 };
const maximumProposals = 200;

type Attribute<Values> = readonly [name: number, type: number, values: Values, count: number];

/** A descriptor as counting.cc records it. */
interface Recorded {
  readonly kind: number;
  readonly attributes: readonly Attribute<number[] | Recorded[]>[];
}

export interface Engine {
  readonly workspaceMebibytes: number;
  readonly usesTensorCores: boolean;
  /** Whether cuDNN would have preferred an engine that is not deterministic. */
  readonly replacesNondeterministic: boolean;
}

let loaded: ReturnType<typeof loadCudnn> | undefined;

/**
 * Returns the engine of each distinct convolution in a machine's `convolutionsFile`. As in TensorFlow,
 * that is the first proposal that is deterministic, keeps the type of its inputs, and has a plan.
 * Throws if there is none.
 */
export function chooseEngines(convolutionsFile: string, card: Card): Engine[] {
  const { create, build, read } = (loaded ??= loadCudnn());
  const link = (name: number, ...children: bigint[]): Attribute<ArrayBufferView> => [
    name,
    types.descriptor,
    BigInt64Array.from(children),
    children.length,
  ];
  const readChildren = (parent: bigint, name: number, kind: number, room: number): bigint[] => [
    ...read(
      parent,
      name,
      types.descriptor,
      BigInt64Array.from({ length: room }, () => create(kind)),
    ),
  ];
  const replay = (
    { kind, attributes }: Recorded,
    ...more: Attribute<ArrayBufferView>[]
  ): bigint => {
    const own = attributes.map(([name, type, values, count]): Attribute<ArrayBufferView> =>
      type === types.descriptor
        ? link(name, ...(values as Recorded[]).map((child) => replay(child)))
        : [name, type, Uint8Array.from(values as number[]), count],
    );
    return (
      build(kind, [...own, ...more]) ?? assert.fail(`cuDNN refuses a descriptor of kind ${kind}`)
    );
  };
  const json = Buffer.from(serializeCard(card));
  const device =
    build(kinds.device, [[names.deviceJson, types.char, json, json.length]]) ??
    assert.fail(`cuDNN refuses the description of the ${card.name}`);

  const questions = new Set(readFileSync(convolutionsFile, 'utf8').trim().split('\n'));
  return [...questions].map((question) => {
    const heuristics = replay(
      JSON.parse(question) as Recorded,
      link(names.heuristicsDevice, device),
    );
    let replacesNondeterministic = false;
    for (const proposal of readChildren(
      heuristics,
      names.proposals,
      kinds.configuration,
      maximumProposals,
    )) {
      const [engine] = readChildren(proposal, names.engine, kinds.engine, 1);
      const found = read(engine!, names.notes, types.note, new Int32Array(16));
      if (found.includes(notes.downConvertsInputs)) continue;
      if (found.includes(notes.nondeterministic)) {
        replacesNondeterministic = true;
        continue;
      }
      const plan = build(kinds.plan, [
        link(names.planConfiguration, proposal),
        link(names.planDevice, device),
      ]);
      if (plan === undefined) continue;
      const [bytes] = read(plan, names.workspaceBytes, types.int64, new BigInt64Array(1));
      return {
        workspaceMebibytes: Number(bytes) / 2 ** 20,
        usesTensorCores: found.includes(notes.tensorCores),
        replacesNondeterministic,
      };
    }
    return assert.fail(`The ${card.name} has no deterministic engine for ${question}`);
  });
}

/** Loads cuDNN's graph API. Its descriptors are left to the end of the process. */
function loadCudnn() {
  const files = cudaFiles(join(storeDirectory(), 'cuda')).filter((file) =>
    /^lib(nvrtc|cublasLt|cudnn)/.test(basename(file)),
  );
  loadStubDriver(files);
  for (const file of files) loadLibrary(file);
  const cudnn = loadLibrary('libcudnn.so.9');
  const createDescriptor = cudnn.func('int cudnnBackendCreateDescriptor(int, void *)');
  const set = cudnn.func('int cudnnBackendSetAttribute(int64_t, int, int, int64_t, void *)');
  const get = cudnn.func(
    'int cudnnBackendGetAttribute(int64_t, int, int, int64_t, void *, void *)',
  );
  const finalize = cudnn.func('int cudnnBackendFinalize(int64_t)');
  const create = (kind: number): bigint => {
    const made = new BigInt64Array(1);
    assert.equal(createDescriptor(kind, made), 0);
    return made[0]!;
  };
  /** Undefined if cuDNN does not support what the attributes describe. */
  const build = (
    kind: number,
    attributes: readonly Attribute<ArrayBufferView>[],
  ): bigint | undefined => {
    const descriptor = create(kind);
    for (const [name, type, values, count] of attributes)
      assert.equal(set(descriptor, name, type, count, values), 0, `attribute ${name}`);
    return finalize(descriptor) === 0 ? descriptor : undefined;
  };
  const read = <Values extends Int32Array | BigInt64Array>(
    descriptor: bigint,
    name: number,
    type: number,
    room: Values,
  ): Values => {
    const count = new BigInt64Array(1);
    assert.equal(get(descriptor, name, type, room.length, count, room), 0, `attribute ${name}`);
    return room.subarray(0, Number(count[0])) as Values;
  };
  return { create, build, read };
}

/** Parts of cuDNN are linked to the driver. Each function of this one gives CUDA_ERROR_STUB_LIBRARY. */
function loadStubDriver(libraries: readonly string[]): void {
  const limits = { timeout: 120_000, maxBuffer: 2 ** 26, encoding: 'utf8' } as const;
  const symbols = execFileSync('nm', ['--dynamic', '--undefined-only', ...libraries], limits);
  const input = [...new Set(symbols.match(/(?<= )cu[A-Z]\w+/g))]
    .map((name) => `int ${name}() { return 34; }`)
    .join('\n');
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-driver-'));
  try {
    const file = join(directory, 'libcuda.so.1');
    const flags = ['-shared', '-fPIC', '-Wl,-soname,libcuda.so.1', '-o', file, '-x', 'c', '-'];
    execFileSync('cc', flags, { ...limits, input });
    loadLibrary(file);
  } finally {
    rmSync(directory, { recursive: true });
  }
}
