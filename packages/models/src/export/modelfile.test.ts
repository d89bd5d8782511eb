/**
 * That Ollama makes the same prompts of these templates is tested in
 * test/language-models/served-chats.test.ts.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { plainLogger } from '@lockstep/shared';
import { modelfileOf } from './modelfile.ts';
import type { RenderPrompt } from './template-gaps.ts';

function written(
  render: RenderPrompt | undefined,
  systemPrompt?: string,
  habits = {},
): { readonly text: string; readonly warnings: string } {
  const warnings: string[] = [];
  const chat = render && { render, callsTools: false, thoughtTags: undefined, ...habits };
  const text = modelfileOf(
    { ggufName: 'model.gguf', chat, systemPrompt, stops: ['<end>'] },
    plainLogger((sentence) => warnings.push(sentence)),
  );
  return { text: text ?? '', warnings: warnings.join() };
}

const turns: RenderPrompt = (messages) =>
  `${messages.map(({ role, content }) => `<${role}>${content}<end>`).join('')}<assistant>`;

describe('Ollama Modelfile', () => {
  test("the template's own system prompt is used unless another is given", () => {
    const { text, warnings } = written(
      (messages) =>
        (messages[0]!.role === 'system' ? '' : '<system>Be kind.<end>') + turns(messages),
    );
    assert.ok(text.startsWith('FROM ./model.gguf\nTEMPLATE """'));
    assert.ok(
      text.includes(
        '{{ if $.System }}<system>{{ $.System }}<end><user>{{ else }}<system>Be kind.<end><user>{{ end }}',
      ),
    );
    assert.match(text, /\nPARAMETER stop "<end>"\n/);
    assert.equal(warnings, '');
  });

  test('supports templates with the system prompt before the last question, or without one', () => {
    const beforeLast = written(([first, ...rest]) =>
      turns(
        first!.role === 'system'
          ? rest.with(rest.length - 1, {
              role: 'user',
              content: `${first!.content}: ${rest.at(-1)!.content}`,
            })
          : [first!, ...rest],
      ),
    );
    assert.ok(
      beforeLast.text.includes(
        '{{ if $isLast }}{{ if $.System }}<end><user>{{ $.System }}: {{ else }}<end><user>{{ end }}',
      ),
    );
    const nowhere = written((messages) =>
      messages[0]!.role === 'system' ? assert.fail() : turns(messages),
    );
    assert.deepEqual([beforeLast.warnings, nowhere.text.includes('System')], ['', false]);
    assert.match(nowhere.warnings, /no fixed place for a system prompt/);
  });

  test('escapes text that would end the template or start template code', () => {
    assert.ok(
      written((messages) => `{{"""${turns(messages)}`).text.includes(
        String.raw`{{ "{{\x22\x22\x22<user>" }}`,
      ),
    );
  });

  test("defaults to the training data's system prompt if it can be quoted", () => {
    assert.ok(
      written(turns, 'Say "yes".\nBe brief.').text.includes(
        '\nSYSTEM """Say "yes".\nBe brief."""\n',
      ),
    );
    for (const prompt of ['Say "yes"', 'Say """'])
      assert.ok(written(turns, prompt).text.includes(`\nSYSTEM """${prompt}"""\n`));
    const { text, warnings } = written(turns, 'Say """ \nFROM other');
    assert.deepEqual([text, /no Modelfile .* three quotes/.test(warnings)], ['', true]);
  });

  test("is not written if Ollama would drop the training data's system prompt", () => {
    const { text, warnings } = written(
      (messages) => turns(messages.filter(({ role }) => role !== 'system')),
      'Be brief.',
    );
    assert.deepEqual([text, /no Modelfile .* system prompt/.test(warnings)], ['', true]);
  });

  test('is not written for a template that numbers its turns', () => {
    const { text, warnings } = written((messages) =>
      messages.map(({ content }, index) => `${index}: ${content}`).join(''),
    );
    assert.equal(text, '');
    assert.match(warnings, /no Modelfile .* several ways/);
    assert.match(written(undefined).text, /TEMPLATE """\{\{ \.Prompt \}\}"""/);
  });

  test('places tool and reasoning tags where Ollama expects them', () => {
    const calling =
      (write: (call: object) => string): RenderPrompt =>
      (messages, tools) =>
        (tools === undefined ? '' : JSON.stringify(tools)) +
        turns(
          messages.map((each) => ({
            ...each,
            content:
              each.content + (each.tool_calls ?? []).map((call) => write(call.function)).join(''),
          })),
        );
    const { text, warnings } = written(
      calling((call) => `<call>${JSON.stringify(call)}</call>`),
      undefined,
      { callsTools: true, thoughtTags: ['<think>', '</think>'] },
    );
    for (const part of [
      '{{ if and $.Tools .ToolCalls }}<call>{{ end }}',
      '<think>{{ .Thinking }}</think>',
      'range $number, $tool := $.Tools',
    ])
      assert.ok(text.includes(part), part);
    assert.equal(warnings, '');
    const other = written(
      calling(() => 'a call'),
      undefined,
      { callsTools: true },
    );
    assert.deepEqual(
      [other.text.includes('.Tools'), /Ollama will refuse tools/.test(other.warnings)],
      [false, true],
    );
  });
});
