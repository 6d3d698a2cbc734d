/** The rendered chart, judged by the code that will read it. main.ts runs it in a real cluster. */
import { X509Certificate } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { readSettings } from '../../src/collect/agent/config/settings.js';
import type { GivenSettings } from '../../src/collect/agent/config/settings.js';
import { digestOf } from '../../src/server/auth/token-table.js';
import { parseTokensFile } from '../../src/server/auth/tokens-file.js';
import { loadConfiguration } from '../../src/server/config/index.js';
import type { Configuration } from '../../src/server/config/index.js';
import { trimModeOf } from '../../src/server/config/validation.js';
import { ConfigField } from '../../src/server/pipelines/field.js';
import { shouldRunWith } from './support/programs.js';
import { objectOf, renderChart, renderNotes } from './support/rendered-chart.js';
import type { Manifest } from './support/rendered-chart.js';

interface Container {
  readonly env?: { name: string; value?: string; valueFrom?: Record<string, Record<string, string>> }[];
  readonly securityContext: object;
  readonly volumeMounts?: { name: string; mountPath: string }[];
}

interface Volume {
  readonly name: string;
  readonly projected?: { sources: { secret?: { name: string; items: { key: string; path: string }[] } }[] };
}

interface Workload {
  readonly spec: {
    readonly template: { spec: { initContainers?: Container[]; containers: Container[]; volumes?: Volume[] } };
    readonly volumeClaimTemplates?: { metadata: { name: string }; spec: object }[];
  };
}

type Chart = readonly Manifest[];

const peers = 'logboom-peers.logs.svc.cluster.local';
/** Spares Helm the making of two RSA keys. */
const ownTls = { tls: { existingSecret: 'own' } };

const serversOf = (chart: Chart): Workload => objectOf<Workload>(chart, 'StatefulSet', 'logboom');
const dataOf = (chart: Chart, kind: string, name: string, key: string): string =>
  objectOf<{ data: Record<string, string> }>(chart, kind, name).data[key] ?? '';
const secretOf = (chart: Chart, name: string, key: string): string =>
  Buffer.from(dataOf(chart, 'Secret', name, key), 'base64').toString();
const namesOf = (chart: Chart, kind: string): string[] =>
  chart.filter((manifest) => manifest.kind === kind).map(({ metadata }) => metadata.name);

/** As the server in that pod loads it, with the variables that the kubelet would give it. */
function configurationOf(chart: Chart, id: number, sizing: Record<string, string> = {}): Configuration {
  const fields: Record<string, string> = {
    "metadata.labels['apps.kubernetes.io/pod-index']": String(id),
    'metadata.name': `logboom-${id}`,
    'limits.memory': String(2 * 2 ** 30),
  };
  const environment: Record<string, string | undefined> = {};
  for (const { name, value, valueFrom } of serversOf(chart).spec.template.spec.containers[0]?.env ?? []) {
    const map = valueFrom?.['configMapKeyRef'];
    if (map !== undefined) {
      expect(map).toMatchObject({ name: 'logboom-sizing', optional: true });
      if (map['key']! in sizing) environment[name] = sizing[map['key']!];
      continue;
    }
    const field = valueFrom?.['fieldRef']?.['fieldPath'] ?? valueFrom?.['resourceFieldRef']?.['resource'] ?? '';
    environment[name] =
      value?.replaceAll(/\$\((\w+)\)/g, (_, other: string) => `${environment[other]}`) ?? fields[field];
  }
  const file = { path: 'server.yaml', text: dataOf(chart, 'ConfigMap', 'logboom', 'server.yaml') };
  return loadConfiguration({ file, environment }).configuration;
}

function agentSettingsOf(chart: Chart): GivenSettings {
  const file: unknown = parse(dataOf(chart, 'ConfigMap', 'logboom-agent', 'agent.yaml'));
  return readSettings(new ConfigField(file), { directory: '/etc/logboom/config', home: '/root' });
}

