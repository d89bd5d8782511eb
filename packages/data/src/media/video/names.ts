/** Tells video by the name of a file. */

/**
 * Whether a file is read by ffmpeg. `.ts` and `.mts` are left out: most such files are TypeScript.
 */
export const isFilm = (name: string): boolean =>
  /\.(mp4|m4v|mov|webm|mkv|avi|ogv|mpe?g|m2ts|wmv|flv|3gp|y4m)$/i.test(name);

/** Whether a file is an image of a format that has animations. */
export const mayBeAnimated = (name: string): boolean => /\.(gif|webp|a?png)$/i.test(name);
