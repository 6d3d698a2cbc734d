/**
 * Finds in a location's index which epochs of which shards have objects. The index has epochs that the streams no
 * longer know.
 */
import { isObjectStoreError, type ObjectStore } from '../../../core/object-store/index.js';
import type { StreamFork } from '../../../core/streams/index.js';
import { decodeIndexEntry, entryBytesMax, type ExportIndexEntry } from './index-entry.js';
import { indexBefore, indexName, indexPrefix, indexRoot, parseIndexName, parseIndexPrefix } from './names.js';
import type { IndexedRange } from './names.js';

interface ShardEpoch {
  readonly shard: number;
  readonly epoch: number;
}

/** An epoch, with those that it continues. */
interface Lineage {
  readonly epoch: number;
  readonly forks: readonly StreamFork[];
}

export type StoredHistory = ShardEpoch & Lineage;

export const epochsOf = ({ epoch, forks }: Lineage): number[] => [...forks.map((fork) => fork.epoch), epoch];

/** Whether both come from the same stream, through any restores. */
export const areRelated = (one: Lineage, other: Lineage): boolean =>
  epochsOf(one).some((epoch) => epochsOf(other).includes(epoch));

/** Yields the index entries that end above `seq`, ascending by their ends. */
export async function* entriesFrom(
  store: ObjectStore,
  history: ShardEpoch,
  seq: number,
  signal: AbortSignal,
): AsyncIterable<IndexedRange> {
  const limit = store.pageObjects ?? 1000;
  for (let after = indexBefore(history, seq); ;) {
    const page = await store.list(indexPrefix(history), { after, limit, signal });
    for (const { name } of page) {
      const entry = parseIndexName(name);
      if (entry !== undefined) yield entry;
      after = name;
    }
    if (page.length < limit) return;
  }
}

/**
 * Returns the histories of the shards from `fromShard` up to, but not including, `toShard`. It costs one listing for
 * each, and one more.
 *
 * @param known epochs to leave out
 */
export async function otherHistories(
  store: ObjectStore,
  { fromShard, toShard }: { readonly fromShard: number; readonly toShard: number },
  known: readonly number[],
  signal: AbortSignal,
): Promise<StoredHistory[]> {
  const histories: StoredHistory[] = [];
  for (let after = indexPrefix({ shard: fromShard, epoch: 0 }); ;) {
    const [first] = await store.list(indexRoot, { after, limit: 1, signal });
    if (first === undefined) return histories;
    const found = parseIndexPrefix(first.name);
    if (found !== undefined && found.shard >= toShard) return histories;
    // `z` sorts after every digit, so the next listing begins after this history.
    const behind = found === undefined ? '' : `${indexPrefix(found)}z`;
    after = behind > first.name ? behind : first.name;
    if (found !== undefined && behind > first.name && !known.includes(found.epoch))
      histories.push({ ...found, forks: await storedForks(store, found, signal) });
  }
}

function unlessDamaged(error: unknown): undefined {
  if (!isObjectStoreError(error) || !['NOT_FOUND', 'CORRUPT', 'TOO_LARGE'].includes(error.code)) throw error;
}

/** Returns undefined if the entry is missing or damaged. */
export async function readEntry(
  store: ObjectStore,
  history: ShardEpoch,
  range: IndexedRange,
  signal: AbortSignal,
): Promise<ExportIndexEntry | undefined> {
  const bytes = await store.get(indexName(history, range), { bytesMax: entryBytesMax, signal }).catch(unlessDamaged);
  return bytes && decodeIndexEntry(bytes, range.checksum);
}

/** Every entry lists the forks, so a damaged entry is skipped. */
export async function storedForks(
  store: ObjectStore,
  history: ShardEpoch,
  signal: AbortSignal,
): Promise<readonly StreamFork[]> {
  for await (const range of entriesFrom(store, history, 0, signal)) {
    const entry = await readEntry(store, history, range, signal);
    if (entry !== undefined) return entry.forks;
  }
  return [];
}
