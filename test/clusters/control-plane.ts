/**
 * A control plane of Kubernetes on this machine, without nodes: its API server, which checks
 * objects, and its controllers, which make pods of Jobs.
 */
import { execFile, spawnSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import { launch, temporaryDirectory } from '../support/harness.ts';
import { freePort, until } from '../support/processes.ts';

const programs = ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kubectl'];
const missing = programs.filter((name) => spawnSync(name, ['--help']).error !== undefined);

/**
 * Why tests that need a control plane are skipped, for their `skip` option; false where its
 * programs are here.
 */
export const skipWithoutKubernetes =
  missing.length === 0 ? false : `needs ${missing.join(', ')} on the PATH`;

/** Runs kubectl; resolves with its standard output, rejects if it fails. */
export type Kubectl = (...args: readonly string[]) => Promise<string>;

export async function startControlPlane(t: TestContext): Promise<Kubectl> {
  const directory = await temporaryDirectory(t);
  const client = await freePort();
  const peer = await freePort();
  const api = await freePort();
  const controllers = await freePort();
  const file = (name: string): string => join(directory, name);
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  await writeFile(file('accounts.key'), privateKey.export({ type: 'pkcs8', format: 'pem' }));
  await writeFile(file('accounts.pub'), publicKey.export({ type: 'spki', format: 'pem' }));
  await writeFile(file('tokens'), 'token,admin,admin,"system:masters"\n');
  const named = (kind: string, value: object): object => ({
    [`${kind}s`]: [{ name: 'test', [kind]: value }],
  });
  const settings = {
    apiVersion: 'v1',
    kind: 'Config',
    'current-context': 'test',
    ...named('cluster', { server: `https://127.0.0.1:${api}`, 'insecure-skip-tls-verify': true }),
    ...named('user', { token: 'token' }),
    ...named('context', { cluster: 'test', user: 'test' }),
  };
  await writeFile(file('config'), JSON.stringify(settings));

  const [clientUrl, peerUrl] = [client, peer].map((port) => `http://127.0.0.1:${port}`);
  const clients = [`--listen-client-urls=${clientUrl}`, `--advertise-client-urls=${clientUrl}`];
  const peers = [
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    `--initial-cluster=default=${peerUrl}`,
  ];
  launch(t, ['etcd', `--data-dir=${file('etcd')}`, ...clients, ...peers]);
  const listen = (port: number): string[] => [
    '--bind-address=127.0.0.1',
    `--secure-port=${port}`,
    `--cert-dir=${file(String(port))}`,
  ];
  const accounts = [
    '--service-account-issuer=https://test',
    `--service-account-key-file=${file('accounts.pub')}`,
  ];
  const signing = `--service-account-signing-key-file=${file('accounts.key')}`;
  const access = [
    `--token-auth-file=${file('tokens')}`,
    '--authorization-mode=AlwaysAllow',
    '--service-cluster-ip-range=10.0.0.0/24',
  ];
  launch(t, [
    'kube-apiserver',
    `--etcd-servers=${clientUrl}`,
    ...listen(api),
    ...accounts,
    signing,
    ...access,
  ]);
  const kubectl: Kubectl = async (...args) => {
    const { stdout } = await promisify(execFile)('kubectl', [
      `--kubeconfig=${file('config')}`,
      ...args,
    ]);
    return stdout;
  };
  await until('the API server', () => kubectl('get', '--raw', '/readyz').catch(() => undefined));
  const own = [
    `--kubeconfig=${file('config')}`,
    `--service-account-private-key-file=${file('accounts.key')}`,
    '--leader-elect=false',
  ];
  launch(t, ['kube-controller-manager', ...listen(controllers), ...own]);
  return kubectl;
}
