/**
 * Keeps a shard that is slow to read, as when its records are in an unavailable repository, from delaying the other
 * shards of a fetch. Its read continues in the background, and a later fetch of the connection gets the page or the
 * error.
 */
import { isLogboomError } from '../../../../lib/base/errors.js';
import { sleep, type Clock } from '../../../../lib/base/ports/clock.js';
import type { KafkaCall } from '../wire/handler.js';
import type { BatchPage } from './watches.js';

/** Records that are ready wait for another shard until its read has taken this long. */
const graceMs = 1000;
/** A fetch that has nothing else waits this long for a slow shard, so that the client does not spin. */
const idleWaitMs = 250;
const inProgressMax = 64;

interface SlowShard {
  /** The background read, whose promise never rejects. */
  inProgress?: Promise<void> | undefined;
  failure?: { readonly error: unknown } | undefined;
}

/** These failures take long, and the shard's next read probably will too. */
const isSlowFailure = (error: unknown): boolean =>
  isLogboomError(error, 'REPOSITORY_UNAVAILABLE') || isLogboomError(error, 'DEADLINE_EXCEEDED');

/** The slow shards, indexed by the connection's signal and then by stream. */
export type SlowShards = WeakMap<AbortSignal, Map<string, SlowShard>>;

/** The reads of one fetch. */
export class SlowReads {
  readonly #clock: Clock;
  readonly #shards: Map<string, SlowShard>;
  readonly #awaited: Promise<void>[] = [];
  readonly #someRecords: Promise<undefined>;
  #onRecords = (): void => {};
  #hasRecords = false;

  constructor(clock: Clock, all: SlowShards, { context }: KafkaCall) {
    this.#clock = clock;
    this.#shards = all.get(context.signal) ?? new Map<string, SlowShard>();
    all.set(context.signal, this.#shards);
    this.#someRecords = new Promise((resolve) => (this.#onRecords = () => resolve(undefined)));
  }

  isSlow(stream: string): boolean {
    return this.#shards.has(stream);
  }

  /**
   * Returns undefined if the read is slow and other shards have records.
   *
   * @param keep receives the page of such a read when it arrives
   */
  async read(
    stream: string,
    reading: Promise<BatchPage>,
    keep: (page: BatchPage) => void,
  ): Promise<BatchPage | undefined> {
    let overtake = (_: Promise<undefined>): void => {};
    const overtaken = new Promise<undefined>((resolve) => (overtake = resolve));
    const timer = this.#clock.setTimer(graceMs, () => overtake(this.#someRecords));
    try {
      const page = await Promise.race([reading, overtaken]);
      if (page === undefined) this.#continueInBackground(stream, reading, keep);
      return page;
    } catch (error) {
      if (isSlowFailure(error)) this.#shards.set(stream, {});
      throw error;
    } finally {
      timer.cancel();
    }
  }

  /**
   * Starts a background read of a slow shard, unless one is in progress.
   *
   * @throws the error of the shard's last background read, once
   */
  readInBackground(stream: string, read: () => Promise<BatchPage>, keep: (page: BatchPage) => void): void {
    const { inProgress, failure } = this.#shards.get(stream) ?? {};
    if (failure !== undefined) {
      this.#shards.set(stream, {});
      throw failure.error;
    }
    if (inProgress !== undefined) this.#awaited.push(inProgress);
    else if (this.#awaited.length < inProgressMax) this.#continueInBackground(stream, read(), keep);
  }

  /** Notes that some shard has records for the response. */
  noteRecords(): void {
    this.#hasRecords = true;
    this.#onRecords();
  }

  async finish(): Promise<void> {
    if (!this.#hasRecords && this.#awaited.length > 0)
      await Promise.race([sleep(this.#clock, idleWaitMs), ...this.#awaited]);
  }

  #continueInBackground(stream: string, reading: Promise<BatchPage>, keep: (page: BatchPage) => void): void {
    const inProgress = reading.then(keep).then(
      () => void this.#shards.delete(stream),
      (error: unknown) => {
        // Any other error may concern an offset that the client has moved from. If it still applies, the next fetch
        // meets it again.
        if (isSlowFailure(error)) this.#shards.set(stream, { failure: { error } });
        else this.#shards.delete(stream);
      },
    );
    this.#shards.set(stream, { inProgress });
    this.#awaited.push(inProgress);
  }
}
