import fc from 'fast-check';
import { expect, test } from 'vitest';
import { asBuffer, ByteBuffer } from '../../../src/lib/base/byte-buffer.js';
import { isLogboomError } from '../../../src/lib/base/errors.js';
import { checkLabelledRecordSet } from '../../../src/lib/records/check.js';
import { readAttributes, RecordReader } from '../../../src/lib/records/reader.js';
import { RecordSetWriter, writeAttributes } from '../../../src/lib/records/writer.js';
import { RecordSet } from '../../../src/lib/proto/generated/logboom/v1/streams.js';
import type { Attribute } from '../../../src/lib/proto/generated/logboom/v1/streams.js';
import { defaultStreamsLimits } from '../../../src/core/streams/index.js';
import { rounds } from '../../support/rounds.js';

const text = fc.oneof(fc.string({ unit: 'binary' }), fc.string({ maxLength: 200, size: 'max' }));
const attributes = fc.array(fc.record({ key: text, value: text }), { maxLength: 3 });
/** The sizes lie around those at which a length takes another byte, or the way of copying changes. */
const value = fc
  .tuple(fc.constantFrom(0, 23, 126, 199, 511, 16_382), fc.nat(3), fc.uint8Array({ minLength: 1 }))
  .map(([size, more, pattern]) => Buffer.alloc(size + more, pattern));
const timestampUnixNanos = fc.option(fc.maxSafeInteger(), { nil: undefined });
const recordSets: fc.Arbitrary<RecordSet> = fc.record({
  labelSets: fc.array(fc.record({ labels: attributes }), { minLength: 2, maxLength: 2 }),
  records: fc.array(fc.record({ value, timestampUnixNanos, attributes, labelSet: fc.nat(2) }), { maxLength: 5 }),
});

/** The generated encoder would put the label sets last. */
const encode = ({ labelSets, records }: RecordSet): Buffer =>
  Buffer.concat([
    RecordSet.encode({ labelSets, records: [] }).finish(),
    RecordSet.encode({ labelSets: [], records }).finish(),
  ]);

function fieldsOf(list: readonly Attribute[]): ByteBuffer {
  const fields = new ByteBuffer(0);
  writeAttributes(
    fields,
    list.map(({ key, value }) => [key, value]),
  );
  return fields;
}

function read(bytes: Buffer, recordCount?: number): RecordSet {
  const reader = new RecordReader().open(bytes, true, recordCount);
  const records = [];
  while (reader.next()) {
    reader.enter();
    const nanos = reader.timestampNanos();
    records.push({
      value: bytes.subarray(reader.valueStart, reader.valueEnd),
      timestampUnixNanos: nanos === undefined ? undefined : Number(nanos),
      attributes: readAttributes(bytes, reader.attributesStart, reader.attributesEnd),
      labelSet: reader.labelSet,
    });
  }
  const labelSets = Array.from({ length: reader.labelSetCount }, (_, index) => ({
    labels: readAttributes(bytes, reader.labelsStart(index + 1), reader.labelsEnd(index + 1)),
  }));
  return { records, labelSets };
}

/** Text is much quicker to compare than bytes. */
const comparable = ({ labelSets, records }: RecordSet): unknown => [
  labelSets,
  records.map((record) => ({ erased: false, ...record, value: record.value.toString('hex') })),
];

test('the reader reads what the generated code writes', () => {
  const property = fc.property(recordSets, (set) => {
    expect(comparable(read(encode(set), set.records.length))).toEqual(comparable(set));
  });
  fc.assert(property, { numRuns: rounds(100, 1000) });
});

test('the generated code reads what the writer writes, and what another writer takes over', () => {
  const options = fc.record({ headroomBytes: fc.nat(9), isShared: fc.boolean(), writesDefaults: fc.boolean() });
  const property = fc.property(recordSets, options, options, (set, first, second) => {
    const writer = new RecordSetWriter(0, first);
    for (const { labels } of set.labelSets) writer.labelSet(fieldsOf(labels).written);
    for (const { labelSet, value, attributes, timestampUnixNanos: nanos } of set.records) {
      writer.write(labelSet, value, 0, value.length, fieldsOf(attributes), nanos === undefined ? nanos : BigInt(nanos));
    }
    const other = new RecordSetWriter(0, second);
    other.writeAll(writer);
    for (const { payload, recordCount } of [writer, other]) {
      expect(comparable(RecordSet.decode(Buffer.from(payload)))).toEqual(comparable(set));
      expect(checkLabelledRecordSet(payload, defaultStreamsLimits)).toBe(recordCount);
    }
  });
  fc.assert(property, { numRuns: rounds(100, 1000) });
});

test('every timestamp of 64 bits comes back, and is rounded down to milliseconds', () => {
  const property = fc.property(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), (nanos) => {
    const writer = new RecordSetWriter(0);
    writer.write(0, Buffer.alloc(0), 0, 0, fieldsOf([]), nanos);
    const reader = new RecordReader().open(writer.payload, false);
    reader.next();
    reader.enter();
    const ms = (nanos < 0n ? nanos - 999_999n : nanos) / 1_000_000n;
    expect([reader.timestampNanos(), reader.timestampMs(NaN)]).toEqual([nanos, Number(ms)]);
  });
  fc.assert(property, { numRuns: rounds(300, 3000) });
});

test.each([
  [false, '0a08' + '1001' + '1a040a001200'],
  [true, '0a0c' + '0a00' + '1001' + '1a040a001200' + '2000'],
])('empty fields keep their released bytes when writesDefaults is %s', (writesDefaults, hex) => {
  const writer = new RecordSetWriter(0, { writesDefaults });
  writer.write(0, Buffer.alloc(0), 0, 0, fieldsOf([{ key: '', value: '' }]), 1n);
  expect(writer.payload.toString('hex')).toBe(hex);
});

test('the reader reads whatever damaged bytes the check accepts', () => {
  const property = fc.property(recordSets, fc.nat(400), fc.nat(255), (set, at, byte) => {
    const bytes = encode(set);
    bytes[at % bytes.length] = byte;
    let count = 0;
    try {
      count = checkLabelledRecordSet(bytes, defaultStreamsLimits);
    } catch (error) {
      fc.pre(!isLogboomError(error));
      throw error;
    }
    expect(read(bytes, count).records).toHaveLength(count);
  });
  fc.assert(property, { numRuns: rounds(100, 1000) });
});

test.each([
  [[], 'it has 0 records, its header says 1'],
  [[0x0a, 0, 0x0a, 0], 'it has 2 records, its header says 1'],
  [[0x0a], 'length at byte 1 is truncated'],
  [[0x0a, 2, 0x0a, 2, 0x12, 0], '2 bytes declared at byte 3, 0 are left'],
  [[0x0a, 2, 0x10, 0x80, 0x12, 0], 'varint at byte 3 is truncated'],
  [[0x0a, 2, 0x08, 0], 'wire type 0, expected 2'],
  [[0x0a, 2, 0x20, 1, 0x12, 0], '0 label sets come before'],
  [[0x0a, 5, 0x1a, 3, 0x0a, 1, 0xff], 'not valid UTF-8'],
])('the reader refuses %j: %s', (bytes, problem) => {
  const reading = (): unknown => read(asBuffer(Uint8Array.from(bytes)), 1);
  expect(reading).toThrow(problem);
  expect(reading).toThrow(expect.objectContaining({ reason: 'DATA_CORRUPT' }));
});
