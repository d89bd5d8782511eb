/** Every form of `coordinator sample` covers all classes, or names those that it leaves out. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { builtInRecipe } from '@lockstep/models';
import { mnistArguments, silentLogger } from '@lockstep/shared';
import type { CommandContext } from '../common/output-kind.ts';
import { planImages } from './sample.ts';

const even = (classes: number): number[] => Array<number>(classes).fill(100);

describe('image sampling', () => {
  for (const [name, counts, flags, count, leftOut] of [
    ['conv-gan', even(10), { truncation: 0.5 }, 80, undefined],
    ['conv-gan', even(18), { truncation: 0.5 }, 128, '16, 17'],
    ['conv-gan', [5, 0, 5, 5], { mix: 2 }, 9, '3'],
    ['conv-gan', [1e6, 1, 1e6], {}, 64, '1'],
    ['conv-gan', even(10), { class: '3' }, 64, undefined],
    ['conditional-gan', even(10), {}, 80, undefined],
    ['conditional-gan', even(4), { count: 9 }, 9, '2, 3'],
  ] as const)
    test(`samples ${name} with ${counts.length} classes and ${JSON.stringify(flags)}`, async () => {
      const args = mnistArguments({ width: 1, depth: 0, classes: true });
      const given = {
        ...args,
        data: { ...args.data, label: { ...args.data.label, classes: counts.length, counts } },
        statistics: { meanPixel: 0, classCounts: counts },
      };
      const lines: string[] = [];
      const model = {
        recipe: builtInRecipe(name, given),
        dataset: { fields: [] },
        settings: { seed: 1, recipe: { given } },
      };
      const log = { ...silentLogger, info: (line: string) => lines.push(line) };
      const { request } = await planImages(
        { model, seed: 0, log } as unknown as CommandContext,
        flags,
      );
      assert.equal(request.count, count);
      assert.equal(/classes: (.*?)\./.exec(lines.join())?.[1], leftOut);
    });
});
