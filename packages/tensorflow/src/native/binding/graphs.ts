/**
 * Runs graphs, in two ways. A session takes its inputs from the host and returns its outputs there.
 * A function of the eager context, which is what `tf.function` makes in Python, is run like any
 * operation, by its name: so its inputs and outputs stay on the GPU.
 *
 * Lists of names have commas between them, and a name is `node` or `node:output`. What fails throws
 * TensorFlow's error.
 */
import { loadKoffi } from '@lockstep/shared';
import type { CApi, Pointer } from './c-api.ts';
import type { PreparedOp } from './operations.ts';
import type { Runtime } from './runtime.ts';
import { type Description, handleOf, type Tensors } from './tensors.ts';

export interface Sessions {
  /** Loads a SavedModel, and returns its id. `config`: an encoded ConfigProto for the session. */
  readonly loadSavedModel: (directory: string, tags: string, config?: Uint8Array) => number;
  /** Loads a GraphDef likewise, without a file. Its id is used like that of a SavedModel. */
  readonly loadGraphDef: (graphDef: Uint8Array, config: Uint8Array) => number;
  readonly runSavedModel: (
    id: number,
    inputIds: readonly number[],
    inputNames: string,
    outputNames: string,
  ) => Description[];
  /** Runs it likewise. Returns an encoded RunMetadata, with the graph as TensorFlow runs it. */
  readonly inspectSavedModel: (...run: Parameters<Sessions['runSavedModel']>) => Uint8Array;
  /** Makes a run ready that takes and returns TensorFlow's own handles. */
  readonly prepareRun: (
    id: number,
    inputs: readonly Pointer[],
    inputNames: string,
    outputNames: string,
  ) => PreparedOp;
  readonly deleteSavedModel: (id: number) => void;
  readonly getNumOfSavedModels: () => number;
}

/** An array of TF_Output: each is an operation, and the index of one of its outputs. */
interface Ports {
  readonly array: BigUint64Array;
  readonly count: number;
}

interface SavedModel {
  readonly session: Pointer;
  readonly graph: Pointer;
  /** By their lists of names, which are the same at every step. */
  readonly ports: Map<string, Ports>;
}

/** The TF_Buffers with a run's RunOptions, and for its RunMetadata. */
interface RunBuffers {
  readonly options?: Pointer | null;
  readonly metadata?: Pointer | null;
}

/** An encoded RunOptions whose field 5, `output_partition_graphs`, is true. */
const withGraphs = Uint8Array.of(5 << 3, 1);

/** Returns the bytes that `fill` has TensorFlow put into a TF_Buffer. */
function filledBuffer({ c, copy }: CApi, fill: (buffer: Pointer) => void): Uint8Array {
  const buffer = c.TF_NewBuffer();
  try {
    fill(buffer);
    // The struct begins with the address and the length of its bytes.
    const head = new BigUint64Array(2);
    copy(head, buffer, head.byteLength);
    const bytes = new Uint8Array(Number(head[1]));
    if (bytes.length > 0) copy(bytes, head[0]!, bytes.length);
    return bytes;
  } finally {
    c.TF_DeleteBuffer(buffer);
  }
}

export function createSessions(runtime: Runtime, tensors: Tensors): Sessions {
  const { c, status, checked } = runtime;
  const models = new Map<number, SavedModel>();
  let lastId = -1;

  const modelOf = (id: number): SavedModel => {
    const model = models.get(id);
    if (model === undefined) throw new Error(`SavedModel ID not found (savedmodel_id: ${id})`);
    return model;
  };

  function run(
    [id, inputIds, ...names]: Parameters<Sessions['runSavedModel']>,
    buffers?: RunBuffers,
  ): Description[] {
    const inputs = inputIds.map(tensors.get);
    const handles = inputs.map(({ handle }) => handle);
    const call = prepareRun(runtime, modelOf(id), handles, names, buffers);
    try {
      return call.run().map((handle) => tensors.adopt(handle, inputs));
    } finally {
      call.close();
    }
  }

  function add(model: SavedModel): number {
    models.set((lastId += 1), model);
    return lastId;
  }

  return {
    loadSavedModel: (...call) => add(loadSession(runtime, ...call)),

    loadGraphDef: (...call) => add(createSession(runtime, ...call)),

    prepareRun: (id, inputs, ...names) => prepareRun(runtime, modelOf(id), inputs, names),

    runSavedModel: (...call) => run(call),

    inspectSavedModel: (...call) =>
      filledBuffer(runtime, (metadata) => {
        const options = c.TF_NewBufferFromString(withGraphs, withGraphs.length);
        try {
          for (const { id } of run(call, { options, metadata })) tensors.remove(id);
        } finally {
          c.TF_DeleteBuffer(options);
        }
      }),

    deleteSavedModel(id) {
      const { session, graph } = modelOf(id);
      models.delete(id);
      c.TF_DeleteSession(session, status);
      c.TF_DeleteGraph(graph);
      checked(undefined, 'Failed to delete SavedModel: ');
    },

    getNumOfSavedModels: () => models.size,
  };
}

