/** How the layouts of images, sound, music and video differ. Everything else is common to them. */

export interface SampleKind {
  /** Matches the names of folders that merely hold samples, and are no classes: `images`. */
  readonly containers: RegExp;
  /**
   * Matches the names of files by their format, the best first. Of files that differ in their
   * endings alone, those of the best format are read.
   */
  readonly preferredFormats: readonly RegExp[];
  /** Whether a sample may have masks, depth maps and the like, in its own format. */
  readonly hasMasks: boolean;
  readonly hasCaptions: boolean;
  /** The share that is held out where there is no test split, and no `--hold-out`. */
  readonly defaultHoldOut?: number;
}

/** Images, and arrays with a file for each sample. */
export const imageKind: SampleKind = {
  containers: /^(images?|imgs?|jpegimages|data)$/i,
  preferredFormats: [/\.(png|jpe?g)$/i],
  hasMasks: true,
  hasCaptions: true,
};
