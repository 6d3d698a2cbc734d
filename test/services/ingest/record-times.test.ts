import { compressSync } from 'snappy';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Timing } from '../../../src/services/ingest/record-times.js';
import { RecordWriter } from '../../../src/services/ingest/record-writer.js';
import { jsonFormat } from '../../../src/services/protocols/http/records/json-format.js';
import { linesFormat } from '../../../src/services/protocols/http/records/lines-format.js';
import { lokiJson } from '../../../src/services/protocols/loki/json-format.js';
import { lokiProtobuf } from '../../../src/services/protocols/loki/protobuf-format.js';
import { lumberjackFormat } from '../../../src/services/protocols/lumberjack/format.js';
import { otlpJson } from '../../../src/services/protocols/otlp/json-format.js';
import { entryBytes, syslogFormat, writeSyslogEntry } from '../../../src/services/protocols/syslog/format.js';
import { decodeRecords, type PlainRecord } from '../../support/ingest.js';
import { encodePush, snappyPush } from '../protocols/loki/requests.js';
import { eventFrame, frame } from '../../support/tcp-listeners.js';

const nowMs = Date.parse('2025-06-01T00:00:00Z');
const six = BigInt(Date.parse('2025-03-14T06:00:00Z')) * 1_000_000n;
const timed = (timing: Partial<Timing> = {}) => ({ timing: { nowMs, ...timing } });
const named = { labels: [], messageFields: ['m'], timeFields: ['at'], keyFields: [], labelFields: [] };
const timesOf = ({ records }: { records: PlainRecord[] }) => records.map(({ timestamp }) => timestamp);
const otlp = (record: object): string => JSON.stringify({ resourceLogs: [{ scopeLogs: [{ logRecords: [record] }] }] });

function fromSyslog(message: string | Buffer, timing?: Partial<Timing>) {
  const entry = { message: Buffer.from(message), missingBytes: 0, peer: '192.0.2.7' };
  const body = Buffer.alloc(entryBytes(entry));
  writeSyslogEntry(entry, body, 0);
  return decodeRecords(syslogFormat, body, { timeZone: 'UTC', nowMs }, timed(timing));
}

type Send = (
  line: string,
  count: bigint | undefined,
  more: ReturnType<typeof timed>,
) => ReturnType<typeof decodeRecords>;

describe.each<[string, Send]>([
  ['HTTP', (m, at, more) => decodeRecords(jsonFormat, JSON.stringify({ m, at: at?.toString() }), named, more)],
  [
    'Loki in JSON',
    (line, at, more) =>
      decodeRecords(lokiJson, JSON.stringify({ streams: [{ values: [[String(at ?? ''), line]] }] }), undefined, more),
  ],
  [
    'Loki in protobuf',
    (line, at, more) => {
      const time = at === undefined ? {} : { time: { seconds: String(at / 10n ** 9n), nanos: Number(at % 10n ** 9n) } };
      return decodeRecords(lokiProtobuf, snappyPush({ labels: '{}', entries: [{ line, ...time }] }), undefined, more);
    },
  ],
  [
    'OTLP',
    (line, at, more) =>
      decodeRecords(otlpJson, otlp({ body: { stringValue: line }, timeUnixNano: at?.toString() }), undefined, more),
  ],
  [
    'Lumberjack',
    (message, at, more) =>
      decodeRecords(
        lumberjackFormat,
        eventFrame(1, JSON.stringify({ message, '@timestamp': at?.toString() })),
        { nowMs },
        more,
      ),
  ],
])('%s', (_, send) => {
  it.each([0n, 3n, 6n, 9n])('reads a count that lacks %s digits, and prefers it to the line', (digits) => {
    const result = send('2020-01-01T00:00:00Z x', six / 10n ** digits, timed({ mode: 'auto' }));
    expect([timesOf(result), result.marks]).toEqual([[six], []]);
  });

  it.each([12_345n, 6n * six, 2n ** 64n - 1n])('marks the absurd time %s, and keeps it as an attribute', (count) => {
    const { records, marks } = send('x', count, timed());
    expect([timesOf({ records }), marks]).toMatchObject([[undefined], [{ kind: 'time' }]]);
    expect(records[0]?.attributes).toHaveProperty('parse_error');
    expect(Object.values(records[0]!.attributes)).toContain(String(count));
  });

  it('takes the time of the line only when that is asked for', () => {
    const line = '2025-03-14 07:00:00 paid';
    expect(timesOf(send(line, undefined, timed({ mode: 'auto', zone: 'Europe/Berlin' })))).toEqual([six]);
    expect(timesOf(send(line, undefined, timed()))).toEqual([undefined]);
  });
});

