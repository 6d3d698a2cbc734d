/** `logboom cluster local`, with the commands that act on it and the command line as its client: processes all the way. */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { NodeListFile } from '../../../src/cli/local-cluster/node-list.js';
import { LogboomClient } from '../../../src/client/index.js';
import { freePorts } from '../support/free-ports.js';
import { until } from '../support/placement.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { isSoak } from '../../support/rounds.js';
import { needsLinux } from '../../support/linux.js';

const root = path.resolve(import.meta.dirname, '../../..');
/** From one node to the next. */
const portStep = 10;

interface Node {
  readonly name: string;
  readonly node_id: number;
  readonly state: string;
  readonly pid: number | null;
  readonly grpc: string;
  readonly http: string;
  readonly links: string;
  readonly log: string;
}
interface Status {
  readonly nodes: readonly { readonly state: string }[];
  readonly findings: readonly { readonly severity: string; readonly what: string }[];
}

beforeEach((context) => needsLinux(context, 'the states of processes in /proc'));

const isAlive = (pid: number): boolean => {
  try {
    // One that ended and was not collected yet is no process any more.
    return !/^State:\s+[ZX]/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'));
  } catch {
    return false;
  }
};

/** A running `logboom cluster local`. */
class RunningCluster {
  readonly directory = path.join(temporaryDirectory(), 'cluster');
  /** Of all nodes that ever ran. */
  readonly pids = new Set<number>();
  readonly #child: ChildProcess;
  output = '';

