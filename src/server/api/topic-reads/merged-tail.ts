/**
 * The tail of a topic, merged from a tail of each shard. A shard's next message is taken when its last one was passed
 * on, so a slow reader costs one message per shard.
 *
 * While a shard has a backlog, the others wait for it, and the order is that of a read. Shards that have caught up are
 * not waited for: their new records go out as they come.
 *
 * A large message holds a share of the read budget, which the next shard in the merge order may need for its own. So a
 * large message that has waited for a while is dropped, and its shard is followed again when its records are next.
 */
import { linkAbort } from '../../../lib/async/abort.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { BatchSliceMessage } from '../../../lib/proto/hot-messages.js';
import { firstOf, ShardQueue, sliceMessageBytes } from './shard-queue.js';
import type { ShardPage, ShardPosition, ShardStart } from './shard-queue.js';
import { startOfAddedShard } from './topic-start.js';

export interface TailMessage {
  readonly batches: readonly BatchSliceMessage[];
  readonly positions: readonly ShardPosition[];
}

export interface MergedTailParts {
  readonly clock: Clock;
  readonly maxBytes: number;
  /** A larger message holds a share of the read budget until it is taken. */
  readonly unreservedBytesMax: number;
  readonly keepaliveMs: number;
  /** Lasts until it fails or the signal aborts, and waits for `take` before it gives the next page. */
  readonly tailShard: (
    shard: number,
    start: ShardStart,
    take: (page: ShardPage) => Promise<void>,
    signal: AbortSignal,
  ) => Promise<void>;
  readonly shardCount: () => Promise<number>;
  readonly send: (message: TailMessage) => Promise<void>;
}

/** How often a tail checks whether its topic has grown. */
export const growthCheckMs = 1000;
const largeMessageWaitsMs = 100;

interface Followed {
  readonly controller: AbortController;
  hasAnswered: boolean;
  /** Lets the shard's tail go on. */
  resume: (() => void) | undefined;
}

export class MergedTail {
  readonly #parts: MergedTailParts;
  readonly #queues: ShardQueue[] = [];
  readonly #followed: Followed[] = [];
  /** Aborts with the first failure. */
  readonly #ended = new AbortController();
  #wake: () => void = () => {};

  constructor(parts: MergedTailParts) {
    this.#parts = parts;
  }

  /** Rejects with the signal's reason, or with the first failure of a shard. */
  async run(starts: readonly ShardStart[], signal: AbortSignal): Promise<never> {
    const unlink = linkAbort(this.#ended, signal);
    this.#ended.signal.addEventListener('abort', () => this.#wake(), { once: true });
    try {
      for (const start of starts) this.#add(start);
      return await this.#merge();
    } finally {
      unlink();
      this.#ended.abort();
      for (const { controller, resume } of this.#followed) {
        controller.abort(this.#ended.signal.reason);
        resume?.();
      }
    }
  }

  async #merge(): Promise<never> {
    const { clock, keepaliveMs, unreservedBytesMax, send, shardCount } = this.#parts;
    let sentMs = Number.NEGATIVE_INFINITY;
    let checkedMs = clock.monotonicMs();
    let stalledMs: number | undefined;
    for (;;) {
      this.#ended.signal.throwIfAborted();
      if (clock.monotonicMs() - checkedMs >= growthCheckMs) {
        for (const count = await shardCount(); this.#queues.length < count;) this.#add(startOfAddedShard);
        checkedMs = clock.monotonicMs();
      }
      // A token needs the position of every shard.
      const hasBegun = this.#followed.every(({ hasAnswered }) => hasAnswered);
      const batches = hasBegun ? this.#take() : [];
      if (batches.length > 0 || (hasBegun && clock.monotonicMs() - sentMs >= keepaliveMs)) {
        await send({ batches, positions: this.#queues.map((queue) => queue.position) });
        sentMs = clock.monotonicMs();
        if (batches.length > 0) stalledMs = undefined;
        this.#resumeEmptied();
        continue;
      }
      const large = this.#queues.filter(
        ({ head }) => head !== undefined && sliceMessageBytes(head) > unreservedBytesMax,
      );
      stalledMs = large.length === 0 ? undefined : (stalledMs ?? clock.monotonicMs());
      const suspendAtMs = (stalledMs ?? Infinity) + largeMessageWaitsMs;
      if (clock.monotonicMs() >= suspendAtMs) for (const queue of large) this.#suspend(queue);
      const next = hasBegun ? firstOf(this.#queues, 'forward') : undefined;
      if (next && this.#followed[next.shard]?.controller.signal.aborted) this.#follow(next, true);
      await this.#news(Math.min(checkedMs + growthCheckMs, suspendAtMs, hasBegun ? sentMs + keepaliveMs : Infinity));
    }
  }

  #suspend(queue: ShardQueue): void {
    queue.drop();
    this.#followed[queue.shard]?.controller.abort();
    this.#followed[queue.shard]?.resume?.();
  }

  /** Takes slices in merge order, until the next one belongs to a shard whose message has not arrived yet. */
  #take(): BatchSliceMessage[] {
    const batches: BatchSliceMessage[] = [];
    let bytesLeft = this.#parts.maxBytes;
    for (;;) {
      const queue = firstOf(this.#queues, 'forward');
      if (queue?.head === undefined || (batches.length > 0 && sliceMessageBytes(queue.head) > bytesLeft))
        return batches;
      bytesLeft -= sliceMessageBytes(queue.head);
      batches.push(queue.take(Number.POSITIVE_INFINITY));
    }
  }

  #resumeEmptied(): void {
    for (const [shard, followed] of this.#followed.entries()) {
      if (this.#queues[shard]?.head !== undefined) continue;
      followed.resume?.();
      followed.resume = undefined;
    }
  }

  #add(start: ShardStart): void {
    const queue = new ShardQueue(this.#queues.length, 'forward', start);
    this.#queues.push(queue);
    this.#follow(queue, false);
  }

  #follow(queue: ShardQueue, hasAnswered: boolean): void {
    const followed: Followed = { controller: new AbortController(), hasAnswered, resume: undefined };
    const { signal } = followed.controller;
    this.#followed[queue.shard] = followed;
    const take = async (page: ShardPage): Promise<void> => {
      // A forwarded tail may have read ahead.
      signal.throwIfAborted();
      queue.fill(page);
      followed.hasAnswered = true;
      this.#wake();
      if (page.batches.length > 0) await new Promise<void>((resolve) => (followed.resume = resolve));
    };
    this.#parts.tailShard(queue.shard, queue.start, take, signal).catch((error: unknown) => {
      if (!signal.aborted) this.#ended.abort(error);
    });
  }

  #news(deadlineMs: number): Promise<void> {
    const { clock } = this.#parts;
    if (this.#ended.signal.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = clock.setTimer(Math.max(0, deadlineMs - clock.monotonicMs()), () => resolve());
      this.#wake = () => {
        timer.cancel();
        resolve();
      };
    });
  }
}
