/** What every kind of media does, on the files with which its recipe is tested. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { extname, join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { describeData, mediumOf, loadDataset, type Sample } from '@lockstep/data';
import { openRecipe } from '@lockstep/models';
import { elementCount, LockstepError, sequence, uniform } from '@lockstep/shared';
import { readSpacedSamples } from '../../packages/outputs/src/media/splits.ts';
import { media } from '../../packages/data/src/media/kinds.ts';
import { withOutput } from '../../packages/outputs/src/media-outputs.ts';
import { writeFiles } from '../../packages/data/src/testing.ts';
import { writeRecipeData } from '../support/recipe-data.ts';

const distance = (one: Uint8Array, other: Uint8Array): number =>
  one.reduce((sum, level, at) => sum + Math.abs(level - other[at]!), 0);

for (const medium of media)
  describe(medium.kind, () => {
    const { kind, defaultRecipe } = medium;
    async function setUp(t: TestContext) {
      const { folder, argsFor } = await writeRecipeData(t);
      const path = argsFor(defaultRecipe)[argsFor(defaultRecipe).indexOf('--data') + 1]!;
      const dataset = await loadDataset({ path, split: 'train', medium: { kind } });
      t.after(() => dataset.close());
      const field = dataset.fields[0]!;
      const format = field.medium!;
      const own = mediumOf({
        data: { [field.name]: { shape: field.shape, dtype: 'int32', medium: format } },
      })!;
      const reopen = (other: string) =>
        loadDataset({ path: other, split: 'train', medium: { kind, format } });
      return {
        folder,
        path,
        dataset,
        field,
        format,
        reopen,
        own,
        output: withOutput(own).output,
        real: readSpacedSamples(dataset, own, 64),
      };
    }

    test('the media type is detected, required by its recipe, and its format survives JSON', async (t) => {
      const { path, format } = await setUp(t);
      assert.equal((await describeData(path)).defaultRecipe, defaultRecipe);
      assert.equal((await openRecipe(defaultRecipe)).needs?.medium, kind);
      assert.deepEqual(JSON.parse(JSON.stringify(format)), format);
      assert.equal(format.kind, kind);
    });

    test('a written and reread sample is closer to itself than to another', async (t) => {
      const { folder, format, reopen, own, output, real } = await setUp(t);
      const drawn = (sample: Sample): Uint8Array => output.draw(sample, format).levels;
      const [first] = real.samples;
      const { ending, bytes } = await output.encode(first!, format);
      await writeFiles(folder, { [`again/one.${ending}`]: bytes });
      const again = drawn(
        readSpacedSamples(await reopen(join(folder, 'again')), own, 1).samples[0]!,
      );
      const [lost, ...toOthers] = real.samples.map((sample) => distance(again, drawn(sample)));
      const mean = toOthers.reduce((sum, each) => sum + each) / toOthers.length;
      assert.ok(lost! < mean, `it is ${lost} from itself, and ${mean} from the others`);
    });

    test('any output of an untrained model can be written, previewed and scored', async (t) => {
      const { field, format, output, real } = await setUp(t);
      const bits = sequence(1, 0, 0, 0);
      const any = (): number =>
        field.vocabulary === undefined
          ? 900 * uniform(bits) - 300
          : Math.floor(field.vocabulary * uniform(bits));
      const length = elementCount(field.shape);
      const samples = [
        Array.from({ length }, any),
        Array.from({ length }, any),
        Array<number>(length).fill(0),
      ];
      for (const sample of samples) {
        assert.ok((await output.encode(sample, format)).bytes.length > 0);
        const { shape, levels } = output.draw(sample, format);
        assert.deepEqual(
          [shape, levels.length],
          [output.draw(real.samples[0]!, format).shape, elementCount(shape)],
        );
      }
      assert.equal((await output.preview(samples, format, 2)).ending, output.previewEnding);
      const scores = await output.loadScores();
      const references = { training: real, heldOut: real };
      const valuesOf = (set: typeof real): number[] =>
        scores.measure(set, references, format).map(({ value }) => value);
      assert.notDeepEqual(valuesOf({ samples, labels: [0, 0, 0] }), valuesOf(real));
      assert.notDeepEqual(
        valuesOf(scores.baseline(references, format)),
        valuesOf(real),
        'a measure tells the baseline from real samples',
      );
    });

    test('a corrupt file is read partially or rejected by name', async (t) => {
      const { folder, path, dataset, reopen } = await setUp(t);
      const name = dataset.nameOf!(0);
      const whole = await readFile(join(path, name));
      const damaged = join(folder, `damaged${extname(name)}`);
      const bits = sequence(2, 0, 0, 0);
      const below = (count: number): number => Math.floor(count * uniform(bits));
      const cut = [0, 5, 20, 50]
        .map((length) => whole.subarray(0, length))
        .concat(whole.subarray(0, whole.length >> 1));
      const changed = Array.from({ length: 12 }, (_, index) =>
        Buffer.from(whole).fill(below(256), 4 * index, 4 * index + 4),
      );
      for (const [index, bytes] of [...cut, ...changed].entries()) {
        const file = damaged.replace('damaged', `damaged-${index}`);
        await writeFile(file, bytes);
        const outcome = await reopen(file).catch((error: unknown) => error as Error);
        if (!(outcome instanceof Error)) outcome.close();
        else
          assert.ok(
            outcome instanceof LockstepError &&
              outcome.code === 'data-invalid' &&
              outcome.message.includes(`damaged-${index}`),
            outcome.stack,
          );
      }
    });
  });
