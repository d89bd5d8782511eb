/**
 * The replica that a worker keeps from one loan to the next, until it computes a round in a star:
 * how it gets the model, gives it back, and moves to the host when its GPU is full.
 */
import {
  type Clock,
  type Loan,
  type ModelSegment,
  modelSegments,
  type RunSettings,
} from '@lockstep/shared';
import type { Compute } from '../compute-interface.ts';
import { checksumOfReplica, createReplica } from './create-replica.ts';
import type { ModelTransfer, Replica } from '../replica-interface.ts';

export type KeptReplica = ReturnType<typeof createKeptReplica>;

export function createKeptReplica(
  compute: Compute,
  run: RunSettings,
  clock: Clock,
  warn: (sentence: string) => void,
) {
  /**
   * `loan` is the LOAN that brought the model. `round` is the next round to train, or NaN until all
   * of the model has arrived.
   */
  let kept: { replica: Replica; readonly loan: Loan; round: number } | undefined;

  function segments(direction: 'lend' | 'return'): ModelSegment[] {
    const { networks, modelSegmentBytes } = kept!.loan;
    const layout = networks.map(({ name, slots }) => ({
      manifest: compute.manifests[name]!,
      slots,
    }));
    return modelSegments(layout, direction, modelSegmentBytes);
  }

  /** Moves the replica to the host if `error` says that its GPU is full, and says whether it did. */
  async function makeRoom(error: unknown): Promise<boolean> {
    if (kept?.replica.mustMove?.(error) !== true) return false;
    const onGpu = kept.replica;
    const onHost = await createReplica(compute, run, { ...kept.loan, warn }, clock);
    for (const segment of segments('return'))
      await onHost.write(segment, await onGpu.read(segment));
    onGpu.dispose();
    kept.replica = onHost;
    return true;
  }

  /** Runs `work`. If the GPU runs out of memory, moves the replica to the host and retries once. */
  const withRoom = <T>(work: () => Promise<T>): Promise<T> =>
    work().catch(async (error: unknown) => {
      if (await makeRoom(error)) return work();
      throw error;
    });

  return {
    makeRoom,
    withRoom,
    /** Receives the model that follows a LOAN. */
    async receive(loan: Loan, transfer: ModelTransfer): ReturnType<ModelTransfer['receive']> {
      const last = kept?.replica;
      kept = undefined;
      const replica = await createReplica(compute, run, { ...loan, warn }, clock, last);
      kept = { replica, loan, round: NaN };
      const outcome = await transfer.receive(segments('lend'), replica.write);
      if (outcome === 'whole') kept.round = loan.round;
      return outcome;
    },
    /**
     * Begins a loan. Returns undefined unless the replica is at the loan's first round, and can
     * serve it.
     */
    async resume(loan: Loan): Promise<Replica | undefined> {
      const isFit =
        kept?.round === loan.round && (await withRoom(() => kept!.replica.resume(loan)));
      return isFit ? kept!.replica : undefined;
    },
    stoppedBefore: (round: number): void => void (kept!.round = round),
    checksum: () => checksumOfReplica(kept!.replica, segments('return')),
    /** Returns the model. False if that was cancelled. */
    send: (transfer: ModelTransfer): Promise<boolean> =>
      transfer.send(segments('return'), kept!.replica.read),
    drop(): void {
      kept?.replica.dispose();
      kept = undefined;
    },
  };
}
