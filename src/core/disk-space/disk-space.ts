/** Applies the rule to a node's disk. All writers share one instance, so that no free byte is promised twice. */
import { LogboomError } from '../../lib/base/errors.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import { evictedAt, noFloors, resumeMarkBytes, type DisposableUse, type Floors, type SpaceUse } from './rule.js';

/** A refused writer retries within this time, or no longer needs the space. */
const waitingMs = 120_000;

export type OnWritten = (bytes: number) => void;
export type Reservations = Pick<DiskSpace, 'reserve'>;
export const noReservations: Reservations = { reserve: (_use, _bytes, write) => write(() => {}) };

interface DisposableFiles {
  readonly evict: (bytes: number) => void;
  readonly heldBytes: () => number;
}

export class DiskSpace {
  readonly floors: Floors;
  /** This field and the next two are the result of the last `check`. */
  freeBytes: number | undefined;
  /** Whether appends are refused. */
  isFull = false;
  /** Whether even sealing has no space, and free space has stopped falling. */
  isExhausted = false;
  readonly #environment: Pick<Environment, 'disk' | 'clock'>;
  readonly #directory: string;
  readonly #disposables = new Map<DisposableUse, DisposableFiles>();
  /** The last refused write of each use. Disposable files make room for these. */
  readonly #waiting = new Map<SpaceUse, { readonly bytes: number; readonly untilMs: number }>();
  /** These totals only grow. Their difference is reserved and not written yet. */
  #reservedBytes = 0;
  #releasedBytes = 0;

  constructor(environment: Pick<Environment, 'disk' | 'clock'>, directory: string, floors: Partial<Floors> = {}) {
    this.#environment = environment;
    this.#directory = directory;
    this.floors = { ...noFloors, ...floors };
  }

  /**
   * Keeps `bytes` from other writers while `write` runs. A long write reports each step to `wrote`, or its bytes count
   * as both used and reserved.
   *
   * @throws LogboomError DISK_FULL if the write would go below the floor of its use; DiskError
   */
  async reserve<Result>(use: SpaceUse, bytes: number, write: (wrote: OnWritten) => Promise<Result>): Promise<Result> {
    await this.#measure((unreservedBytes) => {
      const isDisposable = use in evictedAt;
      const floorBytes = this.floors[use] + (isDisposable ? this.#waitingBytes : 0);
      if (unreservedBytes < bytes + floorBytes) {
        // A write that would not fit anyway must not cost the node its index and its cache.
        if (!isDisposable && unreservedBytes + this.#disposableBytes >= bytes + floorBytes)
          this.#waiting.set(use, { bytes, untilMs: this.#environment.clock.monotonicMs() + waitingMs });
        throw this.#refusal(bytes, floorBytes, Math.max(0, unreservedBytes));
      }
      // A smaller write of the same use is not the one that waits.
      if (bytes >= (this.#waiting.get(use)?.bytes ?? 0)) this.#waiting.delete(use);
      this.#reservedBytes += bytes;
    });
    let leftBytes = bytes;
    const release = (doneBytes: number): void => {
      this.#releasedBytes += Math.min(doneBytes, leftBytes);
      leftBytes = Math.max(0, leftBytes - doneBytes);
    };
    try {
      return await write(release);
    } finally {
      release(leftBytes);
    }
  }

  /** Fails as `reserve` would, before work that is wasted without the space. */
  require(use: SpaceUse, bytes: number): Promise<void> {
    return this.reserve(use, bytes, () => Promise.resolve());
  }

  /** While the disk is short, work that frees space hurries, and optional work waits. @throws DiskError */
  isShort(): Promise<boolean> {
    return this.#measure((unreservedBytes) => unreservedBytes < this.floors.index);
  }

  /** Whether the last check found less than the floor of this use. */
  isBelow(use: SpaceUse): boolean {
    return (this.freeBytes ?? Infinity) < this.floors[use];
  }

  /** Whether the last check found the disk short, or found less space for appends than the WAL takes. */
  isRunningOut(walBytes: number): boolean {
    return (this.freeBytes ?? Infinity) < Math.max(this.floors.index, this.floors.appends + walBytes);
  }

  /** After each check that finds too little space, `evict` is called with the bytes that the use should delete. */
  onShortage(use: DisposableUse, evict: (bytes: number) => void, heldBytes: () => number): void {
    this.#disposables.set(use, { evict, heldBytes });
  }

  /** The node calls this at an interval. Returns the free bytes. @throws DiskError */
  check(): Promise<number> {
    const { floors } = this;
    return this.#measure((unreservedBytes, freeBytes) => {
      this.isFull = freeBytes < (this.isFull ? resumeMarkBytes(floors.appends) : floors.appends);
      this.isExhausted = freeBytes < floors.sealing && freeBytes >= (this.freeBytes ?? Infinity);
      this.freeBytes = freeBytes;
      for (const [use, { evict }] of this.#disposables) {
        const missingBytes = floors[evictedAt[use]] + this.#waitingBytes - unreservedBytes;
        if (missingBytes > 0) evict(missingBytes);
      }
      return freeBytes;
    });
  }

  /** `decide` runs synchronously, so no other reservation comes between the measurement and the decision. */
  async #measure<Result>(decide: (unreservedBytes: number, freeBytes: number) => Result): Promise<Result> {
    // The measurement may miss a write that ends meanwhile, so that write still counts as reserved.
    const releasedBytes = this.#releasedBytes;
    const freeBytes = await this.#environment.disk.freeBytes(this.#directory);
    return decide(freeBytes - (this.#reservedBytes - releasedBytes), freeBytes);
  }

  get #disposableBytes(): number {
    return [...this.#disposables.values()].reduce((sum, { heldBytes }) => sum + heldBytes(), 0);
  }

  get #waitingBytes(): number {
    const nowMs = this.#environment.clock.monotonicMs();
    return [...this.#waiting.values()].reduce((sum, { bytes, untilMs }) => sum + (nowMs < untilMs ? bytes : 0), 0);
  }

  #refusal(bytes: number, floorBytes: number, freeBytes: number): LogboomError {
    const kept = floorBytes === 0 ? '' : ` and must leave ${floorBytes} to more urgent ones (disk.lowWaterMarkBytes)`;
    return new LogboomError(
      'DISK_FULL',
      `a write takes ${bytes} bytes${kept}, but only ${freeBytes} are free; enlarge the disk, or free space on it`,
      { facts: { directory: this.#directory, needed_bytes: bytes, free_bytes: freeBytes, reserve_bytes: floorBytes } },
    );
  }
}
