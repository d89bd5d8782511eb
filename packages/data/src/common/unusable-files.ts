/**
 * Images and other files of samples that cannot be used. They are collected, so that one message
 * names all of them.
 */
import { LockstepError, nameFirst, shellWord } from '@lockstep/shared';
import { grouped, type ListedFile } from './file-list.ts';
import { refuseData } from './refuse-data.ts';

export class UnusableFile extends LockstepError {
  readonly path: string;
  readonly problem: string;

  constructor(path: string, problem: string, cause?: unknown, noun = 'image') {
    super(
      'data-invalid',
      `${path} cannot be used: ${problem}. Replace the ${noun}, or take it out of the folder.`,
      { cause },
    );
    this.path = path;
    this.problem = problem;
  }
}

/**
 * The most files that an error message names for each problem, and the most problems. Further ones
 * are only counted.
 */
const [maximumNamed, maximumProblems] = [8, 8];

export class UnusableFiles {
  readonly #found: UnusableFile[] = [];
  readonly #noun: string;

  constructor(noun = 'image') {
    this.#noun = noun;
  }

  add(file: UnusableFile): void {
    this.#found.push(file);
  }

  /** Returns the result of `read`, which reads a file; undefined if that cannot be used. */
  collect<T>(read: () => T): T | undefined {
    try {
      return read();
    } catch (error) {
      if (!(error instanceof UnusableFile)) throw error;
      this.add(error);
      return undefined;
    }
  }

  /** Throws `data-invalid` if any file of this split cannot be used. */
  check({
    files,
    prefix,
  }: {
    readonly files: readonly ListedFile[];
    readonly prefix: string;
  }): void {
    const [first, ...more] = this.#found;
    if (first === undefined) return;
    const unusable = new Set(this.#found.map(({ path }) => path));
    const names = files
      .filter(({ path }) => unusable.has(path))
      .map(({ name }) => prefix + name.replaceAll(',', '*'));
    const exclude = `--exclude ${names.length > maximumNamed * maximumProblems ? 'PATTERN,...' : shellWord(names.join())}`;
    const leaveOut = (them: string): string =>
      names.length < files.length ? `, or give ${exclude} to leave ${them} out` : '';
    if (more.length === 0)
      refuseData(
        `${first.path} cannot be used: ${first.problem}. Replace the ${this.#noun}${leaveOut('it')}.`,
        first,
      );
    const paths = grouped(this.#found, ({ problem }) => problem);
    const problems = [...paths].slice(0, maximumProblems).map(
      ([problem, of]) =>
        `${nameFirst(
          of.map(({ path }) => path),
          maximumNamed,
        )} (${problem})`,
    );
    const others = paths.size > maximumProblems ? '; and others' : '';
    refuseData(
      `${this.#found.length} ${this.#noun}s cannot be used: ${problems.join('; ')}${others}. Replace them${leaveOut('them')}.`,
    );
  }
}
