/**
 * Chooses the kernel of each nest. For a large product, several tiles are timed on the card, and the
 * fastest is noted in the user's cache. All have the same bits, so the clock decides nothing but speed.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { GpuKernel, GpuNest } from '@lockstep/compiler';
import { cacheFolder, makeCacheFolder, sha256 } from '@lockstep/shared';
import type { LoadedKernel, LoadKernels } from './modules.ts';

/** A smaller product takes little longer than its launch, with any tile. */
const leastTunedFlops = 2 ** 27;
const triedTiles = 6;

export interface Candidate extends LoadedKernel {
  readonly name: string;
}

/** The kernel of a nest, or several of which one is yet to be chosen. */
export interface Choice {
  readonly candidates: () => readonly Candidate[];
  /** Keeps only the candidate with the least time. */
  readonly decide: (timeOf: (candidate: Candidate) => number) => void;
}

export type ChooseKernels = (nests: readonly GpuNest[], isTuned: boolean) => Map<GpuNest, Choice>;

/** `device`: what a choice holds for, which is the model of the card and the driver's version. */
export function createChooser(loadKernels: LoadKernels, device: string): ChooseKernels {
  const folder = cacheFolder('gpu-tiles');

  function listCandidates({ variants, flops }: GpuNest, isTuned: boolean) {
    const first = { name: variants[0]!.name, kernel: variants[0]!.write() };
    if (variants.length === 1 || flops < leastTunedFlops) return { written: [first] };
    const file = join(folder, sha256(`${device} ${first.kernel.blocks}\n${first.kernel.ptx}`));
    const noted = readChoice(file);
    const known = variants.find(({ name }) => name === noted);
    const tried = known ? [known] : variants.slice(0, isTuned ? triedTiles : 1);
    const written = tried.map(({ name, write }): { name: string; kernel: GpuKernel } =>
      name === first.name ? first : { name, kernel: write() },
    );
    return { file, written };
  }

  return (nests, isTuned) => {
    const lists = nests.map((nest) => listCandidates(nest, isTuned));
    const loaded = loadKernels(lists.flatMap(({ written }) => written.map(({ kernel }) => kernel)));
    let next = 0;
    const choices = lists.map(({ file, written }): Choice => {
      let candidates = written.map(({ name }) => ({ name, ...loaded[next++]! }));
      return {
        candidates: () => candidates,
        decide(timeOf) {
          const times = candidates.map(timeOf);
          const best = candidates[times.indexOf(Math.min(...times))]!;
          for (const each of candidates) if (each !== best) each.release();
          candidates = [best];
          writeChoice(folder, file!, best.name);
        },
      };
    });
    return new Map(nests.map((nest, at) => [nest, choices[at]!]));
  };
}

function readChoice(file: string): string | undefined {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return undefined;
  }
}

function writeChoice(folder: string, file: string, name: string): void {
  try {
    makeCacheFolder(folder);
    writeFileSync(file, name);
  } catch {
    // The next start times the tiles again.
  }
}
