/** Separates a partition's logical state from stored entries that await deletion or are local to a replica. */
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import { forEachEntry } from '../../../lib/base/index-scan.js';
import type { DescriptorKeys, LogicalView, SealedSummary, StateScan } from '../../../lib/base/state-machine.js';
import { isTiered } from '../../../lib/base/topic-settings.js';
import { decodeBatchValue, decodeProducerBatchValue, decodeStreamValue } from '../format/index-values.js';
import {
  batchKey,
  keyEndSeq,
  keyFirstSeq,
  keyProducerLsn,
  Keyspace,
  keyspaceRange,
  keyStreamId,
  segmentKey,
} from '../format/keys.js';
import { decodeSegmentValue } from '../format/segment-values.js';
import { decodeStoredRecords, storedRecordsBytes } from '../format/stored-records.js';
import { nameOfCheckpoint } from './clearing-work.js';
import type { PublishedSegments } from './segment-table.js';

/**
 * The entries per scan in `sealedSeqsOf`, which needs only the last segment of each stream. A higher limit saves scans when streams
 * have few segments, but reads more needless entries when they have many.
 */
const scanLimit = 8;
/** A summary lists at most this many segments, because no Raft entry is applied while it is made. */
const writtenMax = 10_000;

const checkpointOf = (key: Uint8Array): string => nameOfCheckpoint(keyStreamId(key), keyProducerLsn(key));

/** The view keeps each stream's first seq and sealed seq in memory, which take about 100 bytes each. */
export async function logicalViewOf(state: StateScan): Promise<LogicalView> {
  const firstSeqs = new Map<number, number>();
  const tiered = new Set<number>();
  await forEachEntry(state, Keyspace.stream, ({ key, value }) => {
    const { firstSeq, config } = decodeStreamValue(value);
    firstSeqs.set(keyStreamId(key), firstSeq);
    if (isTiered(config)) tiered.add(keyStreamId(key));
  });
  const sealedSeqs = await sealedSeqsOf(state);
  // Physical deletion removes a dropped checkpoint's tombstone only after its last piece.
  const dropped = new Set<string>();
  await forEachEntry(state, Keyspace.droppedCheckpoint, ({ key }) => dropped.add(checkpointOf(key)));
  /** Returns undefined if the stream does not exist, or no longer does. */
  const firstSeqOf = (key: Uint8Array): number | undefined => firstSeqs.get(keyStreamId(key));
  /** Batches below this seq are deleted, or sealed. */
  const tailSeqOf = (key: Uint8Array): number =>
    Math.max(firstSeqOf(key) ?? Infinity, sealedSeqs.get(keyStreamId(key)) ?? 0);
  return {
    endKey: Uint8Array.of(Keyspace.directoryStamp),
    descriptors: descriptorKeysOf(state, { firstSeqs, sealedSeqs, tiered }),
    isLive(key, value) {
      switch (key[0]) {
        case Keyspace.entryTime:
        case Keyspace.stream:
        case Keyspace.timeResets:
        case Keyspace.begunSegment:
        case Keyspace.erasureMark:
        case Keyspace.lastErasure:
        case Keyspace.lastEpochs:
          return true;
        case Keyspace.batch:
          return keyFirstSeq(key) >= tailSeqOf(key);
        case Keyspace.segment:
          return keyEndSeq(key) > (firstSeqOf(key) ?? Infinity);
        case Keyspace.producer:
        case Keyspace.receipts:
          return firstSeqOf(key) !== undefined;
        case Keyspace.checkpointPiece:
          return firstSeqOf(key) !== undefined && !dropped.has(checkpointOf(key));
        case Keyspace.producerBatch:
          return decodeProducerBatchValue(value).firstSeq >= tailSeqOf(key);
        // Deletion bookkeeping is local to a store. A store built from the live entries has nothing to delete.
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

/** Returns the end of each stream's last stored segment, by descending stream id. */
async function sealedSeqsOf(state: StateScan): Promise<Map<number, number>> {
  const seqs = new Map<number, number>();
  for (let range = keyspaceRange(Keyspace.segment); ;) {
    const entries = await state.scanIndex({ ...range, reverse: true, limit: scanLimit });
    for (const { key } of entries) if (!seqs.has(keyStreamId(key))) seqs.set(keyStreamId(key), keyEndSeq(key));
    const last = entries[scanLimit - 1];
    if (last === undefined) return seqs;
    range = { ...range, to: segmentKey(keyStreamId(last.key), 0) };
  }
}

interface StreamFacts {
  readonly firstSeqs: ReadonlyMap<number, number>;
  readonly sealedSeqs: ReadonlyMap<number, number>;
  readonly tiered: ReadonlySet<number>;
}

/**
 * The description of a stream names its first live segment instead of its first seq. Retention advances the first seq far more
 * often than it deletes a segment, and the description need only change in the second case.
 */
function descriptorKeysOf(state: StateScan, { firstSeqs, sealedSeqs, tiered }: StreamFacts): DescriptorKeys {
  const range = keyspaceRange(Keyspace.segment);
  const ids = [...sealedSeqs].flatMap(([id, seq]) => (seq > (firstSeqs.get(id) ?? Infinity) ? id : []));
  return {
    ...range,
    async describeStreams(first, last) {
      const firstId = keyStreamId(first);
      const lastId = keyStreamId(last);
      let text = '';
      for (const id of ids.filter((each) => each >= firstId && each <= lastId)) {
        const firstSeq = firstSeqs.get(id) ?? 0;
        const isAllLive = firstSeq < (id === firstId ? keyEndSeq(first) : 1);
        const [live] = isAllLive
          ? []
          : await state.scanIndex({ ...range, from: segmentKey(id, firstSeq + 1), limit: 1 });
        text += `${id} ${tiered.has(id)} ${live === undefined ? 0 : keyEndSeq(live.key)}\n`;
      }
      return text;
    },
  };
}

/** Each new segment is reported as a range of keys, because its descriptor replaces all descriptors that end within its seqs. */
export function sealedSummaryOf(segments: PublishedSegments, sinceLsn: Lsn): SealedSummary {
  const totals = { count: segments.count, fileBytes: segments.fileBytes, sinceLsn };
  const written: { first: Uint8Array; last: Uint8Array }[] = [];
  for (const { streamId, fromSeq, toSeq } of segments.sealedAfter(sinceLsn)) {
    if (written.length === writtenMax) return { ...totals, written: undefined };
    written.push({ first: segmentKey(streamId, fromSeq + 1), last: segmentKey(streamId, toSeq) });
  }
  return { ...totals, written };
}