describe.runIf(shouldRunWith('helm'))('the chart', () => {
  let rendered: Promise<Chart> | undefined;
  const byDefault = (): Promise<Chart> => (rendered ??= renderChart());

  test('by default, three secured servers whose budgets follow the memory limit', async () => {
    const chart = await byDefault();
    for (const id of [1, 2, 3]) {
      expect(configurationOf(chart, id)).toMatchObject({
        nodeId: id,
        advertisedAddresses: [`logboom-${id}.${peers}:7400`],
        cluster: { nodes: [1, 2, 3].map((one) => ({ id: one, linkAddress: `logboom-${one}.${peers}:7402` })) },
        security: { allowInsecureListen: ['http'] },
        sql: { memoryBytes: 2 ** 29, concurrent: 1 },
      });
    }
  });

  test('a release that Helm has sized keeps its sizes when it is rendered without a cluster', async () => {
    const sizing = { partitions: '32', maxShards: '32', retentionForAll: 'true' };
    expect(configurationOf(await byDefault(), 1)).toMatchObject({
      partitions: 8,
      newTopics: { retentionForAll: false },
    });
    expect(configurationOf(await byDefault(), 1, sizing)).toMatchObject({
      partitions: 32,
      newTopics: { maxShards: 32, retentionForAll: true },
    });
    expect(configurationOf(await byDefault(), 1, { ...sizing, retentionForAll: 'auto' })).toMatchObject({
      newTopics: { retentionForAll: 'auto' },
    });
    const config = { partitions: 16, newTopics: { maxShards: 0, retentionForAll: false } };
    expect(configurationOf(await renderChart({ ...ownTls, server: { config } }), 1, sizing)).toMatchObject(config);
  });

  test('the notes say so if topics that are made by hand get the default retention', async () => {
    const notesOf = (retentionForAll: boolean | 'auto'): Promise<string> =>
      renderNotes({ ...ownTls, server: { config: { newTopics: { retentionForAll } } } });
    expect(await notesOf(true)).toContain('deletes its records after 7d, also one that you create by hand');
    expect(await notesOf('auto')).toContain('by hand.\nA restored cluster keeps the records of such topics');
    expect(await notesOf(false)).not.toContain('deletes its records');
  });

  test('every secret file that the server is told of is mounted, from a key that its Secret has', async () => {
    const chart = await byDefault();
    const { containers, volumes = [] } = serversOf(chart).spec.template.spec;
    const files = (containers[0]?.volumeMounts ?? []).flatMap(({ name, mountPath }) => {
      const sources = volumes.find((volume) => volume.name === name)?.projected?.sources ?? [];
      return sources.flatMap(({ secret }) =>
        (secret?.items ?? []).flatMap(({ key, path }) =>
          secretOf(chart, secret!.name, key) ? `${mountPath}/${path}` : [],
        ),
      );
    });
    const { tls, cluster, security, log } = configurationOf(chart, 1);
    const ofLinks = [cluster.linkCertificateFile, cluster.linkKeyFile, cluster.linkCaFile];
    const told = [tls.certificateFile, tls.keyFile, tls.nodeCaFile, ...ofLinks, security.tokensFile, log.tokenFile];
    expect(files).toEqual(expect.arrayContaining(told));
  });

  test('the certificate is from the CA, for the Service, for every pod and for the name that peers expect', async () => {
    const chart = await byDefault();
    const certificate = new X509Certificate(secretOf(chart, 'logboom-tls', 'tls.crt'));
    expect(certificate.verify(new X509Certificate(secretOf(chart, 'logboom-ca', 'ca.crt')).publicKey)).toBe(true);
    const { linkServerName } = configurationOf(chart, 1).cluster;
    const hosts = ['logboom.logs.svc.cluster.local', 'logboom', `logboom-64.${peers}`, linkServerName, 'localhost'];
    expect(hosts.filter((host) => certificate.checkHost(host) === undefined)).toEqual([]);
    expect(certificate.checkHost('other.logs.svc.cluster.local')).toBeUndefined();
  });

  test('an IP address among the extra names is in the certificate as an address', async () => {
    const chart = await renderChart({ tls: { extraNames: ['192.0.2.5', 'logs.example', '2001:db8::5'] } });
    const certificate = new X509Certificate(secretOf(chart, 'logboom-tls', 'tls.crt'));
    expect(certificate.checkIP('192.0.2.5')).toBeDefined();
    expect(certificate.checkIP('2001:db8::5')).toBeDefined();
    expect(certificate.checkHost('logs.example')).toBeDefined();
  });

  test('the tokens file knows each token, and the agent may only append', async () => {
    const extra = { name: 'web', sha256: '1'.repeat(64), grants: [{ streams: 'web-*', rights: ['read'] }] };
    const chart = await renderChart({ ...ownTls, tokens: { extra: [extra] }, agent: { allowedTopics: ['apps-*'] } });
    const [admin, agent, web] = parseTokensFile('tokens.yaml', secretOf(chart, 'logboom-tokens', 'tokens.yaml'));
    const digestOfSecret = (name: string): string => digestOf(secretOf(chart, name, 'token')).toString('hex');
    expect(admin).toMatchObject({ sha256: digestOfSecret('logboom-admin'), cluster: ['admin', 'pipelines'] });
    expect(agent).toMatchObject({
      sha256: digestOfSecret('logboom-agent'),
      grants: [{ streams: ['apps-*', 'pods', 'logboom.losses', 'logboom.agents'], rights: ['append'] }],
      cluster: [],
    });
    expect(web).toMatchObject({ name: 'web', sha256: extra.sha256 });
  });

  test("by default the agent's token may append only to the topics of its pipelines", async () => {
    const pipelines = [{ name: 'web', topic: 'web', containers: 'all' }];
    const chart = await renderChart({ ...ownTls, agent: { pipelines }, operator: { enabled: true } });
    const [, agent] = parseTokensFile('tokens.yaml', secretOf(chart, 'logboom-tokens', 'tokens.yaml'));
    expect(agent?.grants).toEqual([
      { streams: ['pods', 'k8s.*', 'logboom.losses', 'logboom.agents', 'web'], rights: ['append'] },
    ]);
  });

  test("no Secret of the agent's pod holds a key or another's token", async () => {
    const { volumes = [] } = objectOf<Workload>(await byDefault(), 'DaemonSet', 'logboom-agent').spec.template.spec;
    const secrets = volumes.flatMap(({ projected }) => projected?.sources.map(({ secret }) => secret?.name) ?? []);
    expect(secrets).toEqual(['logboom-ca', 'logboom-agent']);
  });

  test("the agent gets the node's journal only when a pipeline may need it", async () => {
    const journalMounts = (chart: Chart): string[] => {
      const { containers, volumes = [] } = objectOf<Workload>(chart, 'DaemonSet', 'logboom-agent').spec.template.spec;
      const names = volumes.map(({ name }) => name).filter((name) => name.startsWith('journal'));
      return (containers[0]?.volumeMounts ?? []).flatMap(({ name, mountPath }) =>
        names.includes(name) ? mountPath : [],
      );
    };
    const pipelines = [{ name: 'kubelet', topic: 'nodes', journald: { units: 'kubelet' } }];
    const local = await renderChart({ ...ownTls, agent: { pipelines } });
    const extraVolumeMounts = [{ name: 'own', mountPath: '/var/log/journal' }];
    const central = await renderChart({ ...ownTls, agent: { mountJournal: true, extraVolumeMounts } });
    expect([await byDefault(), local, central].map(journalMounts)).toEqual([
      [],
      ['/etc/machine-id', '/run/log', '/var/log'],
      ['/etc/machine-id', '/run/log'],
    ]);
  });

  test('every container is confined, and has the volumes that it mounts', async () => {
    const workloads = (await byDefault()).filter(({ kind }) => ['StatefulSet', 'DaemonSet', 'Job'].includes(kind));
    expect(workloads).toHaveLength(3);
    for (const { spec } of workloads as unknown as Workload[]) {
      const { initContainers = [], containers, volumes = [] } = spec.template.spec;
      const names = [...volumes, ...(spec.volumeClaimTemplates ?? []).map(({ metadata }) => metadata)].map(
        ({ name }) => name,
      );
      for (const { securityContext, volumeMounts = [] } of [...initContainers, ...containers]) {
        const confined = {
          allowPrivilegeEscalation: false,
          readOnlyRootFilesystem: true,
          capabilities: { drop: ['ALL'] },
        };
        expect(securityContext).toEqual(confined);
        expect(names).toEqual(expect.arrayContaining(volumeMounts.map(({ name }) => name)));
      }
    }
  });

  test('the number of replicas changes the list of nodes and restarts no pod; a setting restarts them', async () => {
    const render = (server: object): Promise<Chart> => renderChart({ ...ownTls, server });
    const [one, many] = [await render({ replicas: 1 }), await render({ replicas: 64 })];
    expect(serversOf(one).spec.template).toEqual(serversOf(many).spec.template);
    expect(trimModeOf(configurationOf(one, 1))).toBe('persisted');
    // A second pod must never take itself for a cluster, also if it reads the old list.
    expect(configurationOf(one, 2).cluster).toMatchObject({ autoJoin: true, nodes: [{ id: 1 }] });
    expect(configurationOf(many, 64).cluster.nodes).toHaveLength(7);

    const changed = await render({ config: { kafka: { enabled: false }, limits: { streams: 1_000_000 } } });
    expect(configurationOf(changed, 1)).toMatchObject({ kafka: { enabled: false }, limits: { streams: 1_000_000 } });
    expect(serversOf(changed).spec.template).not.toEqual(serversOf(one).spec.template);
  });

  test('a scale-down may touch only the pods that go, and their data claims', async () => {
    const rulesOf = async (replicas: number): Promise<{ resourceNames: string[] }[]> => {
      const chart = await renderChart({ ...ownTls, server: { replicas } });
      return objectOf<{ rules: { resourceNames: string[] }[] }>(chart, 'Role', 'logboom-scale-down').rules;
    };
    expect((await rulesOf(62)).flatMap(({ resourceNames }) => resourceNames)).toEqual([
      'logboom',
      'data-logboom-63',
      'data-logboom-64',
      'logboom-63',
      'logboom-64',
    ]);
    expect(await rulesOf(64)).toMatchObject([{ verbs: ['get'] }]);
  });

  test('claims: classes and sizes, one shared claim for logs, and one for snapshots', async () => {
    const data = { size: '1Ti', storageClass: 'fast' };
    const logs = { claim: 'shared', size: '5Gi', storageClass: 'nfs' };
    const chart = await renderChart({ ...ownTls, server: { data, logs }, snapshots: { existingClaim: 'backups' } });
    const claim = (storage: string, storageClassName: string, mode: string): object => ({
      spec: { storageClassName, accessModes: [mode], resources: { requests: { storage } } },
    });
    expect(serversOf(chart).spec.volumeClaimTemplates).toMatchObject([claim('1Ti', 'fast', 'ReadWriteOnce')]);
    expect(objectOf(chart, 'PersistentVolumeClaim', 'logboom-logs')).toMatchObject(
      claim('5Gi', 'nfs', 'ReadWriteMany'),
    );
    expect(configurationOf(chart, 2)).toMatchObject({
      log: { file: expect.stringContaining('{name}') as string },
      snapshots: { repository: '/snapshots' },
    });
  });

  test('tiering becomes the default of new topics, beside their other settings', async () => {
    const values = { snapshots: { existingClaim: 'backups' }, tiering: { localAge: '2d', localBytes: '10GiB' } };
    expect(configurationOf(await renderChart({ ...ownTls, ...values }), 1).newTopics).toMatchObject({
      right: 'append',
      localAgeMs: 2 * 86_400_000,
      localBytes: 10 * 2 ** 30,
    });
  });

  test('with cert-manager and tokens of its own, the chart makes no Secret', async () => {
    const tls = { certManager: { enabled: true }, extraNames: ['logs.example'] };
    const chart = await renderChart({ tls, tokens: { existingSecret: 'own' } });
    expect(namesOf(chart, 'Secret')).toEqual([]);
    expect(objectOf(chart, 'Certificate', 'logboom')).toMatchObject({
      spec: {
        secretName: 'logboom-tls',
        dnsNames: expect.arrayContaining([peers, `*.${peers}`, 'logs.example']) as string[],
        issuerRef: { kind: 'Issuer', name: 'logboom' },
      },
    });
    expect(objectOf(chart, 'Issuer', 'logboom')).toMatchObject({ spec: { ca: { secretName: 'logboom-authority' } } });
  });

  test('with everything off, the configuration is valid, and nothing is cluster-wide', async () => {
    const server = { logs: { claim: 'none' }, zones: { fromNodes: false }, resources: { limits: null } };
    const chart = await renderChart({ secure: false, server, agent: { enabled: false } });
    expect(configurationOf(chart, 1)).toMatchObject({ log: { file: '' }, memoryBytes: undefined });
    expect(['Secret', 'ClusterRole', 'DaemonSet'].flatMap((kind) => namesOf(chart, kind))).toEqual([]);
  });

  test("the agent's own pipelines come before the one for all other pods, which the operator takes over", async () => {
    const pipelines = [{ name: 'web', topic: 'web', containers: { include: { labels: { app: 'web' } } } }];
    const topicsWith = async (values: object): Promise<string[]> => {
      const chart = await renderChart({ ...ownTls, agent: { pipelines }, ...values });
      return agentSettingsOf(chart).pipelines.map(({ topic }) => topic);
    };
    expect(await topicsWith({})).toEqual(['web', 'pods']);
    expect(await topicsWith({ operator: { enabled: true } })).toEqual(['web']);
  });

  const podOf = (chart: Chart, kind: string, name: string): object =>
    objectOf<Workload>(chart, kind, name).spec.template.spec;

  test("the agent has Docker's logs, to which a pod's log may be a link, once and read-only", async () => {
    const mountPath = '/host/var/lib/docker/containers';
    const mountsOf = (chart: Chart): unknown =>
      objectOf<Workload>(chart, 'DaemonSet', 'logboom-agent').spec.template.spec.containers[0]?.volumeMounts?.filter(
        (mount) => mount.mountPath === mountPath,
      );
    expect(mountsOf(await byDefault())).toMatchObject([{ readOnly: true }]);
    const own = { name: 'own', mountPath };
    expect(mountsOf(await renderChart({ ...ownTls, agent: { extraVolumeMounts: [own] } }))).toEqual([own]);
  });

  test("the agent's security contexts take additions, such as a type for SELinux", async () => {
    const podSecurityContext = { seLinuxOptions: { type: 'spc_t' } };
    const securityContext = { readOnlyRootFilesystem: false, capabilities: { add: ['SYS_PTRACE'] } };
    const chart = await renderChart({ ...ownTls, agent: { podSecurityContext, securityContext } });
    expect(podOf(chart, 'DaemonSet', 'logboom-agent')).toMatchObject({
      securityContext: { runAsUser: 0, ...podSecurityContext },
      containers: [
        { securityContext: { readOnlyRootFilesystem: false, capabilities: { add: ['SYS_PTRACE'], drop: ['ALL'] } } },
      ],
    });
    expect(namesOf(chart, 'SecurityContextConstraints')).toEqual([]);
  });

  test('on OpenShift only the agent names a user, and has constraints that admit it', async () => {
    const chart = await renderChart({ ...ownTls, openShift: true, operator: { enabled: true } });
    const others = { StatefulSet: 'logboom', Deployment: 'logboom-operator', Job: 'logboom-scale-down' };
    for (const [kind, name] of Object.entries(others))
      expect(podOf(chart, kind, name)).toHaveProperty('securityContext', {
        runAsNonRoot: true,
        fsGroupChangePolicy: 'OnRootMismatch',
        seccompProfile: { type: 'RuntimeDefault' },
      });
    // Only the image's user may enter the image's working directory, unless a volume covers it.
    expect(podOf(chart, 'StatefulSet', 'logboom')).toMatchObject({ initContainers: [{ workingDir: '/' }] });
    expect(podOf(chart, 'Job', 'logboom-scale-down')).toMatchObject({ containers: [{ workingDir: '/' }] });
    expect(podOf(chart, 'DaemonSet', 'logboom-agent')).toMatchObject({
      serviceAccountName: 'logboom-agent',
      securityContext: { runAsUser: 0, seLinuxOptions: { type: 'spc_t' } },
    });
    expect(objectOf(chart, 'SecurityContextConstraints', 'logs.logboom-agent')).toMatchObject({
      users: ['system:serviceaccount:logs:logboom-agent'],
      allowHostDirVolumePlugin: true,
      allowPrivilegedContainer: false,
      allowedCapabilities: [],
      volumes: expect.arrayContaining(['configMap', 'hostPath', 'projected']) as string[],
    });
  });

  const oidc = { issuer: 'https://id.localhost', clientId: '0123', consoleUrls: ['https://logs.localhost'] };

  test("with sign-in, the servers get the provider's secrets, and the administrator may set roles", async () => {
    const chart = await renderChart({
      ...ownTls,
      signIn: { ...oidc, existingSecret: 'id', existingCaSecret: 'id-ca' },
    });
    const sources = serversOf(chart).spec.template.spec.volumes?.find(({ name }) => name === 'secrets')?.projected
      ?.sources;
    const [clientSecretFile, caFile] = ['id', 'id-ca'].map(
      (name) => `/etc/logboom/secrets/${sources?.find(({ secret }) => secret?.name === name)?.secret?.items[0]?.path}`,
    );
    expect(configurationOf(chart, 1).oidc).toMatchObject({ ...oidc, clientSecretFile, caFile });
    for (const each of [chart, await renderChart({ ...ownTls, signIn: null, tokens: { adminManagesAccess: true } })])
      expect(parseTokensFile('', secretOf(each, 'logboom-tokens', 'tokens.yaml'))[0]?.cluster).toContain('access');
  });

  test('the receivers of alerts keep their templates, and find their secrets', async () => {
    const chat = { type: 'slack', urlFile: '/etc/logboom/alerts/slack.url', body: { text: '{{ $title }}' } };
    const server = { config: { alerts: { receivers: { chat } } } };
    const chart = await renderChart({ ...ownTls, server, alerts: { existingSecret: 'hooks' } });
    expect(configurationOf(chart, 1).alerts.receivers).toMatchObject({ chat });
    const { volumes, containers } = serversOf(chart).spec.template.spec;
    expect(volumes).toContainEqual({ name: 'alert-secrets', secret: { secretName: 'hooks' } });
    expect(containers[0]).toMatchObject({
      volumeMounts: expect.arrayContaining([
        { name: 'alert-secrets', mountPath: '/etc/logboom/alerts', readOnly: true },
      ]) as unknown,
    });
  });

  test('the servers take bulk requests and HEC, unless server.config turns one off', async () => {
    expect(configurationOf(await byDefault(), 1).hec.enabled).toBe(true);
    const config = { elasticsearch: { version: '9.0.0' }, hec: { enabled: false } };
    const { elasticsearch, hec } = configurationOf(await renderChart({ ...ownTls, server: { config } }), 1);
    expect([elasticsearch.enabled, hec.enabled]).toEqual([true, false]);
  });

  test('every pod listens on IPv6 too', async () => {
    const chart = await renderChart({ ...ownTls, operator: { enabled: true } });
    expect(configurationOf(chart, 1)).toMatchObject({ host: '::', httpHost: '::' });
    expect(agentSettingsOf(chart).metrics).toBe('[::]:7401');
    expect(podOf(chart, 'Deployment', 'logboom-operator')).toMatchObject({
      containers: [{ args: expect.arrayContaining(['--metrics=[::]:7401']) as string[] }],
    });
  });

  test('the repository may be in Google Cloud Storage', async () => {
    const snapshots = { repository: 'gs://bucket/logboom' };
    expect(configurationOf(await renderChart({ ...ownTls, snapshots }), 1)).toMatchObject({ snapshots });
  });

  test('it takes `enabled`, which a chart that depends on it passes down', async () => {
    expect(namesOf(await renderChart({ ...ownTls, enabled: true }), 'StatefulSet')).toEqual(['logboom']);
  });

  const limitedTo = (memory: string | number): object => ({ ...ownTls, server: { resources: { limits: { memory } } } });

  test.each(['479Mi', '0.4Gi', '500M', '2048m', 2 ** 28])('a memory limit of %s is refused', async (memory) => {
    await expect(renderChart(limitedTo(memory))).rejects.toThrow('at least 480Mi');
  });

  test.each(['0.5Gi', '480Mi', '512M', '1Ti', 2 ** 29])('a memory limit of %s is enough', async (memory) => {
    expect(namesOf(await renderChart(limitedTo(memory)), 'StatefulSet')).toEqual(['logboom']);
  });

  test.each([
    [{ server: { replicas: 2 } }, '/server/replicas'],
    [{ server: { replicas: 65 } }, '/server/replicas'],
    [{ agent: { pipelines: [{ name: 'web', containers: 'all' }] } }, "missing property 'topic'"],
    [{ server: null }, "missing property 'server'"],
    [{ server: { replica: 3 } }, "'replica' not allowed"],
    [{ server: { data: { size: '50GB' } } }, '/server/data/size'],
    [{ server: { config: { nodeId: 4 } } }, 'nodeId'],
    [{ snapshots: { repository: '/var/snapshots' } }, '/snapshots/repository'],
    [{ snapshots: { repository: 's3://a/b', existingClaim: 'c' } }, 'not both'],
    [{ tls: { existingSecret: 'own', certManager: { enabled: true } } }, 'not both'],
    [{ tiering: { localAge: '2d' } }, 'tiering needs snapshots.repository'],
    [{ tiering: { localBytes: '10Gi' } }, '/tiering/localBytes'],
    [{ signIn: { issuer: oidc.issuer } }, 'sign-in needs'],
    [{ signIn: oidc, secure: false }, 'secure must be true'],
    [{ fullnameOverride: 'a'.repeat(41) }, 'at most 40 characters'],
  ])('%j is refused', async (values, said) => {
    await expect(renderChart({ ...ownTls, ...values })).rejects.toThrow(said);
  });
});
