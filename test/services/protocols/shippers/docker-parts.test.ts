/** Docker's Fluentd driver sends a line of more than 16 KiB in parts. */
import { cp, readdir } from 'node:fs/promises';
import { gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { LogboomClient } from '../../../../src/client/index.js';
import { Sink } from '../../../../src/services/ingest/sink.js';
import { FluentListener } from '../../../../src/services/protocols/shippers/fluent/fluent-listener.js';
import { fluentFormat } from '../../../../src/services/protocols/shippers/fluent/format.js';
import { decodeRecords, type PlainRecord } from '../../../support/ingest.js';
import { rounds } from '../../../support/rounds.js';
import { splitBytes } from '../../../support/split-bytes.js';
import { portOf, Sender } from '../../../support/tcp-listeners.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { startTestNode } from '../../../support/test-node.js';
import { filesWith } from '../../erasure/support.js';
import { fieldsOf, pack, unpackAll } from './support.js';

const seconds = 1_700_000_000;
const partsOf = (id: string, pieces: readonly (string | Buffer)[]): object[] =>
  pieces.map((log, index) => ({
    container_name: `/${id}`,
    log,
    partial_message: 'true',
    partial_id: id,
    partial_ordinal: String(index + 1),
    partial_last: String(index === pieces.length - 1),
  }));

/** Decodes one body after another, each behind the parts that the one before has left open. */
function decodeAll(bodies: readonly Buffer[], lineBytesMax = 2 ** 20): PlainRecord[] {
  let held: Uint8Array[] = [];
  return bodies.flatMap((body, place) => {
    const options = { lineBytesMax, isFinal: place === bodies.length - 1 };
    const { records, report } = decodeRecords(fluentFormat, Buffer.concat([...held, body]), options);
    held = report.openLines.map(({ messages }) => messages);
    return records;
  });
}

test('lines that are cut anywhere, interleaved and spread over writes give the records of whole lines', () => {
  const line = fc.tuple(fc.string({ unit: 'grapheme', minLength: 1 }), fc.array(fc.integer({ min: 1, max: 9 })));
  const property = fc.property(
    fc.array(line, { minLength: 1, maxLength: 3 }),
    fc.infiniteStream(fc.nat(11)),
    fc.constantFrom<unknown>(seconds, [seconds, {}], [seconds, { stream: 'out' }]),
    (lines, choices, time) => {
      const plain = (tag: string, entry: unknown[]): unknown[] => (time === seconds ? [tag, ...entry] : [tag, [entry]]);
      const queues = lines.map(([text, cuts], id) => partsOf(String(id), splitBytes(Buffer.from(text), cuts)));
      const bodies: Buffer[] = [];
      const whole: Buffer[] = [];
      for (const choice of choices) {
        const left = queues.filter(({ length }) => length > 0);
        const queue = left[choice % left.length];
        if (queue === undefined) break;
        const id = queues.indexOf(queue);
        const entry = [time, queue.shift()];
        const message = pack(
          choice < 3 ? [`t${id}`, gzipSync(pack(entry)), { compressed: 'gzip' }] : plain(`t${id}`, entry),
        );
        bodies.push(choice % 2 === 0 ? message : Buffer.concat([...bodies.splice(-1), message]));
        if (queue.length === 0)
          whole.push(pack(plain(`t${id}`, [time, { container_name: `/${id}`, log: lines[id]?.[0] }])));
      }
      expect(decodeAll(bodies)).toEqual(decodeAll(whole));
    },
  );
  fc.assert(property, { numRuns: rounds(100, 1000) });
});

test('a repeated part counts once, and a line with a gap or above the limit is stored in pieces', () => {
  const [a, b, c, d] = partsOf('p', [...'abcd']).map((part) => pack(['t', seconds, part])) as [
    Buffer,
    Buffer,
    Buffer,
    Buffer,
  ];
  const shown = (records: PlainRecord[]) => records.map(({ text, attributes }) => [text, attributes]);
  expect(shown(decodeAll([a, b, b, c, d]))).toEqual([['abcd', {}]]);
  const first = ['ab', { partial_id: 'p', partial_ordinal: '1', unfinished: 'true' }];
  expect(shown(decodeAll([a, b, d]))).toEqual([first, ['d', { partial_id: 'p', partial_ordinal: '4' }]]);
  expect(shown(decodeAll([a, b, c, d], 2.5 * a.length))).toEqual([
    first,
    ['cd', { partial_id: 'p', partial_ordinal: '3' }],
  ]);
});

async function startNode(directory?: string) {
  const started = await startTestNode({ flags: ['--fluent-enabled'], ...(directory && { directory }) });
  const client = new LogboomClient({ address: started.node.addresses.grpc });
  onTestFinished(() => client.close());
  await client.topics.create('logs', { shards: 1, ifNotExists: true });
  const mask = { name: 'cards', topics: ['logs'], mask: ['card=(?<value>\\d{16})'] };
  await client.ingestRules.apply([mask]);
  /** Sends an event on a connection of its own, and waits for its acknowledgement. */
  const send = async (event: object | undefined): Promise<void> => {
    const sender = await Sender.connect(portOf(started.node.addresses.fluent));
    await sender.send(pack(['app', seconds, event, { chunk: 'c' }]));
    await expect.poll(() => unpackAll(sender.received)).toEqual([{ ack: 'c' }]);
  };
  const stored = async (): Promise<[string, string | undefined][]> => {
    const records: [string, string | undefined][] = [];
    for await (const record of client.read('logs')) records.push([record.text, fieldsOf(record)['unfinished']]);
    return records;
  };
  return { ...started, client, send, stored, files: () => readdir(`${started.directory}/fluent-parts`) };
}

test('masks see the joined line, and an acknowledged part is stored after a silence, a stop and a crash', async () => {
  const first = await startNode();
  for (const part of partsOf('paid', ['card=41111', '111111', '11111 ok'])) await first.send(part);
  expect([await first.stored(), await first.files()]).toEqual([[['card=*** ok', undefined]], []]);

  const [beginning, rest] = partsOf('silent', ['late card=41111', '11111111111 ok']);
  await first.send(beginning);
  const crashed = await temporaryDirectory();
  await cp(`${first.directory}/fluent-parts`, crashed, { recursive: true });
  expect([await filesWith(crashed, 'late card='), await filesWith(crashed, '41111')]).toEqual([
    [expect.anything()],
    [],
  ]);
  await expect.poll(first.stored, { timeout: 30_000 }).toContainEqual(['late card=***', 'true']);
  await first.send(rest);
  await first.send(partsOf('stopped', ['stop', ''])[0]);
  await first.stop();
  expect(await first.files()).toEqual([]);

  await cp(crashed, `${first.directory}/fluent-parts`, { recursive: true });
  const second = await startNode(first.directory);
  await expect
    .poll(async () => (await second.stored()).map(([text]) => text))
    .toEqual(['card=*** ok', 'late card=***', '*** ok', 'stop', 'late card=***']);
  const marked: string[] = [];
  for await (const record of second.client.read('logs'))
    if (fieldsOf(record)['parse_error']?.includes('a part of a secret may show')) marked.push(record.text);
  expect(marked).toEqual(['*** ok']);
  await expect.poll(second.files).toEqual([]);
});

test("a waiting part's file has the masks of its route's target, and gives the record that its parts would", async () => {
  const first = await startNode();
  await first.client.ingestRules.apply([
    { name: 'teams', topics: ['logs'], drop: ['^noise'], route: [{ to: 'team-{team}' }] },
    { name: 'tokens', topics: ['team-*'], mask: ['token=(?<value>\\w+)'] },
  ]);
  const fields = { team: 'shop', token: 'hunter2', nested: { list: [1, 'a'] } };
  await first.send({ ...partsOf('routed', ['a token=hunter2 b', ''])[0], ...fields });
  await first.send(partsOf('dropped', ['noise token=hunter2', ''])[0]);
  const crashed = await temporaryDirectory();
  await cp(`${first.directory}/fluent-parts`, crashed, { recursive: true });
  expect([await readdir(crashed), await filesWith(first.directory, 'hunter2')]).toMatchObject([{ length: 2 }, []]);
  await first.stop();

  await cp(crashed, `${first.directory}/fluent-parts`, { recursive: true });
  const second = await startNode(first.directory);
  await expect.poll(second.files).toEqual([]);
  const records = [];
  for await (const record of second.client.readTopic('team-shop'))
    records.push([record.text, record.timestampNanos, record.labels, fieldsOf(record)]);
  const labels = [{ key: 'container_name' }, { key: 'tag', value: 'app' }];
  expect(records[0]).toMatchObject(['a token=*** b', BigInt(seconds) * 10n ** 9n, labels, { token: '***' }]);
  expect([records, await second.stored()]).toEqual([[records[0], records[0]], []]);
});

test('parts that come as JSON are joined and masked too', async () => {
  const { node, directory, client, stored } = await startNode();
  const fields = { id: 2 ** 53 + 2, nested: { list: [1.5, 'é"', null, true] } };
  const events = [...partsOf('app', ['é card=41111', '11111111111 "ok"']), { container_name: '/app', log: 'whole' }];
  for (const event of events) {
    const sender = await Sender.connect(portOf(node.addresses.fluent));
    await sender.send(Buffer.from(JSON.stringify(['app', seconds + 0.5, { ...event, ...fields }, { chunk: 'c' }])));
    await expect.poll(() => String(sender.received)).toBe('{"ack":"c"}');
    expect(await filesWith(directory, 'card=41111')).toEqual([]);
  }
  expect((await stored()).map(([text]) => text)).toEqual(['é card=*** "ok"', 'whole']);
  const [joined, whole] = [...(await client.readPage('logs', { fromSeq: 0 }))].map((record) => [
    record.timestampNanos,
    fieldsOf(record),
  ]);
  expect(joined).toEqual(whole);
});

test('a part that a stop leaves in its file is not counted as dropped', async () => {
  const drain = vi.spyOn(FluentListener.prototype, 'drain').mockResolvedValueOnce();
  const dropped = vi.spyOn(Sink.prototype, 'dropped');
  onTestFinished(() => [drain, dropped].forEach((spy) => spy.mockRestore()));
  const first = await startNode();
  await first.send(partsOf('stopped', ['stop', ''])[0]);
  await first.stop();
  const second = await startNode(first.directory);
  await expect.poll(second.stored).toEqual([['stop', 'true']]);
  expect(dropped).not.toHaveBeenCalled();
});
