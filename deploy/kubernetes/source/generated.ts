/**
 * The files of deploy/kubernetes, as they should be. What is meant is explained in
 * docs/guides/schedulers.md.
 */
import { fileURLToPath } from 'node:url';
import { PodMonitor } from '@kubernetes-models/prometheus-operator/monitoring.coreos.com/v1/PodMonitor';
import { Job } from 'kubernetes-models/batch/v1/Job';
import { PodDisruptionBudget } from 'kubernetes-models/policy/v1/PodDisruptionBudget';
import { Namespace } from 'kubernetes-models/v1/Namespace';
import { PersistentVolumeClaim } from 'kubernetes-models/v1/PersistentVolumeClaim';
import { Service } from 'kubernetes-models/v1/Service';
import { stringify } from 'yaml';
import type { ClusterTrainingRuntime, JobSet, JobSetSpec } from './job-sets.ts';
import { coordinatorJob, labels, name, ports, workerPod, workers, workersJob } from './pods.ts';

const heading =
  '# Made from deploy/kubernetes/source by `npm run kubernetes`. Do not edit: change it there, or in an overlay of your own.\n';

export interface GeneratedFile {
  /** Below deploy/kubernetes. */
  readonly file: string;
  readonly path: string;
  readonly objects: readonly object[];
  readonly text: string;
}

export function generated(): GeneratedFile[] {
  return Object.entries(files()).map(([file, objects]) => ({
    file,
    path: fileURLToPath(new URL(`../${file}`, import.meta.url)),
    objects,
    text:
      heading +
      objects
        .map((each) =>
          stringify(plain(each), { lineWidth: 0, aliasDuplicateObjects: false, singleQuote: true }),
        )
        .join('---\n'),
  }));
}

/** The models become what they print as. */
function plain(object: object): unknown {
  return JSON.parse(JSON.stringify(object)) as unknown;
}

function files(): Record<string, readonly object[]> {
  return {
    'base/kustomization.yaml': [
      kustomization(['namespace.yaml', 'storage.yaml', 'coordinator.yaml', 'workers.yaml']),
    ],
    'base/namespace.yaml': [namespace],
    'base/storage.yaml': [storage],
    'base/coordinator.yaml': [
      service,
      new Job({ metadata: { name: `${name}-coordinator` }, spec: coordinatorJob(workers) }),
      budget,
    ],
    'base/workers.yaml': [
      new Job({ metadata: { name: `${name}-workers` }, spec: workersJob(workerPod(name)) }),
    ],
    'overlays/cpu/kustomization.yaml': [
      overlay('cpu', { workers: argumentsAdded('--backend', 'tensorflow') }),
    ],
    'overlays/gpu/kustomization.yaml': [
      overlay('cuda', {
        workers: [
          ...argumentsAdded('--backend', 'cuda', '--processes', '0'),
          ...wholeHost,
          ...cudaCache,
        ],
        coordinator: argumentsAdded(
          '--batch-size',
          String(workers * gpusOfHost * samplesOfShard),
          '--shards',
          String(workers * gpusOfHost),
        ),
      }),
    ],
    'overlays/monitoring/kustomization.yaml': [kustomization(['pod-monitor.yaml'])],
    'overlays/monitoring/pod-monitor.yaml': [podMonitor],
    'jobset/jobset.yaml': [storage, jobSet],
    'trainer/runtime.yaml': [runtime],
  };
}

const kustomize = { apiVersion: 'kustomize.config.k8s.io/v1beta1', kind: 'Kustomization' } as const;

function kustomization(resources: readonly string[]): object {
  return { ...kustomize, namespace: name, resources };
}

/** The base with another image, and its Jobs changed. */
function overlay(
  tag: string,
  patches: { readonly workers: readonly object[]; readonly coordinator?: readonly object[] },
): object {
  return {
    ...kustomization(['../../base']),
    images: [{ name, newTag: tag }],
    patches: Object.entries(patches).map(([job, patch]) => ({
      target: { kind: 'Job', name: `${name}-${job}` },
      patch: stringify(patch),
    })),
  };
}

const pod = '/spec/template/spec';
const container = `${pod}/containers/0`;
/**
 * One pod has all of them, and is one worker: so the network carries one copy of the tensors to
 * each host.
 */
const gpusOfHost = 8;
/** The batch has a shard for each so many. */
const samplesOfShard = 64;

function argumentsAdded(...args: readonly string[]): object[] {
  return args.map((value) => ({ op: 'add', path: `${container}/args/-`, value }));
}

const wholeHost = [
  {
    op: 'replace',
    path: `${container}/resources`,
    value: {
      requests: { cpu: '16', memory: '32Gi' },
      limits: { memory: '128Gi', 'nvidia.com/gpu': gpusOfHost },
    },
  },
];

