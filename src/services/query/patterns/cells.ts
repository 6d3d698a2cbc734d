/** The parts of a sample, and the scans that read them. */
import type { TimeRange } from '../common/records.js';
import type { ShapesSearch } from '../common/shard-search.js';
import type { PinnedShard } from '../fan-out/shards.js';

export type ShapeScan = Pick<ShapesSearch, 'time' | 'leftOut'>;

/** Hits of one shard that are to be read: all in the spans, or the first `quota` of `count`. */
export interface Cell {
  readonly shard: PinnedShard;
  readonly spans: readonly TimeRange[];
  readonly quota: number;
  /**
   * A faster way to get about as many hits: the shard masks the hits of this time range itself, and omits a fraction of
   * them.
   */
  readonly scan: ShapeScan | undefined;
  /** The number of hits that the cell represents. If it is undefined, the cell represents only the hits that are read. */
  readonly count?: number;
}

type ScannedCell = Cell & { readonly scan: ShapeScan };

export interface JoinedScan extends ShapeScan {
  readonly shard: PinnedShard;
  readonly cells: readonly ScannedCell[];
}

/** The fractions that the cells of one scan would keep alone differ by at most this factor. */
const spreadMax = 2;

const keptOf = ({ scan }: ScannedCell): number => 1 - scan.leftOut;

/**
 * A segment is sorted by source, so a scan of any slice of its time decompresses most of it. Neighbouring cells of a
 * shard therefore share a scan. A cell that is to be read completely joins only others of its kind.
 *
 * @param cells in the order of their times. Those without a `scan` are ignored.
 */
export function joinedScans(cells: readonly Cell[]): JoinedScan[] {
  const groups: ScannedCell[][] = [];
  const lastGroups = new Map<PinnedShard, ScannedCell[]>();
  for (const cell of cells.filter((each): each is ScannedCell => each.scan !== undefined)) {
    const group = lastGroups.get(cell.shard);
    if (group !== undefined && mayJoin(group, cell)) group.push(cell);
    else {
      const own = [cell];
      groups.push(own);
      lastGroups.set(cell.shard, own);
    }
  }
  return groups.map(scanOf);
}

function mayJoin(group: readonly ScannedCell[], cell: ScannedCell): boolean {
  const { time, leftOut } = (group.at(-1) as ScannedCell).scan;
  if (time.endNanos !== cell.scan.time.startNanos || (leftOut === 0) !== (cell.scan.leftOut === 0)) return false;
  const kept = [...group, cell].map(keptOf);
  return Math.max(...kept) <= spreadMax * Math.min(...kept);
}

/** The scan keeps as many hits as its cells would together. */
function scanOf(cells: readonly ScannedCell[]): JoinedScan {
  const { shard, scan } = cells[0] as ScannedCell;
  const time = { startNanos: scan.time.startNanos, endNanos: (cells.at(-1) as ScannedCell).scan.time.endNanos };
  if (scan.leftOut === 0) return { shard, cells, time, leftOut: 0 };
  const quota = cells.reduce((sum, cell) => sum + cell.quota, 0);
  const hits = cells.reduce((sum, cell) => sum + cell.quota / keptOf(cell), 0);
  return { shard, cells, time, leftOut: 1 - quota / hits };
}
