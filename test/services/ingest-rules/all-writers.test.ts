/** Masks with `allWriters` on one node, for the writers that number their records. */
import { appendFile, writeFile } from 'node:fs/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { noLogger, type Logger } from '../../../src/lib/base/ports/logger.js';
import { TableMirror } from '../../../src/server/api/streams/table-mirror.js';
import { ClusterView } from '../../../src/server/cluster/common/cluster-view.js';
import { runHere } from '../../cli/command-runner.js';
import { eventually } from '../../support/patience.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { batchOf, reasonOf, startTestNode, type TestNode } from '../../support/test-node.js';
import { filesWith } from '../erasure/support.js';
import { callsOf } from '../groups/support.js';
import { encodeBatch, recordOf } from '../protocols/kafka/support/batches.js';
import { startKafkaNode } from '../protocols/kafka/support/kafka-node.js';
import { fetchOne, produce, textBatch } from '../protocols/kafka/support/record-calls.js';
import { command, manualFile, post, textsOf } from './support.js';

const withoutOption = manualFile.replace('allWriters: true', '');
const secrets = 'password=hunter2 4111111111111111';
const masked = 'password=*** [card]';

async function withRules<Node extends TestNode>(node: Node, file = manualFile): Promise<Node> {
  await callsOf(() => node.node.api)('CreateTopic', { name: 'logs', shards: 1 });
  expect((await command(node, 'ingest-rules apply -', file)).code).toBe(0);
  return node;
}

test('apply warns of agents that are too old to encrypt their checkpoints for it', async () => {
  const node = await startTestNode();
  for (const programVersion of ['0.4.0', '0.5.0', '0.10.0'])
    await callsOf(() => node.node.api)('Heartbeat', { group: 'web', id: programVersion, programVersion });
  expect((await command(node, 'ingest-rules apply -', manualFile)).errors).toContain('of 1 agent older than 0.5.0');
});

test('each kind of writer is masked, and its retry is a repeat whatever becomes of the rules', async () => {
  const node = await withRules(await startKafkaNode(['--api-enabled']));
  const kafka = await node.connect();
  const producer = { id: 'grpc', epoch: 1, firstRecordNumber: 0 };
  const sendAll = async (word = 'a') => [
    await reasonOf(node.append('logs', ['GET /healthz', `${word} grpc ${secrets}`], { producer })),
    (
      await produce(
        kafka,
        'logs',
        textBatch([`${word} kafka ${secrets}`], { producer: { id: 1, epoch: 0, sequence: 0 } }),
      )
    ).baseOffset,
    await post(node, `${word} http ${secrets}`, 'producer_id=http&record_number=0&label=token=hunter2'),
  ];
  expect(await sendAll()).toMatchObject(['OK', 2, { repeated: 0 }]);
  const repeats = ['OK', 2, { repeated: 1 }];
  expect(await sendAll()).toMatchObject(repeats);
  await command(node, 'ingest-rules apply -', manualFile.replace('[card]', '[number]'));
  expect(await sendAll()).toMatchObject(repeats);
  expect(await sendAll('other')).toMatchObject(['PRODUCER_CONFLICT', -1, { status: 409 }]);
  expect((await command(node, 'append logs -', `command ${secrets}\n`)).code).toBe(0);

  const directory = await temporaryDirectory();
  await writeFile(`${directory}/a.log`, '');
  for (const word of ['first', 'second']) {
    await appendFile(`${directory}/a.log`, `${word} ${secrets}\n`);
    const stop = new AbortController();
    const env = { LOGBOOM_ADDRESS: node.node.addresses.grpc };
    const args = ['agent', '--topic', 'logs', '--state-dir', `${directory}/state`, `${directory}/a.log`];
    const agent = runHere(args, { env, signal: stop.signal });
    onTestFinished(() => stop.abort());
    await eventually(async () => expect((await textsOf(node, 'logs')).join()).toContain(word));
    stop.abort();
    await agent;
  }
  expect(await filesWith(node.directory, 'hunter2')).toEqual([]);
  const metrics = await node.metrics();
  expect(metrics).toMatch(/ingest_rule_records_total\{.*mask\[1\].*\} 6/);
  expect(metrics).not.toContain('unmasked_records_total{');

  await command(node, 'ingest-rules delete apps');
  expect(await sendAll()).toMatchObject(repeats);
  expect(await textsOf(node, 'logs')).toEqual([
    'GET /healthz',
    ...['grpc', 'kafka', 'http'].map((way) => `a ${way} ${masked}`),
    ...['command', 'first', 'second'].map((word) => `${word} password=*** [number]`),
  ]);
});