/**
 * Where the image keeps what the driver compiles. An overlay can put a volume there that outlives
 * the pod.
 */
const cudaCache = [
  { op: 'add', path: `${pod}/volumes/-`, value: { name: 'cuda-cache', emptyDir: {} } },
  {
    op: 'add',
    path: `${container}/volumeMounts/-`,
    value: { name: 'cuda-cache', mountPath: '/cuda-cache' },
  },
];

const namespace = new Namespace({
  metadata: { name, labels: { 'pod-security.kubernetes.io/enforce': 'restricted' } },
});

const storage = new PersistentVolumeClaim({
  metadata: { name: `${name}-runs` },
  spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '20Gi' } } },
});

/**
 * The name by which workers find the coordinator, before it is ready: it is ready once they have
 * joined.
 */
const service = new Service({
  metadata: { name },
  spec: {
    clusterIP: 'None',
    publishNotReadyAddresses: true,
    selector: labels('coordinator'),
    ports: [
      { name: 'workers', port: ports.workers },
      { name: 'metrics', port: ports.metrics },
    ],
  },
});

/** Nobody drains its node without being asked; it would survive it, with a checkpoint. */
const budget = new PodDisruptionBudget({
  metadata: { name: `${name}-coordinator` },
  spec: { minAvailable: 1, selector: { matchLabels: labels('coordinator') } },
});

/**
 * The labels that the coordinator's /sd gives, on which dashboards and alerts rely. A run is called
 * after its namespace and its Job or set.
 */
const relabelings = [
  { targetLabel: 'job', replacement: name },
  {
    sourceLabels: ['__meta_kubernetes_pod_label_app_kubernetes_io_component'],
    targetLabel: 'role',
  },
  {
    sourceLabels: ['__meta_kubernetes_namespace', '__meta_kubernetes_pod_label_job_name'],
    separator: '/',
    regex: String.raw`(.+)-(?:coordinator|workers?|node)(?:-\d+)?`,
    targetLabel: 'run_id',
  },
  {
    sourceLabels: [
      'role',
      '__meta_kubernetes_pod_annotation_batch_kubernetes_io_job_completion_index',
    ],
    regex: String.raw`worker;(\d+)`,
    targetLabel: 'worker',
    replacement: 'worker-$1',
  },
  // So the coordinator need not add them, as it does for a static target.
  {
    sourceLabels: ['role'],
    regex: 'coordinator',
    targetLabel: '__param_labels',
    replacement: 'none',
  },
];

/** Of pods, since those of Jobs are behind no Service. */
const podMonitor = new PodMonitor({
  metadata: { name },
  spec: {
    selector: { matchLabels: { 'app.kubernetes.io/name': name } },
    podMetricsEndpoints: [{ port: 'metrics', interval: '5s', relabelings }],
  },
});

/** In a set, the host of a pod follows from the set's name, which a label says. */
const coordinatorHost = '$(JOBSET)-coordinator-0-0.$(JOBSET)';

function setOf(
  count: number,
  workersName: string,
  workersLabels: Readonly<Record<string, string>> | undefined,
): JobSetSpec {
  const template = workerPod(coordinatorHost, workersName);
  return {
    network: { enableDNSHostnames: true, publishNotReadyAddresses: true },
    successPolicy: { operator: 'All', targetReplicatedJobs: ['coordinator'] },
    // Pods are replaced one by one, by their Jobs. Only a Job that gives up begins the set anew,
    // which resumes the run.
    failurePolicy: { maxRestarts: 3 },
    replicatedJobs: [
      {
        name: 'coordinator',
        template: {
          spec: {
            completionMode: 'Indexed',
            completions: 1,
            parallelism: 1,
            ...coordinatorJob(count),
          },
        },
      },
      {
        name: workersName,
        template: {
          ...(workersLabels === undefined ? {} : { metadata: { labels: workersLabels } }),
          spec: workersJob(template),
        },
      },
    ],
  };
}

const jobSet: JobSet = {
  apiVersion: 'jobset.x-k8s.io/v1alpha2',
  kind: 'JobSet',
  metadata: { name },
  spec: setOf(workers, 'worker', undefined),
};

/**
 * A TrainJob sets the number of workers, which the coordinator is not told: it begins with the
 * first.
 */
const runtime: ClusterTrainingRuntime = {
  apiVersion: 'trainer.kubeflow.org/v1alpha1',
  kind: 'ClusterTrainingRuntime',
  metadata: { name, labels: { 'trainer.kubeflow.org/framework': name } },
  spec: {
    mlPolicy: { numNodes: workers },
    template: {
      spec: setOf(1, 'node', { 'trainer.kubeflow.org/trainjob-ancestor-step': 'trainer' }),
    },
  },
};
