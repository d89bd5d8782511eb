/**
 * What deploy/kubernetes holds is what its source says, valid by the schemas of Kubernetes, and
 * starts programs with options that they have.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { checkOptionValues, errorTable, parseCommandLine } from '@lockstep/shared';
import { Ajv } from 'ajv';
import { Job } from 'kubernetes-models/batch/v1/Job';
import { parseAllDocuments } from 'yaml';
import { generated } from '../../deploy/kubernetes/source/generated.ts';
import { schemas } from '../../deploy/kubernetes/source/job-sets.ts';
import { parseCommandLine as parseCoordinator } from '../../packages/coordinator/src/options/command-line.ts';
import { resolveOptions } from '../../packages/coordinator/src/options/resolve-options.ts';
import { optionTable as workerTable } from '../../packages/worker/src/options/option-table.ts';
import { root } from '../support/harness.ts';

interface Container {
  readonly name: string;
  readonly image: string;
  readonly command: readonly string[];
  readonly args: readonly string[];
  readonly resources: { readonly limits: Readonly<Record<string, unknown>> };
  readonly securityContext: object;
}

interface JobSpec {
  readonly podFailurePolicy: {
    readonly rules: readonly { readonly onExitCodes?: { readonly values: readonly number[] } }[];
  };
  readonly template: {
    readonly spec: { readonly containers: readonly [Container]; readonly securityContext: object };
  };
}

interface Found {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec?: Record<string, unknown>;
}

const committed = (file: string): Found[] =>
  documents(readFileSync(join(root, 'deploy/kubernetes', file), 'utf8'));

function documents(text: string): Found[] {
  return parseAllDocuments(text).map((each) => each.toJS() as Found);
}

/** Specs of the Jobs that a Kubernetes object describes: its own, or those of its set. */
function jobsOf({ kind, spec = {} }: Found): JobSpec[] {
  if (kind === 'Job') return [spec as unknown as JobSpec];
  const set = (
    kind === 'ClusterTrainingRuntime' ? (spec['template'] as { spec: object }).spec : spec
  ) as {
    replicatedJobs?: { template: { spec: JobSpec } }[];
  };
  return (set.replicatedJobs ?? []).map(({ template }) => template.spec);
}

const files = generated();
const jobs = files.flatMap(({ file }) => committed(file)).flatMap(jobsOf);
const containers = jobs.map(({ template }) => template.spec.containers[0]);

