import { gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { jsonFormat } from '../../../../src/services/protocols/http/records/json-format.js';
import { usualFields } from '../../../../src/services/protocols/shippers/common/documents.js';
import { topicOfIndex } from '../../../../src/services/protocols/shippers/common/index-names.js';
import { splitBody, type ItemFormat } from '../../../../src/services/protocols/shippers/common/split.js';
import { bulkFormat } from '../../../../src/services/protocols/shippers/elasticsearch/format.js';
import { fluentFormat } from '../../../../src/services/protocols/shippers/fluent/format.js';
import { MessageReader } from '../../../../src/services/protocols/shippers/fluent/message-reader.js';
import { hecFields, hecFormat } from '../../../../src/services/protocols/shippers/hec/format.js';
import { byMark, decodeRecords } from '../../../support/ingest.js';
import { rounds } from '../../../support/rounds.js';
import { splitBytes } from '../../../support/split-bytes.js';
import { mangled } from '../mangled.js';
import { ndjson, pack, unpackAll } from './support.js';

const runs = { numRuns: rounds(100, 1000) };
const seconds = 1_700_000_000;
const forwardJson = (body: Buffer | string, ends: number[]) =>
  decodeRecords(fluentFormat, body, { lineBytesMax: 2 ** 20, isFinal: true, json: { start: 0, ends } });
const hex = (text: string): Buffer => Buffer.from(text, 'hex');

function decodeItems(format: ItemFormat, text: string | Buffer) {
  const split = splitBody(format, Buffer.from(text), 'logs');
  const fields = format === hecFormat ? hecFields : usualFields;
  const records = split.parts.flatMap(
    ({ body, ranges, indexes }) => decodeRecords(format, body, { fields, ranges, indexes }).records,
  );
  return { ...split, records };
}
const forward = (...parts: Buffer[]) =>
  decodeRecords(fluentFormat, Buffer.concat(parts), { lineBytesMax: 2 ** 20, isFinal: true });

const text = fc.string({
  unit: fc.oneof(fc.constantFrom('"', '\\', '\n', '}{', 'abcde'), fc.string({ unit: 'binary', maxLength: 1 })),
});
const documents = fc.array(
  fc.record(
    { message: text, host: text, extra: fc.jsonValue({ maxDepth: 3 }), count: fc.integer() },
    { requiredKeys: [] },
  ),
  { minLength: 1, maxLength: 4 },
);
const asBulk = (list: object[]): string => ndjson(...list.flatMap((document) => [{ index: {} }, document]));
const asHec = (list: object[]): string => list.map((event) => JSON.stringify({ event })).join('');
const asEntries = (list: object[]): unknown[] => list.map((document) => [0, document]);

test.each([
  ...[
    'app-2026.01.31',
    'app-2026-01-31-23',
    'app_20260131',
    'app-202601',
    'app-2026.1.3',
    'app2026.01.31',
    'app-31.01.2026',
    'app-2026.53',
    'app-2026-w05',
    '2026.01.31-app',
    'app-000042',
    '.ds-app-2026.01.31-000001',
    '<app-{now/d{yyyy.MM.dd|+12:00}}-000001>',
  ].map((index) => [index, 'app']),
  ...['logs-app-default', 'tenant-2024', 'tenant-123456', 'tenant-201399', '.kibana'].map((index) => [index, index]),
  ['filebeat-7.17.10-2026.01.31-000001', 'filebeat-7.17.10'],
  ['app-2026.01.31-errors', 'app-errors'],
  ['', 'logs'],
])('the index %j is the topic %s', (index, topic) => {
  expect(topicOfIndex(index, 'logs')).toBe(topic);
});

test('a document gives the same record as in JSON Lines', () => {
  const property = fc.property(documents, (list) => {
    const { records } = decodeRecords(jsonFormat, ndjson(...list), usualFields);
    expect(decodeItems(bulkFormat, asBulk(list)).records).toEqual(records);
    expect(decodeItems(hecFormat, asHec(list)).records).toEqual(records);
    const tagged = records.map((record) => ({ ...record, labels: { ...record.labels, tag: 't' } }));
    expect(forward(pack(['t', asEntries(list)])).records).toEqual(tagged);
  });
  fc.assert(property, runs);
});

test.each([
  ['a bulk request', bulkFormat, asBulk],
  ['HEC', hecFormat, asHec],
] as const)('damage in %s costs no neighbour, and each item is stored or refused', (_name, format, encode) => {
  const property = fc.property(mangled(documents.map((list) => Buffer.from(encode(list)))), (damaged) => {
    const [before, after] = [encode([{ message: 'first' }]), encode([{ message: 'last' }])];
    const body = Buffer.concat([Buffer.from(before), damaged, Buffer.from(`\n\n${after}`)]);
    const { records, refused, kinds } = decodeItems(format, body);
    expect(records.length + refused.length).toBe(kinds.length);
    expect([records[0]?.text, records.at(-1)?.text]).toEqual(['first', 'last']);
  });
  fc.assert(property, runs);
});

describe('a bulk request', () => {
  test('may have a byte order mark, CR LF, blank lines and no last line end; numbers keep their digits', () => {
    const body = '\ufeff{ "index" : { "_id" : 1 } }\r\n\r\n {"log":"a","n":9007199254740993,"time":1700000000001}';
    expect(decodeItems(bulkFormat, body).records).toMatchObject([
      { text: 'a', attributes: { n: '9007199254740993' }, timestamp: 1700000000_001_000_000n },
    ]);
  });

  test('may have further keys beside an action, and gives each record the index that its topic does not tell', () => {
    const item = (index: string, document: object | string): string =>
      ndjson({ index: { _index: index, pipeline: null }, attempts: 0 }, document);
    const body =
      item('store-201103', { log: 'a' }) +
      item('other', {}) +
      item('store-201104', {}) +
      item('store-201104', '{') +
      item('store', {});
    const { records } = decodeItems(bulkFormat, body);
    expect(records.map(({ attributes }) => attributes['_index'])).toEqual([
      'store-201103',
      'store-201104',
      'store-201104',
      undefined,
      undefined,
    ]);
  });

  test("has Kubernetes' namespace as a label in Vector's spelling too", () => {
    const { records } = decodeItems(bulkFormat, asBulk([{ kubernetes: { pod_namespace: 'shop' } }]));
    expect(records[0]?.labels).toEqual({ 'kubernetes.pod_namespace': 'shop' });
  });

  test('is refused as a whole without any action, and with too many topics', () => {
    for (const body of ['', ndjson({ message: 'a' })])
      expect(() => decodeItems(bulkFormat, body)).toThrow('expected an action');
    const many = Array.from({ length: 257 }, (_, id) => ndjson({ index: { _index: `t${id}` } }, {}));
    expect(() => decodeItems(bulkFormat, many.join(''))).toThrow('more than 256 topics');
  });
});

describe('HEC', () => {
  test("the envelope's time and source count, wherever the event has its own", () => {
    const outer = { time: '1700000000.000001', source: 'docker', host: null };
    const inner = { event: { line: 'a', source: 'stdout' }, fields: { time: '3 ms', message: 'b' } };
    const { records } = decodeItems(
      hecFormat,
      JSON.stringify([
        { ...outer, ...inner },
        { ...inner, ...outer },
      ]),
    );
    expect(records[0]).toMatchObject({ text: 'a', timestamp: 1700000000_000_001_000n, labels: { source: 'docker' } });
    expect(records[0]?.attributes).toEqual({ source: 'stdout', time: '3 ms', message: 'b' });
    expect(records[1]).toEqual(records[0]);
  });

  test('an event without a message is the value, and keeps its fields', () => {
    const { records } = decodeItems(hecFormat, '{"event":{"n":1.50},"fields":{"a":"b"}} {"event":[1]}{"event":"\\n"}');
    expect(records.map((record) => [record.text, record.attributes])).toEqual([
      ['{"n":1.50}', { a: 'b' }],
      ['[1]', {}],
      ['\n', {}],
    ]);
  });

  test("a malformed event goes to the index that it names, and never to its neighbour's", () => {
    const { parts } = decodeItems(hecFormat, '{"event":"a","index":"a"}{"event":oops,"index":"b"}{"event":oops}');
    expect(parts.map(({ topic }) => topic)).toEqual(['a', 'b', 'logs']);
  });

  test('a list within a malformed event does not end it', () => {
    const broken = '{"event":{"a":oops,"list":[{"n":1},{"n":2}]},"index":"a"}';
    const found = decodeItems(hecFormat, `[${broken},{"event":"b","index":"b"}]`);
    expect(found.parts.map(({ topic }) => topic)).toEqual(['a', 'b']);
    expect(byMark(found)).toEqual([['b'], [broken]]);
  });

  test('malformed events are marked, and a huge one is cut', () => {
    const body = '{"event":"a"}{"event":oops}{"event":"b"}{"x":1}{"event":\n{"event":"c"}';
    expect(byMark(decodeItems(hecFormat, body))).toEqual([
      ['a', 'b', 'c'],
      ['{"event":oops}', '{"x":1}', '{"event":'],
    ]);
    const [huge] = decodeItems(hecFormat, JSON.stringify({ event: 'x'.repeat(2 ** 21), fields: { a: 'b' } })).records;
    expect(huge?.attributes).toEqual({ a: 'b', truncated_bytes: String(2 ** 21 - Number(huge?.value.length)) });
    const wide = JSON.stringify({ event: 'a', fields: Object.fromEntries(Array(2000).fill(1).entries()) });
    expect(byMark(decodeItems(hecFormat, wide))).toEqual([[], [wide]]);
  });
});

describe('Fluent Forward', () => {
  const entry = (log: string): unknown[] => [seconds, { log }];

  test('every mode is read, and only a message with a chunk is acknowledged', () => {
    const members = Buffer.concat([gzipSync(pack(entry('d'))), gzipSync(pack(entry('e')))]);
    const { records, report } = forward(
      pack(['1', ...entry('a'), { chunk: 'é' }], null, ['2', [entry('b')], null], ['3', pack(entry('c')), { size: 1 }]),
      // Fluentd sends its entries as a string.
      Buffer.concat([hex('93'), pack('4'), Buffer.of(0xd9, members.length), members]),
      pack({ compressed: 'gzip', chunk: 'two' }),
    );
    expect(records.map((record) => record.labels['tag'] + record.text)).toEqual(['1a', '2b', '3c', '4d', '4e']);
    expect(unpackAll(Buffer.from(report.acks, 'latin1'))).toEqual([{ ack: 'é' }, { ack: 'two' }]);
  });

  test("Fluent Bit's entries keep nanoseconds, metadata and 64 bits, and its metrics are rejected", () => {
    const fields = { log: Buffer.of(0x61), big: 2n ** 64n - 1n, small: -(2n ** 63n) };
    const packed = Buffer.concat([hex('9292d7006553f10000000007'), pack({ a: 1 }, fields, [[seconds + 0.25, {}], {}])]);
    const { records, rejected } = forward(
      pack(['t', packed, { fluent_signal: 0 }], ['t', pack({}), { fluent_signal: 1 }]),
    );
    expect(records.map((record) => [record.text, record.timestamp, record.attributes])).toEqual([
      ['a', 1700000000_000_000_007n, { 'metadata.a': '1', big: '18446744073709551615', small: '-9223372036854775808' }],
      ['{}', 1700000000_250_000_000n, {}],
    ]);
    expect(rejected).toBe(1);
  });

  test('odd entries are stored with a mark', () => {
    const deep: unknown = JSON.parse(`${'{"a":'.repeat(100)}1${'}'.repeat(100)}`);
    const odd = [
      7,
      [seconds, 'text'],
      ['soon', {}],
      [seconds, deep],
      [seconds, { log: Buffer.of(0xff) }],
      [seconds, { host: 'h'.repeat(70_000) }],
      [seconds, { other: 'x'.repeat(2 ** 21) }],
    ];
    const [read, marked] = byMark(
      forward(pack([1], ['t', hex('00'), { compressed: 'gzip' }], ['t', [...odd, entry('a')]])),
    );
    expect([read, marked.length]).toEqual([['a'], odd.length + 2]);
  });

  test('stray bytes between entries are one record, and their chunk is acknowledged', () => {
    const zeros = '\0'.repeat(200_000);
    const packed = Buffer.concat([pack(entry('a')), Buffer.from('stray'), pack(entry('b')), Buffer.from(zeros)]);
    const found = forward(pack(['t', packed, { chunk: '1' }], ['t', [entry('c'), 0x78, 0x79], { chunk: '2' }]));
    expect(byMark(found)).toEqual([
      ['a', 'b', 'c'],
      ['stray', zeros, 'xy'],
    ]);
    expect(unpackAll(Buffer.from(found.report.acks, 'latin1'))).toEqual([{ ack: '1' }, { ack: '2' }]);
  });

  test('damage in packed entries costs no other message', () => {
    const property = fc.property(mangled(documents.map((list) => pack(...asEntries(list)))), (damaged) => {
      expect(forward(pack(['t', damaged], ['t', ...entry('last')])).records.at(-1)?.text).toBe('last');
    });
    fc.assert(property, runs);
  });

  async function readAll(chunks: Buffer[]): Promise<{ messages: Buffer[]; refusal?: string }> {
    const reader = new MessageReader({ read: () => Promise.resolve(chunks.shift()), reserve: () => Promise.resolve() });
    const messages: Buffer[] = [];
    try {
      for (let next; (next = await reader.next(100_000));)
        for (const [place, end] of next.ends.entries()) messages.push(next.bytes.subarray(next.ends[place - 1], end));
      return { messages };
    } catch (error) {
      if (!(error instanceof LogboomError)) throw error;
      return { messages, refusal: error.message };
    }
  }

  test('messages are found however the bytes arrive, also before damage', async () => {
    const valid = documents.map((list) => list.map((each) => pack(['t', asEntries([each]), { chunk: 'c' }])));
    const sizes = fc.array(fc.integer({ min: 1, max: 90 }));
    const property = fc.asyncProperty(
      valid,
      mangled(valid.map((list) => Buffer.concat(list))),
      sizes,
      async (messages, damaged, cuts) => {
        const bytes = Buffer.concat([...messages, damaged]);
        const found = await readAll(splitBytes(bytes, cuts));
        expect(found).toEqual(await readAll([bytes]));
        expect(found.messages.slice(0, messages.length)).toEqual(messages);
        expect(forward(...found.messages, pack(['t', ...entry('last')])).records.at(-1)?.text).toBe('last');
      },
    );
    await fc.assert(property, runs);
  });

  test('messages in JSON give the same records, however their bytes arrive', async () => {
    const property = fc.asyncProperty(documents, fc.array(fc.integer({ min: 1, max: 90 })), async (list, cuts) => {
      const sent = [
        ['a]"', seconds + 0.5, list[0]],
        ['b', asEntries(list), { chunk: 'é' }],
      ];
      const { messages, refusal } = await readAll(splitBytes(Buffer.from(ndjson(...sent)), cuts));
      let end = 0;
      const ends = messages.map(({ length }) => (end += length));
      const { records, report } = forwardJson(Buffer.concat(messages), ends);
      expect([records, refusal]).toEqual([forward(pack(...sent)).records, undefined]);
      expect(Buffer.from(report.acks, 'latin1').toString()).toBe('{"ack":"é"}');
    });
    await fc.assert(property, runs);
    expect(byMark(forwardJson('["t",oops][1]["t",0,{"log":"a"}]', [10, 13, 32]))).toEqual([
      ['a'],
      ['["t",oops]', '[1]'],
    ]);
  });

  test("Fluent Bit's groups describe their records, and are none themselves", () => {
    const marker = (time: string, group: object): Buffer =>
      Buffer.concat([hex(`9292d700${time}00000000`), pack({ schema: 'otlp' }, group)]);
    const group = {
      resource: { attributes: { 'service.name': 'shop' } },
      scope: { name: 'cart', attributes: { a: 1 } },
    };
    const entries = [marker('ffffffff', group), pack(entry('in')), marker('fffffffe', {}), pack(entry('after'))];
    const open = [[-1, group], entry('unclosed')];
    const { records } = forward(pack(['t', Buffer.concat(entries)], ['t', open], ['t', ...entry('next')]));
    const described = [
      { tag: 't', 'service.name': 'shop' },
      { scope_name: 'cart', 'scope.a': '1' },
    ];
    expect(records.map((record) => [record.text, record.labels, record.attributes])).toEqual([
      ['in', ...described],
      ['after', { tag: 't' }, {}],
      ['unclosed', ...described],
      ['next', { tag: 't' }, {}],
    ]);
  });

  test('other protocols and oversized messages are refused', async () => {
    expect((await readAll([Buffer.from('GET / HTTP/1.1')])).refusal).toContain('in MessagePack');
    expect((await readAll([Buffer.from('["t",1,{}] {}')])).refusal).toContain('a JSON array');
    expect((await readAll([Buffer.from(`["${'t'.repeat(100_000)}"]`)])).refusal).toContain('ingest.bodyBytes');
    expect((await readAll([pack(['t', Buffer.alloc(100_000)])])).refusal).toContain('ingest.bodyBytes');
  });
});
