/**
 * Keeps a shard that is slow to read, as when its records are in a repository that is away, from holding up the others of a fetch.
 * Its read goes on behind the answer, and a later fetch of the connection gets the page or the error.
 */
import { isLogboomError } from '../../../../lib/base/errors.js';
import { sleep, type Clock } from '../../../../lib/base/ports/clock.js';
import type { KafkaCall } from '../wire/handler.js';
import type { Page } from './watches.js';

/** Records that are ready wait for another shard until its read has taken so long. */
const graceMs = 1000;
/** A fetch that has nothing else waits so long for a slow shard, so that the client does not spin. */
const idleWaitMs = 250;
const underWayMax = 64;

interface SlowShard {
  /** It never rejects. */
  underWay?: Promise<void> | undefined;
  failure?: { readonly error: unknown } | undefined;
}

/** Such failures take long, and so will the next. */
const isSlowFailure = (error: unknown): boolean =>
  isLogboomError(error, 'REPOSITORY_UNAVAILABLE') || isLogboomError(error, 'DEADLINE_EXCEEDED');

/** By the signal of the connection, and then by stream. */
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

  /** Undefined if it takes long and others have records. @param keep gets the page then */
  async read(stream: string, reading: Promise<Page>, keep: (page: Page) => void): Promise<Page | undefined> {
    let overtake = (_: Promise<undefined>): void => {};
    const overtaken = new Promise<undefined>((resolve) => (overtake = resolve));
    const timer = this.#clock.setTimer(graceMs, () => overtake(this.#someRecords));
    try {
      const page = await Promise.race([reading, overtaken]);
      if (page === undefined) this.#goOn(stream, reading, keep);
      return page;
    } catch (error) {
      if (isSlowFailure(error)) this.#shards.set(stream, {});
      throw error;
    } finally {
      timer.cancel();
    }
  }

  /** Has a slow shard read, unless that is under way. @throws what its last read has failed with, once */
  readBehind(stream: string, read: () => Promise<Page>, keep: (page: Page) => void): void {
    const { underWay, failure } = this.#shards.get(stream) ?? {};
    if (failure !== undefined) {
      this.#shards.set(stream, {});
      throw failure.error;
    }
    if (underWay !== undefined) this.#awaited.push(underWay);
    else if (this.#awaited.length < underWayMax) this.#goOn(stream, read(), keep);
  }

  /** Some shard has records for the answer. */
  noteRecords(): void {
    this.#hasRecords = true;
    this.#onRecords();
  }

  async finish(): Promise<void> {
    if (!this.#hasRecords && this.#awaited.length > 0)
      await Promise.race([sleep(this.#clock, idleWaitMs), ...this.#awaited]);
  }

  #goOn(stream: string, reading: Promise<Page>, keep: (page: Page) => void): void {
    const underWay = reading.then(keep).then(
      () => void this.#shards.delete(stream),
      (error: unknown) => {
        // Any other error may be about an offset that the client has left. The next fetch meets it itself.
        if (isSlowFailure(error)) this.#shards.set(stream, { failure: { error } });
        else this.#shards.delete(stream);
      },
    );
    this.#shards.set(stream, { underWay });
    this.#awaited.push(underWay);
  }
}
