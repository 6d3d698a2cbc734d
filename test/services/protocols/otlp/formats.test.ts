import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { ProtobufWriter } from '../../../../src/lib/base/protobuf.js';
import { otlpJson } from '../../../../src/services/protocols/otlp/json-format.js';
import { otlpProtobuf } from '../../../../src/services/protocols/otlp/protobuf-format.js';
import { byMark, decodeRecords } from '../../../support/ingest.js';
import { rounds } from '../../../support/rounds.js';
import { mangled } from '../mangled.js';
import { asJson, asProtobuf, pairs, requestOf, requestOfLines, text } from './requests.js';

type Decoded = ReturnType<typeof decodeRecords>;
const limits = { nesting: 8 };
const fromProtobuf = (body: Uint8Array): Decoded => decodeRecords(otlpProtobuf, body, undefined, { limits });
const fromJson = (body: string | Buffer): Decoded => decodeRecords(otlpJson, body, undefined, { limits });
const textsOf = ({ records }: Decoded): string[] => records.map((record) => record.text);
const map = (values: Record<string, object>): object => ({ kvlistValue: { values: pairs(values) } });
const array = (...values: object[]): object => ({ arrayValue: { values } });
const nested = (levels: number): object => (levels === 0 ? text('x') : map({ a: nested(levels - 1) }));

describe.each([
  ['protobuf', (request: object) => fromProtobuf(asProtobuf(request))],
  ['JSON', (request: object) => fromJson(asJson(request))],
])('OTLP in %s', (_, decode) => {
  test('keeps every field, with ids in hex and nested attributes flattened', () => {
    const record = {
      timeUnixNano: '1700000000123456789',
      observedTimeUnixNano: '1700000001000000001',
      severityNumber: 18,
      severityText: 'Severe',
      body: text('payment failed'),
      attributes: pairs({
        id: text('00123'),
        http: map({ status: { intValue: '-9007199254740993' }, tls: map({ on: { boolValue: false } }), none: map({}) }),
        list: array(
          { doubleValue: 0.5 },
          { doubleValue: NaN },
          text('"'),
          {},
          map({ b: { bytesValue: Buffer.from([255]) } }),
        ),
        unset: {},
      }),
      droppedAttributesCount: 3,
      flags: 257,
      traceId: Buffer.from('000102030405060708090a0b0c0d0e0f', 'hex'),
      spanId: Buffer.from('f0f1f2f3f4f5f6f7', 'hex'),
      eventName: 'payment',
    };
    const scope = { name: 'lib', version: '1.2', attributes: pairs({ tier: text('a') }), droppedAttributesCount: 2 };
    const resource = {
      attributes: pairs({ 'service.name': text('shop'), k8s: map({ pod: text('p') }) }),
      droppedAttributesCount: 1,
    };
    const { records } = decode({
      resourceLogs: [{ schemaUrl: 'r', scopeLogs: [{ logRecords: [record], schemaUrl: 's', scope }], resource }],
    });
    expect(records).toMatchObject([{ text: 'payment failed', timestamp: 1700000000123456789n }]);
    expect(records[0]?.labels).toEqual({
      'service.name': 'shop',
      'k8s.pod': 'p',
      resource_dropped_attributes_count: '1',
      resource_schema_url: 'r',
    });
    expect(records[0]?.attributes).toEqual({
      id: '00123',
      'http.status': '-9007199254740993',
      'http.tls.on': 'false',
      'http.none': '{}',
      list: '[0.5,"NaN","\\"",null,{"b":"/w=="}]',
      unset: '',
      level: 'Severe',
      severity_number: '18',
      trace_id: '000102030405060708090a0b0c0d0e0f',
      span_id: 'f0f1f2f3f4f5f6f7',
      flags: '257',
      event_name: 'payment',
      dropped_attributes_count: '3',
      observed_time_unix_nano: '1700000001000000001',
      'scope.tier': 'a',
      scope_name: 'lib',
      scope_version: '1.2',
      scope_dropped_attributes_count: '2',
      scope_schema_url: 's',
    });
  });

  test('a body of bytes stays bytes, and other bodies become JSON', () => {
    const bodies = [{ bytesValue: Buffer.from([0, 255]) }, { intValue: '7' }, map({ a: array(text('b')) }), undefined];
    const { records } = decode(requestOf(...bodies.map((body) => ({ body }))));
    expect(records.map(({ value }) => value.toString('latin1'))).toEqual(['\0\xff', '7', '{"a":["b"]}', '']);
  });

  test('the observed time stands in for a time that is 0 or after 2262', () => {
    const late = '18446744073709551615';
    const seen = 1700000000000000005n;
    const mark = { parse_error: `the time ${late} is out of range; check its unit` };
    const { records } = decode(
      requestOf(
        { timeUnixNano: '0', observedTimeUnixNano: String(seen) },
        { timeUnixNano: late, observedTimeUnixNano: String(seen) },
        { observedTimeUnixNano: late },
        {},
      ),
    );
    expect(records.map(({ timestamp, attributes }) => [timestamp, attributes])).toEqual([
      [seen, {}],
      [seen, { time_unix_nano: late, ...mark }],
      [undefined, { observed_time_unix_nano: late, ...mark }],
      [undefined, {}],
    ]);
  });

  test("a field gives way to the record's own attribute of its name", () => {
    const { records } = decode(
      requestOf({ severityNumber: 13, attributes: pairs({ level: text('40') }) }, { severityNumber: 24 }),
    );
    expect(records.map(({ attributes }) => attributes)).toEqual([
      { level: '40', 'otel.level': 'warn', severity_number: '13' },
      { level: 'fatal', severity_number: '24' },
    ]);
  });

  test('a record beyond a limit costs no other', () => {
    const flattensToMegabytes = { ['k'.repeat(5000)]: { kvlistValue: { values: Array(500).fill({}) } } };
    const decoded = decode(
      requestOf(
        { body: text('first'), attributes: pairs({ a: nested(8) }) },
        { body: nested(9) },
        { attributes: pairs({ a: nested(9) }) },
        { attributes: pairs(flattensToMegabytes) },
        { body: text('last') },
      ),
    );
    expect(byMark(decoded)[0]).toEqual(['first', 'last']);
    expect([...decoded.marks, ...decoded.problems].map(({ message }) => message)).toEqual([
      'record 2: it has a value of more levels than the 8 of ingest.nesting; the value is its protobuf',
      'record 3: it has a value of more levels than the 8 of ingest.nesting; the value is its protobuf',
      'record 4: it takes more than the limit of 1048576 bytes as text',
    ]);
  });

  test('a resource or scope beyond a limit marks its own records only', () => {
    const logRecords = [{ body: text('a') }, { body: text('b') }];
    const decoded = decode({
      resourceLogs: [
        { resource: { attributes: pairs({ a: nested(9) }) }, scopeLogs: [{ logRecords }] },
        { scopeLogs: [{ scope: { name: 'n'.repeat(70_000) }, logRecords }, { logRecords }] },
      ],
    });
    expect(byMark(decoded)).toEqual([
      ['a', 'b'],
      ['a', 'b', 'a', 'b'],
    ]);
  });
});

