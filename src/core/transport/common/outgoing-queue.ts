import type { PartitionId } from '../../../lib/base/ids.js';
import { raftMessageBytes, type WireMessage } from '../../raft/index.js';
import { deliveryBytes, type PartitionMessage } from './frame.js';

export interface QueueLimits {
  readonly messagesMax: number;
  readonly bytesMax: number;
}

/** Messages for one frame, with their own encoded sizes. */
export interface MessageBatch {
  readonly deliveries: readonly PartitionMessage[];
  readonly sizes: readonly number[];
}

/**
 * Raft messages that wait for one peer, in order. A full queue drops new messages rather than old ones: Raft resends as
 * needed, and the peer needs the queued ones first.
 */
export class OutgoingQueue {
  readonly #limits: QueueLimits;
  readonly #items: { readonly delivery: PartitionMessage; readonly size: number; readonly bytes: number }[] = [];
  /** Items before this index have been taken. */
  #head = 0;
  #bytes = 0;
  #dropped = 0;
  /** Partitions that lost a message since the queue was last less than half full. */
  readonly #losers = new Set<PartitionId>();

  constructor(limits: QueueLimits) {
    this.#limits = limits;
  }

  get length(): number {
    return this.#items.length - this.#head;
  }

  /** The bytes that the queued messages will take in frames, without the frame headers. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The total number of messages dropped so far. */
  get dropped(): number {
    return this.#dropped;
  }

  /**
   * Returns `dropped-first` instead of `dropped` for the partition's first loss in an episode. An episode lasts from
   * the first drop until the queue is less than half full.
   */
  offer(partitionId: PartitionId, message: WireMessage): 'queued' | 'dropped' | 'dropped-first' {
    const size = raftMessageBytes(message);
    const bytes = deliveryBytes(partitionId, size);
    const { messagesMax, bytesMax } = this.#limits;
    const isFull = this.length >= messagesMax || this.#bytes + bytes > bytesMax;
    if (isFull && this.length > 0) return this.lose(partitionId);
    this.#items.push({ delivery: { partitionId, message }, size, bytes });
    this.#bytes += bytes;
    return 'queued';
  }

  /** Counts a message of the partition as dropped. */
  lose(partitionId: PartitionId): 'dropped' | 'dropped-first' {
    this.#dropped += 1;
    if (this.#losers.has(partitionId)) return 'dropped';
    this.#losers.add(partitionId);
    return 'dropped-first';
  }

  /** Takes messages of about `bytesTarget`, at least one while there is one. */
  take(bytesTarget: number): MessageBatch {
    const deliveries: PartitionMessage[] = [];
    const sizes: number[] = [];
    let bytes = 0;
    for (; this.#head < this.#items.length; this.#head += 1) {
      const item = this.#items[this.#head];
      if (item === undefined || (bytes > 0 && bytes + item.bytes > bytesTarget)) break;
      deliveries.push(item.delivery);
      sizes.push(item.size);
      bytes += item.bytes;
    }
    this.#bytes -= bytes;
    this.#forgetTaken();
    const { messagesMax, bytesMax } = this.#limits;
    if (this.length * 2 < messagesMax && this.#bytes * 2 < bytesMax) this.#losers.clear();
    return { deliveries, sizes };
  }

  /**
   * Drops everything, and ends the episode.
   *
   * @param others the number of messages that are dropped with these, in the peer's other queue
   */
  clear(others = 0): void {
    this.#dropped += this.length + others;
    this.#items.length = 0;
    this.#head = 0;
    this.#bytes = 0;
    this.#losers.clear();
  }

  /** Removes taken items only once they are at least half of the array, so that a take has constant amortized cost. */
  #forgetTaken(): void {
    if (this.#head * 2 < this.#items.length) return;
    this.#items.splice(0, this.#head);
    this.#head = 0;
  }
}
