/**
 * Moves frames between a coordinator and workers, in order while a connection lasts. `zmq.ts` and
 * `memory.ts` implement it.
 */
import { maximumWeights } from '../../numbers/tensor/maximum-weights.ts';
import type { Blockage } from './describe-obstacle.ts';

export type Frames = readonly Uint8Array[];

/** The frames of a received message, in pieces as they travelled (`pieces.ts`). */
export type Pieces = readonly Uint8Array[];

/** Greatest length of a frame: the weights of the largest network. */
export const maximumFrameBytes = maximumWeights * Float32Array.BYTES_PER_ELEMENT;

/** A client's name, the same on each of its connections: 1 to 64 printable characters. */
export type PeerId = string;

export interface ServerEvents {
  message(peer: PeerId, pieces: Pieces): void;
  /**
   * Called when a client's connection is lost, and messages may be missing. A peer that comes back
   * says HELLO again.
   */
  down(peer: PeerId): void;
  /**
   * Most bytes of one connection that may wait to be read. A client that sends more is `down`, and
   * ignored. Default: no bound.
   */
  readonly backlogBytes?: (() => number) | undefined;
}

export interface ServerTransport {
  /** The address for workers, with the real port if it was bound to port 0. */
  readonly endpoint: string;
  /** Begins to deliver messages, those included that came before. To be called once. */
  serve(events: ServerEvents): void;
  /**
   * Queues a message, whose frames must not change until the peer has them. Never throws or blocks:
   * a peer that lacks room is `down`.
   */
  send(peer: PeerId, frames: Frames): void;
  /**
   * Waits for queued frames to leave, at most `lingerMs`, and frees the address. Safe to repeat.
   */
  close(lingerMs: number): Promise<void>;
}

export interface ClientEvents {
  /** Called on every connection, for the client to say HELLO. */
  up(): void;
  message(pieces: Pieces): void;
  down(): void;
  /**
   * Called again and again while connections keep breaking during the handshake. Another program is
   * at that address, or a server with another key.
   */
  cutOff?(): void;
  /**
   * Called every few seconds with what keeps the server from answering, over TCP. It is for clients
   * that expect an answer on every connection.
   */
  blocked?(blockage: Blockage): void;
  /** Called when the server does not let this client in, and would not the next time either. */
  refused?(reason: string, why?: 'unknown-key' | 'other-mechanism'): void;
}

export interface ClientTransport {
  send(frames: Frames): void;
  /** The endpoint that is called now: of a name with several addresses, the one that answers. */
  target?(): string;
  close(lingerMs: number): Promise<void>;
}
