import fc from 'fast-check';
import { compressSync } from 'snappy';
import { describe, expect, test } from 'vitest';
import { ProtobufWriter } from '../../../../src/lib/base/protobuf.js';
import { lokiJson } from '../../../../src/services/protocols/loki/json-format.js';
import { lokiProtobuf } from '../../../../src/services/protocols/loki/protobuf-format.js';
import { parseSelector } from '../../../../src/services/protocols/loki/selector.js';
import { byMark, decodeRecords } from '../../../support/ingest.js';
import { rounds } from '../../../support/rounds.js';
import { mangled } from '../mangled.js';
import { encodePush, snappyPush } from './requests.js';

type Decoded = ReturnType<typeof decodeRecords>;
const fromProtobuf = (body: Uint8Array): Decoded => decodeRecords(lokiProtobuf, body, undefined);
const fromJson = (body: string | Buffer): Decoded => decodeRecords(lokiJson, body, undefined);
const withValues = (values: string): Decoded => fromJson(`{"streams":[{"stream":{"a":"b"},"values":[${values}]}]}`);
const at = '"1700000000000000000"';

describe('the text of labels', () => {
  test.each([
    ['', {}],
    [' { } ', {}],
    ['{a="b", c = "d,}=" ,}', { a: 'b', c: 'd,}=' }],
    ['{"service name"="x",k8s.pod-id=`a\\n"`}', { 'service name': 'x', 'k8s.pod-id': 'a\\n"' }],
    [String.raw`{a="\"\\\n\t\a\u00e9\U0001F600\xc3\xa9\303\251é"}`, { a: '"\\\n\t\x07é😀ééé' }],
    [String.raw`{path="C:\Users\me", a="\UFFFFFFFF"}`, { path: 'C:\\Users\\me', a: '\\UFFFFFFFF' }],
  ])('%s', (text, labels) => {
    expect(parseSelector(text)).toEqual(Object.entries(labels));
  });

  test.each(['a="b"', '{a=b}', '{a="b" c="d"}', '{a="b"', '{a="b"} x', '{a="say "hi""}'])(
    '%s is kept whole',
    (labels) => {
      const { records } = fromProtobuf(snappyPush({ labels, entries: [{ line: 'x' }] }));
      expect(records).toMatchObject([{ text: 'x', timestamp: undefined, labels: { unparsed_labels: labels } }]);
    },
  );

  test('a very long one costs no line', () => {
    const streams = [`{a="${'\\n'.repeat(500_000)}"}`, '{a="b"}'].map((labels) => ({
      labels,
      entries: [{ line: 'x' }],
    }));
    expect(fromProtobuf(snappyPush(...streams)).records).toMatchObject([
      { text: 'x', attributes: { parse_error: expect.stringContaining('its labels are left out') as string } },
      { text: 'x', labels: { a: 'b' } },
    ]);
  });
});

describe.each([true, false])('an entry over a limit, with the label codec: %s', (hasLabelCodec) => {
  const long = 'a\n'.repeat(600_000);
  const decode = (line: string, metadata: Record<string, string>): Decoded[] => {
    const more = { routing: { hasLabelCodec } };
    const streams = [{ stream: { a: 'b' }, values: [['1700000000000000000', line, metadata]] }];
    const pairs = Object.entries(metadata).map(([name, value]) => ({ name, value }));
    const entries = [{ time: { seconds: '1700000000', nanos: 0 }, line, metadata: pairs }];
    return [
      decodeRecords(lokiJson, JSON.stringify({ streams }), undefined, more),
      decodeRecords(lokiProtobuf, snappyPush({ labels: '{a="b"}', entries }), undefined, more),
    ];
  };

  test.each([
    ['a long line', long, {}, 'limits.recordBytes'],
    ['long metadata', 'paid', { trace: long }, '1 of its metadata are left out'],
    ['many metadata', 'paid', Object.fromEntries(Array.from({ length: 1100 }, (_, n) => [`k${n}`, 'v'])), 'left out'],
  ])('is cut and marked for %s', (_, line, metadata, cause) => {
    for (const { records, marks } of decode(line, { id: '\t7', ...metadata })) {
      const { text, timestamp, labels, attributes } = records[0]!;
      expect([timestamp, marks]).toMatchObject([1700000000000000000n, [{ kind: 'size' }]]);
      expect({ ...labels, ...attributes }).toMatchObject({ a: 'b', id: '\t7' });
      expect(attributes['parse_error']).toContain(cause);
      expect(text.startsWith(line.slice(0, 1_000_000))).toBe(true);
      expect(text.length + Number(attributes['truncated_bytes'] ?? 0)).toBe(line.length);
    }
  });
});

