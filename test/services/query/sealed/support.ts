import { crc32 } from '@node-rs/crc32';
import { Codec, type Compressor } from '../../../../src/lib/base/ports/compressor.js';
import { headerAt, type BuiltSegment, type SegmentCodec } from '../../../../src/lib/base/ports/segment-codec.js';
import { storedZstdFrame } from '../../../../src/lib/zstd/frame.js';
import { compressZstd, decompressZstd } from '../../../../src/lib/zstd/sync.js';
import { inProcessSegmentCodec } from '../../../../cluster-sim/nodes/in-process-codec.js';
import type { BatchFacts, StoredBatch } from '../../../../src/services/query/segment/batch-facts.js';
import { batchOf, contentOf, field, numberField, storedOf } from '../segment/support.js';

const compressor: Compressor = {
  compress: (codec, bytes) => Promise.resolve(codec === Codec.none ? bytes : compressZstd(bytes)),
  decompress: (codec, bytes, maxBytes) =>
    Promise.resolve(codec === Codec.none ? bytes : decompressZstd(bytes, maxBytes)!),
};

/** Whatever path it is asked for has these bytes. */
export const codecOver = (bytes: Uint8Array = new Uint8Array(0)): SegmentCodec =>
  inProcessSegmentCodec({ disk: { readFile: () => Promise.resolve(bytes) }, compressor });

export const sealedName = '7-0123456789abcdef.seg';

export function seal(
  stored: readonly StoredBatch[],
  blockBytes: number | undefined,
  codec = codecOver(),
  searchVersion?: number,
): Promise<BuiltSegment> {
  const draft = codec.draft({ topic: 'web', blockBytes, searchVersion });
  const batches = stored.map(({ facts, payload }) => ({ header: facts, payload }));
  draft.add(batches.slice(0, 1));
  draft.add(batches.slice(1));
  return draft.finish(7, new AbortController().signal);
}

export async function readAll(codec: SegmentCodec, path = sealedName, isCompact = false): Promise<StoredBatch[]> {
  const table = await codec.table(path);
  const payloads = await codec.payloads(path, { indexes: [...table.lsns.keys()], isCompact });
  return payloads.map((payload, index) => ({ facts: headerAt(table, index), payload }));
}

/** What must stay the same of batches. */
export const essenceOf = (stored: readonly StoredBatch[]): [BatchFacts, string][] =>
  stored.map(({ facts, payload }) => [facts, contentOf({ ...facts, payload }).toString('base64')]);

/** Batches of ten lines each, whose sources take turns. */
export const fleetBatches = (count: number): StoredBatch[] =>
  Array.from({ length: count }, (_, at) =>
    storedOf(
      batchOf(
        10 * at,
        Array.from({ length: 10 }, (__, line) => ({
          value: `level=info msg="request ${at}.${line} was answered" status=200`,
          timeNanos: 1_800_000_000_123_456_789n + BigInt(1_000_003 * (10 * at + line)),
          labels: { pod: `p${at % 8}` },
        })),
      ),
    ),
  );

const shop = { app: 'shop', pod: 'a' };
const agent = { id: 'agent/é', epoch: 3, lsn: 40 };
const withLabels = contentOf(
  batchOf(0, [
    { value: '{"status":200}', timeNanos: 1_800_000_000_000_000_030n, labels: shop },
    { value: 'level=warn msg="登录失败"', timeNanos: -10n, labels: { app: 'mail' }, attributes: { trace: '4bf9' } },
    { value: '', labels: shop },
  ]),
);
const bare = field(0x0a, field(0x0a, Buffer.from('a line and nothing else, '.repeat(20))));
const samples: [Codec, number, Buffer, BatchFacts['producer']][] = [
  [Codec.zstdLabels, 3, withLabels, { ...agent, firstRecordNumber: 1000 }],
  [Codec.none, 2, Buffer.concat([bare, bare]), undefined],
  // A field between the records, and a label set that no record has.
  [
    Codec.zstd,
    1,
    Buffer.concat([bare, numberField(0x48, 1n)]),
    { id: 'other', epoch: 0, lsn: 41, firstRecordNumber: 0 },
  ],
  [Codec.zstdLabels, 1, Buffer.concat([field(0x12, Buffer.alloc(0)), bare]), { ...agent, firstRecordNumber: 1003 }],
];

/** The golden files were made of these, so they must not change. */
export const sampleBatches: StoredBatch[] = samples.map(([codec, recordCount, content, producer], at) => {
  const payload = codec === Codec.none ? content : storedZstdFrame(content);
  const firstSeq = samples.slice(0, at).reduce((seq, [, count]) => seq + count, 2 ** 33);
  const place = { lsn: 50 + 3 * at, firstSeq, recordCount, appendTimeMs: 1_800_000_000_000 - 5 * at };
  const sizes = { uncompressedBytes: content.length, storedBytes: payload.length, contentCrc: crc32(content) };
  return { facts: { ...place, ...sizes, codec, producer }, payload };
});
