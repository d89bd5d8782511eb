/**
 * Checks that the replicas of a loan agree, and chooses which may return the model. All should have
 * the same bits after the same round. A faulty replica may have corrupted the others through its
 * gradients, so any difference discards the whole loan, even if a majority agrees.
 */
import type { Difference, Loan, State, Worker } from './state.ts';

/** Compares what members have said of one round. Undefined if all have said the same. */
export function findDifference(
  said: readonly { readonly worker: Worker; readonly value: string | number }[],
): Difference | undefined {
  if (said.every(({ value }) => value === said[0]!.value)) return undefined;
  const majority = said.find(
    ({ value }) => 2 * said.filter((other) => other.value === value).length > said.length,
  );
  const wrong = majority === undefined ? [] : said.filter(({ value }) => value !== majority.value);
  return { among: said.map(({ worker }) => worker), wrong: wrong.map(({ worker }) => worker) };
}

/** Compares the checksums of members that have stopped before the same round. */
export function compareStopped({ stopped }: Loan): Difference | undefined {
  return [...new Set(stopped.map(({ round }) => round))]
    .map((round) => stopped.filter((each) => each.round === round))
    .map((peers) => findDifference(peers.map(({ worker, checksum: value }) => ({ worker, value }))))
    .find((difference) => difference !== undefined);
}

/** Whether another member has stopped with the same replica as this one. */
export function isConfirmed({ stopped }: Loan, worker: Worker): boolean {
  const own = stopped.find((each) => each.worker === worker);
  return stopped.some(
    (other) => other !== own && other.round === own?.round && other.checksum === own.checksum,
  );
}

/** Whether the checksum of a member that is still training is to be waited for. */
export function awaitsChecksums({ workers, nowMs }: State, loan: Loan): boolean {
  return (
    nowMs < (loan.comparesUntilMs ?? Infinity) &&
    loan.members.some(
      (worker) =>
        workers.get(worker.peer) === worker &&
        worker.replica?.isTraining === true &&
        !loan.absent.has(worker.peer),
    )
  );
}

/**
 * Whether a worker has one of the best replicas, and so may return the model. Replicas whose
 * checksum another member confirms come first, and among equals the one that has trained furthest.
 */
export function canReturn({ loan, workers }: State, worker: Worker): boolean {
  const whole = loan!.stopped.filter(
    (each) => workers.get(each.worker.peer) === each.worker && each.worker.replica !== undefined,
  );
  const confirmed = whole.filter((each) => isConfirmed(loan!, each.worker));
  const candidates = confirmed.length > 0 ? confirmed : whole;
  const furthest = Math.max(...candidates.map(({ round }) => round));
  return candidates.some((each) => each.worker === worker && each.round === furthest);
}

export function describeDifference({ among, wrong }: Difference): string {
  const names = (workers: readonly Worker[]): string => {
    const listed = workers.slice(0, 10).map(({ name, host }) => `${name} (host ${host})`);
    return `${workers.length === 1 ? 'worker' : 'workers'} ${listed.join(', ')}`;
  };
  if (among.length === 1) return `The replicas in the processes of ${names(among)} differ.`;
  return wrong.length > 0
    ? `The replica of ${names(wrong)} differs from the others.`
    : `The replicas of ${names(among)} differ: check the memory of their machines and GPUs.`;
}
