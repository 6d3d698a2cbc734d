/**
 * Limits the share of time that a node's snapshots take from appends and reads.
 *
 * Reading, hashing, compressing and writing a state costs about as much as ingesting it did, so an unthrottled snapshot
 * halves the append rate of a node with few cores. A late snapshot only makes the log longer. So snapshots are
 * throttled while the node is busy, and less so as the log grows. Under sustained load, appends slow down instead of
 * the disk filling up.
 */
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { ArchivingOptions } from '../common/snapshot-options.js';

export type ThrottleOptions = Pick<ArchivingOptions, 'logBytes' | 'busyBytesPerSecond' | 'busyShare'>;

/** Snapshots run unthrottled once the unarchived bytes of pending snapshots reach this multiple of `logBytes`. */
const fullSpeedDues = 16;
/** Snapshots begin to speed up at this fraction of that amount. */
const hurryFrom = 1 / 4;
const measureMs = 200;

/**
 * The fraction of time for which snapshots may work, from `busyShare` to 1.
 *
 * @param owedBytes unarchived log bytes of the partitions whose snapshots are queued or in progress
 */
export function snapshotShare(owedBytes: number, bytesPerSecond: number, options: ThrottleOptions): number {
  const { logBytes, busyBytesPerSecond, busyShare } = options;
  if (bytesPerSecond < busyBytesPerSecond) return 1;
  const hurry = (owedBytes / (fullSpeedDues * logBytes) - hurryFrom) / (1 - hurryFrom);
  return busyShare + (1 - busyShare) * Math.min(1, Math.max(0, hurry));
}

/** All replicas of a node share one throttle, because they share its CPUs and disks. */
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

  /** Registers a replica's running total of bytes applied and served. Returns a function that unregisters it. */
  watch(movedBytes: () => number): () => void {
    return added(this.#moved, movedBytes);
  }

  /** Registers a pending snapshot with its partition's unarchived bytes. Returns a function that unregisters it. */
  begin(owedBytes: () => number): () => void {
    // The node counts as busy until its load is measured, so that a snapshot's first steps do not slow down clients.
    if (this.#owed.size === 0) [this.#measured, this.#bytesPerSecond] = [undefined, Number.POSITIVE_INFINITY];
    return added(this.#owed, owedBytes);
  }

  get share(): number {
    this.#measure();
    return snapshotShare(sumOf(this.#owed), this.#bytesPerSecond, this.#options);
  }

  #measure(): void {
    const atMs = this.#clock.monotonicMs();
    const bytes = sumOf(this.#moved);
    this.#measured ??= { atMs, bytes };
    const sinceMs = atMs - this.#measured.atMs;
    if (sinceMs < measureMs) return;
    // The sum can decrease when a replica is removed.
    this.#bytesPerSecond = (Math.max(0, bytes - this.#measured.bytes) * 1000) / sinceMs;
    this.#measured = { atMs, bytes };
  }
}

function added(all: Set<() => number>, one: () => number): () => void {
  // The wrapper is unique, so that the same function can be registered twice.
  const entry = (): number => one();
  all.add(entry);
  return () => void all.delete(entry);
}

function sumOf(all: ReadonlySet<() => number>): number {
  let sum = 0;
  for (const each of all) sum += each();
  return sum;
}
