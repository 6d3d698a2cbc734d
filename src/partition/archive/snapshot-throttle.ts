/**
 * Limits the share of time that a node's snapshots take from appends and reads.
 *
 * Reading, hashing, compressing and writing a state costs about as much as ingesting it did, so an unthrottled snapshot
 * halves the append rate of a node with few cores. A late snapshot only makes the log longer. So snapshots are
 * throttled while the node is busy, and less so as the log grows. Under sustained load, appends slow down instead of
 * the disk filling up.
 */
import type { Clock } from '../../base/ports/clock.js';
import type { ArchivingOptions } from '../common/snapshot-options.js';

export type ThrottleOptions = Pick<ArchivingOptions, 'logBytes' | 'busyBytesPerSecond' | 'busyShare'>;

/** Snapshots work all the time when those that wait owe the log so many times the bytes at which one is due ... */
const fullSpeedDues = 16;
/** ... and begin to hurry at this part of it. */
const hurryFrom = 1 / 4;
const measureMs = 200;

/**
 * Part of the time, from `busyShare` to 1.
 *
 * @param owedBytes of log entries that wait for snapshots which are due
 */
export function snapshotShare(owedBytes: number, bytesPerSecond: number, options: ThrottleOptions): number {
  const { logBytes, busyBytesPerSecond, busyShare } = options;
  if (bytesPerSecond < busyBytesPerSecond) return 1;
  const hurry = (owedBytes / (fullSpeedDues * logBytes) - hurryFrom) / (1 - hurryFrom);
  return busyShare + (1 - busyShare) * Math.min(1, Math.max(0, hurry));
}

/** Of all replicas of a node: they share its processors and disks. */
export class SnapshotThrottle {
  readonly #clock: Clock;
  readonly #options: ThrottleOptions;
  readonly #moved = new Set<() => number>();
  readonly #owed = new Set<() => number>();
  #measured: { readonly atMs: number; readonly bytes: number } | undefined;
  #bytesPerSecond = Number.POSITIVE_INFINITY;

  constructor(clock: Clock, options: ThrottleOptions) {
    this.#clock = clock;
    this.#options = options;
  }

  /** A replica has applied, and sent to readers, so many bytes so far. Answers what ends that it counts. */
  watch(movedBytes: () => number): () => void {
    return added(this.#moved, movedBytes);
  }

  /** A snapshot is due of a partition that has so many bytes of log since the last one. Answers what ends it. */
  begin(owedBytes: () => number): () => void {
    // Until it was measured, the node counts as busy: the first steps of a snapshot are not in the way of anybody then.
    if (this.#owed.size === 0) [this.#measured, this.#bytesPerSecond] = [undefined, Number.POSITIVE_INFINITY];
    return added(this.#owed, owedBytes);
  }

  get share(): number {
    this.#measure();
    return snapshotShare(sumOf(this.#owed), this.#bytesPerSecond, this.#options);
  }

  #measure(): void {
    const [atMs, bytes] = [this.#clock.monotonicMs(), sumOf(this.#moved)];
    this.#measured ??= { atMs, bytes };
    const sinceMs = atMs - this.#measured.atMs;
    if (sinceMs < measureMs) return;
    // A replica that is removed takes what it has applied out of the sum.
    this.#bytesPerSecond = (Math.max(0, bytes - this.#measured.bytes) * 1000) / sinceMs;
    this.#measured = { atMs, bytes };
  }
}

function added(all: Set<() => number>, one: () => number): () => void {
  // Of its own, whatever else is the same function.
  const entry = (): number => one();
  all.add(entry);
  return () => void all.delete(entry);
}

function sumOf(all: ReadonlySet<() => number>): number {
  let sum = 0;
  for (const each of all) sum += each();
  return sum;
}