describe('OTLP in JSON', () => {
  const around = (records: string): string => `{"resourceLogs":[{"scopeLogs":[{"logRecords":[${records}]}]}]}`;

  test.each(['"1700000000123456789"', '1700000000123456789', '1.700000000123456789e18'])(
    'nanoseconds as %s are exact',
    (time) => {
      expect(fromJson(around(`{"timeUnixNano":${time}}`)).records[0]?.timestamp).toBe(1700000000123456789n);
    },
  );

  test('takes what protobuf libraries print by default: snake_case, names of severities, ids in base64', () => {
    const record =
      '{"time_unix_nano":"1700000000000000001","severity_number":"SEVERITY_NUMBER_INFO2","span_id":"8PHy8/T19vc="}';
    expect(fromJson(`{"resource_logs":[{"scope_logs":[{"log_records":[${record}]}]}]}`).records).toMatchObject([
      {
        text: '',
        timestamp: 1700000000000000001n,
        attributes: { level: 'info', severity_number: '10', span_id: 'f0f1f2f3f4f5f6f7' },
      },
    ]);
  });

  test('ignores unknown fields and nulls', () => {
    const record =
      '{"new":{"a":[1]},"traceId":null,"attributes":null,"body":{"stringValue":"a","x":1},"spanId":"F0F1F2F3F4F5F6F7"}';
    expect(fromJson(around(record)).records).toMatchObject([
      { text: 'a', attributeList: [['span_id', 'f0f1f2f3f4f5f6f7']] },
    ]);
  });

  test.each([
    '{"traceId":"xyz"}',
    '{"timeUnixNano":"-1"}',
    '{"flags":1.5}',
    '{"message":"text"}',
    '{"attributes":{}}',
    '7',
  ])('the record %s costs no other', (bad) => {
    const decoded = fromJson(around(`{"body":{"stringValue":"a"}},${bad},{"body":{"stringValue":"b"}}`));
    expect(byMark(decoded)).toEqual([['a', 'b'], [bad]]);
  });

  test.each(['"paid"', '{"stringValue":"paid"}'])('a bad field costs the record with the body %s no other', (body) => {
    expect(fromJson(around(`{"traceId":"xyz","body":${body},"severityText":"WARN"}`)).records).toMatchObject([
      {
        text: 'paid',
        attributes: { level: 'WARN', unparsed_traceId: 'xyz', parse_error: 'it is malformed: traceId is no valid hex' },
      },
    ]);
  });

  test('reads the keys of early versions, and keeps what is under unknown ones', () => {
    const logs = (line: string) => [{ body: text(line) }];
    const twice = [{ logRecords: logs('b') }];
    const resourceLogs = [
      { instrumentationLibraryLogs: [{ instrumentationLibrary: { name: 'shop' }, logs: logs('a') }] },
      { instrumentationLibraryLogs: twice, scopeLogs: twice },
      { scopeLogs: [{ records: logs('c') }, { logRecords: [{ body: { text: 'd' } }] }] },
    ];
    const decoded = fromJson(JSON.stringify({ resourceLogs }));
    expect(byMark(decoded)).toEqual([
      ['a', 'b'],
      [JSON.stringify({ records: logs('c') }), '{"text":"d"}'],
    ]);
  });

  test('JSON of another kind is refused, and an empty export is not', () => {
    expect(() => fromJson('{"message":"hello"}')).toThrow('expected the key "resourceLogs"');
    for (const body of ['{}', '{"resourceLogs":[]}', '{"resourceLogs":[{}],"newer":1}'])
      expect(textsOf(fromJson(body))).toEqual([]);
  });

  test('a malformed resource or scope marks its own records only, wherever it stands', () => {
    const logRecords = (line: string) => [{ body: text(line) }];
    const bad = { attributes: [{ key: 'k', value: { intValue: 'x' } }] };
    const resourceLogs = [
      { resource: bad, scopeLogs: [{ logRecords: logRecords('a') }] },
      { scopeLogs: [{ logRecords: logRecords('b'), scope: bad }, { logRecords: logRecords('kept') }] },
      { scopeLogs: [{ logRecords: logRecords('c') }], resource: 7 },
    ];
    const result = fromJson(JSON.stringify({ resourceLogs }));
    expect(byMark(result)).toEqual([['kept'], ['a', 'b', 'c']]);
    const named = result.marks.map(({ message }) => /its (\w+) is malformed/.exec(message)?.[1]);
    expect(named).toEqual(['resource', 'scope', 'resource']);
  });

  test.each(['[]', '{"resourceLogs":[', '{} {}', around('{"body":}'), around('['.repeat(100_000))])(
    'refuses broken body %#',
    (body) => {
      expect(() => fromJson(body)).toThrow(/not an ExportLogsServiceRequest in JSON: .* at byte \d+/);
    },
  );
});

