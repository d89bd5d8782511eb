import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { checkOptions } from '../fit/script/options.ts';
import { train } from '../train.ts';

describe("a script's unknown option", () => {
  test('is refused with the option that it misspells', async () => {
    const refusal = {
      code: 'usage',
      message: /wrokers.* Did you mean 'workers'\? See \w+Options in /,
    };
    assert.throws(() => checkOptions({ wrokers: 2 } as never), refusal);
    await assert.rejects(async () => train({ wrokers: 2 } as never).result, refusal);
  });

  test('is not taken for a longer one that begins with it', async () => {
    assert.throws(() => checkOptions({ arithmetic: 14 } as never), {
      code: 'usage',
      message:
        /^lockstep\.arithmetic is not an option here\. See FitOptions in .*signatures\.md\.$/,
    });
    await assert.rejects(async () => train({ arithmetic: 14 } as never).result, {
      code: 'usage',
      message: /^train has no option 'arithmetic'\. See TrainOptions in .*signatures\.md\.$/,
    });
  });
});
