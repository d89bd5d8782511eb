/**
 * The pods of a run, the same wherever they are put: by plain Jobs, by a JobSet or by Kubeflow's
 * Trainer.
 */
import { type ErrorEntry, errorTable } from '@lockstep/shared';
import type { IContainer } from 'kubernetes-models/v1/Container';
import type { IPodSpec } from 'kubernetes-models/v1/PodSpec';
import type { IPodTemplateSpec } from 'kubernetes-models/v1/PodTemplateSpec';
import type { IJobSpec } from 'kubernetes-models/batch/v1/JobSpec';

export const name = 'lockstep';
export const ports = { workers: 5555, mesh: 5600, metrics: 9464 } as const;
export const workers = 4;
/** Exit codes of docs/reference/exit-codes.md that the same command gives again. */
const cannotHelp = Object.values<ErrorEntry>(errorTable).flatMap(({ exitCode, passing }) =>
  passing ? [] : exitCode,
);
/** Time for replicas to return a large model, and then half a minute for its checkpoint. */
const graceSeconds = 120;
const stopTimeout = `--stop-timeout ${graceSeconds - 30}`;

export function labels(component: 'coordinator' | 'worker'): Record<string, string> {
  return { 'app.kubernetes.io/name': name, 'app.kubernetes.io/component': component };
}

/**
 * What the Pod Security Standard "restricted" asks for, and no token of the API, which Lockstep
 * never talks to.
 */
const restrictedPod = {
  automountServiceAccountToken: false,
  securityContext: {
    runAsNonRoot: true,
    runAsUser: 10_001,
    runAsGroup: 10_001,
    fsGroup: 10_001,
    fsGroupChangePolicy: 'OnRootMismatch',
    seccompProfile: { type: 'RuntimeDefault' },
  },
} as const satisfies Partial<IPodSpec>;

const restrictedContainer: Omit<IContainer, 'name'> = {
  image: `${name}:cpu`,
  imagePullPolicy: 'IfNotPresent',
  securityContext: {
    allowPrivilegeEscalation: false,
    readOnlyRootFilesystem: true,
    capabilities: { drop: ['ALL'] },
  },
};

/** Readable for the group that the pod's volumes belong to. */
const secretMode = 0o440;
const temporary = { name: 'tmp', mountPath: '/tmp' };
const keysAt = { name: 'keys', mountPath: '/keys', readOnly: true };
const secret = (items: readonly string[]) => ({
  name: 'keys',
  secret: {
    secretName: `${name}-keys`,
    defaultMode: secretMode,
    items: items.map((each) => ({ key: each, path: each })),
  },
});

/** On every address: pods of an IPv6 cluster have no other. */
const served = `--metrics-host :: --metrics-port ${ports.metrics}`;

/** Waits for `count` workers, or begins with the first and takes those that come. */
export function coordinatorPod(count: number): IPodTemplateSpec {
  const options = `--resume --run-dir /runs/run --workers ${count} --checkpoint-every 5m ${stopTimeout}`;
  const addresses = `--bind tcp://[::]:${ports.workers} --keys /keys ${served}`;
  return {
    metadata: { labels: labels('coordinator') },
    spec: {
      ...restrictedPod,
      restartPolicy: 'Never',
      terminationGracePeriodSeconds: graceSeconds,
      containers: [
        {
          ...restrictedContainer,
          name: 'coordinator',
          command: ['coordinator'],
          args: `${options} ${addresses}`.split(' '),
          ports: [
            { name: 'workers', containerPort: ports.workers },
            { name: 'metrics', containerPort: ports.metrics },
          ],
          // It lives long before it is ready: it waits for workers.
          startupProbe: {
            httpGet: { path: '/healthz', port: 'metrics' },
            periodSeconds: 2,
            failureThreshold: 150,
          },
          livenessProbe: {
            httpGet: { path: '/healthz', port: 'metrics' },
            periodSeconds: 20,
            timeoutSeconds: 10,
            failureThreshold: 6,
          },
          readinessProbe: {
            httpGet: { path: '/readyz', port: 'metrics' },
            periodSeconds: 10,
            timeoutSeconds: 5,
          },
          resources: { requests: { cpu: '1', memory: '1Gi' }, limits: { memory: '4Gi' } },
          volumeMounts: [{ name: 'runs', mountPath: '/runs' }, temporary, keysAt],
        },
      ],
      volumes: [
        { name: 'runs', persistentVolumeClaim: { claimName: `${name}-runs` } },
        { name: 'tmp', emptyDir: {} },
        secret(['coordinator.key', 'authorized-workers']),
      ],
    },
  };
}

/** Builds the pod of a worker, which connects to `host`. That may read `$(JOBSET)`. */
export function workerPod(host: string, containerName = 'worker'): IPodTemplateSpec {
  // A coordinator may be moved to another node, with its volume.
  const options = `--connect tcp://${host}:${ports.workers} --key /keys/worker.key --name worker-$(INDEX) --reconnect-timeout 3600 --mesh-port ${ports.mesh} ${stopTimeout} ${served}`;
  const field = (fieldPath: string) => ({ valueFrom: { fieldRef: { fieldPath } } });
  return {
    metadata: { labels: labels('worker') },
    spec: {
      ...restrictedPod,
      restartPolicy: 'Never',
      terminationGracePeriodSeconds: graceSeconds,
      containers: [
        {
          ...restrictedContainer,
          name: containerName,
          command: ['worker'],
          args: options.split(' '),
          ports: [
            { name: 'mesh', containerPort: ports.mesh },
            { name: 'metrics', containerPort: ports.metrics },
          ],
          env: [
            {
              name: 'INDEX',
              ...field("metadata.annotations['batch.kubernetes.io/job-completion-index']"),
            },
            ...(host.includes('$(JOBSET)')
              ? [{ name: 'JOBSET', ...field("metadata.labels['jobset.sigs.k8s.io/jobset-name']") }]
              : []),
          ],
          resources: { requests: { cpu: '1', memory: '1Gi' }, limits: { memory: '4Gi' } },
          volumeMounts: [temporary, keysAt],
        },
      ],
      volumes: [{ name: 'tmp', emptyDir: {} }, secret(['worker.key'])],
    },
  };
}

/**
 * A pod that is evicted or whose node is lost counts as no failure; one that would fail in the same
 * way again is not replaced.
 */
function failures(action: 'FailJob' | 'FailIndex'): NonNullable<IJobSpec['podFailurePolicy']> {
  return {
    rules: [
      { action: 'Ignore', onPodConditions: [{ type: 'DisruptionTarget', status: 'True' }] },
      { action, onExitCodes: { operator: 'In', values: cannotHelp } },
    ],
  };
}

export function coordinatorJob(count: number): IJobSpec {
  return {
    backoffLimit: 100,
    // Only when the former one has ended: the run has one coordinator.
    podReplacementPolicy: 'Failed',
    podFailurePolicy: failures('FailJob'),
    template: coordinatorPod(count),
  };
}

export function workersJob(template: IPodTemplateSpec): IJobSpec {
  return {
    completionMode: 'Indexed',
    completions: workers,
    parallelism: workers,
    // One broken device does not end the others.
    backoffLimitPerIndex: 100,
    podReplacementPolicy: 'Failed',
    podFailurePolicy: failures('FailIndex'),
    template,
  };
}
