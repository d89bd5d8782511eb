/**
 * JobSet (jobset.x-k8s.io/v1alpha2) and ClusterTrainingRuntime (trainer.kubeflow.org/v1alpha1), as
 * far as Lockstep uses them: their types, and the schema that the test checks them by. The Jobs in
 * them have the schema of Kubernetes.
 */
import type { IJobSpec } from 'kubernetes-models/batch/v1/JobSpec';

export interface ReplicatedJob {
  readonly name: string;
  readonly replicas?: number;
  readonly template: {
    readonly metadata?: { readonly labels?: Readonly<Record<string, string>> };
    readonly spec: IJobSpec;
  };
}

export interface JobSetSpec {
  readonly network?: {
    readonly enableDNSHostnames?: boolean;
    readonly publishNotReadyAddresses?: boolean;
  };
  /** When the set is complete. */
  readonly successPolicy?: {
    readonly operator: 'All' | 'Any';
    readonly targetReplicatedJobs?: readonly string[];
  };
  readonly failurePolicy?: { readonly maxRestarts: number };
  readonly replicatedJobs: readonly ReplicatedJob[];
}

export interface JobSet {
  readonly apiVersion: 'jobset.x-k8s.io/v1alpha2';
  readonly kind: 'JobSet';
  readonly metadata: { readonly name: string };
  readonly spec: JobSetSpec;
}

export interface ClusterTrainingRuntime {
  readonly apiVersion: 'trainer.kubeflow.org/v1alpha1';
  readonly kind: 'ClusterTrainingRuntime';
  readonly metadata: { readonly name: string; readonly labels?: Readonly<Record<string, string>> };
  readonly spec: {
    readonly mlPolicy: { readonly numNodes: number };
    readonly template: { readonly spec: JobSetSpec };
  };
}

const strict = (
  properties: object,
  required: readonly string[] = Object.keys(properties),
): object => ({
  type: 'object',
  properties,
  required,
  additionalProperties: false,
});
const text = { type: 'string', minLength: 1 };
const flag = { type: 'boolean' };
const count = { type: 'integer', minimum: 0 };
const texts = { type: 'object', additionalProperties: { type: 'string' } };
const metadata = strict({ name: text, labels: texts }, ['name']);
const jobTemplate = strict({ metadata: strict({ labels: texts }, []), spec: { type: 'object' } }, [
  'spec',
]);
const jobSetSpec = strict(
  {
    network: strict({ enableDNSHostnames: flag, publishNotReadyAddresses: flag }, []),
    successPolicy: strict(
      { operator: { enum: ['All', 'Any'] }, targetReplicatedJobs: { type: 'array', items: text } },
      ['operator'],
    ),
    failurePolicy: strict({ maxRestarts: count }),
    replicatedJobs: {
      type: 'array',
      minItems: 1,
      items: strict({ name: text, replicas: count, template: jobTemplate }, ['name', 'template']),
    },
  },
  ['replicatedJobs'],
);

/** JSON Schema, by kind. */
export const schemas = {
  JobSet: strict({
    apiVersion: { const: 'jobset.x-k8s.io/v1alpha2' },
    kind: { const: 'JobSet' },
    metadata,
    spec: jobSetSpec,
  }),
  ClusterTrainingRuntime: strict({
    apiVersion: { const: 'trainer.kubeflow.org/v1alpha1' },
    kind: { const: 'ClusterTrainingRuntime' },
    metadata,
    spec: strict({ mlPolicy: strict({ numNodes: count }), template: strict({ spec: jobSetSpec }) }),
  }),
} as const;
