/** Loads the few unindexed batches of many shards together. */
import { readShortRanges, type LoadedBatch, type ShortRange } from '../../../core/streams/index.js';
import type { StreamsReplica } from '../../../server/cluster/index.js';
import type { SeqRange } from './records.js';
import { recordsIn } from './spans.js';

/** The limits of one load, which looks up each batch on the main thread. */
const loadMax = { records: 2048, bytes: 2 ** 20 };

export const isShort = (range: SeqRange): boolean => recordsIn(range) <= loadMax.records / 8;

/** Splits short ranges into the groups that one load takes. */
export function inLoads<Range extends SeqRange>(ranges: readonly Range[]): Range[][] {
  const loads: Range[][] = [];
  let records = Infinity;
  for (const range of ranges) {
    if ((records += recordsIn(range)) > loadMax.records) {
      loads.push([]);
      records = recordsIn(range);
    }
    loads.at(-1)?.push(range);
  }
  return loads;
}

export interface ReplicaRange extends ShortRange {
  readonly replica: StreamsReplica;
}

/** Works like `readShortRanges`, with one read for each replica. */
export async function loadShortRanges(ranges: readonly ReplicaRange[]): Promise<(LoadedBatch[] | undefined)[]> {
  const budget = { batches: loadMax.records, bytes: loadMax.bytes };
  const loaded = new Map<ReplicaRange, LoadedBatch[] | undefined>();
  await Promise.all(
    Array.from(new Set(ranges.map(({ replica }) => replica)), async (replica) => {
      const own = ranges.filter((range) => range.replica === replica);
      const found = await readShortRanges(replica, own, budget);
      own.forEach((range, at) => loaded.set(range, found[at]));
    }),
  );
  return ranges.map((range) => loaded.get(range));
}
