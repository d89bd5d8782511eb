/**
 * What `--dry-run` and `inspect` ask about a model, and the answers. A child process of the
 * coordinator answers over Node's IPC channel. Types only.
 */
import type { Manifest, Manifests } from '../numbers/tensor/manifest.ts';
import type { Split } from './messages.ts';
import type { Replay } from './replay.ts';
import type { RunSettings } from './run-settings.ts';

export interface LayerSummary {
  readonly name: string;
  /** Its class, with its activation if it has one: 'Dense, relu'. */
  readonly type: string;
  /** The different shapes of its outputs. Null stands for any size, as of the batch. */
  readonly outputs: readonly (readonly (number | null)[])[];
  /** How many of its parameters are trainable. Moving averages count neither here nor as frozen. */
  readonly trainable: number;
  readonly frozen: number;
}

export interface ModelSummary {
  readonly layers: Readonly<Record<string, readonly LayerSummary[]>>;
  readonly manifests: Manifests;
  /** The result of the proof, if the run has `checksSplit`. */
  readonly split: Split;
}

interface InspectedRun {
  readonly run: RunSettings;
  readonly recipeFile: string | undefined;
}

/** Asks for a replay of each phase, with the weights of a checkpoint. */
interface ReplaysInspection extends InspectedRun {
  readonly ask: 'replays';
  /** The backend that computed the run. */
  readonly backend: string;
  readonly networks: readonly {
    readonly name: string;
    readonly manifest: Manifest;
    readonly weights: Float32Array;
    readonly state: Float32Array | undefined;
  }[];
  /** The round whose noise is drawn. */
  readonly round: number;
  /** What each phase reads of the batch. */
  readonly samples: readonly Uint8Array[];
}

export type Inspection = (InspectedRun & { readonly ask: 'summary' }) | ReplaysInspection;

export interface InspectionAnswers {
  readonly summary: ModelSummary;
  readonly replays: readonly Replay[];
}
