/** What docs/operate/kubernetes.md promises, step by step. Each step but the last begins and ends with three settled servers. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { step } from '../../containers/commands.js';
import { repository, tags } from './images.js';
import { podOf, withAppends } from './load.js';
import { node, s3 } from './node.js';
import { eventually, Release } from './release.js';
import type { Access } from './release.js';

const keptLines = Array.from({ length: 1000 }, (_, index) => `kept ${index}`).join('\n');

type Step = (release: Release, access: Access) => Promise<string | void>;

const steps: Readonly<Record<string, Step>> = {
  'security: tokens, users, file systems and rights': security,
  "collection: a pod's lines arrive with their labels": collection,
  'restart: a deleted server pod has its data and its earlier logs': restart,
  'snapshots: they go to S3': snapshots,
  'upgrade: a new image rolls out, and the Secrets stay': upgrade,
  'scaling: up to five, down to three, up again, and back by a rollback': scaling,
  'lost claim: the node waits, and is replaced': lostClaim,
  'operator: a LogPipeline collects from its namespace': operator,
  'single server: with a shared claim for logs, it grows to three and shrinks again': singleServer,
};

export async function tryOutChart(access: Access, chosen: readonly string[]): Promise<void> {
  const release = new Release(access, 'logs');
  try {
    await step('one helm install gives three servers and an agent', () => install(release));
    for (const [name, work] of Object.entries(steps))
      if (chosen.length === 0 || chosen.some((word) => name.includes(word)))
        await step(name, () => work(release, access));
  } catch (error) {
    console.log(await release.describe().catch(String));
    throw error;
  }
}

async function install(release: Release): Promise<void> {
  await release.kubectl(`create namespace ${release.namespace}`);
  const keys = `--from-literal=AWS_ACCESS_KEY_ID=${s3.key} --from-literal=AWS_SECRET_ACCESS_KEY=${s3.secret}`;
  await release.kubectl(`create secret generic s3 ${keys}`);
  const bucket = `s3://${s3.bucket}/logs?region=us-east-1&endpoint=http://${node.address}:${s3.port}&path-style=true`;
  await release.install(`snapshots.repository=${bucket}`, 'snapshots.credentialsSecret=s3');
  const { membership } = await release.settled(3);
  assert.deepEqual(
    membership?.members.map(({ id, name, zone }) => [id, name, zone]),
    [1, 2, 3].map((id) => [id, `logboom-${id}`, node.zone]),
  );
  await release.logboom('append kept', keptLines);
}

async function security(release: Release): Promise<void> {
  await assert.rejects(release.exec(1, ['env', '-u', 'LOGBOOM_TOKEN_FILE', 'logboom', 'status']), /TOKEN_MISSING/);
  assert.equal(await release.exec(1, ['id', '-u']), '1000');
  await assert.rejects(release.exec(1, ['touch', '/home/node/file']), /Read-only file system/);
  await assert.rejects(release.exec(1, ['ls', '/var/run/secrets/kubernetes.io']), /No such file/);
  assert.equal(await release.exec(1, ['printenv', 'LOGBOOM_MEMORY_BYTES']), String(2 ** 30));

  const inAgent = (command: string): Promise<string> => release.kubectl(`exec daemonset/logboom-agent -- ${command}`);
  assert.match(await inAgent('grep CapEff /proc/self/status'), /\s0+$/);
  await assert.rejects(inAgent('logboom read kept'), /PERMISSION_DENIED/);

  const rightsOf = async (account: string): Promise<string[]> => {
    const table = await release.kubectl(`auth can-i --list --as=system:serviceaccount:${release.namespace}:${account}`);
    return table.split('\n').map((row) => row.replaceAll(/\s+/g, ' '));
  };
  const ofEverybody = await rightsOf('default');
  const ownRights = async (account: string): Promise<string[]> =>
    (await rightsOf(account)).filter((row) => !ofEverybody.includes(row));
  assert.deepEqual(await ownRights('logboom-agent'), ['pods [] [] [list watch]']);
  assert.deepEqual(await ownRights('logboom'), ['nodes [] [] [get]']);
}

/** Starts a pod that prints two lines, and expects them in the topic, with their labels. */
async function expectCollected(release: Release, topic: string, home: Release, pod: string, more = {}): Promise<void> {
  const command = ['sh', '-c', `echo out of ${pod}; sleep 1; echo error of ${pod} >&2; sleep infinity`];
  await home.kubectl('apply -f -', podOf(pod, command));
  const search = async (): Promise<{ value?: string; labels?: object }[]> =>
    (await release.logboom(`search ${topic} of --label pod=${pod} -o json`))
      .split('\n')
      .map((line) => JSON.parse(line) as { value?: string; labels?: object })
      .filter(({ value }) => value !== undefined);
  const hits = await eventually(`the lines of ${pod}`, search, ({ length }) => length >= 2);
  await home.kubectl(`delete pod ${pod}`);
  const ofPod = {
    ...more,
    topic,
    host: node.name,
    namespace: home.namespace,
    pod,
    container: 'main',
    image: `${repository}:${tags[0]}`,
  };
  assert.deepEqual(
    hits.map(({ value, labels }) => [value, labels]),
    [
      [`out of ${pod}`, { ...ofPod, stream: 'stdout' }],
      [`error of ${pod}`, { ...ofPod, stream: 'stderr' }],
    ],
  );
}

