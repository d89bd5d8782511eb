import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { migrateConfig } from './config.ts';

type Values = Record<string, unknown>;
const migrate = (options: Values, about: Values = {}) =>
  migrateConfig({ ...options, about }) as Values & { about: Values };

describe('migrateConfig', () => {
  test('leaves alone what no run has written', () => {
    for (const file of [{ arithmetic: 14, sampleEvery: 3 }, [], null, 7])
      assert.equal(migrateConfig(file), file);
  });

  test('renames options, and fills in the values from before there was a choice', () => {
    const { about: _, ...options } = migrate({
      sampleEvery: 9,
      compile: false,
      keepBest: 'sharpness',
    });
    assert.deepEqual(options, {
      gridEvery: 9,
      execution: 'eager',
      keepBest: 'sharpness:max',
      shards: 4,
      onNonfinite: 'stop',
      wire: 'float32',
      precision: 'float32',
    });
    assert.equal(migrate({ compile: true, xla: true })['execution'], 'xla');
    for (const keepBest of ['loss', 'sharpness:min'])
      assert.equal(migrate({ keepBest })['keepBest'], keepBest);
  });

  test('drops the arithmetic, and all switches but the two that remain', () => {
    const migrated = migrate({ arithmetic: 9, arithmeticWithout: 'tunesXla,pinsCudnnEngine' });
    assert.ok(!('arithmetic' in migrated));
    assert.equal(migrated['arithmeticWithout'], 'pinsCudnnEngine');
    assert.ok(!('arithmeticWithout' in migrate({ arithmeticWithout: 'tunesXla' })));
  });

  test('gives a built-in recipe the settings that describe its earlier runs', () => {
    const settingsOf = (recipe: string, settings: Values) =>
      (migrate({ recipe }, { given: { settings } }).about['given'] as Values)['settings'];
    assert.deepEqual(settingsOf('pictures', { width: 4, temperature: 0.5 }), {
      width: 4,
      temperature: 0.5,
      gate: false,
    });
    assert.deepEqual(settingsOf('conv-gan', { decay: true }), { decay: true, classes: false });
    assert.deepEqual(settingsOf('pix2pix', {}), { flip: true });
    assert.deepEqual(settingsOf('/recipes/pictures', { width: 4 }), { width: 4 });
  });

  test('marks a private run whose held-out samples depended on each other, for good', () => {
    const isMarked = (options: Values, ...topics: string[]) => {
      const decisions = topics.map((topic) => ({ topic, summary: '' }));
      const once = migrate(options, { privacyKey: {}, data: { reading: 6, decisions } });
      assert.deepEqual(migrateConfig(once), once);
      return once.about['hasNoEpsilon'] === true;
    };
    assert.ok(isMarked({ holdOut: 0.2 }));
    assert.ok(isMarked({}, 'chats'));
    assert.ok(!isMarked({}));
    assert.ok(!isMarked({ holdOut: 0 }, 'chats'));
    assert.ok(!isMarked({ holdOut: 0.2 }, 'independent samples'));
  });
});
