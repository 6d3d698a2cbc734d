/**
 * The rule that shares out the disk. Each use has a floor: the free bytes that it must leave to more urgent uses.
 * docs/operate/recovery.md explains the rule to operators.
 */

export interface Floors {
  /** No space comes back without this work: compacting or reopening a store, and replacing one that pins the WAL. */
  readonly recovery: number;
  /** A segment takes space first, and frees that of its batches afterwards. */
  readonly sealing: number;
  /** The WAL grows on after appends are refused, because it also carries deletions and votes. */
  readonly wal: number;
  /** A follower stores what the others accept, so it goes below the mark. A recycled WAL alone would never stop it. */
  readonly follower: number;
  readonly appends: number;
  /** A new replica leaves what appends need to resume. */
  readonly replica: number;
  readonly index: number;
  readonly cache: number;
}

export type SpaceUse = keyof Floors;

export const noFloors: Floors = {
  recovery: 0,
  sealing: 0,
  wal: 0,
  follower: 0,
  appends: 0,
  replica: 0,
  index: 0,
  cache: 0,
};

/** A disposable use deletes files only at the next lower floor, so that it does not rebuild what it has just deleted. */
export const evictedAt = { cache: 'index', index: 'replica' } as const;
export type DisposableUse = keyof typeof evictedAt;

/** Appends resume above the mark, so that a node does not flap with every file that a compaction writes and deletes. */
export const resumeMarkBytes = (lowWaterMarkBytes: number): number => Math.ceil(lowWaterMarkBytes * 1.25);

export function floorsOf(lowWaterMarkBytes: number, walSegmentBytes: number): Floors {
  const wal = 128 * 2 ** 20;
  const sealing = Math.ceil(Math.min(lowWaterMarkBytes / 4, wal / 2));
  const follower = Math.ceil(Math.min(lowWaterMarkBytes / 2, 2 * wal));
  const replica = Math.max(resumeMarkBytes(lowWaterMarkBytes), wal + walSegmentBytes);
  const index = Math.ceil(1.5 * replica);
  const cache = 2 * replica;
  return { recovery: 0, sealing, wal, follower, appends: lowWaterMarkBytes, replica, index, cache };
}
