/** What goes into a file comes out of it, and is what the format's description says. */
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import fc from 'fast-check';
import { parquetMetadata, parquetReadObjects } from 'hyparquet';
import { describe, expect, test } from 'vitest';
import { Codec } from '../../../../src/lib/base/ports/compressor.js';
import { objectName, prefixEndMs } from '../../../../src/services/export/files/names.js';
import { compressionsOf, type FileFormat, type FileSpec } from '../../../../src/services/export/files/types.js';
import { PooledFileWriters } from '../../../../src/services/export/files/writer.js';
import type { QueryBatch } from '../../../../src/services/query/common/records.js';
import { recordOf, recordsOfBatches, storedBatch, type ModelRecord } from '../../../support/records.js';
import { rounds } from '../../../support/rounds.js';
import { Bucket, contextOf, specOf, workers } from './bucket.js';

const timeMs = Date.UTC(2026, 2, 1, 7, 30, 0, 250);
const pairs = (fields: Record<string, string>): ModelRecord['labels'] =>
  Object.entries(fields).map(([key, value]) => ({ key, value }));

async function archived(bucket: Bucket): Promise<QueryBatch[]> {
  const all: QueryBatch[] = [];
  const [shard] = (await bucket.service.open(bucket.name, contextOf())).shards;
  for await (const batches of shard!.batches()) all.push(...batches);
  return all;
}

async function fileOf(spec: Partial<FileSpec>, records: readonly ModelRecord[], pieceBytes?: number): Promise<Buffer> {
  const bucket = new Bucket({ compression: 'none', ...spec });
  const { objects } = await bucket.encode([storedBatch(5, timeMs, records)], {
    shard: 2,
    ...(pieceBytes && { pieceBytes }),
  });
  return Buffer.concat(objects[1]!.parts);
}

const jsonRowsOf = async (spec: Partial<FileSpec>, records: readonly ModelRecord[]): Promise<unknown[]> =>
  (await fileOf({ format: 'json', ...spec }, records))
    .toString()
    .trim()
    .split('\n')
    .map((line): unknown => JSON.parse(line));

const awkward = [
  '',
  '"',
  '""',
  ',',
  '\r\n',
  '\n',
  '\r',
  "'",
  '=1',
  '-5',
  '\0',
  '\ufeff',
  '\ufffd',
  '\u2028',
  '\\',
  '1',
  '0',
  '__proto__',
  '"time_unix_nanos":7',
  '😀',
];
const text = fc
  .array(fc.oneof(fc.constantFrom(...awkward), fc.string({ unit: 'binary', maxLength: 3 })), { maxLength: 3 })
  .map((parts) => parts.join(''));
const pairList = fc.array(fc.record({ key: text, value: text }, { noNullPrototype: true }), { maxLength: 3 });
const record = fc
  .record({
    line: fc.oneof(text, fc.uint8Array({ maxLength: 8 })),
    nanos: fc.option(fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }), { nil: undefined }),
    labels: pairList,
    attributes: pairList,
  })
  .map(({ line, ...more }) => recordOf(line, more));

const specs = Object.entries(compressionsOf).flatMap(([format, compressions]) =>
  compressions.map((compression) => ({
    format: format as FileFormat,
    compression,
    allowsFormulas: compression === 'none',
  })),
);

test.each(specs)('any record comes back as it was: $format, $compression', async (spec) => {
  const batchLists = fc.array(fc.array(record, { minLength: 1, maxLength: 12 }), { minLength: 1, maxLength: 4 });
  const property = fc.asyncProperty(batchLists, fc.integer({ min: 200, max: 3000 }), async (lists, pieceBytes) => {
    let seq = 2 ** 40;
    const batches = lists.map((records, index) =>
      storedBatch((seq += records.length) - records.length, timeMs + index, records),
    );
    const bucket = new Bucket(spec);
    await bucket.write(batches, { pieceBytes });
    expect(recordsOfBatches(await archived(bucket))).toEqual(recordsOfBatches(batches));
  });
  await fc.assert(property, { numRuns: rounds(15, 150) });
});