describe('Kubernetes manifests', () => {
  test('the committed manifests are up to date (npm run kubernetes)', () => {
    for (const { path, text } of files) assert.equal(readFileSync(path, 'utf8'), text, path);
  });

  test('every object is valid by its schema', () => {
    const ajv = new Ajv();
    const checked = new Set<string>();
    for (const { objects, file } of files) {
      for (const object of objects as (Found & { validate?: () => void })[]) {
        if (object.kind === 'Kustomization') continue;
        if (Object.hasOwn(schemas, object.kind)) {
          const validate = ajv.compile(schemas[object.kind as keyof typeof schemas]);
          assert.ok(
            validate(JSON.parse(JSON.stringify(object))),
            `${file}: ${JSON.stringify(validate.errors)}`,
          );
        } else object.validate!();
        checked.add(object.kind);
      }
    }
    const kinds = [
      'ClusterTrainingRuntime',
      'Job',
      'JobSet',
      'Namespace',
      'PersistentVolumeClaim',
      'PodDisruptionBudget',
      'PodMonitor',
      'Service',
    ];
    assert.deepEqual([...checked].toSorted(), kinds);
    for (const spec of jobs) new Job({ metadata: { name: 'x' }, spec: spec as never }).validate();
    assert.throws(() =>
      new Job({
        metadata: { name: 'x' },
        spec: { ...jobs[0], backoffLimit: 'many' } as never,
      }).validate(),
    );
    assert.equal(
      ajv.validate(schemas.JobSet, {
        apiVersion: 'jobset.x-k8s.io/v1alpha2',
        kind: 'JobSet',
        metadata: {},
        spec: {},
      }),
      false,
    );
  });

  test('every pod keeps the Pod Security Standard "restricted", and writes to its volumes alone', () => {
    assert.equal(jobs.length, 6);
    for (const { template } of jobs) {
      const { securityContext, containers: all } = template.spec;
      const expected = {
        runAsNonRoot: true,
        runAsUser: 10_001,
        seccompProfile: { type: 'RuntimeDefault' },
      };
      assert.deepEqual({ ...securityContext, ...expected }, securityContext);
      assert.equal(all.length, 1);
      const own = {
        allowPrivilegeEscalation: false,
        readOnlyRootFilesystem: true,
        capabilities: { drop: ['ALL'] },
      };
      assert.deepEqual(all[0].securityContext, own);
    }
  });

  test('every container is started with valid options', async () => {
    for (const { command, args } of containers) {
      const filled = args.map((each) => each.replaceAll(/\$\((\w+)\)/g, 'x'));
      if (command[0] === 'coordinator') resolveOptions(await parseCoordinator(filled), undefined);
      else {
        assert.deepEqual(command, ['worker']);
        const usage = { name: 'worker', purpose: '', examples: [] };
        checkOptionValues(workerTable, await parseCommandLine(filled, workerTable, usage));
      }
    }
    assert.deepEqual(
      containers.map(({ command }) => command[0]).filter((each) => each === 'coordinator').length,
      3,
    );
  });

  test('a Job fails on permanent exit codes, never on retryable ones', () => {
    const retried = [
      'address-in-use',
      'disk',
      'gpu-unavailable',
      'workers-missing',
      'coordinator-unreachable',
      'compute-failed',
      'stopped',
    ];
    const given = new Map<number, string>(
      Object.entries(errorTable).map(([code, { exitCode }]) => [exitCode, code]),
    );
    for (const { podFailurePolicy } of jobs) {
      const codes = podFailurePolicy.rules.flatMap(({ onExitCodes }) => onExitCodes?.values ?? []);
      assert.ok(codes.length > 10);
      for (const each of codes)
        assert.ok(given.has(each) && !retried.includes(given.get(each)!), String(each));
    }
  });

  test("the PodMonitor gives a run's pods one run_id in Jobs, JobSets and TrainJobs", () => {
    const [{ spec }] = committed('overlays/monitoring/pod-monitor.yaml') as [Found];
    const [endpoint] = spec!['podMetricsEndpoints'] as [
      { relabelings: { targetLabel: string; regex: string }[] },
    ];
    const { regex } = endpoint.relabelings.find(({ targetLabel }) => targetLabel === 'run_id')!;
    const runOf = (job: string): string | undefined =>
      new RegExp(`^(?:${regex})$`).exec(`space/${job}`)?.[1];
    for (const job of [
      'lockstep-coordinator',
      'lockstep-workers',
      'lockstep-coordinator-0',
      'lockstep-worker-0',
    ])
      assert.equal(runOf(job), 'space/lockstep', job);
    for (const job of ['my-node-coordinator-0', 'my-node-node-0'])
      assert.equal(runOf(job), 'space/my-node', job);
  });
});

const hasKubectl = spawnSync('kubectl', ['version', '--client']).status === 0;

describe('kubectl kustomize', { skip: hasKubectl ? false : 'kubectl is not on PATH' }, () => {
  const render = (folder: string): Found[] => {
    const { status, stdout, stderr } = spawnSync(
      'kubectl',
      ['kustomize', join('deploy/kubernetes', folder)],
      {
        cwd: root,
        encoding: 'utf8',
      },
    );
    assert.equal(status, 0, stderr);
    return documents(stdout);
  };

  for (const [folder, tag, args] of [
    ['overlays/cpu', 'lockstep:cpu', ['--backend', 'tensorflow']],
    ['overlays/gpu', 'lockstep:cuda', ['--backend', 'cuda', '--processes', '0']],
  ] as const) {
    test(`renders ${folder} to valid Jobs on top of the base`, () => {
      const rendered = render(folder);
      assert.deepEqual(rendered.length, render('base').length);
      for (const job of rendered.filter(({ kind }) => kind === 'Job'))
        new Job(job as never).validate();
      const of = (name: string): Container =>
        jobsOf(rendered.find(({ metadata, kind }) => kind === 'Job' && metadata.name === name)!)[0]!
          .template.spec.containers[0];
      assert.equal(of('lockstep-coordinator').image, tag);
      assert.equal(of('lockstep-workers').image, tag);
      assert.deepEqual(of('lockstep-workers').args.slice(-args.length), args);
      assert.equal(
        of('lockstep-workers').resources.limits['nvidia.com/gpu'],
        folder === 'overlays/gpu' ? 8 : undefined,
      );
    });
  }

  test('renders the monitoring overlay to just a PodMonitor', () =>
    assert.deepEqual(
      render('overlays/monitoring').map(({ kind }) => kind),
      ['PodMonitor'],
    ));
});
