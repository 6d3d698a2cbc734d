/**
 * The entries of `@erasures`: `ID` is a request, and `ID/0`, `ID/1` ... are its positions, which stay until it is finished. With them
 * any coordinator can hide its records, after a failover or a restore. The query is never stored.
 */
import { erasureLimits } from '../../../core/streams/index.js';
import type { ErasureExport } from '../../../lib/proto/generated/logboom/v1/erasures.js';
import type { SystemTable } from '../../../server/api/index.js';
import type { ShardPositions } from './ports.js';

export interface TopicCount {
  readonly topic: string;
  readonly records: number;
}

export interface StoredErasure {
  readonly id: string;
  readonly token: string;
  readonly askedUnixMs: number;
  readonly records: number;
  readonly topics: readonly TopicCount[];
  readonly startUnixNanos?: string | undefined;
  readonly endUnixNanos?: string | undefined;
  readonly chunks: number;
  /**
   * Whether the removal covers only the partitions of its positions. A purge covers all, because the shards of a deleted
   * topic are not known any more. So does an erasure that release 0.3.0 has stored.
   */
  readonly isNarrow?: boolean;
  /** Whether some of the erasure's chunks were never stored. */
  readonly isInterrupted?: boolean;
  /** The cluster in which all of its records were hidden. A restore forms another one, whose snapshots may be older than the marks. */
  readonly hiddenIn?: string;
  /** The nodes that had not applied the marks by then. */
  readonly behind?: readonly number[];
  readonly finishedUnixMs?: number;
  readonly exports?: readonly ErasureExport[];
  readonly remains?: readonly string[];
}

/** Each item fits one command. */
export type Chunk = readonly ShardPositions[];
export type ErasureTableValue = StoredErasure | Chunk;
export type Entries = ReadonlyMap<string, ErasureTableValue>;
export type ErasureTable = SystemTable<ErasureTableValue>;

const chunkBytesEnough = 32 * 1024;

export const chunkKeys = ({ id, chunks }: StoredErasure): string[] =>
  Array.from({ length: chunks }, (_, index) => `${id}/${index}`);

export function erasureOf(entries: Entries, id: string): StoredErasure | undefined {
  const value = entries.get(id);
  return value !== undefined && 'id' in value ? value : undefined;
}

/** Returns the erasures, oldest first. */
export const erasuresOf = (entries: Entries): StoredErasure[] =>
  [...entries.values()].filter((value) => 'id' in value).toSorted((a, b) => a.askedUnixMs - b.askedUnixMs);

export const isOpen = ({ finishedUnixMs }: StoredErasure): boolean => finishedUnixMs === undefined;

export const positionsOf = (entries: Entries, erasure: StoredErasure): ShardPositions[] =>
  chunkKeys(erasure).flatMap((key) => (entries.get(key) as Chunk | undefined) ?? []);

/** A shard without ranges gets an item too, because its command covers what retention has deleted. */
export function inChunks(shards: readonly ShardPositions[]): Chunk[] {
  const numbersMax = 2 * erasureLimits.rangesMax;
  const chunks: ShardPositions[][] = [];
  let bytes = Infinity;
  for (const { ranges, ...shard } of shards) {
    for (let at = 0; at === 0 || at < ranges.length; at += numbersMax) {
      const item = { ...shard, ranges: ranges.slice(at, at + numbersMax) };
      if (bytes >= chunkBytesEnough) {
        chunks.push([]);
        bytes = 0;
      }
      chunks.at(-1)?.push(item);
      bytes += JSON.stringify(item).length;
    }
  }
  return chunks;
}
