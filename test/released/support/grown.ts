/** The cluster and the agent of the fixtures `grown-*`: their settings, their records, and the state that clients see. */
import { hash } from 'node:crypto';
import type { LogboomClient, ReplicatedState } from '../../../src/client/index.js';
import { fixtureSettings, lineOf, withRepository } from './contents.js';
import { all, inFixture } from './services.js';

export interface RecordedGrown {
  /** The result of `readGrown`. */
  readonly state: object;
  /** The shard to which the agent has moved. */
  readonly homeShard: number;
  /** The time just before the topic `recovered` was deleted. */
  readonly deletedUnixMs: number;
  /** The id of the cluster that the release has planned from survivors. */
  readonly plannedClusterId: string;
  readonly writtenUnixMs: number;
}

/** So many batches make a segment. */
export const segmentBatches = 4;

export const grownSettings = (repository: string, webhookUrl: string) => ({
  ...fixtureSettings,
  ...withRepository(repository),
  sealing: { segmentBatches, intervalMs: 50 },
  alerts: { webhookUrls: [webhookUrl] },
});

/** A batch of so many orders is long enough for a split text, which gives its segment format 4. */
export const batchOrders = 64;

/** An id is too short for the other filters of the index. */
export const idAt = (seq: number): string => hash('md5', `${seq}`).slice(0, 6);

export const orderAt = (seq: number): string =>
  JSON.stringify({
    level: seq % 7 === 0 ? 'warn' : 'info',
    order: idAt(seq),
    client: `10.0.${seq % 13}.${(seq * 37) % 256}`,
    path: ['/cart', '/checkout', '/search', '/account/orders', '/health'][(seq * seq) % 5],
    status: seq % 11 === 0 ? 502 : 200,
    ms: (seq * 7919) % 1000,
  });

/** Each of the two shards of the topic `recovered` had these lines. */
export const deletedLines = (shard: number): string[] => [0, 1, 2].map((seq) => `line ${seq} of shard ${shard}`);

/** This batch was stored under masks that have changed since. */
export const appendPayment = (client: LogboomClient): Promise<unknown> =>
  client.append('payments', ['paid with card=4111 pin=1234'], { producer: { id: 'till', firstRecordNumber: 0 } });

export const openStock = (client: LogboomClient): Promise<ReplicatedState<number>> =>
  client.replicatedState('stock', {
    name: 'v1',
    initial: () => 0,
    apply: (count, record) => count + Number(record.text),
    serialize: String,
    deserialize: (bytes) => Number(bytes.toString()),
    trim: true,
  });

export const agentLog = inFixture('logs/app.log');

/** The unpacked log has a new inode. The agent would take it for a rewritten one if it were shorter than 4 KiB. */
export const firstLine = '1 before the move'.padEnd(5000, '.');

/** The pipeline has no mask of its own, so only the topic's masks make the agent encrypt its unfinished record. */
export const joiningAgent = (address: string): object => ({
  address,
  name: 'web-1',
  stateDir: inFixture('agent-state'),
  pipelines: [{ name: 'app', files: agentLog, topic: 'app', multiline: { start: '^\\d', timeout: '1h' } }],
});

export const textsByShard = async (client: LogboomClient, topic: string): Promise<string[]> =>
  (await all(client.readTopic(topic))).map(({ shard, text }) => `#${shard} ${text}`).toSorted();

const topics = ['orders', 'recovered', 'payments', 'compacted', 'grown', 'stock', 'app'];

/** Reads topics and system streams as JSON. A restore changes nothing in it. */
export async function readGrown(client: LogboomClient): Promise<object> {
  const state: Record<string, unknown> = {};
  for (const name of topics) {
    const { shards, ...settings } = await client.topics.get(name);
    const lines = (await all(client.readTopic(name))).map((record) => `#${record.shard} ${lineOf(record)}`);
    const seqs = shards.map(({ firstSeq, nextSeq }) => `${firstSeq} to ${nextSeq}`);
    state[`topic ${name}`] = { ...settings, seqs, sha256: hash('sha256', lines.toSorted().join('\n')) };
  }
  const { groups } = await client.alerts.rules({ withoutAlerts: true });
  state['rules'] = groups.flatMap(({ rules }) => rules.map(({ rule, silences }) => ({ rule, silences })));
  state['dashboard'] = await client.views.history('dashboard', 'Shop');
  state['ingest rules'] = await client.ingestRules.list();
  state['groups'] = (await all(client.groups.list())).map(({ name }) => name);
  return JSON.parse(JSON.stringify(state)) as object;
}
