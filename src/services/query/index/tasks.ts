/** The indexer's task for worker threads. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { crc32 } from '@node-rs/crc32';
import { ByteBuffer } from '../../../lib/base/byte-buffer.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { freeBytes } from '../../../lib/platform/free-bytes.js';
import type { Task } from '../../../lib/platform/worker-pool.js';
import { corruptBatch, readAttributes, RecordReader } from '../../../lib/records/reader.js';
import { decompressRecordSet } from '../../../lib/zstd/sync.js';
import { manyTopics, topicPrefixOf } from '../records/fields.js';
import { unpackStored, type StoredBatch, type WholeBatch } from '../segment/batch-facts.js';
import { decodeAllBatches } from '../segment/decode.js';
import { encodeSegment } from '../segment/write/encode.js';
import { kernelAllocator } from '../segment/write/kernels.js';
import { SegmentUnreadable } from '../../../lib/base/ports/segment-codec.js';
import { withSegmentFile } from '../segment/segment-file.js';
import { writeSegmentName, type SegmentBuildRequest, type SegmentOutcome, type StreamRange } from './build-messages.js';
import {
  encodeTable,
  segmentNameOf,
  tablePathOf,
  wholeSegmentOf,
  type StreamIdentity,
  type TableSlice,
} from './file-table.js';
import type { DamagedBatches } from './index-input.js';

/** The range has the seqs of the stream, whatever those of the facts are. */
type StreamBatch = WholeBatch & StreamRange;
type LoadedBatch = StoredBatch & Pick<StreamRange, 'stream'>;
type Damage = DamagedBatches & StreamRange;

export const writeSegmentTask: Task<SegmentBuildRequest, SegmentOutcome> = {
  name: writeSegmentName,
  run(request) {
    const stored = unpack(request.loads);
    const mergedWeight = request.merged.reduce((sum, { segment }) => sum + segment.weight, 0);
    const bufferFor = kernelAllocator(stored.reduce((sum, { facts }) => sum + facts.uncompressedBytes, mergedWeight));
    const { batches, damaged } = decompress(stored, bufferFor);
    try {
      if (damaged.length > 0) return { type: 'damaged', batches: damaged };
      for (const file of request.merged) {
        try {
          addKept(batches, file, new ByteBuffer(bufferFor(file.segment.weight)));
        } catch (error) {
          if (error instanceof SegmentUnreadable) return { type: 'unreadable', segment: file.segment };
          throw error;
        }
      }
      return write(
        batches.sort((a, b) => a.stream - b.stream || a.fromSeq - b.fromSeq),
        request,
      );
    } finally {
      for (const { bytes } of request.loads) freeBytes(bytes);
    }
  },
};

function unpack(loads: SegmentBuildRequest['loads']): LoadedBatch[] {
  return loads.flatMap(({ bytes, streams }) =>
    unpackStored(bytes).map(({ facts, payload }, at) => ({
      facts,
      payload,
      stream: streams[at % streams.length] as number,
    })),
  );
}

function decompress(
  stored: readonly LoadedBatch[],
  bufferFor: (bytes: number) => Buffer,
): { batches: StreamBatch[]; damaged: Damage[] } {
  const batches: StreamBatch[] = [];
  const damaged: Damage[] = [];
  for (const { facts, payload, stream } of stored) {
    const fromSeq = facts.firstSeq;
    const toSeq = facts.firstSeq + facts.recordCount;
    try {
      const content = decompressRecordSet(facts, payload, bufferFor);
      if (crc32(content) !== facts.contentCrc) throw corruptBatch('it fails its checksum');
      batches.push({ facts, content, stream, fromSeq, toSeq });
    } catch (error) {
      damaged.push(damageOf(error, { stream, fromSeq, toSeq }));
    }
  }
  return { batches, damaged };
}

