import { gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { isLogboomError } from '../../../../../src/lib/base/errors.js';
import { ProtobufReader, ProtobufWriter } from '../../../../../src/lib/base/protobuf.js';
import { decompressZstd } from '../../../../../src/lib/zstd/sync.js';
import { decompress } from '../../../../../src/services/protocols/kafka/records/codecs.js';
import { fromKafka } from '../../../../../src/services/protocols/kafka/records/from-kafka.js';
import { codeOf } from '../../../../../src/services/protocols/kafka/records/refusal.js';
import { produceTask } from '../../../../../src/services/protocols/kafka/records/tasks.js';
import { toKafka } from '../../../../../src/services/protocols/kafka/records/to-kafka.js';
import { ErrorCode } from '../../../../../src/services/protocols/kafka/wire/error-codes.js';
import { checkLabelledRecordSet, checkRecordSet } from '../../../../../src/lib/records/check.js';
import { testLimits } from '../../../../support/ingest.js';
import { rounds } from '../../../../support/rounds.js';
import { compressions, decodeBatches, encodeBatch, encodeRecords, recordOf, sealed } from '../support/batches.js';
import type { Compression, KafkaRecord, ReadRecord } from '../support/batches.js';

const limits = testLimits.records;
const appendTimeMs = 1_800_000_000_000;
const codecNames = Object.keys(compressions) as Compression[];
const bytesOf = (hex: string): Buffer => Buffer.from(hex.replaceAll(' ', ''), 'hex');

/** The RecordSet that is stored for the batch, checked as the leader checks it. */
function store(batch: Buffer, more = {}): Buffer {
  const { codec, compressed, recordCount } = fromKafka(batch, { ...limits, ...more }, { allowsZstd: true });
  const recordSet = Buffer.from(decompressZstd(compressed, Infinity) as Uint8Array);
  expect((codec === 2 ? checkLabelledRecordSet : checkRecordSet)(recordSet, limits)).toBe(recordCount);
  return recordSet;
}

function fetched(recordSet: Uint8Array, skip = 0): ReadRecord[] {
  const { length } = recordSet;
  const recordCount = checkRecordSet(recordSet, {
    ...limits,
    attributesPerRecordMax: Infinity,
    attributeBytesPerRecordMax: Infinity,
  });
  const batches = [{ codec: 0, recordCount, uncompressedBytes: length, appendTimeMs, skip, end: length }];
  const partition = { offset: 100 + skip, leaderEpoch: 1, bytesMax: 1, batches, payloads: new Uint8Array(recordSet) };
  return decodeBatches(
    Buffer.from(toKafka({ partitions: [partition], bytesMax: 1, firstBatchBytesMax: Infinity }).bytes),
  );
}

function refusalOf(batch: Buffer, more = {}): [number, string] | undefined {
  try {
    store(batch, more);
    return undefined;
  } catch (error) {
    if (!isLogboomError(error)) throw error;
    return [codeOf(error), error.message];
  }
}

function attributesOf(recordSet: Buffer): string[] {
  const set = new ProtobufReader(recordSet);
  set.next();
  const pairs: string[] = [];
  for (const record = set.message(); record.next();) {
    if (record.field !== 3) record.skip();
    else {
      const texts: string[] = [];
      for (const attribute = record.message(); attribute.next();) texts.push(Buffer.from(attribute.bytes()).toString());
      pairs.push(texts.join('='));
    }
  }
  return pairs;
}

const names = ['a', '', 'é', 'kafka.topic', 'kafka.key', 'kafka.key.base64', 'kafka.value.null', 'kafka.timestamp'];
const anyName = fc
  .tuple(
    fc.constantFrom('', '', 'kafka.header.text.', 'kafka.header.base64.', 'kafka.header.null.'),
    fc.constantFrom(...names),
  )
  .map((pieces) => pieces.join(''));
const anyBytes = fc.oneof(
  fc.constantFrom(null, ...['', 'true', '-1', 'AAAA'].map((text) => Buffer.from(text))),
  fc.string({ unit: 'grapheme' }).map((text) => Buffer.from(text)),
  fc.uint8Array({ maxLength: 600, size: 'max' }).map((bytes) => Buffer.from(bytes)),
);
const nanosEdge = 9_223_372_036_854n;
const anyTimestamp = fc.oneof(
  fc.constantFrom(-1n, 0n, -2n, nanosEdge, nanosEdge + 1n, -nanosEdge, -nanosEdge - 1n),
  fc.bigInt({ min: 0n, max: nanosEdge }),
  fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
);
const anyRecords: fc.Arbitrary<KafkaRecord[]> = fc.array(
  fc.record({
    key: anyBytes,
    value: anyBytes,
    timestamp: anyTimestamp,
    headers: fc.array(fc.tuple(anyName, anyBytes), { maxLength: 4 }),
  }),
  { minLength: 1, maxLength: 5 },
);

describe('from Kafka and back', () => {
  test('keys, values, headers and timestamps come back as they were sent, from any offset', () => {
    fc.assert(
      fc.property(anyRecords, fc.constantFrom(...codecNames), fc.nat(), (records, compression, choice) => {
        const skip = choice % records.length;
        const expected = records.map((record, index) => ({ ...record, offset: 100 + index })).slice(skip);
        expect(fetched(store(encodeBatch(records, { compression })), skip)).toEqual(expected);
      }),
      { numRuns: rounds(150, 1500) },
    );
  });

  test.each(codecNames)('a batch of many blocks is read with %s', (compression) => {
    const records = Array.from({ length: 300 }, (_, index) => recordOf(`line ${index} `.repeat(100)));
    expect(store(encodeBatch(records, { compression })).equals(store(encodeBatch(records)))).toBe(true);
  });

  test('LZ4 blocks may be stored as they are, and may refer to the block before', () => {
    const frame = bytesOf('04224d18 40 40 c0  04000080 61626364  09000000 00 0400 50 3132333435  00000000');
    expect(decompress(3, frame, 100).toString()).toBe('abcdabcd12345');
  });

  test('the stored bytes are pinned, because a retry must give the same ones after an upgrade', () => {
    const record = recordOf('v', { key: Buffer.from('k'), timestamp: 1n, headers: [['h', Buffer.from('x')]] });
    expect(store(encodeBatch([record]))).toEqual(
      bytesOf('0a1f 0a0176 10c0843d 1a0e 0a096b61666b612e6b6579 12016b 1a06 0a0168 120178'),
    );
  });

  test('text is stored as ordinary attributes, and the rest under reserved names', () => {
    const headers = [
      ['trace', Buffer.from('abc')],
      ['trace', Buffer.of(0xff)],
      ['none', null],
      ['kafka.key', Buffer.from('mine')],
      ['kafka.topic', Buffer.from('t')],
    ] as const;
    expect(attributesOf(store(encodeBatch([{ key: Buffer.of(0xfe), value: null, timestamp: -1n, headers }])))).toEqual([
      'kafka.timestamp=-1',
      'kafka.key.base64=/g==',
      'kafka.value.null=true',
      'trace=abc',
      'kafka.header.base64.trace=/w==',
      'kafka.header.null.none=true',
      'kafka.header.text.kafka.key=mine',
      'kafka.topic=t',
    ]);
  });

  test('attributes of other senders that break the rules stay headers, and unknown fields are passed over', () => {
    const broken = [
      ['kafka.key', 'second'],
      ['kafka.key.base64', 'AAAA'],
      ['kafka.value.null', 'true'],
      ['kafka.timestamp', '9223372036854775808'],
      ['kafka.header.base64.x', 'no base64'],
      ['kafka.header.null.x', 'false'],
    ] as const;
    const record = new ProtobufWriter().string(1, 'value').string(9, 'unknown');
    for (const [key, value] of [['kafka.key', 'first'] as const, ...broken]) {
      record.message(3, new ProtobufWriter().string(2, value).string(7, 'unknown').string(1, key));
    }
    expect(fetched(new ProtobufWriter().string(2, 'unknown').message(1, record).finish())).toEqual([
      {
        offset: 100,
        key: Buffer.from('first'),
        value: Buffer.from('value'),
        timestamp: BigInt(appendTimeMs),
        headers: broken.map(([key, value]) => [key, Buffer.from(value)]),
      },
    ]);
  });
});

describe('refusals', () => {
  const good = (): Buffer => encodeBatch([recordOf('one'), recordOf('two')]);
  const edited = (edit: (batch: Buffer) => unknown): Buffer => {
    const batch = good();
    edit(batch);
    return sealed(batch);
  };
  const withPayload = (codec: number, payload: Uint8Array): Buffer =>
    sealed(Buffer.concat([edited((batch) => batch.writeInt16BE(codec, 21)).subarray(0, 61), payload]));
  const headersOf = (count: number): Buffer =>
    encodeBatch([recordOf('', { headers: Array.from({ length: count }, () => ['h', Buffer.from('v')] as const) })]);

  test.each<[string, Buffer, number, string]>([
    ['no bytes', Buffer.alloc(0), ErrorCode.invalidRecord, 'less than a header'],
    ['magic 0', edited((batch) => (batch[16] = 0)), ErrorCode.unsupportedForMessageFormat, 'Kafka 0.11'],
    ['magic 1', edited((batch) => (batch[16] = 1)).subarray(0, 34), ErrorCode.unsupportedForMessageFormat, 'format 1'],
    ['a flipped bit', good().fill(1, 70, 71), ErrorCode.corruptMessage, 'CRC'],
    ['two batches', Buffer.concat([good(), good()]), ErrorCode.invalidRecord, 'exactly one batch'],
    ['a transaction', encodeBatch([recordOf('')], { attributes: 0x10 }), ErrorCode.invalidTxnState, 'transactional.id'],
    ['control records', encodeBatch([recordOf('')], { attributes: 0x30 }), ErrorCode.invalidRecord, 'control'],
    ['append times', encodeBatch([recordOf('')], { attributes: 0x08 }), ErrorCode.invalidTimestamp, 'CreateTime'],
    ['codec 5', withPayload(5, Buffer.of(1)), ErrorCode.unsupportedCompressionType, 'type 5'],
    ['no records', encodeBatch([]), ErrorCode.invalidRecord, '0 records'],
    ['offsets with a gap', edited((batch) => batch.writeInt32BE(5, 23)), ErrorCode.invalidRecord, 'offset delta'],
    ['a missing record', withPayload(0, encodeRecords([recordOf('one')])), ErrorCode.invalidRecord, 'record 1'],
    ['bytes left over', sealed(Buffer.concat([good(), Buffer.of(0)])), ErrorCode.invalidRecord, 'after its last'],
    ['broken gzip', withPayload(1, gzipSync('text').subarray(0, 12)), ErrorCode.invalidRecord, 'as gzip'],
    ['1,025 headers', headersOf(1025), ErrorCode.invalidRecord, 'more than 1024 headers'],
    ['a large record', encodeBatch([recordOf('x'.repeat(2 ** 20))]), ErrorCode.messageTooLarge, 'limits.recordBytes'],
  ])('of %s', (_, batch, code, words) => {
    expect(refusalOf(batch)).toEqual([code, expect.stringContaining(words)]);
  });

  test('of too many records', () => {
    const refusal = refusalOf(good(), { batchRecordsMax: 1 });
    expect(refusal).toEqual([ErrorCode.messageTooLarge, expect.stringContaining('kafka.batchRecords')]);
  });

  test.each(codecNames)('of a batch that %s expands beyond the limit', (compression) => {
    const [codec, compress] = compressions[compression];
    const bytes = Buffer.from(compress(Buffer.alloc(200_000)));
    expect(decompress(codec, bytes, 200_000)).toHaveLength(200_000);
    expect(() => decompress(codec, bytes, 199_999)).toThrow('limits.batchBytes');
  });

  test('the codec with labels is used only for more attributes than the plain one allows', () => {
    const codecOf = (count: number): number => fromKafka(headersOf(count), limits, { allowsZstd: true }).codec;
    expect([64, 65, 1024].map(codecOf)).toEqual([1, 2, 2]);
  });

  test('batches behind the limit of a request are to be sent again', async () => {
    const batches = [0, 1, 2].map(() => encodeBatch([recordOf('x'.repeat(600))], { compression: 'gzip' }));
    const results = await produceTask.run({ batches, allowsZstd: true, limits: { ...testLimits, bodyBytes: 1000 } });
    expect(results.map((each) => ('refusal' in each ? each.refusal.code : 0))).toEqual([
      0,
      0,
      ErrorCode.notLeaderOrFollower,
    ]);
  });

  test('a damaged batch with a right checksum is refused, or stored in a form that the leader takes and Fetch reads', () => {
    const anyEdits = fc.array(fc.tuple(fc.nat(), fc.constantFrom(0, 1, 2, 0x7f, 0x80, 0xfe, 0xff), fc.nat(2)), {
      minLength: 1,
      maxLength: 3,
    });
    const outcomes = new Set<string>();
    fc.assert(
      fc.property(
        anyRecords,
        fc.constantFrom('none', 'none', ...codecNames),
        anyEdits,
        (records, compression, edits) => {
          let batch = encodeBatch(records, { compression });
          for (const [place, byte, removed] of edits) {
            const at = 21 + (place % (batch.length - 21));
            batch = Buffer.concat([batch.subarray(0, at), Buffer.of(byte), batch.subarray(at + removed)]);
          }
          const refusal = refusalOf(sealed(batch));
          outcomes.add(refusal === undefined ? 'stored' : 'refused');
          if (refusal === undefined) expect(fetched(store(batch))).toHaveLength(batch.readInt32BE(57));
          else expect(refusal[1]).not.toMatch(/^Record \d+ of the batch is malformed/);
        },
      ),
      { numRuns: rounds(600, 6000) },
    );
    expect([...outcomes].sort()).toEqual(['refused', 'stored']);
  });
});

test.each([
  ['fewer records than its header says', [0x0a, 0], 2, 'it has 1 records, its header says 2'],
  ['a record that is cut short', [0x0a, 0, 0x0a, 9, 0x0a, 7], 2, '9 bytes declared at byte 3, 2 are left'],
])('a fetch reports a stored batch with %s', (_, bytes, recordCount, problem) => {
  const batches = [
    { codec: 0, recordCount, uncompressedBytes: bytes.length, appendTimeMs, skip: 1, end: bytes.length },
  ];
  const partitions = [{ offset: 1, leaderEpoch: 1, bytesMax: 1000, batches, payloads: Uint8Array.from(bytes) }];
  expect(toKafka({ partitions, bytesMax: 1000, firstBatchBytesMax: 1000 }).partitions).toMatchObject([
    { recordCount: 0, damage: `A stored batch cannot be read: ${problem}.` },
  ]);
});