  constructor(port: number) {
    const flags = ['--partitions=2', '--disk-low-water-mark-bytes=0'];
    const own = ['-n', '3', '--port', String(port), '--data-dir', this.directory, '--output', 'json'];
    this.#child = start(['cluster', 'local', ...own, ...flags]);
    this.#child.stdout?.setEncoding('utf8').on('data', (text: string) => (this.output += text));
    this.#child.stderr?.setEncoding('utf8').on('data', (text: string) => (this.output += text));
    // However the test fails, nothing stays.
    onTestFinished(() => {
      this.#child.kill('SIGKILL');
      for (const pid of [...this.pids, ...this.#nodesNow().map((node) => node.pid)])
        if (pid !== null && isAlive(pid)) process.kill(pid, 'SIGKILL');
    });
  }

  async ready(): Promise<void> {
    await expect.poll(() => this.output, { interval: 50 }).toMatch(/"event":"ready"|"error"/);
    expect(this.output).toContain('"event":"ready"');
  }

  nodes(): readonly Node[] {
    const nodes = this.#nodesNow();
    for (const { pid } of nodes) if (pid !== null) this.pids.add(pid);
    return nodes;
  }

  get supervisor(): unknown {
    return (JSON.parse(this.#file()) as { supervisor: unknown }).supervisor;
  }

  async act(action: string, name: string): Promise<Node> {
    const output = await run(['cluster', 'local', action, name, '--data-dir', this.directory, '--output', 'json']);
    this.nodes();
    return JSON.parse(output.toString()) as Node;
  }

  /** As Ctrl-C does. */
  async interrupt(): Promise<number | null> {
    const ended = once(this.#child, 'close');
    this.#child.kill('SIGINT');
    const [code] = (await ended) as [number | null];
    return code;
  }

  #file(): string {
    return readFileSync(path.join(this.directory, 'nodes.json'), 'utf8');
  }

  #nodesNow(): readonly Node[] {
    if (!existsSync(path.join(this.directory, 'nodes.json'))) return [];
    return (JSON.parse(this.#file()) as { nodes: Node[] }).nodes;
  }
}

function start(args: readonly string[], addresses = ''): ChildProcess {
  const env = { ...process.env, LOGBOOM_ADDRESS: addresses };
  const child = spawn(process.execPath, ['bin/logboom.cjs', ...args], {
    cwd: root,
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  return child;
}

/** Standard output of a command that must succeed. */
async function run(args: readonly string[], addresses?: string, expectedCode = 0): Promise<Buffer> {
  const child = start(args, addresses);
  const output: Buffer[] = [];
  let errors = '';
  child.stdout?.on('data', (chunk: Buffer) => output.push(chunk));
  child.stderr?.on('data', (chunk: Buffer) => (errors += chunk.toString()));
  const [code] = (await once(child, 'close')) as [number | null];
  if (code !== expectedCode) throw new Error(`logboom ${args.join(' ')} ended with ${code}: ${errors}`);
  return Buffer.concat(output);
}

const json = (output: Buffer): unknown => JSON.parse(output.toString());

/** With one node of three, whoever looks at the cluster is told what it waits for. */
async function withoutMajority(cluster: RunningCluster, addresses: string): Promise<void> {
  for (const name of ['n1', 'n2']) await cluster.act('kill', name);
  const isLeaderless = async (): Promise<boolean> => {
    const seen = json(await run(['cluster', 'status', '--output', 'json'], addresses)) as Status;
    return seen.findings.some(({ what }) =>
      /^partition 0 \(metadata\): a majority .* nodes cannot join or leave/.test(what),
    );
  };
  await expect.poll(isLeaderless).toBe(true);
  const blocked =
    /blocked: all partitions: a majority of the replicas does not answer.*\n {2}Start enough of (n1, n2|node 1, node 2) /;
  expect((await run(['cluster', 'status'], addresses)).toString()).toMatch(blocked);
  expect((await run(['partition', 'list'], addresses)).toString()).toMatch(blocked);
  for (const command of ['drain', 'replace']) {
    await expect(run(['cluster', command, '3'], addresses)).rejects.toThrow(
      /error: partition 0 \(metadata\): a majority .* does not answer.*\nStart enough of n1, n2 .*docs\/operate\/restore\.md/,
    );
  }
  const statusOf = async (...format: string[]): Promise<string> =>
    (await run(['status', ...format], addresses, 1)).toString();
  // The leader that is left takes a moment to find itself alone.
  const notKnown = /^topics +not known: Node \d reaches no majority of any partition/m;
  await expect.poll(statusOf).toMatch(notKnown);
  const status = await statusOf();
  expect(status).toMatch(blocked);
  const shown = JSON.parse(await statusOf('--output', 'json')) as object;
  expect(shown).toMatchObject({ streams_problem: expect.stringMatching(/reaches no majority/) as string });
  expect(shown).not.toHaveProperty('streams');
  expect(status).toMatch(/unreachable: it does not answer at 127\.0\.0\.1:\d+: connect ECONNREFUSED [\d.:]+\n/);
}

/** Who watches the partitions sees a node that hangs, and that it goes on. */
async function watchedWhileOneHangs(cluster: RunningCluster, addresses: string): Promise<void> {
  const watching = start(['partition', 'list', '--watch', '--interval', '100ms'], addresses);
  let shown = '';
  watching.stdout?.setEncoding('utf8').on('data', (text: string) => (shown += text));
  // What stands behind the last empty line may not be whole yet.
  const lastLook = (): string => shown.split('\n\n').at(-2) ?? '';
  await expect.poll(lastLook).toMatch(/ leader /);
  const pid = cluster.nodes()[2]?.pid;
  expect(await cluster.act('pause', 'n3')).toMatchObject({ state: 'paused', pid });
  await expect
    .poll(lastLook)
    .toMatch(
      / unreachable [^]*\ndegraded: node 3 \(n3\): it does not answer at \S+ within \d+ ms\n {2}Start the node if it is down/,
    );
  expect(await cluster.act('resume', 'n3')).toMatchObject({ state: 'running', pid });
  await expect.poll(lastLook).not.toMatch(/unreachable|does not answer/);
  const ended = once(watching, 'close');
  watching.kill('SIGINT');
  expect(await ended).toEqual([0, null]);
}

/** To whomever it is told to, by name or id. */
async function handedOver(partition: number, addresses: string): Promise<void> {
  for (const to of ['n1', '2', 'n3']) {
    const args = ['partition', 'transfer-leader', String(partition), '--to', to, '--output', 'json'];
    // One that was away gets its leaderships back meanwhile, and while one is handed over no other can be.
    const outcome = await until('the hand-over', async () => json(await run(args, addresses)));
    expect(outcome).toMatchObject({ partition, node: Number(to.replace('n', '')) });
  }
}

async function settingsAreShownAndChanged(addresses: string): Promise<void> {
  const set = async (...args: string[]): Promise<string> =>
    (await run(['cluster', 'set', ...args], addresses)).toString();
  expect(await set('moves-max', '3')).toBe('moves-max is 3\n');
  // It looks like a question, and is one.
  expect(await set('moves-max')).toBe('moves-max is 3\n');
  expect(await set()).toMatch(/^moves-max +3 *$/m);
  expect(await set()).toMatch(/^balance-tolerance +1 +default$/m);
  expect(await set('moves-max', '--default')).toBe('moves-max is 2, the default\n');
  expect(await set('moves-max')).toBe('moves-max is 2, the default\n');
  await expect(set('nonsense')).rejects.toThrow(/no cluster setting "nonsense"; there are .*moves-max/);
  await expect(set('--default')).rejects.toThrow(/needs the name of a setting/);
}

/** Nobody will ever lead it: no node waits for that, and no client tries again. */
async function unknownPartitionsAreRefusedAtOnce(addresses: readonly string[]): Promise<void> {
  for (const address of addresses) {
    const client = new LogboomClient({ address });
    const { cluster } = client;
    const calls = [
      () => cluster.transferLeadership(99),
      () => cluster.createSnapshot(99),
      () => cluster.listSnapshots(99),
      () => cluster.trim(99),
    ];
    for (const call of calls) {
      let quickestMs = Infinity;
      for (let attempt = 0; attempt < 10 && quickestMs > 2500; attempt++) {
        const startedMs = performance.now();
        await expect(call()).rejects.toMatchObject({ reason: 'PARTITION_NOT_FOUND' });
        quickestMs = Math.min(quickestMs, performance.now() - startedMs);
      }
      // Where it waits for an election, it waits for three seconds, each time.
      if (isSoak) expect(quickestMs).toBeLessThan(2500);
    }
    await client.close();
  }
}

test('a cluster on this machine: an append goes on while leaders die and come back, and Ctrl-C leaves nothing', async () => {
  const port = await freePorts(2 * portStep + 9);
  const cluster = new RunningCluster(port);
  await cluster.ready();
  const nodes = cluster.nodes();
  expect(nodes.map(({ name, state, grpc, http, links }) => ({ name, state, grpc, http, links }))).toEqual(
    [0, 1, 2].map((index) => ({
      name: `n${index + 1}`,
      state: 'running',
      grpc: `127.0.0.1:${port + portStep * index}`,
      http: `http://127.0.0.1:${port + portStep * index + 1}`,
      links: `127.0.0.1:${port + portStep * index + 2}`,
    })),
  );
  for (const { pid } of nodes) expect(isAlive(pid as number)).toBe(true);
  const addresses = nodes.map(({ grpc }) => grpc).join(',');
  const client = new LogboomClient({ address: addresses });
  onTestFinished(() => void client.close().catch(() => {}));

  // What clients find leaders with, as each node knows it by itself.
  for (const { grpc, node_id: answeredBy } of nodes) {
    const asked = new LogboomClient({ address: grpc });
    const view = await asked.cluster.describe({ ownView: true });
    expect(view).toMatchObject({
      answeredBy,
      nodes: nodes.map((each) => ({ id: each.node_id, advertisedAddresses: [each.grpc] })),
    });
    expect(view.leaders.map(({ partition }) => partition)).toEqual([1, 2]);
    await asked.close();
  }

  await settingsAreShownAndChanged(addresses);
  await unknownPartitionsAreRefusedAtOnce(nodes.map(({ grpc }) => grpc));

  // A file that grows while it is appended.
  const file = path.join(cluster.directory, 'input.log');
  let lineCount = 0;
  const grow = (): void => {
    const lines = Array.from({ length: 50 }, () => `line ${(lineCount += 1)} ${'x'.repeat(lineCount % 97)}\n`);
    appendFileSync(file, lines.join(''));
  };
  writeFileSync(file, '');
  const growing = setInterval(grow, 20);
  onTestFinished(() => clearInterval(growing));
  const created = json(await run(['stream', 'create', 's', '--output', 'json'], addresses)) as { partition: number };
  const appending = start(['append', 's', file, '--producer', 'p', '--follow', '--output', 'json'], addresses);
  const appended = async (): Promise<number> => (await client.streams.get('s')).nextSeq;
  await expect.poll(appended).toBeGreaterThan(500);

  const leader = async (): Promise<string> => {
    const replicas = (await client.cluster.partitions()).find(({ id }) => id === created.partition)?.replicas ?? [];
    const leaders = replicas.filter(({ role }) => role === 'leader').toSorted((a, b) => b.term - a.term);
    return `n${leaders[0]?.nodeId}`;
  };
  for (const action of ['kill', 'stop']) {
    const name = await leader();
    const { pid } = cluster.nodes().find((node) => node.name === name) as Node;
    const ended = await cluster.act(action, name);
    expect(ended).toMatchObject({ name, pid: null, state: action === 'kill' ? 'killed' : 'stopped' });
    // One that has ended has its pid until its parent has heard of it, which is the command that runs the cluster.
    await expect.poll(() => isAlive(pid as number)).toBe(false);
    const before = await appended();
    await expect.poll(appended).toBeGreaterThan(before + 500);
    const restarted = await cluster.act('start', name);
    expect(restarted.state).toBe('running');
    expect(isAlive(restarted.pid as number)).toBe(true);
  }

  await handedOver(created.partition, addresses);
  await watchedWhileOneHangs(cluster, addresses);

  // Whoever started a node may have given up waiting for it: that it serves is seen all the same.
  await new NodeListFile(cluster.directory).update('n1', () => ({ state: 'starting' }));
  await expect.poll(() => cluster.nodes()[0]?.state).toBe('running');

  clearInterval(growing);
  await expect.poll(appended).toBe(lineCount);
  const appenderEnded = once(appending, 'close');
  appending.kill('SIGINT');
  expect(await appenderEnded).toEqual([0, null]);
  const again = json(await run(['append', 's', file, '--producer', 'p', '--output', 'json'], addresses));
  expect(again).toMatchObject({ records: 0, skipped: lineCount });
  const content = readFileSync(file);
  for (const { grpc, name } of nodes)
    expect((await run(['read', 's', '--output', 'raw'], grpc)).equals(content), `read through ${name}`).toBe(true);
  const whole = json(await run(['cluster', 'status', '--output', 'json'], addresses)) as Status;
  expect(whole.nodes.map(({ state }) => state)).toEqual(['ok', 'ok', 'ok']);
  expect(whole.findings.filter(({ severity }) => severity === 'blocked')).toEqual([]);

  // Of each partition, the replica on each node.
  const verified = (await run(['partition', 'verify', '--all', '--output', 'json'], addresses)).toString().trim();
  const replicas = verified.split('\n').map((line) => JSON.parse(line) as Record<string, unknown>);
  const where = [0, 1, 2].flatMap((partition) => [1, 2, 3].map((node) => `${partition} on ${node}`));
  expect(replicas.map(({ partition, node }) => `${String(partition)} on ${String(node)}`).sort()).toEqual(where);
  // The metadata changes by itself, from one look to the next.
  const ofStreams = replicas.filter(({ partition }) => partition !== 0);
  const digests = new Set(ofStreams.map(({ partition, digest }) => `${String(partition)} ${String(digest)}`));
  expect(digests.size).toBe(2);

  cluster.nodes();
  expect(cluster.pids.size).toBe(5);
  await withoutMajority(cluster, addresses);
  expect(await cluster.interrupt()).toBe(0);
  expect([...cluster.pids].filter(isAlive)).toEqual([]);
  expect(cluster.nodes().map(({ state, pid }) => [state, pid])).toEqual([
    ['killed', null],
    ['killed', null],
    ['stopped', null],
  ]);
  expect(cluster.supervisor).toBeNull();
  const events = cluster.output.split('\n').filter((line) => line.includes('"event":"node"'));
  expect(events.map((line) => (JSON.parse(line) as Node).state)).toEqual(
    expect.arrayContaining(['killed', 'stopped', 'running']),
  );
});

test('start brings back a cluster of which all nodes were killed', async () => {
  const cluster = new RunningCluster(await freePorts(2 * portStep + 9));
  await cluster.ready();
  for (const action of ['kill', 'start'])
    await run(['cluster', 'local', action, '--all', '--data-dir', cluster.directory]);
  expect(cluster.nodes().map(({ state }) => state)).toEqual(['running', 'running', 'running']);

  await run(['cluster', 'local', 'kill', '--all', '--data-dir', cluster.directory]);
  // A node that is named twice, by name and by number, starts once.
  const output = await run(['cluster', 'local', 'start', 'n3', 'n1', 'n2', '1', '--data-dir', cluster.directory]);
  expect(output.toString().match(/^n\d running/gm)).toEqual(['n3 running', 'n1 running', 'n2 running']);
  cluster.nodes();
  expect(await cluster.interrupt()).toBe(0);
});

test('start of a node that was removed from the cluster does not say that it runs', async () => {
  const cluster = new RunningCluster(await freePorts(2 * portStep + 9));
  await cluster.ready();
  const addresses = cluster.nodes().map(({ grpc }) => grpc);
  await run(['cluster', 'set', 'replication-factor', '2'], addresses.join(','));
  await run(['cluster', 'drain', '3', '--wait'], addresses.slice(0, 2).join(','));
  await run(['cluster', 'remove', '3'], addresses.slice(0, 2).join(','));
  await expect.poll(() => cluster.nodes()[2]?.state).toBe('exited');
  await expect(cluster.act('start', 'n3')).rejects.toThrow(/node n3 exited during startup: .*removed from the cluster/);
  await expect.poll(() => cluster.nodes()[2]?.state).toBe('exited');
  expect(await cluster.interrupt()).toBe(0);
});

test('a leader that is cut off: another one leads and appends go on; healed, it follows', async () => {
  const port = await freePorts(2 * portStep + 9);
  const cluster = new RunningCluster(port);
  await cluster.ready();
  const nodes = cluster.nodes();
  const addresses = nodes.map(({ grpc }) => grpc).join(',');
  const created = json(await run(['stream', 'create', 's', '--output', 'json'], addresses)) as { partition: number };
  const clients = nodes.map(({ grpc }) => new LogboomClient({ address: grpc }));
  onTestFinished(() => void Promise.all(clients.map((client) => client.close())).catch(() => {}));
  /** As one node alone sees its replica. */
  const replicaOn = async (id: number, asked: number): Promise<{ role: string; term: number } | undefined> => {
    const partitions = await (clients[asked - 1] as LogboomClient).cluster.partitions();
    return partitions.find((one) => one.id === created.partition)?.replicas.find(({ nodeId }) => nodeId === id);
  };
  const leaderBy = async (asked: readonly number[]): Promise<number | undefined> => {
    const roles = await Promise.all(asked.map(async (id) => [id, (await replicaOn(id, id))?.role] as const));
    return roles.find(([, role]) => role === 'leader')?.[0];
  };
  await expect.poll(() => leaderBy([1, 2, 3])).toBeDefined();
  const old = (await leaderBy([1, 2, 3])) as number;
  const others = [1, 2, 3].filter((id) => id !== old);
  expect(await cluster.act('cut', `n${old}`)).toMatchObject({ state: 'cut', pid: nodes[old - 1]?.pid });
  await expect.poll(() => leaderBy(others)).toBeDefined();
  const through = clients[(others[0] as number) - 1] as LogboomClient;
  for (let number = 0; number < 20; number++) await through.append('s', [Buffer.from(String(number))]);
  // Clients reach the one that is cut off, and it knows that it leads nobody.
  await expect.poll(async () => (await replicaOn(old, old))?.role).not.toBe('leader');
  const silent = await fetch(`${nodes[old - 1]?.http}/readyz`).then((response) => response.text());
  expect(silent).toContain(`nodes that do not answer this one: ${others.join(', ')}`);
  const disconnected = async (): Promise<unknown[]> =>
    (await through.cluster.diagnose()).findings.filter(({ code }) => code === 'PEER_DISCONNECTED');
  await expect.poll(disconnected).toMatchObject([{ nodes: [old], details: { peers: others.join(',') } }]);

  expect(await cluster.act('heal', `n${old}`)).toMatchObject({ state: 'running', pid: nodes[old - 1]?.pid });
  await expect.poll(disconnected).toEqual([]);
  await expect.poll(async () => (await replicaOn(old, old))?.role).toBe('follower');
  const content = async (): Promise<string> =>
    (await run(['read', 's', '--output', 'raw'], nodes[old - 1]?.grpc)).toString();
  expect(await content()).toBe(Array.from({ length: 20 }, (_, number) => `${number}\n`).join(''));

  // Nothing of it is left when the node ends: cut and killed, it comes back with its links.
  await cluster.act('cut', `n${old}`);
  await cluster.act('kill', `n${old}`);
  expect(await cluster.act('start', `n${old}`)).toMatchObject({ state: 'running' });
  await cluster.act('cut', `n${old}`);
  expect(await cluster.interrupt()).toBe(0);
  expect([...cluster.pids].filter(isAlive)).toEqual([]);
  expect(existsSync(path.join(cluster.directory, `n${old}`, 'cut'))).toBe(false);
});
