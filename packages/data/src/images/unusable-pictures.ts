/** Images that cannot be used. They are collected, so that one message names all of them. */
import { LockstepError, nameFirst } from '@lockstep/shared';
import { refuseData } from '../common/refuse-data.ts';

export class UnusablePicture extends LockstepError {
  readonly path: string;
  readonly problem: string;

  constructor(path: string, problem: string, cause?: unknown) {
    super('data-invalid', `${path} cannot be used: ${problem}. Replace the picture, or take it out of the folder.`, { cause });
    this.path = path;
    this.problem = problem;
  }
}

/** The most images that an error message names for each problem, and the most problems. Further ones are only counted. */
const [maximumNamed, maximumProblems] = [8, 8];

export class UnusablePictures {
  readonly #found: UnusablePicture[] = [];

  add(picture: UnusablePicture): void {
    this.#found.push(picture);
  }

  /** Returns the result of `read`, which reads an image; undefined if the image cannot be used. */
  collect<T>(read: () => T): T | undefined {
    try {
      return read();
    } catch (error) {
      if (!(error instanceof UnusablePicture)) throw error;
      this.add(error);
      return undefined;
    }
  }

  /** Throws `data-invalid` if any image cannot be used. */
  check(): void {
    const [first, ...more] = this.#found;
    if (first === undefined) return;
    if (more.length === 0) throw first;
    const paths = new Map<string, string[]>();
    for (const { path, problem } of this.#found) paths.set(problem, [...(paths.get(problem) ?? []), path]);
    const problems = [...paths].slice(0, maximumProblems).map(([problem, of]) => `${nameFirst(of, maximumNamed)} (${problem})`);
    const others = paths.size > maximumProblems ? '; and others' : '';
    refuseData(
      `${this.#found.length} pictures cannot be used: ${problems.join('; ')}${others}. Replace them, or take them out of the folder.`,
    );
  }
}
