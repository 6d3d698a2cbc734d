/** The indexer's task for worker threads. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { crc32 } from '@node-rs/crc32';
import { isLogboomError } from '../../../lib/base/errors.js';
import { freeBytes, returnedSizeOf } from '../../../lib/platform/free-bytes.js';
import type { Task } from '../../../lib/platform/worker-pool.js';
import { corruptBatch } from '../../../lib/records/reader.js';
import { decompressRecordSet } from '../../../lib/zstd/sync.js';
import { segmentWeightOf } from '../common/segments.js';
import { unpackStored, type BatchFacts, type StoredBatch, type WholeBatch } from '../segment/batch-facts.js';
import { decodeAllBatches } from '../segment/decode.js';
import { encodeSegment } from '../segment/write/encode.js';
import { SegmentUnreadable } from '../../../lib/base/ports/segment-codec.js';
import { withSegmentFile } from '../segment/segment-file.js';
import { finalShare } from './build-choice.js';
import { derivedFileName } from './segment-name.js';
import {
  writeSegmentName,
  type DamagedBatches,
  type SegmentBuildRequest,
  type SegmentOutcome,
} from './build-messages.js';

export const writeSegmentTask: Task<SegmentBuildRequest, SegmentOutcome> = {
  name: writeSegmentName,
  run(request) {
    let batches: WholeBatch[] = [];
    try {
      for (const segment of request.merged) {
        try {
          batches = batches.concat(withSegmentFile(segment, decodeAllBatches));
        } catch (error) {
          if (error instanceof SegmentUnreadable) return { type: 'unreadable', segment };
          throw error;
        }
      }
      const { whole, damaged } = decompress(request.loads.flatMap(unpackStored));
      batches = batches.concat(whole);
      if (damaged.length > 0) return { type: 'damaged', batches: damaged };
      return write(
        batches.filter(({ facts }) => facts.firstSeq + facts.recordCount > request.firstSeq),
        request,
      );
    } finally {
      for (const bytes of [...request.loads, ...batches.map(({ content }) => content)]) freeBytes(bytes);
    }
  },
};

function decompress(stored: readonly StoredBatch[]): { whole: WholeBatch[]; damaged: DamagedBatches[] } {
  const buffer = Buffer.allocUnsafeSlow(
    returnedSizeOf(stored.reduce((sum, { facts }) => sum + facts.uncompressedBytes, 0)),
  );
  let used = 0;
  const bufferFor = (bytes: number): Buffer => buffer.subarray(used, (used += bytes));
  const whole: WholeBatch[] = [];
  const damaged: DamagedBatches[] = [];
  for (const { facts, payload } of stored) {
    try {
      const content = decompressRecordSet(facts, payload, bufferFor);
      if (crc32(content) !== facts.contentCrc) throw corruptBatch('it fails its checksum');
      whole.push({ facts, content });
    } catch (error) {
      damaged.push(damageOf(error, facts, facts));
    }
  }
  return { whole, damaged };
}

function write(
  batches: readonly WholeBatch[],
  { folder, topic, origin, blockBytes }: SegmentBuildRequest,
): SegmentOutcome {
  let encoded: ReturnType<typeof encodeSegment>;
  try {
    encoded = encodeSegment(batches, {
      topic,
      blockBytes,
      // Only a final segment can do without its text, since a merge reads it.
      textlessWeightMin: finalShare * segmentWeightOf(blockBytes),
      nameOf: (facts) => derivedFileName(facts, origin),
    });
  } catch (error) {
    const [first, last] = [batches[0], batches.at(-1)] as [WholeBatch, WholeBatch];
    return { type: 'damaged', batches: [damageOf(error, first.facts, last.facts)] };
  }
  const { facts, name, bytes } = encoded;
  const [segment, fileBytes] = [{ ...facts, path: `${folder}/${name}` }, bytes.length];
  try {
    mkdirSync(folder, { recursive: true });
    // The file is neither synced nor renamed, because a torn file fails its checksums.
    writeFileSync(segment.path, bytes);
  } catch (error) {
    removeIfThere(segment.path);
    return { type: 'unwritable', problem: String(error) };
  } finally {
    freeBytes(bytes);
  }
  return { type: 'written', segment, fileBytes };
}

function damageOf(error: unknown, first: BatchFacts, last: BatchFacts): DamagedBatches {
  if (!isLogboomError(error, 'DATA_CORRUPT')) throw error;
  const [fromSeq, toSeq] = [first.firstSeq, last.firstSeq + last.recordCount];
  return { fromSeq, toSeq, damage: `seq ${fromSeq} to ${toSeq - 1}: ${error.message}` };
}

function removeIfThere(path: string): void {
  try {
    rmSync(path);
  } catch {
    // Either the file was never created, or its first read will find it damaged.
  }
}
