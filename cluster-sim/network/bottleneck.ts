/**
 * The narrow point of one direction of a link: a rate, and a buffer that all its messages share, first in, first out. What a
 * connection sends while the buffer is full waits in that connection, as in a socket, and the connections take turns.
 */
import type { Timer } from '../../src/lib/base/ports/clock.js';
import type { World } from '../engine/world.js';

/** A connection's turn takes this much of the link's time. Real packets would only take more events. */
const turnMs = 10;

export interface Sender {
  /** The bytes that have left ahead of the last ones of their message, which arrives only with those. */
  partialBytes: number;
}

interface Waiting {
  bytes: number;
  /** This is given the message's last bytes, and is to put them into the buffer. */
  readonly onLast: (bytes: number) => void;
}

export class Bottleneck {
  readonly #world: World;
  /** By connection, in the order of their turns. */
  readonly #waiting = new Map<Sender, Waiting[]>();
  #bytesPerMs = 0;
  #bufferMs = 0;
  #busyUntilMs = 0;
  #timer: Timer | undefined;

  constructor(world: World) {
    this.#world = world;
  }

  get isLimited(): boolean {
    return this.#bytesPerMs > 0;
  }

  /** The time until the buffer is empty. */
  get queuedMs(): number {
    return Math.max(0, this.#busyUntilMs - this.#world.nowMs);
  }

  /** A rate of 0 sets no limit. What is in the buffer leaves at the old rate. */
  limit(bytesPerMs: number, bufferMs: number): void {
    this.#bytesPerMs = bytesPerMs;
    this.#bufferMs = bufferMs;
    if (bytesPerMs === 0) this.#busyUntilMs = 0;
    if (this.#timer === undefined) return;
    this.#timer.cancel();
    this.#timer = this.#world.after(0, () => this.#takeTurns());
  }

  /** Puts bytes into the buffer, however full it is. Returns the time until they have left it. */
  put(bytes: number): number {
    if (!this.isLimited) return 0;
    this.#busyUntilMs = Math.max(this.#busyUntilMs, this.#world.nowMs) + bytes / this.#bytesPerMs;
    return this.queuedMs;
  }

  /** Returns whether the message has to wait in its connection. */
  offer(connection: Sender, bytes: number, onLast: Waiting['onLast']): boolean {
    if (!this.isLimited && this.#timer === undefined) {
      onLast(bytes);
      return false;
    }
    const waiting = this.#waiting.get(connection) ?? [];
    waiting.push({ bytes, onLast });
    this.#waiting.set(connection, waiting);
    if (this.#timer === undefined) this.#takeTurns();
    return this.#waiting.has(connection);
  }

  /** Drops what waits in a connection that has ended. */
  forget(connection: Sender): void {
    this.#waiting.delete(connection);
  }

  #takeTurns(): void {
    this.#timer = undefined;
    // A connection that has more is entered again at the end, so the loop comes back to it.
    for (const [connection, waiting] of this.#waiting) {
      if (this.queuedMs > this.#bufferMs) {
        this.#timer ??= this.#world.after(this.queuedMs - this.#bufferMs + turnMs / 2, () => this.#takeTurns());
        return;
      }
      this.#waiting.delete(connection);
      this.#takeTurn(connection, waiting);
      if (waiting.length > 0) this.#waiting.set(connection, waiting);
    }
  }

  #takeTurn(connection: Sender, waiting: Waiting[]): void {
    let roomBytes = this.isLimited ? turnMs * this.#bytesPerMs : Infinity;
    for (let next = waiting[0]; next !== undefined && roomBytes > 0; next = waiting[0]) {
      if (next.bytes > roomBytes) {
        next.bytes -= roomBytes;
        connection.partialBytes += roomBytes;
        this.put(roomBytes);
        return;
      }
      roomBytes -= next.bytes;
      waiting.shift();
      next.onLast(next.bytes);
    }
  }
}