/** Feeds a session's graph. */
function prepareRun(
  runtime: Runtime,
  model: SavedModel,
  inputs: readonly Pointer[],
  [inputNames, outputNames]: readonly [string, string],
  { options = null, metadata = null }: RunBuffers = {},
): { readonly run: () => Pointer[]; readonly close: () => void } {
  const { c, status, checked, guarded } = runtime;
  const portsOf = (names: string): Ports => {
    if (!model.ports.has(names)) model.ports.set(names, findPorts(runtime, model.graph, names));
    return model.ports.get(names)!;
  };
  const from = portsOf(inputNames);
  const to = portsOf(outputNames);
  if (from.count !== inputs.length)
    throw new Error(
      `The TensorFlow graph takes ${from.count} inputs, but was given ${inputs.length}.`,
    );
  const fed = new BigUint64Array(from.count);
  const results = new BigUint64Array(to.count);
  const feeds = [from.array, fed, from.count];
  const fetches = [to.array, results, to.count];
  const close = (): void => fed.forEach((tensor) => c.TF_DeleteTensor(tensor));
  try {
    inputs.forEach(
      (handle, index) => (fed[index] = checked(c.TFE_TensorHandleResolve(handle, status))),
    );
  } catch (error) {
    close();
    throw error;
  }
  return {
    run() {
      guarded(() =>
        c.TF_SessionRun(model.session, options, ...feeds, ...fetches, null, 0, metadata, status),
      );
      checked(undefined, 'Session fail to run with error: ');
      return Array.from(results, (tensor) => handleOf(runtime, tensor));
    },
    close,
  };
}

/** Loads a SavedModel into a new graph and session. */
function loadSession(
  { c, status, checked, guarded }: Runtime,
  directory: string,
  tags: string,
  config?: Uint8Array,
): SavedModel {
  const options = c.TF_NewSessionOptions();
  const graph = c.TF_NewGraph();
  const list = tags.split(',');
  if (config !== undefined) c.TF_SetConfig(options, config, config.length, status);
  const session = guarded(() =>
    c.TF_LoadSessionFromSavedModel(
      options,
      null,
      directory,
      list,
      list.length,
      graph,
      null,
      status,
    ),
  );
  c.TF_DeleteSessionOptions(options);
  if (session === null) c.TF_DeleteGraph(graph);
  checked(session, 'Failed to load SavedModel: ');
  return { session, graph, ports: new Map() };
}

/** Imports a GraphDef into a new graph and session. */
function createSession(runtime: Runtime, graphDef: Uint8Array, config: Uint8Array): SavedModel {
  const { c, status, checked, guarded } = runtime;
  const graph = importGraph(runtime, graphDef);
  const options = c.TF_NewSessionOptions();
  try {
    checked(c.TF_SetConfig(options, config, config.length, status));
    const session = checked(guarded(() => c.TF_NewSession(graph, options, status)));
    return { session, graph, ports: new Map() };
  } catch (error) {
    c.TF_DeleteGraph(graph);
    throw error;
  } finally {
    c.TF_DeleteSessionOptions(options);
  }
}

/**
 * Adds a GraphDef as the function `name`. Its placeholders `inputNames` become the arguments, and
 * `outputNames` the results.
 */