function collection(release: Release, access: Access): Promise<void> {
  return expectCollected(release, 'pods', new Release(access, 'default'), 'shop');
}

async function restart(release: Release): Promise<void> {
  const linesOf = async (): Promise<string[]> =>
    (await release.exec(2, ['cat', '/var/log/logboom/logboom-2.log'])).split('\n');
  const before = await linesOf();
  await release.kubectl('delete pod logboom-2');
  await release.kubectl('rollout status statefulset/logboom');
  // Stale: its own replica answers.
  assert.equal(await release.exec(2, 'logboom read kept --stale -o raw'.split(' ')), keptLines);
  const after = await linesOf();
  assert.deepEqual(after.slice(0, before.length), before);
  assert.ok(
    after.slice(before.length).some((line) => line.includes('the node is stopping') && line.includes('SIGTERM')),
  );
  await release.settled(3);
}

async function snapshots(release: Release): Promise<string> {
  await release.logboom('snapshot create --all');
  const objects = readdirSync(`/var/lib/s3/${s3.bucket}/logs`, { recursive: true, encoding: 'utf8' });
  const manifests = objects.filter((name) => name.includes('manifest'));
  assert.ok(manifests.length > 0, objects.join('\n'));
  return `${manifests.length} manifests`;
}

async function upgrade(release: Release): Promise<string> {
  const secrets = (): Promise<string> =>
    release.kubectl('get secrets -l app.kubernetes.io/name=logboom -o jsonpath={..data}');
  const [secretsBefore, podsBefore] = [await secrets(), await release.servers()];
  const found = await withAppends(release, 'upgrade', async () => {
    await release.upgrade(`image.tag=${tags[1]}`);
    await release.kubectl('rollout status statefulset/logboom');
  });
  assert.equal(await secrets(), secretsBefore);
  for (const { metadata, status } of await release.servers()) {
    assert.ok(!podsBefore.some((pod) => pod.metadata.uid === metadata.uid), `${metadata.name} is not new`);
    assert.equal(status.containerStatuses?.[0]?.restartCount, 0);
  }
  await release.settled(3);
  return found;
}

async function dataClaims(release: Release): Promise<string[]> {
  const names = await release.kubectl('get pvc -o jsonpath={.items[*].metadata.name}');
  return names.split(' ').filter((name) => name.startsWith('data-'));
}

async function shrunk(release: Release, count: number): Promise<void> {
  await release.settled(count, count);
  const hasCount = ({ length }: readonly unknown[]): boolean => length === count;
  await eventually(`${count} data claims`, () => dataClaims(release), hasCount);
  assert.equal((await release.servers()).length, count);
}