it.each([
  ['14.03.2025 06:00:00', six, undefined],
  ['Mar 14 06:00:00', six, undefined],
  ['20250314060000', six, undefined],
  ['2025-03-14T07:00:00+01:00[Europe/Paris]', six, undefined],
  ['03/04/2025 06:00:00', undefined, expect.stringContaining('ambiguous')],
  ['1971-01-01T00:00:00Z', 31_536_000n * 10n ** 9n, expect.stringContaining('before 1980')],
  ['1970-01-01T00:00:12Z', 12_000_000_000n, expect.stringContaining('before 1980')],
  [undefined, undefined, 'the time field at is missing'],
])('time_field reads or marks %s', (at, timestamp, mark) => {
  const [record] = decodeRecords(jsonFormat, JSON.stringify({ at }), named, timed()).records;
  expect([record?.timestamp, record?.attributes['parse_error']]).toEqual([timestamp, mark]);
});

it.each(['1975-01-01T00:00:00Z', '2025-06-08T00:00:00Z'])('marks the stated time %s, and still uses it', (date) => {
  const timestamp = BigInt(Date.parse(date)) * 1_000_000n;
  const time = { seconds: String(timestamp / 10n ** 9n), nanos: 0 };
  const push = (at: string): string => JSON.stringify({ streams: [{ values: [[at, 'x']] }] });
  for (const result of [
    decodeRecords(jsonFormat, JSON.stringify({ at: date }), named, timed()),
    decodeRecords(lokiJson, push(date), undefined, timed()),
    decodeRecords(lokiJson, push(String(timestamp)), undefined, timed()),
    decodeRecords(lokiProtobuf, snappyPush({ labels: '{}', entries: [{ line: 'x', time }] }), undefined, timed()),
    decodeRecords(otlpJson, otlp({ timeUnixNano: String(timestamp) }), undefined, timed()),
    decodeRecords(lumberjackFormat, eventFrame(1, JSON.stringify({ '@timestamp': date })), { nowMs }, timed()),
    fromSyslog(`<14>1 ${date} till shop - - - paid`),
  ])
    expect(result).toMatchObject({ records: [{ timestamp }], marks: [{ kind: 'time' }] });
});

it.each([
  '<14>1 1970-01-01T00:00:09Z till shop - - - paid',
  '<14>1970-01-01T00:00:09Z till shop: paid',
  '<14>Jan  1 1970 00:00:09 till shop: paid',
])('marks the written date of %j, and still uses it', (message) => {
  expect(fromSyslog(message)).toMatchObject({ records: [{ timestamp: 9_000_000_000n }], marks: [{ kind: 'time' }] });
});

it.each(['03/04/2025 06:00:00 paid', '<14>1 - till shop - - [x 03/04/2025 06:00:00', '<14>ts=soon'])(
  'marks %j once',
  (message) => {
    const attribute = vi.spyOn(RecordWriter.prototype, 'attribute');
    onTestFinished(() => attribute.mockRestore());
    fromSyslog(message, { mode: 'auto' });
    expect(attribute.mock.calls.filter(([key]) => key === 'parse_error')).toHaveLength(1);
  },
);

it.each([
  ['Connection failed: timeout', expect.stringContaining('first words')],
  ['Gate named: timeout', undefined],
])('marks the syslog host of %j if it may be text', (text, mark) => {
  expect(fromSyslog(`<14>Mar 14 06:00:00 ${text}`).records.map(({ attributes }) => attributes['parse_error'])).toEqual([
    mark,
  ]);
});

it('tells the sender when no line has a time', () => {
  const hintsOf = (body: string) => decodeRecords(linesFormat, body, named, timed({ mode: 'auto' })).report.hints;
  expect(['up\ndown', 'up\n2025-03-14 06:00:00 down'].map(hintsOf)).toEqual([[expect.stringContaining('no time')], []]);
});

it('does not take a syslog host that is a number for the year', () => {
  expect(fromSyslog('<14>Mar 14 06:00:00 2001 CRON[7]: paid').records).toMatchObject([
    { timestamp: six, labels: { host: '2001' } },
  ]);
});

it('finds the time beside a message field', () => {
  const body = '{"m":"a","@t":"2025-03-14T06:00:00Z"}\n{"m":"b"}';
  expect(timesOf(decodeRecords(jsonFormat, body, { ...named, timeFields: [] }, timed({ mode: 'auto' })))).toEqual([
    six,
    undefined,
  ]);
});

it('continues a time only within its source', () => {
  const push = snappyPush(
    { labels: '{a="1"}', entries: [{ line: '2025-03-14 06:00:00 failed' }, { line: '\tat main' }] },
    { labels: '{a="2"}', entries: [{ line: '\tat other' }] },
  );
  expect(timesOf(decodeRecords(lokiProtobuf, push, undefined, timed({ mode: 'auto' })))).toEqual([six, six, undefined]);
});

it("prefers the time of the line to OTLP's observed time", () => {
  const body = otlp({ body: { stringValue: '2025-03-14 06:00:00 x' }, observedTimeUnixNano: String(six + 5n) });
  expect(decodeRecords(otlpJson, body, undefined, timed({ mode: 'auto' })).records).toMatchObject([
    { timestamp: six, attributes: { observed_time_unix_nano: String(six + 5n) } },
  ]);
});

it('rejects no record for the size of its mark', () => {
  const line = '03/04/2025 06:00:00 '.padEnd(2 ** 20 - 10, 'x');
  const { accepted, marks } = decodeRecords(linesFormat, line, named, timed({ mode: 'auto' }));
  expect([accepted, marks.length]).toEqual([1, 1]);
});

