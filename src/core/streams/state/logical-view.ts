/** Separates a partition's logical state from stored entries that await deletion or are local to a replica. */
import type { Lsn } from '../../../lib/base/ids.js';
import { asLsn } from '../../../lib/base/ids.js';
import type { LogicalView, StateScan } from '../../../lib/base/state-machine.js';
import { isTiered } from '../../../lib/base/topic-settings.js';
import { decodeBatchValue, decodeProducerBatchValue, decodeStreamValue } from '../format/index-values.js';
import { batchKey, keyEndSeq, keyFirstSeq, keyProducerLsn, Keyspace, keyStreamId } from '../format/keys.js';
import { decodeSegmentValue } from '../format/segment-values.js';
import { decodeStoredRecords, storedRecordsBytes } from '../format/stored-records.js';
import { forEachEntry } from './load.js';

/** The view holds two seqs of every stream, about 100 bytes each. */
export async function logicalViewOf(state: StateScan): Promise<LogicalView> {
  const firstSeqs = new Map<number, number>();
  const tiered = new Set<number>();
  await forEachEntry(state, Keyspace.stream, async (entries) => {
    for (const { key, value } of entries) {
      const { firstSeq, config } = decodeStreamValue(value);
      firstSeqs.set(keyStreamId(key), firstSeq);
      if (isTiered(config)) tiered.add(keyStreamId(key));
    }
  });
  const sealedSeqs = new Map<number, number>();
  await forEachEntry(state, Keyspace.segment, async (entries) => {
    for (const { key } of entries) sealedSeqs.set(keyStreamId(key), keyEndSeq(key));
  });
  // Physical deletion removes a dropped checkpoint's tombstone only after its last piece.
  const dropped = new Set<number>();
  await forEachEntry(state, Keyspace.droppedCheckpoint, async (entries) => {
    for (const { key } of entries) dropped.add(keyProducerLsn(key));
  });
  /** Returns undefined if the stream does not exist, or no longer does. */
  const firstSeqOf = (key: Uint8Array): number | undefined => firstSeqs.get(keyStreamId(key));
  /** Batches below this seq are deleted, or sealed. */
  const tailSeqOf = (key: Uint8Array): number =>
    Math.max(firstSeqOf(key) ?? Infinity, sealedSeqs.get(keyStreamId(key)) ?? 0);
  return {
    isLive(key, value) {
      switch (key[0]) {
        case Keyspace.entryTime:
        case Keyspace.stream:
        case Keyspace.timeResets:
        case Keyspace.begunSegment:
        case Keyspace.erasureMark:
        case Keyspace.lastErasure:
          return true;
        case Keyspace.batch:
          return keyFirstSeq(key) >= tailSeqOf(key);
        case Keyspace.segment:
          return keyEndSeq(key) > (firstSeqOf(key) ?? Infinity);
        case Keyspace.producer:
          return firstSeqOf(key) !== undefined;
        case Keyspace.checkpointPiece:
          return firstSeqOf(key) !== undefined && !dropped.has(keyProducerLsn(key));
        case Keyspace.producerBatch:
          return decodeProducerBatchValue(value).firstSeq >= tailSeqOf(key);
        // Deletion bookkeeping is local to a store. A copy of the live entries has nothing to clear.
        default:
          return false;
      }
    },
    recordsLsn(key, value): Lsn | undefined {
      return key[0] === Keyspace.batch ? asLsn(decodeBatchValue(value).lsn) : undefined;
    },
    recordsBytes(key, value) {
      return key[0] === Keyspace.batch ? storedRecordsBytes(decodeBatchValue(value).storedBytes) : 0;
    },
    segmentOf(key, value) {
      if (key[0] !== Keyspace.segment) return undefined;
      const { id, sha256, fileBytes, sealLsn, streamId, isLost } = decodeSegmentValue(value);
      if (isLost) return undefined;
      return tiered.has(streamId) ? { id, sha256, fileBytes, tieredLsn: sealLsn } : { id, sha256, fileBytes };
    },
    firstReleasedKey(key, value) {
      const { streamId, fromSeq } = decodeSegmentValue(value);
      return batchKey(streamId, Math.max(fromSeq, firstSeqOf(key) ?? 0));
    },
    ownerOf(_lsn, records) {
      const { streamId, firstSeq } = decodeStoredRecords(records);
      return batchKey(streamId, firstSeq);
    },
  };
}
