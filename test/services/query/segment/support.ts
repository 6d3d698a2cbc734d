import { mkdirSync, writeFileSync } from 'node:fs';
import { crc32 } from '@node-rs/crc32';
import { Codec } from '../../../../src/lib/base/ports/compressor.js';
import { writeBigVarint, writeVarint } from '../../../../src/lib/base/varint.js';
import { compressZstd, decompressRecordSet } from '../../../../src/lib/zstd/sync.js';
import type { IndexCondition, QueryBatch } from '../../../../src/services/query/common/records.js';
import type { SearchSegment } from '../../../../src/services/query/common/segments.js';
import type { SegmentBuildRequest } from '../../../../src/services/query/index/build-messages.js';
import { finalWeightOf } from '../../../../src/services/query/index/build-choice.js';
import { encodeSegment, type EncodeOptions } from '../../../../src/services/query/segment/write/encode.js';
import { packStored, type BatchFacts, type StoredBatch } from '../../../../src/services/query/segment/batch-facts.js';
import { BlockFilters } from '../../../../src/services/query/segment/block-filters.js';
import { derivedVersion as newestVersion } from '../../../../src/services/query/segment/directory.js';
import { withSegmentFile } from '../../../../src/services/query/segment/segment-file.js';

export interface Line {
  readonly value: string | Uint8Array;
  readonly timeNanos?: bigint;
  readonly labels?: Readonly<Record<string, string>>;
  readonly attributes?: Readonly<Record<string, string>>;
}

export function field(tag: number, bytes: Uint8Array): Buffer {
  const head = Buffer.alloc(9, tag);
  return Buffer.concat([head.subarray(0, writeVarint(head, 1, bytes.length)), bytes]);
}

export function numberField(tag: number, value: bigint): Buffer {
  const bytes = Buffer.alloc(11, tag);
  return bytes.subarray(0, writeBigVarint(bytes, 1, value));
}

const attributesOf = (pairs: Line['labels'] = {}): Buffer[] =>
  Object.entries(pairs).map(([key, value]) =>
    field(0x1a, Buffer.concat([field(0x0a, Buffer.from(key)), field(0x12, Buffer.from(value))])),
  );

/** With label sets, compressed. */
export function batchOf(firstSeq: number, lines: readonly Line[]): QueryBatch {
  const numbers = new Map<string, number>();
  const parts: Buffer[] = [];
  for (const { value, timeNanos, labels, attributes } of lines) {
    const fields = [field(0x0a, Buffer.from(value)), ...attributesOf(attributes)];
    if (timeNanos !== undefined) fields.push(numberField(0x10, timeNanos));
    if (labels !== undefined) {
      const key = JSON.stringify(labels);
      if (!numbers.has(key)) {
        numbers.set(key, numbers.size + 1);
        parts.push(field(0x12, Buffer.concat(attributesOf(labels))));
      }
      fields.push(numberField(0x20, BigInt(numbers.get(key) ?? 0)));
    }
    parts.push(field(0x0a, Buffer.concat(fields)));
  }
  const content = Buffer.concat(parts);
  const stored = { codec: Codec.zstdLabels, uncompressedBytes: content.length, payload: compressZstd(content) };
  return { firstSeq, recordCount: lines.length, appendTimeMs: 1_800_000_000_000, ...stored };
}

export const contentOf = (batch: QueryBatch): Buffer =>
  decompressRecordSet(batch, batch.payload, (bytes) => Buffer.alloc(bytes));

export function storedOf(batch: QueryBatch, given: Partial<BatchFacts> = {}): StoredBatch {
  const { payload, ...head } = batch;
  const contentCrc = given.contentCrc ?? crc32(contentOf(batch));
  return {
    facts: { ...head, lsn: 7 + batch.firstSeq, producer: undefined, contentCrc, storedBytes: payload.length, ...given },
    payload,
  };
}

export const orderOf = (
  folder: string,
  batches: readonly StoredBatch[],
  rest: Partial<SegmentBuildRequest> = {},
): SegmentBuildRequest => ({
  ...{
    folder,
    streams: [{ topic: 'web', partition: 1, id: 1, stamp: 'web' }],
    blockBytes: 2 ** 20,
    finalWeight: Infinity,
    merged: [],
  },
  loads: [{ bytes: packStored(batches), streams: [0] }],
  ...rest,
});

export interface Written {
  readonly segment: SearchSegment;
  readonly fileBytes: number;
}

/** Writes a file of one shard, with that shard's seqs. */
export function writeStored(folder: string, batches: readonly StoredBatch[], rest?: Partial<EncodeOptions>): Written {
  const { topic = 'web', blockBytes = 2 ** 20, derivedVersion = newestVersion } = rest ?? {};
  const whole = batches.map(({ facts, payload }) => ({ facts, content: contentOf({ ...facts, payload }) }));
  const nameOf = (facts: object): string => `${Object.values(facts).join('_')}.seg`;
  const { facts, name, bytes } = encodeSegment(whole, {
    topic,
    blockBytes,
    derivedVersion,
    textlessWeightMin: finalWeightOf(blockBytes),
    nameOf,
  });
  mkdirSync(folder, { recursive: true });
  writeFileSync(`${folder}/${name}`, bytes);
  return { segment: { ...facts, path: `${folder}/${name}` }, fileBytes: bytes.length };
}

export const writeBatches = (folder: string, batches: readonly QueryBatch[], rest?: Partial<EncodeOptions>): Written =>
  writeStored(
    folder,
    batches.map((batch) => storedOf(batch)),
    rest,
  );

export const writeLines = (folder: string, lines: readonly Line[], rest?: Partial<EncodeOptions>): Written =>
  writeBatches(folder, [batchOf(0, lines)], rest);

/** The numbers of the segment's blocks that may meet each condition. */
export const blocksMeeting = (segment: SearchSegment, asked: readonly IndexCondition[]): number[][] =>
  withSegmentFile(segment, (file) => {
    const blocks = file.directory.groups.flatMap((group) => group.blocks);
    const filters = new BlockFilters(file, blocks, () => true);
    return asked.map((condition) => [...blocks.keys()].filter((block) => filters.mayMeet(block, condition)));
  });

/** Of the conditions, those that some block of the segment may meet. */
export function mayMeet(segment: SearchSegment, asked: readonly IndexCondition[]): IndexCondition[] {
  const blocks = blocksMeeting(segment, asked);
  return asked.filter((_, at) => blocks[at]!.length > 0);
}

export const containing = (text: string | Uint8Array, ignoresCase = false): IndexCondition => ({
  type: 'text',
  literal: { bytes: Buffer.from(text), ignoresCase },
});

export const having = (name: string, value: string): IndexCondition => ({ type: 'stored', name, value });

/** The same hexadecimal digits for the same seed. */
export function randomHex(seed: number): (digits: number) => string {
  let state = seed;
  return (digits) =>
    Array.from({ length: digits }, () => {
      state ^= state << 13;
      state ^= state >>> 17;
      state ^= state << 5;
      return (state >>> 28).toString(16);
    }).join('');
}
