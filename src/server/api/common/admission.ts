/** Bounds the memory of appends in flight. */
import { LogboomError } from '../../../lib/base/errors.js';
import { assert } from '../../../lib/base/assert.js';
import type { DiskSpace } from '../../../core/disk-space/disk-space.js';

export interface AppendAdmissionOptions {
  readonly inFlightBytesMax: number;
  readonly inFlightItemsMax: number;
  readonly space?: Pick<DiskSpace, 'isFull' | 'freeBytes' | 'floors'>;
}

/** A bulk load fills the window for as long as a link is full, so a part of it is kept for small appends. */
const reservedShare = 1 / 32;
const smallAppendBytes = 64 << 10;
/** The retry delay that a refusal suggests. It is about the time that a full window takes to drain. */
const retryAfterMs = 20;

/**
 * Counts the node's admitted appends that have no response yet. A full window refuses at once: a queue in front of it
 * would only hold more memory and make every response late.
 */
export class AppendAdmission {
  readonly #bytesMax: number;
  readonly #itemsMax: number;
  readonly #space: AppendAdmissionOptions['space'];
  #bytes = 0;
  #items = 0;
  #closed = false;
  #idle: (() => void)[] = [];

  constructor(options: AppendAdmissionOptions) {
    this.#bytesMax = options.inFlightBytesMax;
    this.#itemsMax = options.inFlightItemsMax;
    this.#space = options.space;
  }

  get inFlight(): { readonly bytes: number; readonly items: number } {
    return { bytes: this.#bytes, items: this.#items };
  }

  /**
   * Admits an append. Call the returned function once the append has its response, to release its share.
   *
   * @throws LogboomError SHUTTING_DOWN, DISK_FULL, QUEUE_FULL
   */
  admit(bytes: number): () => void {
    if (!this.#closed) this.requireDiskSpace();
    return this.admitForwarded(bytes);
  }

  /** An append that goes on to another node needs no space on this one. @throws LogboomError SHUTTING_DOWN, QUEUE_FULL */
  admitForwarded(bytes: number): () => void {
    if (this.#closed) throw shuttingDown();
    if (this.#items >= this.#itemsMax) throw this.#full('append.inFlightItems', this.#items, this.#itemsMax);
    const reserved = bytes > smallAppendBytes && this.#items > 0 ? this.#bytesMax * reservedShare : 0;
    if (this.#bytes + bytes + reserved > this.#bytesMax)
      throw this.#full('append.inFlightBytes', this.#bytes, this.#bytesMax);
    this.#bytes += bytes;
    this.#items++;
    let released = false;
    return () => {
      assert(!released, () => 'an append was released twice');
      released = true;
      this.#bytes -= bytes;
      this.#items--;
      if (this.#items === 0) for (const resolve of this.#idle.splice(0)) resolve();
    };
  }

  /** Guards writes that are not appends. @throws LogboomError DISK_FULL */
  requireDiskSpace(): void {
    if (this.#space?.isFull) throw diskFull(this.#space.freeBytes ?? 0, this.#space.floors.appends);
  }

  /** Refuses every further append; resolves when those in flight have finished. */
  close(): Promise<void> {
    this.#closed = true;
    if (this.#items === 0) return Promise.resolve();
    return new Promise((resolve) => this.#idle.push(resolve));
  }

  #full(setting: string, used: number, limit: number): LogboomError {
    return new LogboomError(
      'QUEUE_FULL',
      `the node has reached its limit of appends in flight (${setting}: ${used} of ${limit}); retry after the suggested delay`,
      { facts: { limit: setting, used, max: limit }, retryAfterMs },
    );
  }
}

export function shuttingDown(): LogboomError {
  return new LogboomError('SHUTTING_DOWN', 'the node is stopping; retry on another node, or after it has restarted', {
    retryAfterMs: 500,
  });
}

function diskFull(freeBytes: number, lowWaterMarkBytes: number): LogboomError {
  return new LogboomError(
    'DISK_FULL',
    `free disk space fell below disk.lowWaterMarkBytes (${lowWaterMarkBytes}) and is now ${freeBytes} bytes: appends are ` +
      'refused until it is a quarter above that mark; reads still work. Enlarge the disk, or see `logboom status` for other ways to make room',
    { facts: { free_bytes: freeBytes, low_water_mark_bytes: lowWaterMarkBytes }, retryAfterMs: 5000 },
  );
}