const samples = [
  recordOf('say "hi", then\r\nleave', {
    nanos: 1_772_350_199_123_456_789n,
    labels: pairs({ host: 'a' }),
    attributes: pairs({ 'http.status': '200' }),
  }),
  recordOf(Buffer.from([0x61, 0xff]), { attributes: [...pairs({ k: '1' }), ...pairs({ k: '2' })] }),
  recordOf('', { nanos: -1n }),
];

describe('the files', () => {
  test('CSV', async () => {
    expect((await fileOf({ format: 'csv', fields: ['http_status'] }, samples)).toString()).toBe(
      [
        'shard,seq,time,time_unix_nanos,append_time,line,line_bytes,labels,attributes,exact_pairs,http_status',
        '2,5,2026-03-01T07:29:59.123456Z,1772350199123456789,2026-03-01T07:30:00.250000Z,"say ""hi"", then\r\nleave",,"{""host"":""a""}","{""http.status"":""200""}",,"200"',
        '2,6,2026-03-01T07:30:00.250000Z,,2026-03-01T07:30:00.250000Z,"a\ufffd",61ff,"{}","{""k"":""1""}","[[],[[""k"",""1""],[""k"",""2""]]]",',
        '2,7,1969-12-31T23:59:59.999999Z,-1,2026-03-01T07:30:00.250000Z,"",,"{}","{}",,',
        '',
      ].join('\r\n'),
    );
  });

  test('JSON lines', async () => {
    expect((await fileOf({ format: 'json', fields: ['host'] }, samples.slice(0, 2))).toString()).toBe(
      '{"shard":2,"seq":5,"time":"2026-03-01T07:29:59.123456Z","time_unix_nanos":1772350199123456789,"append_time":"2026-03-01T07:30:00.250000Z","line":"say \\"hi\\", then\\r\\nleave","line_bytes":null,"labels":{"host":"a"},"attributes":{"http.status":"200"},"exact_pairs":null,"host":"a"}\n' +
        '{"shard":2,"seq":6,"time":"2026-03-01T07:30:00.250000Z","time_unix_nanos":null,"append_time":"2026-03-01T07:30:00.250000Z","line":"a\ufffd","line_bytes":"Yf8=","labels":{},"attributes":{"k":"1"},"exact_pairs":"[[],[[\\"k\\",\\"1\\"],[\\"k\\",\\"2\\"]]]","host":null}\n',
    );
  });

  test('Parquet of several row groups is read through its footer, which has the range of seq and time of each', async () => {
    const file = new Uint8Array(await fileOf({ compression: 'snappy', fields: ['host'] }, samples, 1)).buffer;
    const time = new Date(timeMs);
    expect(await parquetReadObjects({ file, utf8: false })).toMatchObject([
      { shard: 2, seq: 5n, time_unix_nanos: samples[0]!.nanos, append_time: time, labels: '{"host":"a"}', host: 'a' },
      { seq: 6n, time, time_unix_nanos: null, line: 'a\ufffd', line_bytes: Uint8Array.of(0x61, 0xff), host: null },
      { seq: 7n, line: '', line_bytes: null, exact_pairs: null },
    ]);
    const [, seq, eventTime] = parquetMetadata(file).row_groups[1]!.columns;
    expect(seq!.meta_data!.statistics).toMatchObject({ min_value: 6n, max_value: 6n });
    expect(eventTime!.meta_data!.statistics).toMatchObject({ min_value: time, max_value: time });
  });

  test('a compressed file of several pieces decompresses to the plain one', async () => {
    const plain = await fileOf({ format: 'csv' }, samples);
    expect(gunzipSync(await fileOf({ format: 'csv', compression: 'gzip' }, samples, 1))).toEqual(plain);
  });

  // Never write these again: they stand for what is in users' buckets.
  test.each(['parquet', 'csv', 'json'] as const)('those of version 1 are read: %s', async (format) => {
    const bucket = new Bucket({ format, compression: compressionsOf[format][0], fields: ['host'] });
    const golden = JSON.parse(readFileSync(new URL('golden/objects-v1.json', import.meta.url), 'utf8')) as Record<
      string,
      Record<string, string>
    >;
    for (const [name, base64] of Object.entries(golden[format]!))
      await bucket.objects.putIfAbsent(name, [Buffer.from(base64, 'base64')]);
    bucket.shards.push({ epoch: 7, nextSeq: 8 });
    expect(recordsOfBatches(await archived(bucket))).toEqual(recordsOfBatches([storedBatch(5, timeMs, samples)]));
  });

  test('their names, and where their prefixes end', () => {
    const nameOf = (spec: Partial<FileSpec>): string =>
      objectName(specOf(spec), { shard: 2, epoch: 0xabc }, { fromSeq: 5, toSeq: 100 }, timeMs);
    const stem = '002-00000000000abc-0000000000000005-0000000000000099';
    expect(nameOf({})).toBe(`date=2026-03-01/hour=07/${stem}.parquet`);
    expect(nameOf({ format: 'json', compression: 'gzip', partitionBy: 'day' })).toBe(
      `date=2026-03-01/${stem}.jsonl.gz`,
    );
    expect(prefixEndMs({ partitionBy: 'hour' }, Date.UTC(2026, 2, 1, 7))).toBe(Date.UTC(2026, 2, 1, 8));
    expect(prefixEndMs({ partitionBy: 'day' }, timeMs)).toBe(Date.UTC(2026, 2, 2));
  });
});

