/** Separates a partition's logical state from stored entries that await deletion or are local to a replica. */
import type { Lsn } from '../../../lib/base/ids.js';
import { asLsn } from '../../../lib/base/ids.js';
import type { LogicalView, StateScan } from '../../../lib/base/state-machine.js';
import { decodeBatchValue, decodeProducerBatchValue, decodeStreamValue } from '../format/index-values.js';
import { batchKey, keyFirstSeq, keyProducerLsn, Keyspace, keyStreamId } from '../format/keys.js';
import { decodeStoredRecords, storedRecordsBytes } from '../format/stored-records.js';
import { forEachEntry } from './load.js';

/** Holds the first seq of every stream, about 100 bytes each. */
export async function logicalViewOf(state: StateScan): Promise<LogicalView> {
  const firstSeqs = new Map<number, number>();
  await forEachEntry(state, Keyspace.stream, async (entries) => {
    for (const { key, value } of entries) firstSeqs.set(keyStreamId(key), decodeStreamValue(value).firstSeq);
  });
  // Physical deletion removes a dropped checkpoint's tombstone only after its last piece.
  const dropped = new Set<number>();
  await forEachEntry(state, Keyspace.droppedCheckpoint, async (entries) => {
    for (const { key } of entries) dropped.add(keyProducerLsn(key));
  });
  /** Undefined: there is no such stream, or none any more. */
  const firstSeqOf = (key: Uint8Array): number | undefined => firstSeqs.get(keyStreamId(key));
  return {
    isLive(key, value) {
      switch (key[0]) {
        case Keyspace.entryTime:
        case Keyspace.stream:
        case Keyspace.timeResets:
          return true;
        case Keyspace.batch:
          return keyFirstSeq(key) >= (firstSeqOf(key) ?? Infinity);
        case Keyspace.producer:
          return firstSeqOf(key) !== undefined;
        case Keyspace.checkpointPiece:
          return firstSeqOf(key) !== undefined && !dropped.has(keyProducerLsn(key));
        case Keyspace.producerBatch:
          return decodeProducerBatchValue(value).firstSeq >= (firstSeqOf(key) ?? Infinity);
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
    ownerOf(_lsn, records) {
      const { streamId, firstSeq } = decodeStoredRecords(records);
      return batchKey(streamId, firstSeq);
    },
  };
}