async function scaling(release: Release): Promise<string> {
  const uids = async (): Promise<string[]> => (await release.servers()).map(({ metadata }) => metadata.uid);
  const before = await uids();
  const found = await withAppends(release, 'scaling', async () => {
    await release.upgrade('server.replicas=5');
    await release.settled(5);
    await release.upgrade('server.replicas=3');
    await shrunk(release, 3);
    await release.upgrade('server.replicas=4');
    await release.settled(4);
    await release.helm(['rollback', 'logboom', '--wait', '--timeout=10m']);
    await shrunk(release, 3);
  });
  assert.deepEqual(await uids(), before, 'scaling has restarted a pod');

  await assert.rejects(release.upgrade('server.replicas=1'), /pre-upgrade hooks failed/);
  assert.match(await release.kubectl('logs job/logboom-scale-down'), /the replication factor is 3/);
  await shrunk(release, 3);
  assert.equal(await release.logboom('read kept -o raw'), keptLines);
  return found;
}

/** Of node 1, which formed the cluster, and must not form another. */
async function lostClaim(release: Release): Promise<string> {
  const { cluster_id: clusterId } = await release.status();
  const onSecond = (command: string): Promise<string> => release.exec(2, ['logboom', ...command.split(' ')]);
  const found = await withAppends(release, 'lost-claim', async () => {
    await release.kubectl('delete pvc data-logboom-1 --wait=false');
    await release.kubectl('delete pod logboom-1');
    const asksForIt = (said: string): boolean => said.includes('logboom cluster replace 1');
    await eventually('node 1 to wait', () => onSecond('cluster status'), asksForIt);
    assert.equal(await release.kubectl('get pod logboom-1 -o jsonpath={.status.containerStatuses[0].ready}'), 'false');
    await onSecond('cluster replace 1');
    await release.kubectl('rollout status statefulset/logboom');
    assert.equal((await release.settled(3)).cluster_id, clusterId);
  });
  assert.equal(await release.logboom('read kept --stale -o raw'), keptLines);
  return found;
}

async function operator(release: Release, access: Access): Promise<void> {
  await release.upgrade('operator.enabled=true');
  const team = new Release(access, 'default');
  const resource = { apiVersion: 'logboom.io/v1alpha1', kind: 'LogPipeline', metadata: { name: 'web' }, spec: {} };
  await team.kubectl('apply -f -', JSON.stringify(resource));
  await team.kubectl('wait --for=condition=Ready logpipeline/web --timeout=5m');
  await expectCollected(release, 'k8s.default.web', team, 'inside', { log_pipeline: 'default/web' });
  await expectCollected(release, 'pods', release, 'outside');
  await team.kubectl('delete logpipeline/web');
  const kept = await release.logboom('read k8s.default.web -o raw');
  assert.ok(kept.includes('out of inside') && !kept.includes('outside'), kept);
}

async function singleServer(first: Release, access: Access): Promise<void> {
  await first.helm(['uninstall', 'logboom', '--wait']);
  assert.equal((await dataClaims(first)).length, 3, 'the claims outlive the release');

  const release = new Release(access, 'single');
  try {
    await release.kubectl(`create namespace ${release.namespace}`);
    // Without the agent, every pod meets the strictest of the Pod Security Standards.
    await release.kubectl(`label namespace ${release.namespace} pod-security.kubernetes.io/enforce=restricted`);
    await release.install('server.replicas=1', 'server.logs.claim=shared', 'agent.enabled=false', 'secure=false');
    await release.logboom('append kept', keptLines);
    await release.upgrade('server.replicas=3');
    await release.settled(3);
    assert.equal(await release.exec(3, 'logboom read kept --stale -o raw'.split(' ')), keptLines);
    const files = (await release.exec(1, ['ls', '/var/log/logboom'])).split('\n');
    assert.deepEqual(files, ['logboom-1.log', 'logboom-2.log', 'logboom-3.log', 'lost+found']);
    await release.logboom('cluster set replication-factor 1');
    await release.upgrade('server.replicas=1');
    await shrunk(release, 1);
    await release.kubectl('delete pod logboom-1');
    await release.kubectl('rollout status statefulset/logboom');
    assert.equal(await release.logboom('read kept -o raw'), keptLines);
  } catch (error) {
    console.log(await release.describe().catch(String));
    throw error;
  }
}
