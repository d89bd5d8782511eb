/** How a process of a team answers the requests of its worker, with a backend of its own. */
import {
  atOnce,
  createLogger,
  free,
  fromGenerateFields,
  onCpu,
  type Reason,
  type RunSettings,
  systemClock,
} from '@lockstep/shared';
import { type Backend, backendFor, loadBackend } from '@lockstep/tensorflow';
import { judgeSplit } from '../compute/checks/judge-split.ts';
import { createCompute } from '../compute/compute.ts';
import type { LocalCompute } from '../compute/compute-interface.ts';
import type { GradientAnswer } from '../compute/gradient-job.ts';
import { findRecipe } from '../compute/find-recipe.ts';
import { openListener } from '../mesh/listener.ts';
import { createMesh, type Mesh } from '../mesh/mesh.ts';
import { tensorsOf } from '../wire/inbound.ts';
import { createSharing, type MemorySharing } from '../wire/sharing.ts';
import { createLoader } from './loader.ts';
import { type Answers, flatsOf, type RequestOfKind, type TeamRequest } from './messages.ts';
import { createReplicaAnswering } from './replica-answering.ts';
import { keepVariants } from '../compute/variants.ts';

/**
 * Creates the function that answers a worker's requests, one after the other. It rejects with a
 * LockstepError, except for bugs.
 */
export function createAnswering(
  load: typeof loadBackend = loadBackend,
): (question: TeamRequest) => Promise<Answers[TeamRequest['ask']]> {
  const sharing = createSharing(() => backend.pinsOnlyWritable === true);
  const { warn } = createLogger({ level: 'warn' });
  // On this host alone, as for a coordinator that is no network's.
  const openMesh = async (peer: string): Promise<Mesh> =>
    createMesh(await openListener('', peer, true), systemClock);
  const replicas = createReplicaAnswering({ sharing, openMesh, clock: systemClock, warn });
  const loader = createLoader(undefined, load);
  let backend: Backend;
  let settings: RunSettings;
  let compute: LocalCompute | undefined;
  /** Number of the last answer to a job: the version of its arrays in shared memory. */
  let answers = 0;
  const obtainCompute = keepVariants(async (run, recipeFile: string | undefined) => {
    const recipe = await findRecipe(run.recipe, recipeFile);
    return createCompute({ backend: backendFor(run, backend), recipe, run, warn });
  });

  async function prepare({
    run,
    recipeFile,
    region,
  }: RequestOfKind<'prepare'>): Promise<Answers['prepare']> {
    sharing.open(region);
    replicas.drop();
    settings = run;
    compute?.dispose();
    compute = undefined;
    compute = await obtainCompute(run, recipeFile);
    const { manifests, longestGradient, rounded } = compute;
    let remark: Reason | undefined;
    const fingerprint = await compute.fingerprint((reason) => (remark = reason));
    const carrier = sharing.carrier().name;
    const replicaCheck = (await compute.checkReplica?.(warn)) ?? {};
    return { manifests, longestGradient, rounded, fingerprint, remark, carrier, replicaCheck };
  }

  return async (question) => {
    switch (question.ask) {
      case 'load': {
        // The worker has given out the GPUs, if there are any.
        const { backend: choice, gpu } = question;
        const facts = await loader.load(choice, gpu, gpu === undefined ? onCpu() : undefined);
        backend = loader.backend();
        return { ...facts, region: sharing.offer };
      }
      case 'prepare':
        return prepare(question);
      case 'prove': {
        backend ??= (await load('auto', undefined, undefined, onCpu(['jit', 'wasm']))).backend;
        return judgeSplit(backend, question.run, question.recipeFile);
      }
      case 'compute':
        if (question.task.task === 'gradient') replicas.drop();
        answers += 1;
        return computeTask(question, compute!, sharing, answers);
      default:
        return replicas.answer(question, compute!, settings);
    }
  };
}

/** Computes a job with the weights that come with it, and packs its arrays under `version`. */
async function computeTask(
  { task, cargo, ...packed }: RequestOfKind<'compute'>,
  compute: LocalCompute,
  sharing: MemorySharing,
  version: number,
): Promise<Answers['compute']> {
  const { setWeights, longestGradient, workAhead } = compute;
  const { weights, states, averages, samples } = tensorsOf(
    flatsOf(sharing.carrier(), packed),
    cargo,
  )!;
  for (const [index, network] of cargo.sends.entries())
    setWeights(network, cargo.versions[network]!, weights[index]!, states[network]);
  if (task.task === 'replay') {
    const replay = await compute.replay({ ...task, samples });
    return { nodes: [], outcomes: [], replay, ...atOnce(sharing.carrier().pack([])) };
  }
  const run = compute[task.task] as (
    job: object,
  ) => Promise<GradientAnswer | GradientAnswer['outcomes'] | Float32Array>;
  const job = task.task === 'generate' ? fromGenerateFields(task, samples) : { ...task, samples };
  const found = await run({ ...job, averages });
  const none = { nodes: [], outcomes: [], flats: [] };
  const { flats, ...answer }: GradientAnswer =
    found instanceof Float32Array
      ? { ...none, flats: [found] }
      : Array.isArray(found)
        ? { ...none, outcomes: found }
        : found;
  const keyed = flats.map((live, index) => ({
    key: String(index),
    version,
    room: longestGradient,
    live,
  }));
  const tensors = atOnce(sharing.carrier().pack(keyed));
  if (tensors.frames.length === 0) flats.forEach(free);
  // After this answer, draws the inputs of the next round, which usually brings the same shards.
  if (task.task === 'gradient')
    setImmediate(() => workAhead({ round: task.round + 1, shards: task.shards }));
  return { ...answer, ...tensors };
}
