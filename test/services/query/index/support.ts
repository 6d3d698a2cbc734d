import { Codec } from '../../../../src/lib/base/ports/compressor.js';
import { compressZstd } from '../../../../src/lib/zstd/sync.js';
import type { Block, Segment } from '../../../../src/services/query/common/blocks.js';
import type { Batch, Requirements } from '../../../../src/services/query/common/records.js';
import { readSegment } from '../../../../src/services/query/index/segment-cache.js';
import { writeSegmentTask } from '../../../../src/services/query/index/tasks.js';
import { writeBigVarint, writeVarint } from '../../../../src/lib/base/varint.js';

export interface Line {
  readonly value: string | Uint8Array;
  readonly timeNanos?: bigint;
  readonly labels?: Readonly<Record<string, string>>;
  readonly attributes?: Readonly<Record<string, string>>;
}

function field(tag: number, bytes: Uint8Array): Buffer {
  const head = Buffer.alloc(9, tag);
  return Buffer.concat([head.subarray(0, writeVarint(head, 1, bytes.length)), bytes]);
}

function numberField(tag: number, value: bigint): Buffer {
  const bytes = Buffer.alloc(11, tag);
  return bytes.subarray(0, writeBigVarint(bytes, 1, value));
}

const attributesOf = (pairs: Line['labels'] = {}): Buffer[] =>
  Object.entries(pairs).map(([key, value]) =>
    field(0x1a, Buffer.concat([field(0x0a, Buffer.from(key)), field(0x12, Buffer.from(value))])),
  );

/** With label sets, compressed. */
export function batchOf(firstSeq: number, lines: readonly Line[]): Batch {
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

export interface Written {
  readonly segment: Segment;
  readonly fileBytes: number;
  readonly blocks: Block[];
}

/** A file with one block, of one batch, for each list of lines. */
export async function writeSegment(
  folder: string,
  blocks: readonly (readonly Line[])[],
  earlier: readonly Segment[] = [],
): Promise<Written> {
  let seq = earlier.at(-1)?.toSeq ?? 0;
  const batches = blocks.map((lines) => [batchOf((seq += lines.length) - lines.length, lines)]);
  const order = { folder, topic: 'web', origin: 'origin', earlier, firstSeq: 0, blocks: batches };
  const outcome = await writeSegmentTask.run(order);
  if (outcome.type !== 'written') throw new Error(outcome.type);
  return { ...outcome, blocks: readSegment(outcome.segment) ?? [] };
}

export const containing = (text: string | Uint8Array, ignoresCase = false): Requirements => ({
  literals: [[{ bytes: Buffer.from(text), ignoresCase }]],
  fields: [],
});

export const having = (name: string, value: string): Requirements => ({ literals: [], fields: [{ name, value }] });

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