test('Kafka keys and headers that are not UTF-8 are masked, and stay as they are without a match', async () => {
  // The second pattern matches any long Base64, and the third makes masks suspect a wrong encoding in text.
  const mask = ['token=(?<secret>\\w+)', '[A-Za-z0-9+/]{20,}', 'contraseña=(?<secret>\\w+)'];
  const file = JSON.stringify({ rules: [{ name: 'apps', topics: ['logs'], mask, allWriters: true }] });
  const node = await withRules(await startKafkaNode(), file);
  const kafka = await node.connect();
  const bytes = (text: string): Buffer => Buffer.from(text, 'latin1');
  const id = bytes('\0\0\0\0\0\x01\xff\xfe'.repeat(2));
  const recordsWith = (word: string) => [
    recordOf('a', { key: bytes(`\xff token=${word} \xfe`) }),
    recordOf('b', { key: id, headers: [['auth', bytes(`\xe9\0token=${word}`)]] }),
    recordOf('c', { key: id, headers: [['token', bytes(`${word}\xff`)]] }),
    recordOf('d', { headers: [[`token=${word}`, id]] }),
    recordOf('e', { key: id, headers: [['trace', bytes('["\xff\0\xfe"]')]] }),
  ];
  const batch = encodeBatch(recordsWith('hunter2'), { producer: { id: 1, epoch: 0, sequence: 0 } });
  for (const attempt of ['first', 'retry'])
    expect(await produce(kafka, 'logs', batch), attempt).toMatchObject({ errorCode: 0, baseOffset: 0 });
  const { read } = await fetchOne(kafka, 'logs', 0);
  expect(read).toEqual(recordsWith('***').map((record, offset) => ({ ...record, offset })));
});

test("an agent's checkpoint does not show an unfinished record, which is stored once after a restart", async () => {
  const node = await withRules(await startTestNode({ flags: ['--api-enabled'] }));
  const directory = await temporaryDirectory();
  const multiline = { start: '^\\d', timeout: '60s' };
  const pipelines = [{ name: 'app', topic: 'logs', files: `${directory}/a.log`, multiline }];
  await writeFile(`${directory}/agent.yaml`, JSON.stringify({ stateDir: `${directory}/state`, pipelines }));
  const runUntil = async (lines: string, count: number): Promise<void> => {
    await appendFile(`${directory}/a.log`, lines);
    const stop = new AbortController();
    const env = { LOGBOOM_ADDRESS: node.node.addresses.grpc };
    const agent = runHere(['agent', '--config', `${directory}/agent.yaml`], { env, signal: stop.signal });
    onTestFinished(() => stop.abort());
    await eventually(async () => expect(await textsOf(node, 'logs')).toHaveLength(count));
    stop.abort();
    await agent;
    expect(await filesWith(node.directory, 'hunter2')).toEqual([]);
  };
  await runUntil(`1 first\n2 ${secrets}\n`, 1);
  await runUntil(' its rest\n3 last\n', 2);
  expect(await textsOf(node, 'logs')).toEqual(['1 first', `2 ${masked}\n its rest`]);
});

