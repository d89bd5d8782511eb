/**
 * deploy/docker and deploy/compose, as far as they can be checked without an engine.
 * `npm run test:long` builds and runs the image.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { checkOptionValues, parseCommandLine } from '@lockstep/shared';
import { parse } from 'yaml';
import { parseCommandLine as parseCoordinator } from '../../packages/coordinator/src/options/command-line.ts';
import { resolveOptions } from '../../packages/coordinator/src/options/resolve-options.ts';
import { optionTable as workerTable } from '../../packages/worker/src/options/option-table.ts';
import { root } from '../support/harness.ts';

interface Service {
  readonly image: string;
  readonly build: {
    readonly context: string;
    readonly dockerfile: string;
    readonly target: string;
  };
  readonly command?: readonly string[];
  readonly read_only?: boolean;
  readonly cap_drop?: readonly string[];
  readonly volumes?: readonly string[];
}

const at = (path: string): string => join(root, 'deploy', path);
const compose = (file: string): [string, Service][] =>
  Object.entries(
    (
      parse(readFileSync(at(`compose/${file}`), 'utf8'), { merge: true }) as {
        services: Record<string, Service>;
      }
    ).services,
  );
const services = [...compose('training.yaml'), ...compose('gpu.yaml')];
const containerfile = readFileSync(at('docker/Containerfile'), 'utf8');
const stages = [...containerfile.matchAll(/^FROM (\S+) AS (\S+)$/gm)].map(([, base, name]) => ({
  base: base!,
  name: name!,
}));

describe('container images', () => {
  test('every image in compose and Kubernetes files is a Containerfile target', () => {
    const targets = stages.map(({ name }) => name);
    for (const [, { image, build }] of services) {
      assert.equal(image, `lockstep:${build.target}`);
      assert.ok(targets.includes(build.target), build.target);
      assert.ok(existsSync(at(join('compose', build.context, build.dockerfile))));
    }
    const overlays = ['cpu', 'gpu'].map((name) =>
      readFileSync(at(`kubernetes/overlays/${name}/kustomization.yaml`), 'utf8'),
    );
    for (const text of overlays) assert.ok(targets.includes(/newTag: (\S+)/.exec(text)![1]!));
  });

  test('no target runs as root, and every base stage exists', () => {
    const known = new Set(['${NODE}']);
    for (const { base, name } of stages) {
      assert.ok(known.has(base), base);
      known.add(name);
    }
    const common = containerfile.split(/^FROM /m).find((stage) => /AS common\n/.test(stage))!;
    assert.match(common, /^USER 10001:10001$/m);
    for (const name of ['wasm', 'cpu', 'cuda'])
      assert.equal(stages.find((stage) => stage.name === name)?.base, 'common');
  });

  test('services write only to their volumes and use valid options', async () => {
    for (const [name, { read_only: isReadOnly, cap_drop: dropped }] of compose('training.yaml'))
      assert.deepEqual([isReadOnly, dropped], [true, ['ALL']], name);
    for (const [, { command = [] }] of services) {
      const [program, ...args] = command;
      if (program === 'coordinator') resolveOptions(await parseCoordinator(args), undefined);
      else if (program !== undefined) {
        assert.equal(program, 'worker');
        const usage = { name: 'worker', purpose: '', examples: [] };
        checkOptionValues(workerTable, await parseCommandLine(args, workerTable, usage));
      }
    }
  });

  test('every compose command has a long stop timeout and the default recipe', () => {
    for (const [name, { command }] of services) {
      if (command === undefined) continue;
      assert.match(command.join(' '), / --stop-timeout 90\b/, name);
      assert.ok(!command.includes('--recipe'), name);
    }
  });
});
