/** The node, the agent and the log files of the fixtures `services-*`, set up alike to write them and to open them. */
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { expect } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { freeDevPorts } from '../../integration/support/free-ports.js';
import { ServerHost } from '../../integration/support/server-process.js';
import { committed } from '../../services/protocols/kafka/groups/support.js';
import { encodeBatch, recordOf } from '../../services/protocols/kafka/support/batches.js';
import type { KafkaRecord } from '../../services/protocols/kafka/support/batches.js';
import { KafkaClient } from '../../services/protocols/kafka/support/kafka-client.js';
import { fetchOne, produce } from '../../services/protocols/kafka/support/record-calls.js';
import type { Build } from './build.js';
import { fixtureSettings, lineOf, recordsOf, withRepository } from './contents.js';
import { claimFixedDirectory, fixedDirectory } from './fixed-directory.js';

/** What a fixture holds. */
export interface RecordedServices {
  /** The number of rounds that were written. */
  readonly rounds: number;
  readonly kafkaProducerId: number;
  /** The lines of `web` that the group `billing` has processed. */
  readonly consumed: readonly string[];
  /** What `readServices` answered. */
  readonly state: object;
}

export const inFixture = (name: string): string => path.join(fixedDirectory, name);

/** Each is also the name of an export of `web`. */
export const exportFormats = ['parquet', 'csv', 'json'] as const;

export async function servicesNode(): Promise<ServerHost> {
  await claimFixedDirectory();
  const settings = {
    ...fixtureSettings,
    ...withRepository(inFixture('repository')),
    kafka: { enabled: true },
    export: { allowedLocations: [inFixture('exports')] },
    query: { blockBytes: '8KiB', indexIntervalMs: 50 },
  };
  return ServerHost.make(settings, { port: await freeDevPorts(), dataDirectory: inFixture('data') });
}

export const agentSettings = ({ address }: ServerHost): object => ({
  address,
  name: 'web-1',
  stateDir: inFixture('agent-state'),
  group: 'web',
  allowedPaths: [inFixture('logs')],
});

export const runAppend = (build: Build, { address }: ServerHost): Promise<string> =>
  build.output(['append', 'jobs', inFixture('logs/jobs.log'), '--producer', 'cron'], {
    env: { LOGBOOM_ADDRESS: address, XDG_STATE_HOME: inFixture('append-state') },
  });

/** The newest that release 0.2.0 serves. */
const versions = { produce: 8, offsetFetch: 7 };

export const kafkaOf = ({ port }: ServerHost): Promise<KafkaClient> => KafkaClient.connect(`127.0.0.1:${port + 4}`);

export const kafkaRecords = (round: number): KafkaRecord[] => [
  recordOf(`order ${round}`, { key: Buffer.from('customer-7'), headers: [['trace', Buffer.from('abc')]] }),
  recordOf('', { key: Buffer.of(0, 0xff), value: null, timestamp: -1n }),
  recordOf('', {
    headers: [
      ['twice', Buffer.of(0xfe)],
      ['twice', null],
    ],
  }),
];

/** Sends the records of a round as an idempotent producer. Sent again, they get the same offsets. */
export async function produceRound(kafka: KafkaClient, id: number, round: number): Promise<void> {
  const records = kafkaRecords(round);
  const sequence = round * records.length;
  const answer = await produce(
    kafka,
    'orders',
    encodeBatch(records, { producer: { id, epoch: 0, sequence } }),
    0,
    versions.produce,
  );
  expect(answer).toMatchObject({ errorCode: 0, baseOffset: sequence });
}

export async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const found: Item[] = [];
  for await (const item of items) found.push(item);
  return found;
}

export const textsOf = async (client: LogboomClient, stream: string): Promise<string[]> =>
  (await recordsOf(client, stream)).map(({ text }) => text);

export async function indexCatchesUp(node: ServerHost): Promise<void> {
  const passes = async (): Promise<number> => (await node.metrics()).sum('logboom_index_rounds_total');
  const before = await passes();
  await expect.poll(passes).toBeGreaterThan(before + 1);
}

/** The absolute paths of the files below a folder of the fixture. */
export const filesIn = (folder: string): string[] =>
  readdirSync(inFixture(folder), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => path.join(entry.parentPath, entry.name))
    .toSorted();

/** Reads what clients can see, as JSON. It leaves out epochs, which a restore changes, and what changes with time. */
export async function readServices(client: LogboomClient, kafka: KafkaClient): Promise<object> {
  const state: Record<string, unknown> = {};
  for await (const { name, shardCount, retentionBytes, indexDisabled } of client.topics.list()) {
    const records = (await all(client.readTopic(name))).map((record) => `#${record.shard} ${lineOf(record)}`);
    state[`topic ${name}`] = { shardCount, retentionBytes, indexDisabled, records };
  }
  for await (const { name, topics } of client.groups.list()) {
    const { holds } = await client.groups.describe(name);
    state[`group ${name}`] = { topics, holds, checkpoints: await client.groups.checkpoints(name) };
  }
  for (const info of await client.exports.list()) state[`export ${info.name}`] = info;
  for (const name of ['app', 'deleted']) state[`pipeline ${name}`] = await client.pipelines.history(name);
  state['kafka offsets'] = await committed(kafka, 'flink', undefined, versions.offsetFetch);
  state['kafka end'] = (await fetchOne(kafka, 'orders', 0)).highWatermark;
  state['names'] = Object.keys(state);
  const json = JSON.stringify(state, (key, value: unknown) => (/epoch$|^lagMs$/i.test(key) ? undefined : value));
  return JSON.parse(json) as object;
}