test('a batch that was stored before the masks came is a repeat, and so is one whose times are read otherwise', async () => {
  const node = await withRules(await startTestNode({ flags: ['--api-enabled'] }), withoutOption);
  const send = () => node.append('logs', [secrets], { producer: { id: 'p', epoch: 1, firstRecordNumber: 0 } });
  await send();
  await command(node, 'ingest-rules apply -', manualFile);
  expect(await send()).toMatchObject({ repeated: true });
  const [line, query] = [`2024-03-01 10:00:00 ${secrets}`, 'producer_id=http&record_number=0'];
  await post(node, line, query);
  expect(await post(node, line, `${query}&time=auto`)).toMatchObject({ repeated: 1 });
});

test("the node's log does not quote the records of a masked HTTP producer", async () => {
  const logged: unknown[] = [];
  const logger: Logger = { ...noLogger, warn: (...entry) => void logged.push(entry), child: () => logger };
  const node = await withRules(await startTestNode({ flags: ['--api-enabled'], start: { logger } }));
  const query = 'producer_id=p&record_number=0&format=json&time_field=t';
  expect(JSON.stringify(await post(node, '{"t":"token=hunter2"}', query))).toContain('hunter2');
  expect(JSON.stringify(logged)).toContain('stored with a mark');
  expect(JSON.stringify(logged)).not.toContain('hunter2');
});

test('a session keeps its order, although a masked append takes longer than the next', async () => {
  const node = await withRules(await startTestNode({ flags: ['--partitions=1'] }));
  await callsOf(() => node.node.api)('CreateTopic', { name: 'plain', shards: 1 });
  const session = node.streams.appendSession();
  const sent = [
    ['logs', 5000],
    ['plain', 1],
    ['logs', 1],
    ['plain', 1],
  ] as const;
  for (const [requestId, [stream, count]] of sent.entries())
    session.write({ requestId, append: { stream, batch: batchOf(Array<string>(count).fill(secrets)) } });
  session.end();
  const lsns = ((await session.toArray()) as { ok: { lsn: unknown } }[]).map(({ ok }) => Number(ok.lsn));
  expect(lsns).toHaveLength(4);
  expect(lsns).toEqual(lsns.toSorted((left, right) => left - right));
  expect(await textsOf(node, 'plain')).toEqual([secrets, secrets]);
});

test.each([
  ['refuses appends', manualFile, 'INGEST_RULES_UNAVAILABLE', masked],
  ['takes appends if no set has allWriters', withoutOption, 'OK', secrets],
])('a node that cannot load the rules %s', async (_, file, reason, stored) => {
  const first = await withRules(await startTestNode(), file);
  await first.stop();
  const refresh = vi.spyOn(TableMirror.prototype, 'refresh').mockResolvedValue(false);
  onTestFinished(() => refresh.mockRestore());
  const second = await startTestNode({ directory: first.directory });
  await eventually(async () => expect(await reasonOf(second.append('logs', [secrets]))).toBe(reason));
  refresh.mockRestore();
  await eventually(() => second.append('logs', [secrets]));
  expect(new Set(await textsOf(second, 'logs'))).toEqual(new Set([stored]));
});

test('allWriters is refused below feature level 5, and apply warns without it', async () => {
  const level = vi.spyOn(ClusterView.prototype, 'featureLevel', 'get').mockReturnValue(4);
  onTestFinished(() => level.mockRestore());
  const node = await startTestNode();
  expect((await command(node, 'ingest-rules apply -', manualFile)).errors).toContain(
    'allWriters needs feature level 5',
  );
  expect(await command(node, 'ingest-rules apply -', withoutOption)).toMatchObject({
    code: 0,
    errors: expect.stringMatching(/^warning: rule set apps: .*allWriters: true.*\n.*see no logfmt/) as unknown,
  });
  level.mockRestore();
  expect((await command(node, 'ingest-rules show')).text).toContain('# its drops and routes see no logfmt');
});