function addKept(
  batches: StreamBatch[],
  { segment, kept }: SegmentBuildRequest['merged'][number],
  out: ByteBuffer,
): void {
  const all = withSegmentFile(segment, (file) => decodeAllBatches(file, out));
  let at = 0;
  for (const { stream, shift, ...range } of kept) {
    for (let batch = all[at]; batch !== undefined && batch.facts.firstSeq - shift < range.toSeq; batch = all[++at]) {
      const { facts, content } = batch;
      const fromSeq = facts.firstSeq - shift;
      const toSeq = fromSeq + facts.recordCount;
      if (toSeq > range.fromSeq) batches.push({ facts, content, stream, fromSeq, toSeq });
    }
  }
}

function write(
  batches: readonly StreamBatch[],
  { folder, streams, blockBytes, finalWeight, loads }: SegmentBuildRequest,
): SegmentOutcome {
  const prefixes = streams.map(({ topic }) => topicPrefixOf(topic));
  const slices: StreamRange[] = [];
  const listed: TableSlice[] = [];
  let records = 0;
  const renumbered = batches.map(({ facts, content, stream, fromSeq: firstSeq, toSeq }) => {
    const last = slices.at(-1);
    const continues = last?.stream === stream && last.toSeq === firstSeq;
    const [at, fromSeq] = continues ? [slices.length - 1, last.fromSeq] : [slices.length, firstSeq];
    const { partition, id, stamp } = streams[stream] as StreamIdentity;
    const { lsn, appendTimeMs, recordCount } = facts;
    slices[at] = { stream, fromSeq, toSeq };
    listed[at] = { partition, id, stamp, fromSeq, toSeq, lsn, appendTimeMs };
    records += recordCount;
    return { facts: { ...facts, firstSeq: records - recordCount }, content, topicPrefix: prefixes[stream] as Buffer };
  });
  let table = '';
  let encoded: ReturnType<typeof encodeSegment>;
  try {
    encoded = encodeSegment(renumbered, {
      topic: manyTopics,
      blockBytes,
      // A merge needs the text, and so may the searches of another stream.
      textlessWeightMin: streams.length === 1 ? finalWeight : Infinity,
      nameOf: (facts) => segmentNameOf((table = encodeTable(facts, listed))),
    });
  } catch (error) {
    // The contents were valid only until the build began.
    const malformed = decompress(unpack(loads), (bytes) => Buffer.allocUnsafe(bytes)).batches.flatMap(damageIn);
    return {
      type: 'damaged',
      batches: malformed.length > 0 ? malformed : slices.map((slice) => damageOf(error, slice)),
    };
  }
  const { facts, name, bytes } = encoded;
  const segment = wholeSegmentOf(`${folder}/${name}`, facts);
  const fileBytes = bytes.length + Buffer.byteLength(table);
  try {
    mkdirSync(folder, { recursive: true });
    // The files are neither synced nor renamed, because a torn one fails its checksums.
    writeFileSync(segment.path, bytes);
    writeFileSync(tablePathOf(segment.path), table);
  } catch (error) {
    removeIfThere(segment.path);
    return { type: 'unwritable', problem: String(error) };
  } finally {
    freeBytes(bytes);
  }
  return { type: 'written', segment, slices, fileBytes };
}

/** Tests one batch by itself, so that it keeps no other out of the index. */
function damageIn(batch: StreamBatch): Damage[] {
  try {
    const { codec, recordCount } = batch.facts;
    for (
      const reader = new RecordReader().open(batch.content, codec === Codec.zstdLabels, recordCount);
      reader.next();
    ) {
      reader.enter();
      readAttributes(batch.content, reader.labelsStart(), reader.labelsEnd());
      readAttributes(batch.content, reader.attributesStart, reader.attributesEnd);
    }
    return [];
  } catch (error) {
    return [damageOf(error, batch)];
  }
}

function damageOf(error: unknown, { stream, fromSeq, toSeq }: StreamRange): Damage {
  if (!isLogboomError(error, 'DATA_CORRUPT')) throw error;
  return { stream, fromSeq, toSeq, damage: `seq ${fromSeq} to ${toSeq - 1}: ${error.message}` };
}

function removeIfThere(path: string): void {
  try {
    rmSync(path);
  } catch {
    // Either the file was never created, or the next sweep deletes it.
  }
}
