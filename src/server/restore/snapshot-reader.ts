/** Reads a partition's streams from its snapshot in the repository, without restoring it. Only the chunks that are asked for are fetched. */
import { Semaphore } from '../../lib/async/semaphore.js';
import { firstIndexWhere } from '../../lib/base/binary-search.js';
import type { Lsn } from '../../lib/base/ids.js';
import type { IndexEntry, StateReader } from '../../lib/base/state-machine.js';
import { readIndexEntries, readRecordsEntries, salvageSegments } from '../../core/snapshot/index.js';
import type { Manifest, ManifestSegment, PartitionArchive, RecordsChunk } from '../../core/snapshot/index.js';
import {
  forEachDescriptor,
  readBatches,
  StreamsStateMachine,
  type SealedSegment,
  type StreamView,
} from '../../core/streams/index.js';

export interface SnapshotStreams {
  readonly streams: readonly StreamView[];
  segmentsWith(ids: ReadonlySet<number>): Promise<SealedSegment[]>;
  /** Yields the batches of one of the streams, as they are stored. */
  payloadsOf(stream: StreamView): AsyncIterable<Uint8Array>;
}

const readBytesMax = 8 * 1024 * 1024;

/** @throws LogboomError SNAPSHOT_CORRUPT, DATA_CORRUPT, REPOSITORY_UNAVAILABLE, REPOSITORY_REFUSED */
export async function readSnapshotStreams(
  archive: PartitionArchive,
  manifest: Manifest,
  signal: AbortSignal,
): Promise<SnapshotStreams> {
  const reader = await snapshotReader(archive, manifest, signal);
  const machine = new StreamsStateMachine();
  await machine.load(reader);
  return {
    streams: [...machine.streams()],
    async segmentsWith(ids) {
      const found: SealedSegment[] = [];
      await forEachDescriptor(reader, (segment) => {
        if (ids.has(segment.id)) found.push(segment);
      });
      return found;
    },
    async *payloadsOf({ id, firstSeq, nextSeq }) {
      for (let fromSeq: number = firstSeq; fromSeq < nextSeq;) {
        const range = { fromSeq, toSeq: nextSeq, storedBytesMax: readBytesMax };
        for (const batch of await readBatches(machine, { ...reader, sealed: undefined }, id, range)) {
          fromSeq = batch.firstSeq + batch.recordCount;
          yield batch.payload;
        }
      }
    },
  };
}

/** Returns the objects of all segments, also of those in a damaged page. @throws as `readSnapshotStreams` does */
export async function readSnapshotSegments(
  archive: PartitionArchive,
  manifest: Manifest,
  signal: AbortSignal,
): Promise<ManifestSegment[]> {
  // The view only decodes descriptors, so it needs no streams.
  const view = await new StreamsStateMachine().logicalView({ scanIndex: () => Promise.resolve([]) });
  return salvageSegments(archive, manifest, view, signal);
}

type Chunk = Manifest['chunks'][number];

/** Fetches one object at a time and caches the last one, because reads are mostly sequential. */
export function cachingLast<Key, Value>(fetch: (key: Key) => Promise<Value>): (key: Key) => Promise<Value> {
  const fetchLock = new Semaphore(1);
  let last: { readonly key: Key; readonly value: Value } | undefined;
  return async (key) => {
    const release = await fetchLock.acquire(1);
    try {
      if (last === undefined || last.key !== key) last = { key, value: await fetch(key) };
      return last.value;
    } finally {
      release();
    }
  };
}

const hexOf = (key: Uint8Array): string => Buffer.from(key).toString('hex');

/**
 * `getIndex` is synchronous, so it sees only the first chunk, which is prefetched. That chunk has the only key that
 * loading the streams looks up.
 */
export async function snapshotReader(
  archive: PartitionArchive,
  manifest: Manifest,
  signal: AbortSignal,
): Promise<StateReader> {
  const indexOf = cachingLast((chunk: Chunk) =>
    readIndexEntries(archive, { ...manifest, chunks: [chunk] }, { signal }),
  );
  const recordsOf = cachingLast(async (chunk: RecordsChunk) => {
    const entries = await readRecordsEntries(archive, chunk, signal);
    return new Map(entries.map(({ lsn, value }) => [lsn, value]));
  });
  const indexChunks = manifest.chunks.filter((chunk) => chunk.kind === 'index');
  const recordsChunks = manifest.chunks.filter((chunk) => chunk.kind === 'records');
  const first = indexChunks[0] === undefined ? [] : await indexOf(indexChunks[0]);
  const valueAt = async (lsn: Lsn): Promise<Uint8Array | undefined> => {
    const chunk = recordsChunks.find(({ firstLsn, lastLsn }) => firstLsn <= lsn && lsn <= lastLsn);
    return chunk && (await recordsOf(chunk)).get(lsn);
  };
  return {
    appliedLsn: manifest.lsn,
    getIndex: (key) => first.find((entry) => Buffer.compare(entry.key, key) === 0)?.value,
    async scanIndex({ from, to, reverse = false, limit }) {
      const fromHex = hexOf(from);
      const toHex = hexOf(to);
      const chunks = indexChunks.filter(({ firstKeyHex, lastKeyHex }) => firstKeyHex < toHex && lastKeyHex >= fromHex);
      let found: IndexEntry[] = [];
      for (const chunk of reverse ? chunks.reverse() : chunks) {
        if (found.length >= limit) break;
        const entries = await indexOf(chunk);
        const within = entries.slice(countBelow(entries, from), countBelow(entries, to));
        found = found.concat(reverse ? within.reverse() : within);
      }
      return found.slice(0, limit);
    },
    async getRecords(lsns) {
      // In parallel, each value would fetch a damaged chunk again.
      const values: (Uint8Array | undefined)[] = [];
      for (const lsn of lsns) values.push(await valueAt(lsn));
      return values;
    },
  };
}

function countBelow(entries: readonly IndexEntry[], key: Uint8Array): number {
  return firstIndexWhere(entries.length, (at) => Buffer.compare((entries[at] as IndexEntry).key, key) >= 0);
}