export function addFunction(
  runtime: Runtime,
  name: string,
  graphDef: Uint8Array,
  inputNames: string,
  outputNames: string,
): void {
  const { c, status, checked, context } = runtime;
  const graph = importGraph(runtime, graphDef);
  const allNodes = -1;
  let made: Pointer | null = null;
  try {
    const ports = [inputNames, outputNames].flatMap((names) => {
      const { count, array } = findPorts(runtime, graph, names);
      return [count, array];
    });
    made = c.TF_GraphToFunction(
      graph,
      name,
      false,
      allNodes,
      null,
      ...ports,
      null,
      null,
      null,
      status,
    );
    checked(made, '');
    checked(c.TFE_ContextAddFunction(context, made, status), '');
  } finally {
    c.TF_DeleteFunction(made);
    c.TF_DeleteGraph(graph);
  }
}

export const removeFunction = ({ c, status, checked, context }: Runtime, name: string): void =>
  checked(c.TFE_ContextRemoveFunction(context, name, status), '');

/**
 * Returns an encoded RunMetadata, with the optimized graph of each function that `work` calls for
 * the first time.
 */
export function inspectFunctions(runtime: Runtime, work: () => void): Uint8Array {
  const { c, status, checked, context } = runtime;
  c.TFE_ContextEnableGraphCollection(context);
  try {
    work();
    return filledBuffer(runtime, (metadata) =>
      checked(c.TFE_ContextExportRunMetadata(context, metadata, status)),
    );
  } finally {
    c.TFE_ContextDisableGraphCollection(context);
  }
}

/** The caller deletes the graph. */
function importGraph({ c, status, checked }: CApi, graphDef: Uint8Array): Pointer {
  const graph = c.TF_NewGraph();
  const options = c.TF_NewImportGraphDefOptions();
  const definition = c.TF_NewBufferFromString(graphDef, graphDef.length);
  try {
    checked(c.TF_GraphImportGraphDef(graph, definition, options, status), '');
    return graph;
  } catch (error) {
    c.TF_DeleteGraph(graph);
    throw error;
  } finally {
    c.TF_DeleteBuffer(definition);
    c.TF_DeleteImportGraphDefOptions(options);
  }
}

/** A tensor of a graph before that has run. Unknown lengths of its `shape` are -1. */
export interface TensorType {
  /** TF_DataType. */
  readonly type: number;
  /** Undefined if even the number of axes is unknown. */
  readonly shape: readonly number[] | undefined;
}

/** Has TensorFlow infer the types and shapes of the tensors of a GraphDef that have these names. */
export function inferTypes(runtime: CApi, graphDef: Uint8Array, names: string): TensorType[] {
  const { c, library, status, checked } = runtime;
  // The functions of C below take a TF_Output by value.
  const port = loadKoffi()!.struct({ operation: 'void *', index: 'int' });
  const typeOf = library.func('TF_OperationOutputType', 'int', [port]);
  const rankOf = library.func('TF_GraphGetTensorNumDims', 'int', ['void *', port, 'void *']);
  const shapeParameters = ['void *', port, 'int64_t *', 'int', 'void *'];
  const readShape = library.func('TF_GraphGetTensorShape', 'void', shapeParameters);
  const graph = importGraph(runtime, graphDef);
  try {
    const { array, count } = findPorts(runtime, graph, names);
    return Array.from({ length: count }, (_, at) => {
      const output = { operation: array[2 * at]!, index: Number(array[2 * at + 1]) };
      const type = typeOf(output) as number;
      const rank = checked(rankOf(graph, output, status) as number);
      const lengths = new BigInt64Array(Math.max(0, rank));
      if (rank > 0) checked(readShape(graph, output, lengths, rank, status));
      return { type, shape: rank < 0 ? undefined : Array.from(lengths, Number) };
    });
  } finally {
    c.TF_DeleteGraph(graph);
  }
}

function findPorts({ c }: CApi, graph: Pointer, names: string): Ports {
  const list = names === '' ? [] : names.split(',');
  const fields = list.flatMap((each) => {
    const [name, index = 0] = each.split(':');
    const operation = c.TF_GraphOperationByName(graph, name);
    if (operation === null) throw new Error(`The TensorFlow graph has no operation '${name}'.`);
    return [operation, BigInt(index)];
  });
  return { array: BigUint64Array.from(fields), count: list.length };
}
