/** etcd and a real API server with RBAC, without controllers or nodes. */
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import path from 'node:path';
import { json } from 'node:stream/consumers';
import { finish, text } from '../../containers/commands.js';
import { freePorts } from '../../integration/support/free-ports.js';
import { TestAuthority } from '../../support/certificates.js';
import { Daemons } from './daemons.js';
import { programOf } from './programs.js';

/** Nothing listens on these, unless kube-proxy runs in the test's network namespace. */
export const serviceNetwork = { range: '10.96.0.0/24', apiServer: '10.96.0.1' };

export interface ControlPlane {
  readonly url: string;
  readonly caFile: string;
  /** Of a user who may do everything. */
  readonly kubeconfig: string;
  /** Standard output of a kubectl command that must succeed. */
  kubectl(args: readonly string[], input?: string): Promise<string>;
  /** A path of the API; undefined when there is nothing. Cheaper than kubectl. */
  get(resource: string): Promise<unknown>;
  stop(): Promise<void>;
}

/**
 * Needs the service `apiserver`. As there are no controllers, a namespace gets no service account by itself.
 *
 * @param directory empty
 * @param address on loopback, or in a network namespace of the test
 */
export async function startControlPlane(directory: string, address = '127.0.0.1'): Promise<ControlPlane> {
  const write = (name: string, content: string): string => {
    writeFileSync(path.join(directory, name), content, { mode: 0o600 });
    return path.join(directory, name);
  };
  const port = await freePorts(3);
  const url = `https://${address}:${port}`;
  const [store, storePeers] = [1, 2].map((offset) => `http://127.0.0.1:${port + offset}`);
  const authority = new TestAuthority();
  const caFile = write('ca.pem', authority.certificate);
  const serving = authority.issue('kube-apiserver', { hosts: [address, serviceNetwork.apiServer] });
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const accountKey = write('accounts.key', privateKey.export({ type: 'sec1', format: 'pem' }).toString());
  const token = randomBytes(32).toString('hex');
  const kubeconfig = write(
    'kubeconfig',
    JSON.stringify({
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name: 'test', cluster: { server: url, 'certificate-authority': caFile } }],
      users: [{ name: 'test', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      'current-context': 'test',
    }),
  );
  const kubectl = [programOf('apiserver', 'kubectl'), `--kubeconfig=${kubeconfig}`, `--cache-dir=${directory}/kubectl`];

  const daemons = new Daemons(directory);
  try {
    await daemons.start(
      [
        programOf('apiserver', 'etcd'),
        `--data-dir=${directory}/etcd`,
        `--listen-client-urls=${store}`,
        `--advertise-client-urls=${store}`,
        `--listen-peer-urls=${storePeers}`,
        `--initial-advertise-peer-urls=${storePeers}`,
        `--initial-cluster=default=${storePeers}`,
      ],
      async () => (await fetch(`${store}/health`).catch(() => undefined))?.ok === true,
    );
    await daemons.start(
      [
        programOf('apiserver', 'kube-apiserver'),
        `--etcd-servers=${store}`,
        `--bind-address=${address}`,
        `--advertise-address=${address}`,
        `--secure-port=${port}`,
        // An endpoint of a Service cannot be on loopback.
        `--endpoint-reconciler-type=${address.startsWith('127.') ? 'none' : 'lease'}`,
        `--tls-cert-file=${write('apiserver.pem', serving.certificate)}`,
        `--tls-private-key-file=${write('apiserver.key', serving.key)}`,
        `--token-auth-file=${write('tokens.csv', `${token},admin,admin,system:masters\n`)}`,
        '--authorization-mode=RBAC',
        `--service-cluster-ip-range=${serviceNetwork.range}`,
        `--service-account-issuer=${url}`,
        `--service-account-key-file=${accountKey}`,
        `--service-account-signing-key-file=${accountKey}`,
        '--kubelet-preferred-address-types=InternalIP',
      ],
      async () => (await finish([...kubectl, 'get', '--raw', '/readyz'])).code === 0,
    );
  } catch (error) {
    await daemons.stop();
    throw error;
  }
  return {
    url,
    caFile,
    kubeconfig,
    kubectl: (args, input = '') => text([...kubectl, ...args], { input: Buffer.from(input), timeoutMs: 600_000 }),
    async get(resource) {
      const options = { ca: authority.certificate, headers: { authorization: `Bearer ${token}` } };
      const [response] = (await once(get(`${url}${resource}`, options), 'response')) as [IncomingMessage];
      const document = await json(response);
      if (response.statusCode === 200) return document;
      if (response.statusCode === 404) return undefined;
      throw new Error(`GET ${resource}: ${JSON.stringify(document)}`);
    },
    stop: () => daemons.stop(),
  };
}
