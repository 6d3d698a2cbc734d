/** A table of segments on a store in memory, driven as the processor drives it, with made-up descriptors. */
import { Keyspace, segmentKey } from '../../../../src/core/streams/format/keys.js';
import { encodeSegmentValue, type SealedSegment } from '../../../../src/core/streams/index.js';
import { ClearingWork } from '../../../../src/core/streams/state/clearing-work.js';
import { loadSegments } from '../../../../src/core/streams/state/load-segments.js';
import { SegmentTable, type SegmentTableSizes } from '../../../../src/core/streams/state/segment-table.js';
import { asLsn } from '../../../../src/lib/base/ids.js';
import { MemoryStore, MemoryTransaction } from './memory-store.js';

export function descriptorOf(
  fields: Partial<SealedSegment> & { id: number; fromSeq: number },
  timeMs = 0,
): SealedSegment {
  const nanos = BigInt(timeMs) * 1_000_000n;
  return {
    sealLsn: fields.id,
    generation: 0,
    streamId: 1,
    toSeq: fields.fromSeq + 1,
    batchCount: 1,
    bytesBefore: 0,
    bytesThrough: 0,
    firstAppendTimeMs: 1,
    appendTimeMsMax: 3,
    last: { lsn: 1, recordCount: 1, storedBytes: 1, appendTimeMs: 2 },
    fileBytes: 1 + (fields.id % 97),
    sha256: 'a'.repeat(64),
    search: { version: 1, blockBytes: 1, blockCount: 1, weight: 1, minNanos: nanos, maxNanos: nanos },
    ...fields,
  };
}

export class StoredTable {
  readonly store = new MemoryStore();
  /** The reads by key since the last load. */
  readonly reads = { descriptors: 0, pages: 0 };
  transaction = new MemoryTransaction(this.store);
  table: SegmentTable;
  readonly #firstSeqs = new Map<number, number>();
  readonly #sizes: SegmentTableSizes;
  #hasPrepended = false;

  constructor(sizes: SegmentTableSizes = {}) {
    this.#sizes = sizes;
    this.table = new SegmentTable(this, sizes);
  }

  /** Opens a store that has descriptors and no directory, as that of release 0.3.0. */
  static async with(segments: readonly SealedSegment[]): Promise<StoredTable> {
    const stored = new StoredTable();
    stored.store.write(
      segments.map((each) => ({ key: segmentKey(each.streamId, each.toSeq), value: encodeSegmentValue(each) })),
    );
    await stored.load();
    return stored;
  }

  getIndex(key: Uint8Array): Uint8Array | undefined {
    this.reads[key[0] === Keyspace.segment ? 'descriptors' : 'pages'] += 1;
    return this.store.getIndex(key);
  }

  retire(streamId: number, seq: number): void {
    this.#firstSeqs.set(streamId, seq);
    this.table.retire(streamId, seq);
  }

  prepend(segment: SealedSegment): void {
    this.#firstSeqs.set(segment.streamId, segment.fromSeq);
    this.#hasPrepended = true;
    this.table.prepend(segment, this.transaction);
  }

  /** Without the directory, retired descriptors wait too, as behind those of a large stream, unless their seqs are used again. */
  commit({ savesDirectory = true } = {}): void {
    this.transaction.lsn = asLsn(this.store.appliedLsn + 1);
    this.transaction.commit();
    if (savesDirectory) this.store.write(this.table.localWrites(this.transaction.lsn));
    else if (this.#hasPrepended) this.store.write(this.table.retired.takeWrites());
    this.#hasPrepended = false;
    this.table.publish();
    this.transaction = new MemoryTransaction(this.store);
  }

  async load(): Promise<void> {
    const streams = { applyingById: (id: number) => ({ firstSeq: this.#firstSeqs.get(id) ?? 0 }) };
    this.store.scanned = this.reads.descriptors = this.reads.pages = 0;
    this.table = new SegmentTable(this, this.#sizes);
    await loadSegments(this.store, streams as never, this.table, new ClearingWork());
    this.table.publish();
  }
}
