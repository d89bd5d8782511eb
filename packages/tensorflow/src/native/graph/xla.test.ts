import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { isOlder } from '@lockstep/shared';
import type { GraphNode } from './graph-def.ts';
import { addXlaFlags, withXla } from './xla.ts';

describe('XLA compilation', () => {
  test('marks every node but the inputs for XLA, keeping other attributes', () => {
    const graph = {
      nodes: [
        { name: 'input0', op: 'Placeholder', input: [], attr: { dtype: { type: 1 } } },
        { name: 'op1', op: 'Neg', input: ['input0'], attr: { T: { type: 1 } } },
      ],
      outputs: ['op1'],
    };
    assert.deepEqual(withXla(graph), {
      nodes: [
        graph.nodes[0],
        {
          name: 'op1',
          op: 'Neg',
          input: ['input0'],
          attr: { T: { type: 1 }, _XlaCompile: { b: true } },
        },
      ],
      outputs: ['op1'],
    });
  });

  test('passes a packed matrix or slice as a view without dependencies', () => {
    const node = (name: string, op: string, ...input: string[]) => ({ name, op, input, attr: {} });
    const { nodes } = withXla({
      nodes: [
        node('packed', 'Placeholder'),
        node('x', 'Neg', 'input'),
        node('whole', 'Bitcast', 'packed', '^x'),
        node('rows', 'Slice', 'packed'),
        node('slice', 'Bitcast', 'rows', '^x'),
        node('gathered', 'GatherV2', 'packed'),
        node('embeddings', 'Bitcast', 'gathered'),
      ],
    });
    const outside = nodes.filter(
      ({ attr }) => (attr as GraphNode['attr'])['_XlaCompile']?.b === false,
    );
    assert.deepEqual(
      outside.map(({ name, input }) => [name, ...input].join()),
      ['whole,packed', 'rows,packed', 'slice,rows'],
    );
  });

  test('versions are compared as numbers', () => {
    const older = ['2.9.1', '2.14.0', '1.99.0'];
    const newEnough = ['2.15.0', '2.21.0', '3.0.0', '2.16.0-rc1'];
    for (const version of older) assert.equal(isOlder(version, '2.15'), true, version);
    for (const version of newEnough) assert.equal(isOlder(version, '2.15'), false, version);
  });

  test("appends flags once to the user's XLA flags", (context) => {
    const before = process.env['XLA_FLAGS'];
    context.after(() =>
      before === undefined ? delete process.env['XLA_FLAGS'] : (process.env['XLA_FLAGS'] = before),
    );
    process.env['XLA_FLAGS'] = '--mine=1';
    addXlaFlags(['--ours=2']);
    addXlaFlags(['--ours=2']);
    assert.equal(process.env['XLA_FLAGS'], '--mine=1 --ours=2');
    delete process.env['XLA_FLAGS'];
    addXlaFlags([]);
    assert.equal(process.env['XLA_FLAGS'], undefined);
  });

  test('makes ordering Select nodes opaque to XLA, except in older runs', () => {
    const node = (name: string, op: string, ...input: string[]) => ({
      name,
      op,
      input,
      attr: { T: { type: 1 } },
    });
    const nodes = [
      node('positive', 'Greater', 'dy', 'zero'),
      node('waiting', 'Select', 'positive', 'x', 'x'),
    ];
    assert.deepEqual(withXla({ nodes }).nodes.at(-1)!.input, [
      'waiting-is-number',
      'x',
      'waiting-other',
    ]);
  });
});
