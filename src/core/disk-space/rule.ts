/**
 * The rule that shares out the disk. Each use has a floor: the free bytes that it must leave to the uses before it.
 * docs/operate/recovery.md explains the rule to operators.
 */

export interface Floors {
  /** Work without which no space comes back: compacting or reopening a store, and replacing one that pins the WAL. */
  readonly recovery: number;
  /** A segment takes space first, and frees that of its batches afterwards. */
  readonly sealing: number;
  /** The WAL goes on after appends are refused, because it also carries deletions and votes. */
  readonly wal: number;
  /** A new replica leaves what appends need to resume. */
  readonly replica: number;
  readonly index: number;
  readonly cache: number;
}

export type SpaceUse = keyof Floors;

/** A disposable use deletes its files only at the next lower floor, so that it does not rebuild what it has just deleted. */
export const yieldsAt = { cache: 'index', index: 'replica' } as const;
export type DisposableUse = keyof typeof yieldsAt;

const walFloorBytes = 128 * 2 ** 20;

/** Appends resume above the mark, so that a node does not flap with every file that a compaction writes and deletes. */
export const resumeMarkBytes = (lowWaterMarkBytes: number): number => Math.ceil(lowWaterMarkBytes * 1.25);

export function floorsOf(lowWaterMarkBytes: number, walSegmentBytes: number): Floors {
  const wal = walFloorBytes;
  const replica = Math.max(resumeMarkBytes(lowWaterMarkBytes), wal + walSegmentBytes);
  const sealing = Math.ceil(Math.min(lowWaterMarkBytes / 4, wal / 2));
  return { recovery: 0, sealing, wal, replica, index: Math.ceil(1.5 * replica), cache: 2 * replica };
}