it('a doubtful time is used and marked, in a line and in a named field', () => {
  const more = timed({ mode: 'auto', zone: 'Europe/Berlin' });
  const times = ['2024-10-27 02:50:00', '2024-10-27 02:10:00'];
  const objects = times.map((at) => JSON.stringify({ m: 'up', at }));
  for (const { records } of [
    decodeRecords(linesFormat, times.join('\n'), { labels: [] }, more),
    decodeRecords(jsonFormat, objects.join('\n'), named, more),
  ]) {
    expect(timesOf({ records })).toEqual(
      ['00:50', '01:10'].map((clock) => BigInt(Date.parse(`2024-10-27T${clock}Z`)) * 1_000_000n),
    );
    expect(records.map(({ attributes }) => attributes['parse_error'])).toEqual([
      expect.stringContaining('twice'),
      undefined,
    ]);
  }
});

it('text that is not UTF-8 is marked, unless it is sent as binary', () => {
  const body = Buffer.from('{"m":"Köln"}', 'latin1');
  const marksOf = ({ records }: { records: PlainRecord[] }) =>
    records.map(({ attributes }) => attributes['parse_error']);
  expect(marksOf(decodeRecords(linesFormat, body, { labels: [] }))).toEqual([expect.stringContaining('charset')]);
  expect(marksOf(decodeRecords(jsonFormat, body, { ...named, timeFields: [] }))).toEqual([
    expect.stringContaining('charset'),
  ]);
  expect(marksOf(decodeRecords(linesFormat, body, { labels: [], isBinary: true }))).toEqual([undefined]);
  expect(marksOf(fromSyslog(Buffer.from('<13>1 - gate shop - - - Köln', 'latin1')))).toEqual([
    expect.stringContaining('UTF-8'),
  ]);
});

describe.each([
  ['Latin-1 is marked', Buffer.from('öö', 'latin1'), true],
  ['UTF-8 is not marked', Buffer.from('ö'), false],
])('%s', (_, letters, isMarked) => {
  /** Puts the two bytes in place of `~~`. */
  const spelled = (body: string | Buffer): Buffer => {
    const bytes = Buffer.from(body);
    letters.copy(bytes, bytes.indexOf('~~'));
    return bytes;
  };
  const text = { stringValue: 'K~~ln' };
  const attributes = [{ key: 'city', value: text }];
  const fromOtlp = (body: string) => decodeRecords(otlpJson, spelled(body), undefined);
  const fromLoki = (stream: object) =>
    decodeRecords(lokiJson, spelled(JSON.stringify({ streams: [stream] })), undefined);
  const fromPush = (labels: string, line: string) =>
    decodeRecords(lokiProtobuf, compressSync(spelled(encodePush({ labels, entries: [{ line }] }))), undefined);
  const fromBeat = (event: object) => {
    const json = spelled(JSON.stringify(event));
    return decodeRecords(lumberjackFormat, frame('2J', [1, json.length], json), { nowMs });
  };
  const at = '1700000000000000000';

  it.each<[string, () => { records: PlainRecord[] }]>([
    ['a body of OTLP', () => fromOtlp(otlp({ body: text }))],
    ['a nested body of OTLP', () => fromOtlp(otlp({ body: { arrayValue: { values: [text] } } }))],
    ['an attribute of OTLP', () => fromOtlp(otlp({ attributes }))],
    [
      'a resource of OTLP',
      () =>
        fromOtlp(JSON.stringify({ resourceLogs: [{ resource: { attributes }, scopeLogs: [{ logRecords: [{}] }] }] })),
    ],
    ['a line of Loki', () => fromLoki({ values: [[at, 'K~~ln']] })],
    ['metadata of Loki', () => fromLoki({ values: [[at, 'up', { city: 'K~~ln' }]] })],
    ['a label of Loki', () => fromLoki({ stream: { city: 'K~~ln' }, values: [[at, 'up']] })],
    ['a line of Loki in protobuf', () => fromPush('{a="b"}', 'K~~ln')],
    ['a label of Loki in protobuf', () => fromPush('{city="K~~ln"}', 'up')],
    ['a message of Lumberjack', () => fromBeat({ message: 'K~~ln' })],
    ['a field of Lumberjack', () => fromBeat({ message: 'up', city: 'K~~ln' })],
  ])('in %s', (_where, send) => {
    expect(send().records.map((record) => record.attributes['parse_error'])).toEqual([
      isMarked ? expect.stringContaining("set the sender's encoding") : undefined,
    ]);
  });
});

it('of several time fields, only the one that is named after UTC is in UTC', () => {
  const body = '{"at_utc":"2025-03-14 06:00:00"}\n{"at":"2025-03-14 07:00:00"}';
  const options = { ...named, timeFields: ['at_utc', 'at'] };
  expect(timesOf(decodeRecords(jsonFormat, body, options, timed({ zone: 'Europe/Berlin' })))).toEqual([six, six]);
});