test.each([
  ['=1+1', "'=1+1"],
  ['+A1', "'+A1"],
  ['-1+A1', "'-1+A1"],
  ['@SUM(A1)', "'@SUM(A1)"],
  ['  =1', "'  =1"],
  ['\tx', "'\tx"],
  ['\rx', "'\rx"],
  ['＝1', "'＝1"],
  ["'x", "''x"],
  ['-12.5', '-12.5'],
  ['a=1', 'a=1'],
])('a cell of CSV with %j is %j, unless formulas are allowed', async (value, guarded) => {
  const records = [recordOf(value, { attributes: pairs({ note: value }) })];
  const rowOf = async (allowsFormulas: boolean): Promise<string> =>
    (await fileOf({ format: 'csv', fields: ['note'], allowsFormulas }, records)).toString();
  for (const [row, cell] of [
    [await rowOf(false), guarded],
    [await rowOf(true), value],
  ]) {
    expect(row).toContain(`Z,"${cell}",,`);
    expect(row!.endsWith(`,,"${cell}"\r\n`)).toBe(true);
  }
});

describe('a filter', () => {
  const lines = ['{"level":"error","user":"ann"}', '{"level":"info","user":"bob"}', 'no JSON'];
  const records = lines.map((line) =>
    recordOf(line, { labels: pairs({ host: 'a' }), attributes: pairs({ 'e.mail': 'x@y' }) }),
  );

  test('chooses rows, and what it parses can be a column', async () => {
    const expected = [
      { seq: 5, line: lines[0], attributes: { 'e.mail': 'x@y' }, user: 'ann', host: 'a', absent: null },
    ];
    for (const selector of ['', '{host="a"} ']) {
      const spec = { filter: `${selector}| json | level="error"`, fields: ['user', 'host', 'absent'] };
      expect(await jsonRowsOf(spec, records)).toMatchObject(expected);
    }
  });

  test('keeps out of the file what it drops or rewrites', async () => {
    const filter = '|= "ann" | json | line_format "{{.level}}" | drop e_mail, user';
    const [row] = await jsonRowsOf({ filter }, records);
    expect(row).toMatchObject({ line: 'error', labels: { host: 'a' }, attributes: { level: 'error' } });
    expect(JSON.stringify(row)).not.toMatch(/ann|x@y|topic|detected_level/);
  });

  test('sees implied names only in Loki mode', async () => {
    const sent = [
      recordOf('{"service_name":"inner"}', { labels: pairs({ app: 'cart' }), attributes: pairs({ level: 'INFO' }) }),
      recordOf('{}', { labels: pairs({ service_name: 'cart' }) }),
    ];
    for (const [filter, seq, service] of [
      ['{service_name=""}', 5, null],
      ['{service_name!="cart"} | severity_text=""', 5, null],
      ['{service_name=""} | json', 5, 'inner'],
      ['{service_name="cart"}', 6, 'cart'],
      ['{service_name="cart", app="cart"}\n# as in Loki', 5, 'cart'],
    ] as const) {
      const rows = await jsonRowsOf({ filter, fields: ['service_name'] }, sent);
      expect(rows, filter).toMatchObject([{ seq, service_name: service }]);
    }
  });

  test('that leaves no row makes no data object', async () => {
    const file = await new Bucket({ filter: '|= "nowhere"' }).encode([storedBatch(0, timeMs, records)]);
    expect(file).toMatchObject({
      fromSeq: 0,
      toSeq: 3,
      rows: 0,
      bytes: 0,
      objects: [{ name: expect.stringMatching(/^_logboom\//) as string }],
    });
  });
});

test.each<[Partial<FileSpec>, string, RegExp]>([
  [{ format: 'csv', compression: 'snappy' }, 'INVALID_ARGUMENT', /Use one of gzip, zstd, none/],
  [{ fields: ['http.status'] }, 'INVALID_ARGUMENT', /Write http_status/],
  [{ fields: ['Seq'] }, 'INVALID_ARGUMENT', /column "Seq" already/],
  [{ fields: ['date'] }, 'INVALID_ARGUMENT', /column "date" already/],
  [{ fields: ['a', 'A'] }, 'INVALID_ARGUMENT', /column "A" already/],
  [{ fields: ['a'.repeat(129)] }, 'INVALID_ARGUMENT', /more than 128 characters/],
  [{ fields: Array.from({ length: 65 }, (_, index) => `f${index}`) }, 'INVALID_ARGUMENT', /64 fields/],
  [{ filter: '|= ' }, 'QUERY_INVALID', /column/],
  [{ filter: 'rate({a="b"}[1m])' }, 'QUERY_INVALID', /log query is needed/],
])('a definition that cannot be written is refused: %j', async (spec, reason, message) => {
  await expect(new PooledFileWriters(workers).check(specOf(spec))).rejects.toMatchObject({
    reason,
    message: expect.stringMatching(message) as string,
  });
});

test('a piece stays small when labels that a batch holds once fill every row', async () => {
  const labels = pairs({ long: 'l'.repeat(10_000) });
  const batch = storedBatch(
    0,
    timeMs,
    Array.from({ length: 100 }, () => recordOf('x', { labels })),
  );
  const { objects, rows } = await new Bucket({ format: 'json' }).encode([batch], { pieceBytes: 100_000 });
  const { pieces } = JSON.parse(Buffer.concat(objects[0]!.parts).toString()) as { pieces: { sizes: [number] }[] };
  expect(rows).toBe(100);
  expect(Math.max(...pieces.map(({ sizes }) => sizes[0]))).toBeLessThan(115_000);
});

test('a batch that is added in parts gives each record once', async () => {
  const batch = storedBatch(
    0,
    timeMs,
    Array.from({ length: 30 }, (_, seq) => recordOf(`line ${seq}`)),
    Codec.none,
  );
  for (const pieceBytes of [100, 100_000]) {
    const spec = specOf({ format: 'json', compression: 'none' });
    const writer = new PooledFileWriters(workers, pieceBytes).open(spec, { topic: 'web', shard: 0, epoch: 1 }, 3);
    for (const toSeq of [10, 10, 25]) await writer.add([batch], toSeq);
    const text = Buffer.concat((await writer.finish('name')).objects[1]!.parts).toString();
    expect(text.match(/line \d+/g)).toEqual(Array.from({ length: 22 }, (_, index) => `line ${index + 3}`));
  }
});

test('Parquet has no encoding that Spark before 3.3 lacks', async () => {
  const file = await fileOf({ format: 'parquet' }, [recordOf('a'), recordOf('b')]);
  const { row_groups: groups } = parquetMetadata(new Uint8Array(file).buffer);
  const encodings = groups.flatMap(({ columns }) => columns.flatMap((column) => column.meta_data?.encodings ?? []));
  expect(encodings).toContain('PLAIN');
  expect(encodings.filter((name) => !['PLAIN', 'RLE', 'RLE_DICTIONARY'].includes(name))).toEqual([]);
});
