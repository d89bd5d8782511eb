import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import {
  fromStored,
  knownChatsOf,
  knownTableOf,
  newestReading,
  wasIndependent,
} from '@lockstep/data/core';
import { migrateData } from './data.ts';

function aboutOf(run: string): Record<string, unknown> {
  const path = new URL(`../../../../test/fixtures/stored-runs/${run}/config.json`, import.meta.url);
  return (JSON.parse(readFileSync(path, 'utf8')) as { about: Record<string, unknown> }).about;
}

const migrated = (about: Record<string, unknown>) => fromStored(migrateData(about));

describe('migrateData', () => {
  test('finds the edition of a run without about.data by its release', () => {
    const versions = ['0.1.0', '0.2.0', '0.4.2', '0.5.0', '0.6.1', '0.6.2'];
    assert.deepEqual(
      versions.map((lockstepVersion) => migrated({ lockstepVersion }).reading),
      [0, 1, 1, 2, 3, 4],
    );
    assert.deepEqual(migrated(aboutOf('table')).earlier?.classes['month'], [
      'June 2020',
      'May 2020',
    ]);
  });

  test("takes a model's interface from the decisions of a run without a spec", () => {
    const { schema, layout } = knownTableOf(migrated(aboutOf('before-groups/numbers')));
    assert.deepEqual([schema?.columns.at(-1)?.role, layout?.separator], ['target', ';']);
    const decisions = [
      { topic: 'chats', summary: '', value: { system: 'S' } },
      { topic: 'chats: reasoning in tags', summary: '' },
      { topic: 'inherited', summary: '', value: ['width'] },
    ];
    const chats = migrated({ data: { reading: 6, decisions } });
    assert.deepEqual(knownChatsOf(chats), {
      system: 'S',
      hasCallsAsText: false,
      hasReasoningInTags: true,
    });
    assert.deepEqual(chats.decisions, [decisions[2]]);
  });

  test('keeps the spec of 0.10.0 and later, unless it reads images or an earlier release began the run', () => {
    const about = aboutOf('releases/0.18.0');
    const own = migrated(about);
    assert.deepEqual([own.reading, own.earlier?.unverifiable], [8, []]);
    const arrays = migrated(aboutOf('inner-layer'));
    assert.deepEqual([arrays.reading, arrays.earlier], [newestReading, undefined]);
    assert.doesNotMatch(JSON.stringify(own), /conventions|adjustsPixels/);
    const upgraded = migrated({ ...about, data: { ...(about['data'] as object), beganWith: 6 } });
    assert.deepEqual([upgraded.reading, upgraded.earlier?.wasSplitByPosition], [6, true]);
  });

  test('keeps the times of a Parquet table in UTC, and has only tables of 0.19.0 inferred again', () => {
    const about = aboutOf('releases/0.19.0');
    const images = migrated(about);
    assert.deepEqual([images.reading, images.earlier], [newestReading, undefined]);
    const schema = { columns: [{ name: 'at', type: 'date', role: 'input' }] };
    const reader = { kind: 'table', schema, doubts: { leadingZeros: [], isMostLeftOut: false } };
    const spec = { ...images.spec, reader };
    const parquet = migrated({ ...about, data: { ...(about['data'] as object), spec } });
    assert.equal(knownTableOf(parquet).schema?.columns[0]?.isUtc, true);
    assert.notEqual(parquet.earlier, undefined);
  });

  test('tells whether a private run began with independent samples', () => {
    assert.deepEqual(
      ['private/0.7.2', 'private/0.18.0'].map((run) => wasIndependent(migrated(aboutOf(run)))),
      [false, true],
    );
  });

  test("leaves today's form as it is", () => {
    for (const run of ['table', 'before-groups/dpo', 'sample-files/sound', 'releases/0.13.0']) {
      const about = aboutOf(run);
      const data = migrateData(about);
      assert.deepEqual(migrateData({ ...about, data }), data);
    }
  });

  test('leaves what no release has written to be refused', () => {
    const columns = [{ topic: 'columns', summary: '', value: 1 }];
    for (const data of [
      { format: 4 },
      { format: 3, reading: newestReading + 1, decisions: [] },
      { reading: 8, decisions: [] },
      { reading: 6, decisions: columns },
    ])
      assert.throws(() => migrated({ data }), { code: 'config-invalid' });
  });
});
