/**
 * Which workers a new run computes with, if their results differ in their last bits. The choice
 * depends on who is there, and not on who came first. Pure functions of the state.
 */
import { describeHardware } from './mismatch.ts';
import { readyWorkers, type State, type Worker } from './state.ts';

/**
 * Whether a run has yet to choose its fingerprint among the workers that gather. With `--spawn`, it
 * takes that of its own workers.
 */
export function isElecting({ fingerprint, stage, plan }: State): boolean {
  return fingerprint === undefined && stage === 'gathering' && plan.hasLocalWorkers !== true;
}

const isOnGpu = (worker: Worker): boolean => worker.isOnGpu === true;
const countProcesses = (workers: readonly Worker[]): number =>
  workers.reduce((sum, { processes = 1 }) => sum + processes, 0);

/**
 * Groups the ready workers by their fingerprint, the best group first: the one with the most GPUs,
 * then the one with the most processes, then the one with the faster backend.
 */
export function rankGroups(state: State): Worker[][] {
  const groups = new Map<string, Worker[]>();
  for (const worker of readyWorkers(state))
    groups.set(worker.fingerprint!, [...(groups.get(worker.fingerprint!) ?? []), worker]);
  const { gpuBackends = [], backends = [] } = state.plan;
  const slowness = (group: Worker[]): number =>
    (group.some(isOnGpu) ? gpuBackends : backends).indexOf(group[0]!.backend);
  return [...groups.values()].toSorted(
    (a, b) =>
      countProcesses(b.filter(isOnGpu)) - countProcesses(a.filter(isOnGpu)) ||
      countProcesses(b) - countProcesses(a) ||
      slowness(a) - slowness(b) ||
      (a[0]!.fingerprint! < b[0]!.fingerprint! ? -1 : 1),
  );
}

/** Whether workers that are still compiling may change which group is the best. */
export function mayBeOverturned(state: State): boolean {
  const [best = [], second = []] = rankGroups(state);
  const leader = best[0]!;
  const hasGpus = best.some(isOnGpu);
  const mayDiffer = (worker: Worker): boolean =>
    worker.followsRun
      ? worker.askedBackend !== leader.backend || (isOnGpu(worker) && !hasGpus)
      : describeHardware(worker) !== describeHardware(leader);
  const coming = [...state.workers.values()].filter((each) => !each.isReady && mayDiffer(each));
  if (hasGpus !== coming.some(isOnGpu)) return !hasGpus;
  const weigh = (group: Worker[]): number =>
    countProcesses(hasGpus ? group.filter(isOnGpu) : group);
  return coming.length > 0 && weigh([...coming, ...second]) >= weigh(best);
}

/** Whether a worker with `--backend auto` might take a backend for which it was not asked yet. */
export function mayFollow({ backends }: State, worker: Worker, backend: string): boolean {
  const isOther = worker.backend !== backend && worker.askedBackend !== backend;
  return worker.followsRun === true && isOther && backends?.includes(backend) === true;
}
