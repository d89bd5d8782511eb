import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { displayAnswer } from './answers.ts';

describe('streamed chat answers', () => {
  for (const [prompt, answer, wanted] of [
    ['assistant\n', '<b>Yes</b>', '<b>Yes</b>'],
    ['assistant\n', '<think>\n\n</think>\n\n  Yes', '  Yes'],
    ['assistant\n', '<think>\nHm\n</think>\n\nYes', '<think>\nHm\n</think>\n\nYes'],
    ['assistant<think>\n', '\n</think>\n\nYes', 'Yes'],
    ['assistant<think>\n', 'Hm\n</think>\n\nYes', '<think>\nHm\n</think>\n\nYes'],
  ] as const)
    test(`streams ${JSON.stringify(prompt + answer)} as ${JSON.stringify(wanted)} without retracting text`, () => {
      assert.equal(displayAnswer(prompt, answer), wanted);
      for (let length = 0; length < answer.length; length += 1)
        assert.ok(wanted.startsWith(displayAnswer(prompt, answer.slice(0, length))));
    });
});
