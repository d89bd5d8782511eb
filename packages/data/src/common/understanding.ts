/** The sentences in which the log and `coordinator inspect` say how the data is read. */

/** One thing that was decided about the data, by a guess or by an option. */
export interface Decision {
  /**
   * The subject of the decision: `files`, `splits`, `labels`. A data set has one decision on each
   * topic.
   */
  readonly topic: string;
  /** A sentence for the log. */
  readonly summary: string;
  /** Lines that only `coordinator inspect` shows. They are not stored. */
  readonly details?: readonly string[] | undefined;
  /** The option that overrides the decision: `--labels`. */
  readonly option?: string | undefined;
  readonly isWarning?: boolean | undefined;
  /** Why a new run cannot start, as on pairs whose direction is a guess. */
  readonly refusal?: string;
  /** Whether there was nothing to choose from, so that the log leaves the decision out. */
  readonly isObvious?: boolean | undefined;
  /** JSON that is stored with the decision. No reader follows it: they follow the spec. */
  readonly value?: unknown;
}

/** A decision as a line of the log. */
export const sentenceOf = ({ summary, option }: Decision): string =>
  option === undefined ? summary : `${summary.replace(/\.$/, '')} (${option}).`;

/** The topic of the decision on a format of media. Only the data set that chooses one has it. */
export const formatTopic = 'format';
