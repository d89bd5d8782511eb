/**
 * The worker's end of a model's way (`shared/src/protocol/model-transfer.ts`). The coordinator has
 * the deadline: a wait ends with its next order, or with the connection.
 */
import {
  atOnce,
  encode,
  type Fence,
  frameModelSegment,
  type Frames,
  free,
  type ModelMessage,
  type ModelSegment,
  modelSegmentsUnderWay,
  type Pieces,
  readModelSegment,
  type Received,
} from '@lockstep/shared';
import type { ModelTransfer } from '../compute/replica-interface.ts';
import type { MemorySharing } from './sharing.ts';

export type ModelTransfers = ReturnType<typeof createModelTransfers>;

export function createModelTransfers(sharing: MemorySharing, send: (frames: Frames) => void) {
  let current: ReturnType<typeof createTransfer> | undefined;
  return {
    /** Begins the transfer for the LOAN or WORK of this number. It takes messages from now on. */
    begin: (fence: Fence, transfer: number): ModelTransfer =>
      (current = createTransfer({ ...fence, transfer }, sharing, send)),
    take: (message: ModelMessage | Received, frames: readonly Pieces[]): void =>
      current?.take(message, frames),
  };
}

function createTransfer(
  header: Fence & { readonly transfer: number },
  sharing: MemorySharing,
  send: (frames: Frames) => void,
) {
  const arrived = new Map<number, { message: ModelMessage; frames: readonly Pieces[] }>();
  /** How many segments the receiver has in their places. */
  let received = 0;
  let isCancelled = false;
  let wake = (): void => {};

  /** Resolves with false if the transfer is cancelled first. */
  async function until(holds: () => boolean): Promise<boolean> {
    const isOver = (): boolean => isCancelled || holds();
    while (!isOver()) await new Promise<void>((goOn) => (wake = goOn));
    return !isCancelled;
  }

  return {
    take(message: ModelMessage | Received, frames: readonly Pieces[]): void {
      const { runId, term, transfer } = message;
      if (runId !== header.runId || term !== header.term || transfer !== header.transfer) return;
      if (message.type === 'received') received = Math.max(received, message.segments);
      else if (message.segment >= received && message.segment < received + modelSegmentsUnderWay)
        arrived.set(message.segment, { message, frames });
      wake();
    },
    async receive(
      segments: readonly ModelSegment[],
      write: (segment: ModelSegment, values: Float32Array) => Promise<void>,
    ) {
      for (const [index, segment] of segments.entries()) {
        if (!(await until(() => arrived.has(index)))) return 'cancelled';
        const { message, frames } = arrived.get(index)!;
        const values = atOnce(readModelSegment(message, frames, sharing.carrier(), segment));
        if (values === undefined) return 'damaged';
        await write(segment, values);
        free(values);
        arrived.delete(index);
        send(encode({ type: 'received', ...header, segments: (received += 1) }));
      }
      return 'whole';
    },
    confirm: (): void =>
      send(encode({ type: 'received', ...header, segments: received, isWhole: true })),
    async send(
      segments: readonly ModelSegment[],
      read: (segment: ModelSegment) => Promise<Float32Array>,
    ) {
      for (const [index, segment] of segments.entries()) {
        if (!(await until(() => index < received + modelSegmentsUnderWay))) return false;
        const message = { type: 'model', ...header, segment: index } as const;
        const values = await read(segment);
        send(atOnce(frameModelSegment(message, values, sharing.carrier(), 'a return')).frames);
      }
      return true;
    },
    cancel(): void {
      isCancelled = true;
      arrived.clear();
      wake();
    },
  };
}
