import assert from 'node:assert/strict';
import { test } from 'node:test';
import { displayAnswer } from './answers.ts';

for (const [prompt, answer, wanted] of [
  ['assistant\n', '<b>Yes</b>', '<b>Yes</b>'],
  ['assistant\n', '<think>\n\n</think>\n\n  Yes', '  Yes'],
  ['assistant\n', '<think>\nHm\n</think>\n\nYes', '<think>\nHm\n</think>\n\nYes'],
  ['assistant<think>\n', '\n</think>\n\nYes', 'Yes'],
  ['assistant<think>\n', 'Hm\n</think>\n\nYes', '<think>\nHm\n</think>\n\nYes'],
] as const)
  test(`${JSON.stringify(prompt + answer)} is shown as ${JSON.stringify(wanted)}, and only grows while it comes`, () => {
    assert.equal(displayAnswer(prompt, answer), wanted);
    for (let length = 0; length < answer.length; length += 1)
      assert.ok(wanted.startsWith(displayAnswer(prompt, answer.slice(0, length))));
  });