describe('a push in protobuf', () => {
  test('is refused by the size that snappy declares, before anything is decompressed', () => {
    expect(() => fromProtobuf(Buffer.from([0xff, 0xff, 0xff, 0xff, 0x0f, 0]))).toThrow(
      /decompressed body .* ingest.bodyBytes/,
    );
  });

  test('says what to do when it is JSON', () => {
    expect(() => fromProtobuf(Buffer.from('{"streams":[]}'))).toThrow('Content-Type: application/json');
  });

  test('a malformed entry costs no other', () => {
    const stream = new ProtobufWriter()
      .bytes(2, Buffer.from([0x12, 9]))
      .message(2, new ProtobufWriter().string(2, 'a'));
    const decoded = fromProtobuf(compressSync(new ProtobufWriter().message(1, stream).finish()));
    expect(byMark(decoded)).toEqual([['a'], ['\x12\t']]);
  });
});

describe('a push in JSON', () => {
  test.each([
    ['"1700000000123456789"', 1700000000123456789n],
    ['1700000000123456789', 1700000000123456789n],
    ['"1700000000123"', 1700000000123000000n],
    ['1726827630.25', 1726827630250000000n],
    ['"2024-09-20 10:20:30"', 1726827630000000000n],
  ])('reads the time %s', (time, timestamp) => {
    expect(withValues(`[${time},"x"]`).records).toMatchObject([{ timestamp, attributeList: [] }]);
  });

  test('stores what Loki would refuse', () => {
    const { records } = withValues(
      `["soon","a"],[${at},{"n":1.50}],[${at},"c",{"id":"00123","n":1.50,"o":{"p":true}}],[${at},"d",[]],[${at},"e",7]`,
    );
    expect(records.map(({ text, attributes }) => [text, attributes])).toEqual([
      ['a', { unparsed_time: 'soon', parse_error: expect.stringContaining('"soon" cannot be read') as string }],
      ['{"n":1.50}', {}],
      ['c', { id: '00123', n: '1.50', 'o.p': 'true' }],
      ['d', {}],
      ['e', { unparsed_metadata: '7', parse_error: 'its metadata are not a JSON object' }],
    ]);
  });

  test.each(['["1"]', '"line"', `["1","x",${'{"a":'.repeat(99)}1${'}'.repeat(99)}]`])(
    'bad entry %# costs no other',
    (bad) => {
      const decoded = withValues(`[${at},"a"],${bad},[${at},"b"]`);
      expect(byMark(decoded)).toEqual([['a', 'b'], [bad.replace('"line"', 'line')]]);
    },
  );

  test('is refused as a whole when it is nothing but bad entries, by the hundred thousand', () => {
    expect(() => withValues(Array(100_001).fill('1').join())).toThrow('than the limit of 100000');
  });

  test('a bad stream costs no other, and labels may follow their values or be missing', () => {
    const values = [['1700000000000000000', 'x']];
    const streams = [
      { stream: 'a', values },
      { labels: '{old="form"}', entries: [{ ts: '2024-01-01T00:00:00Z', line: 'y' }] },
      7,
      { values, stream: { a: 1 } },
      { values },
      { stream: [], values },
    ];
    const decoded = fromJson(JSON.stringify({ streams }));
    expect(decoded.records.map(({ labels }) => labels)).toEqual([
      { unparsed_labels: 'a' },
      { old: 'form' },
      {},
      { a: '1' },
      {},
      {},
    ]);
    expect(byMark(decoded)).toEqual([
      ['y', 'x', 'x', 'x'],
      ['x', '7'],
    ]);
  });

  test.each(['', '[]', '{"message":"x"}', '{"streams":[{"values":[["1","x"]'])('refuses the body %s', (body) => {
    expect(() => fromJson(body)).toThrow(/not a push request in JSON: .* at byte \d+/);
  });
});

