/** Images that cannot be used. They are collected, so that one message names all of them. */
import { LockstepError, nameFirst, shellWord } from '@lockstep/shared';
import { grouped } from '../common/file-list.ts';
import type { SampleSet } from '../layouts/sample-set.ts';
import { refuseData } from '../common/refuse-data.ts';

export class UnusablePicture extends LockstepError {
  readonly path: string;
  readonly problem: string;

  constructor(path: string, problem: string, cause?: unknown) {
    super('data-invalid', `${path} cannot be used: ${problem}. Replace the image, or take it out of the folder.`, { cause });
    this.path = path;
    this.problem = problem;
  }
}

/** The most images that an error message names for each problem, and the most problems. Further ones are only counted. */
const [maximumNamed, maximumProblems] = [8, 8];

export class UnusablePictures {
  readonly #found: UnusablePicture[] = [];

  /** Returns the result of `read`, which reads an image; undefined if the image cannot be used. */
  collect<T>(read: () => T): T | undefined {
    try {
      return read();
    } catch (error) {
      if (!(error instanceof UnusablePicture)) throw error;
      this.#found.push(error);
      return undefined;
    }
  }

  /** Throws `data-invalid` if any image of this split cannot be used. */
  check({ files, prefix }: SampleSet): void {
    const [first, ...more] = this.#found;
    if (first === undefined) return;
    const unusable = new Set(this.#found.map(({ path }) => path));
    const names = files.filter(({ path }) => unusable.has(path)).map(({ name }) => prefix + name.replaceAll(',', '*'));
    const exclude = `--exclude ${names.length > maximumNamed * maximumProblems ? 'PATTERN,...' : shellWord(names.join())}`;
    const leaveOut = (them: string): string => (names.length < files.length ? `, or give ${exclude} to leave ${them} out` : '');
    if (more.length === 0) refuseData(`${first.path} cannot be used: ${first.problem}. Replace the image${leaveOut('it')}.`, first);
    const paths = grouped(this.#found, ({ problem }) => problem);
    const problems = [...paths].slice(0, maximumProblems).map(
      ([problem, of]) =>
        `${nameFirst(
          of.map(({ path }) => path),
          maximumNamed,
        )} (${problem})`,
    );
    const others = paths.size > maximumProblems ? '; and others' : '';
    refuseData(`${this.#found.length} images cannot be used: ${problems.join('; ')}${others}. Replace them${leaveOut('them')}.`);
  }
}
