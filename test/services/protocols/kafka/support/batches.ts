/** Kafka's record batches, written and read in the plainest way. It shares no code with the listener. */
import { gzipSync } from 'node:zlib';
import { compress as zstd, decompress as unzstd } from '@cloudpss/zstd/wasm';
import { crc32c } from '@node-rs/crc32';
import { compressFrameSync } from 'lz4-napi';
import { compressSync as snappy } from 'snappy';

export interface KafkaRecord {
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly timestamp: bigint;
  readonly headers: readonly (readonly [name: string, value: Buffer | null])[];
}

export const recordOf = (value: string, more: Partial<KafkaRecord> = {}): KafkaRecord => ({
  key: null,
  value: Buffer.from(value),
  timestamp: 1_700_000_000_000n,
  headers: [],
  ...more,
});

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

function xerial(bytes: Buffer): Buffer {
  const pieces = [Buffer.from('82534e41505059000000000100000001', 'hex')] as Buffer[];
  for (let at = 0; at < bytes.length; at += 32 * 1024) {
    const block = snappy(bytes.subarray(at, at + 32 * 1024));
    pieces.push(uint32(block.length), block);
  }
  return Buffer.concat(pieces);
}

export const compressions = {
  none: [0, (bytes) => bytes],
  gzip: [1, (bytes) => gzipSync(bytes)],
  snappy: [2, (bytes) => snappy(bytes)],
  xerial: [2, xerial],
  lz4: [3, (bytes) => compressFrameSync(bytes)],
  'lz4 with checksums': [3, (bytes) => compressFrameSync(bytes, { blockChecksums: true, contentChecksum: true })],
  zstd: [4, (bytes) => zstd(bytes, 1)],
} satisfies Record<string, [number, (bytes: Buffer) => Uint8Array]>;
export type Compression = keyof typeof compressions;

export interface BatchOptions {
  readonly compression?: Compression;
  readonly attributes?: number;
  readonly producer?: { readonly id: number; readonly epoch: number; readonly sequence: number };
}

function varint(value: bigint | number): Buffer {
  const bytes: number[] = [];
  let rest = (BigInt(value) << 1n) ^ (BigInt(value) >> 63n);
  for (; rest >= 0x80n; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80);
  return Buffer.from([...bytes, Number(rest)]);
}

const sized = (bytes: Buffer | null): Buffer[] => (bytes === null ? [varint(-1)] : [varint(bytes.length), bytes]);

export function encodeRecords(records: readonly KafkaRecord[]): Buffer {
  const base = records[0]?.timestamp ?? 0n;
  const encode = ({ key, value, timestamp, headers }: KafkaRecord, index: number): Buffer =>
    Buffer.concat([
      Buffer.of(0),
      varint(BigInt.asIntN(64, timestamp - base)),
      varint(index),
      ...sized(key),
      ...sized(value),
      varint(headers.length),
      ...headers.flatMap(([name, text]) => [...sized(Buffer.from(name)), ...sized(text)]),
    ]);
  return Buffer.concat(records.flatMap((record, index) => sized(encode(record, index))));
}

export function encodeBatch(records: readonly KafkaRecord[], options: BatchOptions = {}): Buffer {
  const { compression = 'none', attributes = 0, producer } = options;
  const [codec, compress] = compressions[compression];
  const head = Buffer.alloc(61);
  head.writeInt32BE(-1, 12);
  head.writeInt8(2, 16);
  head.writeInt16BE(codec | attributes, 21);
  head.writeInt32BE(records.length - 1, 23);
  head.writeBigInt64BE(records[0]?.timestamp ?? 0n, 27);
  head.writeBigInt64BE(BigInt(producer?.id ?? -1), 43);
  head.writeInt16BE(producer?.epoch ?? -1, 51);
  head.writeInt32BE(producer?.sequence ?? -1, 53);
  head.writeInt32BE(records.length, 57);
  return sealed(Buffer.concat([head, compress(encodeRecords(records))]));
}

/** Sets the length and the checksum. */
export function sealed(batch: Buffer): Buffer {
  batch.writeInt32BE(batch.length - 12, 8);
  batch.writeUInt32BE(crc32c(batch.subarray(21)), 17);
  return batch;
}

export interface ReadRecord extends KafkaRecord {
  readonly offset: number;
}

/** By default, a batch must be uncompressed, and have a record at each offset. */
export interface BatchShape {
  readonly isZstd?: boolean;
  readonly mayHaveGaps?: boolean;
}

/** Throws where a strict client would. */
export function decodeBatches(bytes: Buffer | null, shape: BatchShape = {}): ReadRecord[] {
  const records: ReadRecord[] = [];
  for (let rest = bytes ?? Buffer.alloc(0); rest.length > 0;) {
    const end = 12 + rest.readInt32BE(8);
    records.push(...decodeBatch(rest.subarray(0, end), shape));
    rest = rest.subarray(end);
  }
  return records;
}

function decodeBatch(sent: Buffer, { isZstd, mayHaveGaps }: BatchShape): ReadRecord[] {
  const check = (isRight: boolean, what: string): void => {
    if (!isRight) throw new Error(`the batch has a wrong ${what}`);
  };
  check(sent.readUInt32BE(17) === crc32c(sent.subarray(21)), 'checksum');
  check(sent[16] === 2 && sent.readInt16BE(21) === (isZstd ? 4 : 0), 'format');
  const batch = isZstd ? Buffer.concat([sent.subarray(0, 61), unzstd(sent.subarray(61))]) : sent;
  // Release 0.2.0 has no epochs.
  check(batch.readInt32BE(12) > 0 || batch.readInt32BE(12) === -1, 'leader epoch');
  let at = 61;
  const number = (): bigint => {
    let zigzag = 0n;
    for (let shift = 0n, byte = 0x80; byte >= 0x80; shift += 7n) {
      byte = batch.readUInt8(at++);
      zigzag |= BigInt(byte & 0x7f) << shift;
    }
    return (zigzag >> 1n) ^ -(zigzag & 1n);
  };
  const field = (): Buffer | null => {
    const length = Number(number());
    return length < 0 ? null : Buffer.from(batch.subarray(at, (at += length)));
  };
  const records = Array.from({ length: batch.readInt32BE(57) }, (): ReadRecord => {
    const end = Number(number()) + at++;
    const timestamp = BigInt.asIntN(64, batch.readBigInt64BE(27) + number());
    const offset = Number(batch.readBigInt64BE(0) + number());
    const [key, value] = [field(), field()];
    const headers = Array.from({ length: Number(number()) }, () => [String(field()), field()] as const);
    check(at === end, 'length of a record');
    return { offset, key, value, timestamp, headers };
  });
  check(at === batch.length, 'length');
  check(mayHaveGaps === true || batch.readInt32BE(23) === records.length - 1, 'last offset delta');
  const latest = records.reduce((max, { timestamp }) => (timestamp > max ? timestamp : max), -(2n ** 63n));
  check(batch.readBigInt64BE(35) === (records.length === 0 ? -1n : latest), 'greatest timestamp');
  return records;
}
