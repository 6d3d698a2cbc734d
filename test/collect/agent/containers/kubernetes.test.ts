import {
  appendFileSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { MockApiServer } from './mock-api-server.js';
import type { MockPod } from './mock-api-server.js';
import { dockerLine } from './mock-engine.js';
import { pipelineTo, temporaryHost, TestAgent } from './test-agent.js';
import { needsLinux } from '../../../support/linux.js';

const cri = (text: string, tag = 'F', stream = 'stdout'): string => `2025-01-01T00:00:00.5Z ${stream} ${tag} ${text}\n`;

const podOf = (uid: string, container: object = {}, metadata: object = {}): MockPod => ({
  metadata: { uid, ...metadata },
  spec: { containers: [{ name: 'app', image: 'app:1', ...container }] },
});
const nginxEnv = { env: [{ name: 'log_type', value: 'nginx' }] };
const byEnv = { include: { env: { log_type: 'nginx' } } };

async function withNode(metadataWaitMs = 3_600_000, hasApiServer = true) {
  const host = await temporaryHost();
  mkdirSync(path.join(host, 'pods'));
  const api = new MockApiServer(host);
  await api.listen();
  onTestFinished(() => api.close());
  const { url: apiServer, tokenFile, caFile } = api;
  const access = hasApiServer ? { apiServer, tokenFile, caFile, nodeName: 'node-1' } : {};
  const agent = new TestAgent({ hostRoot: host, podLogDirectory: '/pods', ...access }, { metadataWaitMs });
  const directoryOf = (uid: string): string => path.join(host, 'pods', `shop_pod-${uid}_${uid}`);
  /** @returns the path of the file */
  const write = (uid: string, name: string, content: string | Buffer): string => {
    const file = path.join(directoryOf(uid), 'app', name);
    mkdirSync(path.dirname(file), { recursive: true });
    appendFileSync(file, content);
    return file;
  };
  const remove = (uid: string): void => rmSync(directoryOf(uid), { recursive: true });
  return { host, api, agent, write, remove };
}

describe("pods' output", () => {
  test('is held until its metadata has come, and keeps its route and labels when that changes or goes', async () => {
    const { api, agent, write } = await withNode();
    api.put(podOf('a'));
    api.put(
      podOf('mirror', {}, { labels: { tier: 'control' }, annotations: { 'kubernetes.io/config.mirror': 'hash' } }),
    );
    await agent.start(
      await pipelineTo('nginx', byEnv),
      await pipelineTo('control', { include: { labels: { tier: 'control' } } }),
      await pipelineTo('rest'),
    );
    write('late', '0.log', cri('1'));
    write('a', '0.log', cri('known'));
    write('hash', '0.log', cri('static'));
    await expect.poll(agent.routed).toEqual(['control static', 'rest known']);

    api.put(podOf('late', nginxEnv));
    await expect.poll(agent.routed).toContain('nginx 1');
    api.put(podOf('late', { image: 'app:2' }), 'DELETED');
    api.put(podOf('b'));
    write('b', '0.log', cri('after the deletion'));
    await expect.poll(agent.texts).toContain('after the deletion');
    write('late', '1.log', cri('2'));
    await expect.poll(agent.routed).toContain('nginx 2');
    const labels = {
      host: 'h',
      namespace: 'shop',
      pod: 'pod-late',
      container: 'app',
      image: 'app:1',
      stream: 'stdout',
    };
    expect(agent.registry.records.filter(({ topic }) => topic === 'nginx')).toMatchObject([{ labels }, { labels }]);
  });

  test('keeps its metadata when a pod of another namespace claims to be its mirror', async () => {
    const { api, agent, write } = await withNode();
    api.put(podOf('a', nginxEnv));
    api.put(podOf('b', {}, { namespace: 'other', annotations: { 'kubernetes.io/config.mirror': 'a' } }));
    await agent.start(await pipelineTo('nginx', byEnv), await pipelineTo('rest'));
    write('a', '0.log', cri('line'));
    await expect.poll(agent.routed).toEqual(['nginx line']);
  });

  test('is found after the token has changed, the watch has expired and the server has refused', async () => {
    const { api, agent, write } = await withNode();
    await agent.start(await pipelineTo('nginx', byEnv));
    api.refusal = 403;
    api.endWatches();
    await expect.poll(() => agent.collector.problems()).toEqual([expect.stringMatching(/403.*list and watch pods/)]);
    api.rotateToken();
    api.refusal = undefined;
    await expect.poll(() => agent.collector.problems()).toEqual([]);
    api.endWatches();
    api.put(podOf('a', nginxEnv));
    api.compact();
    write('a', '0.log', cri('line'));
    await expect.poll(agent.routed).toEqual(['nginx line']);
  });

  test('of a pod that was deleted while the agent was down goes on in its topic; an unknown pod goes by its path', async () => {
    const { api, agent, write } = await withNode(100);
    const pipelines = [
      await pipelineTo('nginx', byEnv),
      await pipelineTo('rest', { include: { namespaces: ['sh*'] } }),
    ];
    api.put(podOf('a', nginxEnv));
    write('a', '0.log', cri('1'));
    await agent.start(...pipelines);
    await expect.poll(agent.routed).toEqual(['nginx 1']);
    await agent.kill();
    api.put(podOf('a', nginxEnv), 'DELETED');
    write('a', '0.log', cri('2'));
    write('orphan', '0.log', cri('3'));
    await agent.start(...pipelines);
    await expect.poll(agent.routed).toEqual(['nginx 1', 'nginx 2', 'rest 3']);
    expect(agent.registry.records.find(({ text }) => text === '2')?.labels).toEqual(agent.registry.records[0]?.labels);
  });

  test('is not read, and says so, when an exclusion cannot be checked without an API server', async () => {
    const { agent, write } = await withNode(0, false);
    write('a', '0.log', cri('perhaps secret'));
    await agent.start(await pipelineTo('all', { exclude: { labels: { secret: 'true' } } }));
    await expect
      .poll(() => agent.collector.problems())
      .toEqual([expect.stringContaining('shop/pod-a/app: pipeline all')]);
    expect(agent.registry.losses).toMatchObject([{ cause: 'unreadable', labels: { pod: 'pod-a' } }]);
    expect(agent.registry.sources).toEqual([]);
  });

  test('is one source through rotations, archives and restarts, in order (reports 9, 21, 22)', async () => {
    const { agent, write, remove } = await withNode(0, false);
    const pipeline = await pipelineTo('all');
    const live = write('a', '9.log', cri('one ', 'P') + cri('error', 'F', 'stderr'));
    await agent.start(pipeline);
    await expect.poll(agent.texts).toEqual(['error']);
    await agent.kill();

    // The kubelet compresses a file when it rotates the next one, so the archive is the younger file.
    write('a', '9.log.20250101-000001.gz', gzipSync(readFileSync(live, 'utf8') + cri('two ', 'P')));
    rmSync(live);
    utimesSync(write('a', '9.log.20250101-000002', cri('three') + cri('second')), 2000, 2000);
    write('a', '9.log', cri('third') + cri('cut off by the crash', 'P'));
    write('a', '10.log', cri('restart 10'));
    await agent.start(pipeline);
    const expected = ['error', 'one two three', 'second', 'third', 'cut off by the crash', 'restart 10'];
    await expect.poll(agent.texts).toEqual(expected);
    expect(agent.registry.losses).toEqual([]);

    agent.registry.stopAcknowledging();
    write('a', '10.log', cri('end of 10'));
    write('a', '11.log', cri('restart 11'));
    await expect.poll(agent.texts).toContain('restart 11');
    await agent.registry.rewind();
    await expect.poll(agent.texts).toEqual([...expected, 'end of 10', 'restart 11']);
    expect(agent.remembered()).toHaveLength(1);
    remove('a');
    await expect.poll(agent.remembered).toEqual([]);
    expect([agent.registry.losses, agent.registry.errors]).toEqual([[], []]);
  });

  test('of restarts whose logs the kubelet has deleted unread is in the ledger', async () => {
    const { agent, write } = await withNode(0, false);
    const pipeline = await pipelineTo('all');
    const first = write('a', '0.log', cri('0'));
    await agent.start(pipeline);
    await expect.poll(agent.texts).toEqual(['0']);
    await agent.kill();
    rmSync(first);
    write('a', '3.log', cri('3'));
    await agent.start(pipeline);
    await expect.poll(agent.texts).toEqual(['0', '3']);
    expect(agent.registry.losses).toMatchObject([
      { file: first },
      { detail: expect.stringContaining('number 3') as string },
    ]);
  });

  test('of a static pod that was made again while the agent was down is read, though its restarts count from 0', async () => {
    const { agent, write, remove } = await withNode(0, false);
    const pipeline = await pipelineTo('all');
    write('a', '3.log', cri('old'));
    await agent.start(pipeline);
    await expect.poll(agent.texts).toEqual(['old']);
    await agent.kill();
    remove('a');
    write('a', '0.log', cri('new'));
    await agent.start(pipeline);
    await expect.poll(agent.texts).toEqual(['old', 'new']);
    expect(agent.registry.losses).toMatchObject([{ cause: 'deleted', labels: { pod: 'pod-a' } }]);
  });

  test('of a static pod that comes back while the server is away is read after that of its predecessor', async () => {
    const { agent, write, remove } = await withNode(0, false);
    const isAdded = (uid: string) => () => agent.registry.sources.some(({ id }) => id.includes(`pod-${uid}`));
    await agent.registry.pause();
    write('a', '3.log', cri('old'));
    await agent.start(await pipelineTo('all'));
    await expect.poll(agent.unreadBytes).toBeGreaterThan(0);
    remove('a');
    // A scan that finds a later pod has seen the change before it.
    write('b', '0.log', '');
    await expect.poll(isAdded('b')).toBe(true);
    write('c', '0.log', '');
    await expect.poll(isAdded('c')).toBe(true);
    write('a', '0.log', cri('new'));
    write('d', '0.log', '');
    await expect.poll(isAdded('d')).toBe(true);
    agent.registry.resume();
    await expect.poll(agent.texts).toEqual(['old', 'new']);
  });

  test('of a pod that goes while its route waits for the server is in the ledger', async () => {
    const { agent, write, remove } = await withNode(0, false);
    vi.spyOn(agent.registry, 'saved').mockReturnValue(new Promise(() => {}));
    write('a', '0.log', cri('line'));
    await agent.start(await pipelineTo('nginx', byEnv), await pipelineTo('rest'));
    remove('a');
    await expect.poll(() => agent.registry.losses).toMatchObject([{ cause: 'deleted', labels: { pod: 'pod-a' } }]);
  });

  test("behind a link to Docker's log is read to the end of the old file when that rotates (report 14)", async () => {
    const { host, agent, write } = await withNode(0, false);
    const target = path.join(host, 'abc-json.log');
    writeFileSync(target, dockerLine('1\n'));
    symlinkSync('/abc-json.log', path.join(path.dirname(write('a', 'other', '')), '0.log'));
    await agent.start(await pipelineTo('all'));
    await expect.poll(agent.texts).toEqual(['1']);
    appendFileSync(target, dockerLine('2\n'));
    renameSync(target, `${target}.1`);
    writeFileSync(target, dockerLine('3\n'));
    await expect.poll(agent.texts).toEqual(['1', '2', '3']);
  });
});

describe("pods' logs that are links", () => {
  const dockerLog = '/var/lib/docker/containers/abc/abc-json.log';

  async function withLinks() {
    const node = await withNode(0, false);
    const onHost = (at: string): string => {
      mkdirSync(path.dirname(path.join(node.host, at)), { recursive: true });
      return path.join(node.host, at);
    };
    const link = (at: string, target: string): void => symlinkSync(target, onHost(at));
    const put = (at: string, content: string): void => appendFileSync(onHost(at), content);
    return { ...node, link, put };
  }

  test('name the directory to mount, and are read from their beginning once it is there', async () => {
    const { host, agent, link, put, remove } = await withLinks();
    link('/pods/shop_pod-a_a/app/0.log', dockerLog);
    await agent.start(await pipelineTo('all'));
    const advice = expect.stringContaining(`mounted at ${host}/var/lib/docker/containers `) as string;
    await expect.poll(agent.problems).toEqual([advice]);
    expect(agent.logged).toContainEqual([expect.any(String), expect.objectContaining({ cause: advice })]);

    put(dockerLog, dockerLine('first\n'));
    await expect.poll(agent.texts).toEqual(['first']);
    expect(agent.problems()).toEqual([]);
    remove('a');
    await expect.poll(agent.remembered).toEqual([]);
    expect(agent.registry.losses).toMatchObject([{ cause: 'unreadable', labels: { pod: 'pod-a' }, detail: advice }]);
  });

  test('are lost in the ledger, each of them, when the container restarts and the pod goes', async () => {
    const { agent, link, remove } = await withLinks();
    const lost = (): unknown[] =>
      agent.registry.losses.flatMap(({ cause, file = '' }) => (cause === 'deleted' ? path.basename(file) : []));
    link('/pods/shop_pod-a_a/app/0.log', dockerLog);
    link('/pods/shop_pod-a_a/app/1.log', dockerLog.replaceAll('abc', 'def'));
    await agent.start(await pipelineTo('all'));
    await expect.poll(lost).toEqual(['abc-json.log']);
    remove('a');
    await expect.poll(lost).toEqual(['abc-json.log', 'def-json.log']);
  });

  test("are followed on the host through further links, and where a pod's or a container's directory is one", async () => {
    const { agent, link, put } = await withLinks();
    link('/pods/shop_pod-a_a/app/0.log', dockerLog);
    link('/var/lib/docker', '/disk/docker');
    put('/disk/docker/containers/abc/abc-json.log', dockerLine('a\n'));
    link('/pods/shop_pod-b_b', '/disk/b');
    put('/disk/b/app/0.log', cri('b'));
    link('/pods/shop_pod-c_c/app', '/disk/c');
    put('/disk/c/0.log', cri('c'));
    await agent.start(await pipelineTo('all'));
    await expect.poll(agent.routed).toEqual(['all a', 'all b', 'all c']);
    expect([agent.problems(), agent.registry.losses]).toEqual([[], []]);
  });

  test.each([
    ['/pods/shop_pod-a_a', '/disk/a/app/0.log'],
    ['/pods/shop_pod-a_a/app', '/disk/a/0.log'],
  ])('are a problem while the directory %s leads nowhere', async (directory, log) => {
    const { agent, link, put } = await withLinks();
    link(directory, '/disk/a');
    await agent.start(await pipelineTo('all'));
    await expect.poll(agent.problems).toEqual([expect.stringContaining(`${directory} is a link to /disk/a`)]);
    put(log, cri('line'));
    await expect.poll(agent.texts).toEqual(['line']);
    await expect.poll(agent.problems).toEqual([]);
    expect(agent.registry.losses).toMatchObject([{ cause: 'unreadable', labels: { pod: 'pod-a' } }]);
  });

  test('are a problem, and lost in the ledger, when Docker has no file for a running container to link to', async () => {
    const { api, agent, write, remove } = await withNode();
    const containerStatuses = [{ name: 'app', containerID: 'docker://c1', state: { running: {} } }];
    api.put({ ...podOf('a'), status: { containerStatuses } });
    write('a', 'other', '');
    await agent.start(await pipelineTo('all'));
    await expect.poll(agent.problems).toEqual([expect.stringContaining('json-file')]);
    remove('a');
    await expect.poll(() => agent.registry.losses).toMatchObject([{ cause: 'deleted', labels: { pod: 'pod-a' } }]);
  });
});

test("files in a pod are read from its emptyDir and through its process, but not through a helper with the host's root", async (context) => {
  needsLinux(context, 'opening files through /proc/self/fd');
  const { host, api, agent, write } = await withNode();
  const put = (file: string, content: string): void => {
    mkdirSync(path.dirname(path.join(host, file)), { recursive: true });
    appendFileSync(path.join(host, file), content);
  };
  put('proc/7/cgroup', '0::/kubepods/crio-conmon-c1.scope\n');
  symlinkSync(host, path.join(host, 'proc/7/root'));
  put('logs/host.log', 'of the host\n');
  put('proc/8/cgroup', '0::/kubepods/crio-c1.scope\n');
  put('proc/8/root/logs/own.log', 'own\n');
  put('var/lib/kubelet/pods/a/volumes/kubernetes.io~empty-dir/v/sub/shared.log', 'shared\n');
  const podWith = (containerID: string): MockPod => ({
    metadata: { uid: 'a' },
    spec: {
      containers: [{ name: 'app', volumeMounts: [{ name: 'v', mountPath: '/logs/v', subPath: 'sub' }] }],
      volumes: [{ name: 'v', emptyDir: {} }],
    },
    status: { containerStatuses: [{ name: 'app', containerID, state: { running: {} } }] },
  });
  api.put(podWith('cri-o://c1'));
  write('a', '0.log', '');
  await agent.start(await pipelineTo('t', { paths: ['/logs/**/*.log'] }));
  await expect.poll(agent.routed).toEqual(['t own', 't shared']);

  put('proc/9/cgroup', '0::/kubepods/crio-c2.scope\n');
  put('proc/9/root/logs/own.log', 'restarted\n');
  api.put(podWith('cri-o://c2'), 'MODIFIED');
  await expect.poll(agent.routed).toEqual(['t own', 't restarted', 't shared']);
});

describe('a mount that is reached only through the process', () => {
  async function withMounts(volumeMounts: object[], volumes: object[], ...files: string[]) {
    const node = await withNode();
    const inProcess = (file: string): string => path.join(node.host, 'proc/8', file);
    for (const file of files) {
      mkdirSync(path.dirname(inProcess(`root${file}`)), { recursive: true });
      writeFileSync(inProcess(`root${file}`), `${file}\n`);
    }
    writeFileSync(inProcess('cgroup'), '0::/kubepods/crio-c1.scope\n');
    node.api.put({
      metadata: { uid: 'a' },
      spec: { containers: [{ name: 'app', volumeMounts }], volumes },
      status: { containerStatuses: [{ name: 'app', containerID: 'cri-o://c1', state: { running: {} } }] },
    });
    node.write('a', '0.log', '');
    return { ...node, inProcess };
  }

  test("does not open the host's files through subPathExpr, or a link in an allowed directory", async (context) => {
    needsLinux(context, 'opening files through /proc/self/fd');
    const { host, agent } = await withMounts(
      [
        { name: 'etc', mountPath: '/logs/a', subPathExpr: '$(NAME)' },
        { name: 'link', mountPath: '/logs/b' },
      ],
      [
        { name: 'etc', hostPath: { path: '/etc' } },
        { name: 'link', hostPath: { path: '/srv/link' } },
      ],
      ...['/logs/a/x.log', '/logs/b/x.log', '/logs/own.log'],
    );
    for (const name of ['etc', 'srv']) mkdirSync(path.join(host, name));
    symlinkSync('../etc', path.join(host, 'srv/link'));
    const mayRead = (what: string): boolean => what.startsWith('container:/logs/') || what.startsWith('/srv/');
    await agent.start(await pipelineTo('t', { paths: ['/logs/**/*.log'] }, { mayRead }));
    await expect.poll(() => agent.collector.problems()).toHaveLength(2);
    await expect.poll(agent.texts).toEqual(['/logs/own.log']);
  });

  test('is not taken for deleted, and read again, after a restart of the agent', async (context) => {
    needsLinux(context, 'opening files through /proc/self/fd');
    const mounts = [{ name: 'v', mountPath: '/logs' }];
    const { agent, inProcess } = await withMounts(mounts, [{ name: 'v', emptyDir: {} }], '/logs/x.log');
    const pipeline = await pipelineTo('t', { paths: ['/logs/*.log'] });
    await agent.start(pipeline);
    await expect.poll(agent.texts).toEqual(['/logs/x.log']);
    await agent.kill();
    appendFileSync(inProcess('root/logs/x.log'), 'more\n');
    await agent.start(pipeline);
    await expect.poll(agent.texts).toEqual(['/logs/x.log', 'more']);
    expect(agent.registry.losses).toEqual([]);
  });
});
