/** Three nodes: every sender sends once through a follower, while the leader's answers are lost. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { pack } from 'msgpackr';
import { expect, onTestFinished, test } from 'vitest';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { freePorts } from '../support/free-ports.js';
import { smallSettings } from '../support/small-settings.js';
import { TcpProxy } from '../support/tcp-proxy.js';

const listeners = ['api', 'syslog', 'fluent'] as const;
const protocols = ['http', 'loki', 'otlp', 'bulk', 'hec', 'syslog', 'fluent'];

/** Sends one line by each protocol, each to the topic of that name. Resolves with the statuses of HTTP. */
async function sendAll(firstPort: number, text: string): Promise<number[]> {
  const post = async (topic: string, path: string, body: string, type = 'application/json'): Promise<number> => {
    const headers = { 'content-type': type, 'x-logboom-topic': topic };
    const response = await fetch(`http://127.0.0.1:${firstPort}${path}`, { method: 'POST', headers, body });
    await response.text();
    return response.status;
  };
  const write = async (port: number, bytes: string | Uint8Array): Promise<void> => {
    const socket = connect(port, '127.0.0.1');
    onTestFinished(() => void socket.destroy());
    await once(socket, 'connect');
    socket.write(bytes);
  };
  await write(firstPort + 1, `<14>1 - host app - - - ${text}\n`);
  await write(firstPort + 2, pack(['tag', 1_800_000_000, { message: text }]));
  const streams = [{ stream: { app: 'a' }, values: [[`${Date.now()}000000`, text]] }];
  const resourceLogs = [{ scopeLogs: [{ logRecords: [{ body: { stringValue: text } }] }] }];
  return Promise.all([
    post('http', '/v1/topics/http/records', text, 'text/plain'),
    post('loki', '/loki/api/v1/push', JSON.stringify({ streams })),
    post('otlp', '/v1/logs', JSON.stringify({ resourceLogs })),
    post('bulk', '/elasticsearch/bulk/_bulk', `{"create":{}}\n{"message":"${text}"}\n`, 'application/x-ndjson'),
    post('hec', '/services/collector/event', JSON.stringify({ event: text })),
  ]);
}

test('a record is stored once when the answer is lost with the connection, and when it is lost with the leader', async () => {
  const enabled = { enabled: true };
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 1, elasticsearch: enabled, hec: enabled });
  const firstPort = await freePorts(3 * listeners.length);
  const portOf = (id: number): number => firstPort + listeners.length * (id - 1);
  const proxies = await Promise.all(cluster.hosts.map(({ port }) => TcpProxy.start(port)));
  for (const [index, host] of cluster.hosts.entries()) {
    const own = listeners.map((name, at) => {
      return [name, { enabled: true, port: portOf(index + 1) + at, ...(name !== 'api' && { topic: name }) }] as const;
    });
    const advertisedAddresses = [new URL(proxies[index]!.endpoint).host];
    host.settings = { ...host.settings, ...Object.fromEntries(own), advertisedAddresses };
  }
  await cluster.start();
  const client = cluster.client({ deadlineMs: 60_000 });
  for (const name of protocols) await client.streams.create(name, { ifNotExists: true });
  const accepted = [200, 204, 200, 200, 200];
  /** Reads the node's own replica over HTTP, which no proxy delays. */
  const copies = (id: number, text: string): Promise<number[]> =>
    Promise.all(
      protocols.map(async (topic) => {
        const response = await fetch(`http://127.0.0.1:${portOf(id)}/v1/topics/${topic}/records?last=100`);
        return (await response.text()).split('\n').filter((line) => line.includes(text)).length;
      }),
    );
  const onceEach = protocols.map(() => 1);

  for (const fault of ['connection', 'leader']) {
    const leader = await cluster.leaderOf(1, client);
    const follower = (leader % 3) + 1;
    const proxy = proxies[leader - 1]!;
    expect(await sendAll(portOf(follower), `before-${fault}`)).toEqual(accepted);
    await expect.poll(() => copies(leader, `before-${fault}`)).toEqual(onceEach);

    proxy.mode = 'swallow-answers';
    const sent = sendAll(portOf(follower), `lost-${fault}`);
    await expect.poll(() => copies(leader, `lost-${fault}`)).toEqual(onceEach);
    if (fault === 'leader') await cluster.node(leader).process.kill();
    proxy.mode = 'pass';
    proxy.breakConnections();
    expect(await sent).toEqual(accepted);

    // Syslog stores in order, and Forward's retry has begun long before, so these lines follow every retry.
    expect(await sendAll(portOf(follower), `after-${fault}`)).toEqual(accepted);
    await expect.poll(() => copies(follower, `after-${fault}`)).toEqual(onceEach);
    expect(await copies(follower, `lost-${fault}`)).toEqual(onceEach);
  }
});