describe('OTLP in protobuf', () => {
  const wrap = (field: number, bytes: Uint8Array): Uint8Array => new ProtobufWriter().bytes(field, bytes).finish();

  test('a malformed record costs no other, unknown fields are skipped, and a line that is no UTF-8 keeps its bytes', () => {
    const good = wrap(2, Buffer.concat([wrap(99, Buffer.from('new')), wrap(5, wrap(1, Buffer.from([0xc3])))]));
    const { records, marks } = fromProtobuf(wrap(1, wrap(2, Buffer.concat([wrap(2, Buffer.from([0x2a, 9])), good]))));
    expect([records.map(({ value }) => [...value]), marks.length]).toEqual([[[0x2a, 9], [0xc3]], 2]);
  });

  test('refuses a body that is cut off', () => {
    expect(() => fromProtobuf(asProtobuf(requestOfLines('a')).subarray(0, -1))).toThrow(/in protobuf: .*truncated/);
  });
});

describe('properties', () => {
  /** A value with what a plain reading of the documented mapping makes of it. */
  interface Value {
    readonly sent: object;
    readonly json: string;
    readonly text: string;
    readonly members?: readonly [string, Value][];
  }
  const string = fc.string({ unit: 'binary', maxLength: 6 });
  const bytes = (maxLength: number): fc.Arbitrary<Buffer> =>
    fc.uint8Array({ maxLength }).map((each) => Buffer.from(each));
  const quoted = (sent: object, shown: string): Value => ({ sent, text: shown, json: JSON.stringify(shown) });
  const bare = (sent: object, shown: string): Value => ({ sent, text: shown, json: shown });
  const sentPairs = (members: readonly [string, Value][]): object[] =>
    members.map(([key, { sent }]) => ({ key, value: sent }));
  const { value } = fc.letrec<{ value: Value }>((tie) => ({
    value: fc.oneof(
      { maxDepth: 3 },
      string.map((each) => quoted({ stringValue: each }, each)),
      fc.boolean().map((each) => bare({ boolValue: each }, String(each))),
      fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n).map((each) => bare({ intValue: String(each) }, String(each))),
      fc
        .double()
        .map((each) =>
          (Number.isFinite(each) ? bare : quoted)({ doubleValue: each }, Object.is(each, -0) ? '-0' : String(each)),
        ),
      fc
        .array(tie('value'), { maxLength: 3 })
        .map((items) => bare(array(...items.map(({ sent }) => sent)), `[${items.map(({ json }) => json).join()}]`)),
      fc.array(fc.tuple(string, tie('value')), { maxLength: 3 }).map((members) => ({
        ...bare(
          { kvlistValue: { values: sentPairs(members) } },
          `{${members.map(([key, { json }]) => `${JSON.stringify(key)}:${json}`).join()}}`,
        ),
        members,
      })),
    ),
  }));
  const flattened = (members: readonly [string, Value][], prefix = ''): string[][] =>
    members.flatMap(([key, each]) =>
      each.members?.length ? flattened(each.members, `${prefix}${key}.`) : [[prefix + key, each.text]],
    );
  const model = fc.record({
    body: value,
    attributes: fc.array(fc.tuple(string, value), { maxLength: 3 }),
    time: fc.bigInt(4n * 10n ** 17n, 17n * 10n ** 17n),
    observed: fc.bigInt(0n, 2n ** 64n - 1n),
    flags: fc.integer({ min: 0, max: 2 ** 32 - 1 }),
    traceId: bytes(20),
  });
  const cases = fc.array(model, { maxLength: 3 }).map((models) => ({
    request: requestOf(
      ...models.map(({ body, attributes, time, observed, flags, traceId }) => ({
        body: body.sent,
        attributes: sentPairs(attributes),
        timeUnixNano: String(time),
        observedTimeUnixNano: String(observed),
        flags,
        traceId,
      })),
    ),
    expected: models.map(({ body, attributes, time, observed, flags, traceId }) => ({
      text: body.text,
      timestamp: time,
      attributeList: [
        ...flattened(attributes),
        ...(traceId.length > 0 ? [['trace_id', traceId.toString('hex')]] : []),
        ...(flags > 0 ? [['flags', String(flags)]] : []),
        ...(observed > 0n && observed !== time ? [['observed_time_unix_nano', String(observed)]] : []),
      ],
    })),
  }));
  const runs = { numRuns: rounds(150, 1500) };

  test('protobuf and JSON give the records that were sent', () => {
    fc.assert(
      fc.property(cases, ({ request, expected }) => {
        expect(fromProtobuf(asProtobuf(request)).records).toMatchObject(expected);
        expect(fromJson(asJson(request)).records).toMatchObject(expected);
      }),
      runs,
    );
  });

  test.each([
    ['protobuf', asProtobuf, fromProtobuf],
    ['JSON', (request: object) => Buffer.from(asJson(request)), fromJson],
  ])('mangled %s is read or refused as invalid', (_, encode, decode) => {
    fc.assert(
      fc.property(mangled(cases.map(({ request }) => encode(request))), (body) => {
        let decoded: Decoded;
        try {
          decoded = decode(body);
        } catch (error) {
          return void expect(error).toMatchObject({ reason: 'INVALID_ARGUMENT' });
        }
        expect(decoded.records).toHaveLength(decoded.accepted);
      }),
      runs,
    );
  });
});
