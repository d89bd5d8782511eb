/**
 * The Jobs of deploy/kubernetes in Kubernetes itself. No node runs their pods: the test says how
 * each container has ended.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import type { IPod } from 'kubernetes-models/v1/Pod';
import { root } from '../support/harness.ts';
import { until } from '../support/processes.ts';
import { longOnly } from '../support/form.ts';
import { skipWithoutKubernetes, startControlPlane } from './control-plane.ts';

const overlay = (name: string): string => join(root, 'deploy/kubernetes/overlays', name);

test(
  'Kubernetes Jobs replace pods only after retryable failures',
  { skip: longOnly || skipWithoutKubernetes },
  async (t) => {
    const kubectl = await startControlPlane(t);
    await kubectl('create', 'namespace', 'lockstep');
    await kubectl('apply', '--dry-run=server', '--kustomize', overlay('cpu'));
    await kubectl('apply', '--kustomize', overlay('gpu'));

    const within = (...args: readonly string[]): Promise<string> =>
      kubectl('--namespace=lockstep', ...args);
    /**
     * Waits for the running pod of a component, `coordinator` or `worker`, and returns it; of
     * workers, the pod of an index.
     */
    const runningPod = (component: string, index?: number): Promise<IPod> =>
      until(`a pod of the ${component}`, async () => {
        const { items } = JSON.parse(await within('get', 'pods', '--output=json')) as {
          items: IPod[];
        };
        const isWanted = ({ metadata, status }: IPod): boolean =>
          status?.phase === 'Pending' &&
          metadata!.labels!['app.kubernetes.io/component'] === component &&
          (index === undefined ||
            metadata!.labels!['batch.kubernetes.io/job-completion-index'] === String(index));
        return items.find(isWanted);
      });
    /**
     * Says that a pod's container has ended with this exit code, a minute ago: Kubernetes waits
     * before it replaces a pod.
     */
    const end = async ({ metadata, spec }: IPod, exitCode: number): Promise<void> => {
      const finishedAt = new Date(Date.now() - 60_000).toISOString();
      const terminated = { exitCode, startedAt: finishedAt, finishedAt };
      const { name, image = '' } = spec!.containers[0]!;
      const container = {
        name,
        image,
        imageID: '',
        ready: false,
        restartCount: 0,
        state: { terminated },
      };
      const status = {
        phase: exitCode === 0 ? 'Succeeded' : 'Failed',
        containerStatuses: [container],
      };
      await within(
        'patch',
        'pod',
        metadata!.name!,
        '--subresource=status',
        '--type=merge',
        `--patch=${JSON.stringify({ status })}`,
      );
    };
    const job = async (name: string): Promise<Record<string, unknown>> =>
      (
        JSON.parse(await within('get', 'job', name, '--output=json')) as {
          status: Record<string, unknown>;
        }
      ).status;

    // Stopped in order: 21. A recipe of another run: 17. The run is over: 0.
    const coordinator = await runningPod('coordinator');
    const worker = await runningPod('worker', 1);
    await end(coordinator, 21);
    await end(worker, 21);
    await end(await runningPod('worker', 2), 17);
    await end(await runningPod('worker', 3), 0);
    const nextCoordinator = await runningPod('coordinator');
    const nextWorker = await runningPod('worker', 1);
    assert.notEqual(nextCoordinator.metadata!.name, coordinator.metadata!.name);
    assert.notEqual(nextWorker.metadata!.name, worker.metadata!.name);
    const { failedIndexes, completedIndexes } = await until('both indexes', async () => {
      const status = await job('lockstep-workers');
      return (
        status['failedIndexes'] !== undefined && status['completedIndexes'] !== undefined && status
      );
    });
    assert.deepEqual(
      { failedIndexes, completedIndexes },
      { failedIndexes: '2', completedIndexes: '3' },
    );

    // A recipe that breaks a rule: 5.
    await end(nextCoordinator, 5);
    const [failure] = await until(
      'the end of the Job',
      async () => (await job('lockstep-coordinator'))['conditions'] as { message: string }[],
    );
    assert.match(failure!.message, /failed with exit code 5 matching FailJob rule/);
  },
);