describe('properties', () => {
  const string = fc.string({ unit: 'binary', maxLength: 6 });
  const pairs = fc.dictionary(string, string, { maxKeys: 3 }).map((each) => Object.entries(each));
  /** Old, out of order and equal ones. */
  const time = fc.oneof(fc.constant(10n ** 18n), fc.bigInt(4n * 10n ** 17n, 17n * 10n ** 17n));
  const pushes = fc.array(
    fc.record({
      labels: pairs,
      entries: fc.array(fc.record({ time, line: string, metadata: pairs }), { maxLength: 3 }),
    }),
    { maxLength: 3 },
  );
  type Push = typeof pushes extends fc.Arbitrary<infer Value> ? Value : never;

  const asProtobuf = (push: Push): Buffer =>
    encodePush(
      ...push.map(({ labels, entries }) => ({
        labels: `{${labels.map((pair) => pair.map((each) => JSON.stringify(each)).join('=')).join(', ')}}`,
        entries: entries.map(({ time: nanos, line, metadata }) => ({
          time: { seconds: String(nanos / 1_000_000_000n), nanos: Number(nanos % 1_000_000_000n) },
          line,
          metadata: metadata.map(([name, value]) => ({ name, value })),
        })),
      })),
    );
  const asJson = (push: Push): Buffer => {
    const streams = push.map(({ labels, entries }) => ({
      stream: Object.fromEntries(labels),
      values: entries.map((entry) => [String(entry.time), entry.line, Object.fromEntries(entry.metadata)]),
    }));
    return Buffer.from(JSON.stringify({ streams }));
  };
  const runs = { numRuns: rounds(150, 1500) };

  test('protobuf and JSON give the entries that were sent, in their order', () => {
    fc.assert(
      fc.property(pushes, (push) => {
        const expected = push.flatMap(({ labels, entries }) =>
          entries.map((entry) => [entry.line, entry.time, Object.fromEntries(labels), entry.metadata]),
        );
        for (const { records } of [fromProtobuf(compressSync(asProtobuf(push))), fromJson(asJson(push))]) {
          expect(records.map((each) => [each.text, each.timestamp, each.labels, each.attributeList])).toEqual(expected);
        }
      }),
      runs,
    );
  });

  test.each([
    ['snappy', (push: Push) => compressSync(asProtobuf(push)), fromProtobuf],
    ['protobuf', asProtobuf, (body: Buffer) => fromProtobuf(compressSync(body))],
    ['JSON', asJson, fromJson],
  ])('mangled %s is read or refused', (_, encode, decode) => {
    fc.assert(
      fc.property(mangled(pushes.map(encode)), (body) => {
        let decoded: Decoded;
        try {
          decoded = decode(body);
        } catch (error) {
          return void expect((error as { reason?: string }).reason).toMatch(/^(INVALID_ARGUMENT|REQUEST_TOO_LARGE)$/);
        }
        expect(decoded.records).toHaveLength(decoded.accepted);
      }),
      runs,
    );
  });
});

test('a push that is sent again has the same labels and marks', () => {
  const pushOf = (labels: string, line: string) =>
    Buffer.from(`{"streams":[{"stream":${labels},"values":[[${at},"${line}"]]}]}`, 'latin1');
  for (const [body, mark] of [
    [pushOf('{"a":"b"}', 'x'), /^$/],
    [pushOf('{"a":"b"}', '\xff'), /line is not valid UTF-8/],
    [pushOf('{"a":"b"}', 'x\\u0000'.repeat(8)), /UTF-16/],
    [pushOf('{"a":"\xff"}', 'x'), /label or a field is not valid/],
    [pushOf('"a=b"', 'x'), /labels of its stream are malformed/],
  ] as const) {
    const { records } = fromJson(body);
    expect(records[0]?.attributes['parse_error'] ?? '').toMatch(mark);
    expect(fromJson(body).records).toEqual(records);
  }
  // The same text is not a selector.
  const { records } = fromProtobuf(snappyPush({ labels: '{"a":"b"}', entries: [{ line: 'x' }] }));
  expect(records[0]?.labels).toEqual({ unparsed_labels: '{"a":"b"}' });
});
