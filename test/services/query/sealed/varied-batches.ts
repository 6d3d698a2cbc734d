/** Batches that use every way in which a sealed file can hold a record. A golden file was made of them, so they must not change. */
import { crc32 } from '@node-rs/crc32';
import { Codec } from '../../../../src/lib/base/ports/compressor.js';
import { storedZstdFrame } from '../../../../src/lib/zstd/frame.js';
import type { StoredBatch } from '../../../../src/services/query/segment/batch-facts.js';
import { field, numberField } from '../segment/support.js';

const text = (tag: number, value: string): Buffer => field(tag, Buffer.from(value, 'latin1'));
const value = (line: string): Buffer => text(0x0a, line);
const time = (nanos: bigint): Buffer => numberField(0x10, nanos);
const attribute = (key: string, own: string): Buffer => field(0x1a, Buffer.concat([text(0x0a, key), text(0x12, own)]));
const setNumber = (number: number): Buffer => numberField(0x20, BigInt(number));
const record = (...fields: Buffer[]): Buffer => field(0x0a, Buffer.concat(fields));
const labelSet = (pod: string): Buffer => field(0x12, attribute('pod', pod));

const [a, b, c] = [value('in any order'), time(1_800_000_000_123_456_789n), setNumber(1)];
const orders = [record(a, b, c), record(a, c, b), record(b, a, c), record(b, c, a), record(c, a, b), record(c, b, a)];

/** Of each batch, its records and label sets. */
const contents: Record<string, Buffer[]> = {
  'fields in any order': [labelSet('a'), ...orders, record(attribute('k', '1'), a, text(0x4a, 'unknown'), b)],
  'odd values': [
    ...['', '\0', 'one\r\ntwo\r\n', '\xed\xa0\x80\xff', '{"a":"\\ud800","a":2}'].map((line) => record(value(line))),
    record(),
    record(value('overwritten'), value('last'), attribute('k', '1'), attribute('k', '2'), attribute('', '')),
  ],
  'odd times': [-(2n ** 63n), 2n ** 63n - 1n, 0n, -1n, 999_999n, 2n ** 32n].map((nanos) => record(time(nanos))),
  'label sets that are unused, equal or late': [
    ...[labelSet('unused'), labelSet('a'), record(setNumber(2)), record(setNumber(0))],
    ...[labelSet('a'), record(setNumber(3)), record(setNumber(2)), labelSet('last')],
  ],
  'a padded varint': [record(Buffer.of(0x0a, 0x81, 0x00, 0x78))],
  'more shapes than a byte can number': [
    labelSet('0'),
    ...Array.from({ length: 300 }, (_, at) => record(numberField(0x48, BigInt(at % 280)), setNumber(1))),
  ],
  'more blocks than a group has': Array.from({ length: 17 }, (_, at) => [
    labelSet(`p${at}`),
    record(value(`${at} `.repeat(200)), setNumber(at + 1)),
  ]).flat(),
};

let nextSeq = 5;
export const variedBatches: StoredBatch[] = Object.values(contents).map((parts, at) => {
  const content = Buffer.concat(parts);
  const payload = storedZstdFrame(content);
  const recordCount = parts.filter(([tag]) => tag === 0x0a).length;
  const place = { lsn: 9 + at, firstSeq: nextSeq, recordCount, appendTimeMs: 1_800_000_000_000 + at };
  const sizes = { uncompressedBytes: content.length, storedBytes: payload.length, contentCrc: crc32(content) };
  // Its record numbers jump, and it is fenced halfway.
  const producer = { id: 'agent', epoch: at >> 2, lsn: 3, firstRecordNumber: nextSeq * at };
  nextSeq += recordCount;
  return { facts: { ...place, ...sizes, codec: Codec.zstdLabels, producer }, payload };
});
