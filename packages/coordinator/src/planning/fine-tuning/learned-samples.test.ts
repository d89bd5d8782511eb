import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import type { StageData } from '@lockstep/data/core';
import { describeStage, mayHaveLearned, type RunData } from './learned-samples.ts';

const own: StageData = {
  source: '',
  place: '/photos',
  fileMarks: ['a', 'b'],
  sha256: 'one',
  holdOut: 0.1,
  isPrivate: false,
  splitRule: 'singly',
  trainingPart: 'train',
};
const elsewhere = { place: '/other', fileMarks: ['c'], sha256: 'two' };

describe('mayHaveLearned', () => {
  for (const [what, differences, expected] of [
    ['the same split', {}, false],
    ['the same split at another size of images', { sha256: 'two' }, false],
    ['other data', { ...elsewhere, holdOut: undefined }, false],
    ['a copy that was learned whole', { ...elsewhere, fileMarks: ['b'], holdOut: undefined }, true],
    ['other groups', { groupBy: 'folder', splitRule: 'by folder' }, true],
    ['files that have changed', { sha256: 'two', fileMarks: ['a', 'c'] }, true],
    ['an unknown split', { sha256: 'two', splitRule: undefined }, true],
    ['the split of a private run', { isPrivate: true }, true],
    ['a split that was learned before', { hasLearnedTest: true }, true],
  ] as const)
    test(`is ${expected} for a held-out share after ${what}`, () =>
      assert.equal(mayHaveLearned({ ...own, ...differences }, own, 'share'), expected));

  test('sees a folder of many files that contains the data of the other stage', () => {
    const many = Array.from({ length: 16 }, (_, index) => `mark ${index}`);
    const all = { ...own, place: 'photos', fileMarks: many };
    const part = { ...own, ...elsewhere, place: join('photos', 'summer') };
    assert.equal(mayHaveLearned(all, part, 'share'), true);
    assert.equal(mayHaveLearned(part, all, 'share'), true);
    assert.equal(mayHaveLearned(all, { ...part, place: 'photos-2' }, 'share'), false);
    assert.equal(mayHaveLearned({ ...all, fileMarks: ['a'] }, part, 'share'), false);
  });

  test('trusts test files unless an earlier stage has trained on them', () => {
    const after = (differences: Partial<StageData>, fileMarks = ['t']): boolean =>
      mayHaveLearned({ ...own, ...differences }, own, { fileMarks });
    assert.equal(after({ sha256: 'two', holdOut: undefined }), false);
    assert.equal(after({}, ['a']), false, 'one file holds both splits');
    assert.equal(after({ ...elsewhere, fileMarks: ['t'] }), true);
    assert.equal(after({ trainingPart: 'all' }), true);
  });
});

test("a table's groups are split by the same rule whether or not the spelling of its dates is noted", () => {
  const ruleWith = (date: object): string | undefined => {
    const columns = [{ name: 'patient' }, { name: 'day', dateOrder: 'mdy', ...date }];
    const spec = { files: {}, reader: { kind: 'table', groupColumn: 0, schema: { columns } } };
    return describeStage({ ...own, samples: 320, data: { spec } } as unknown as RunData).splitRule;
  };
  assert.equal(ruleWith({ isMonthFirstWithPoints: true }), ruleWith({}));
  assert.notEqual(ruleWith({ dateOrder: 'dmy' }), ruleWith({}));
});
