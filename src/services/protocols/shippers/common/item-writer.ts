/** Stores a request whose items name their own topics. */
import { Semaphore } from '../../../../lib/async/semaphore.js';
import { isLogboomError, LogboomError } from '../../../../lib/base/errors.js';
import { hasOwnMemory } from '../../../../lib/platform/free-bytes.js';
import { httpStatusOf } from '../../http/server/errors.js';
import { splitBody, type ItemFormat, type Part, type Split } from './split.js';
import type { ListenerParts } from '../../common/listener.js';
import type { JsonOptions } from '../../http/records/json-records.js';
import type { Exchange } from '../../http/server/exchange.js';
import type { SplitJob } from './split-task.js';

export type ItemFailure = Pick<LogboomError, 'reason' | 'message'>;

export interface WrittenItems {
  readonly split: Split;
  /** Each entry says why its item was not stored, and is undefined if the item is durable. */
  readonly failures: readonly (ItemFailure | undefined)[];
}

/** Up to this size, splitting costs less than the trip to a worker. */
const inPlaceBytesMax = 8 * 1024;
/** With these statuses a topic refuses its own items, and only an operator can change that. */
const statusesOfItems: readonly number[] = [400, 403, 404, 409];

export class ItemWriter {
  readonly #parts: ListenerParts;
  readonly #format: ItemFormat;
  readonly #workerPermits: Semaphore;
  /** The memory by which bodies have grown in decompression, which their reservations do not cover. */
  readonly #growth: Semaphore;

  /** @param format its name is also that of the protocol in metrics */
  constructor(parts: ListenerParts, format: ItemFormat) {
    this.#parts = parts;
    this.#format = format;
    this.#workerPermits = new Semaphore(parts.configuration.workers.threads);
    this.#growth = new Semaphore(parts.configuration.ingest.inFlightBytes);
  }

  /**
   * A failure that may pass fails the whole request, because some senders never retry single items.
   *
   * @throws LogboomError
   */
  async write(exchange: Exchange, defaultTopic: string, fields: JsonOptions): Promise<WrittenItems> {
    const { sink } = this.#parts;
    const protocol = this.#format.name;
    const body = await exchange.readBody();
    const { split, release } = await this.#split(exchange, body, defaultTopic).catch((error: unknown) => {
      sink.refused(protocol, error);
      throw error;
    });
    const failures = await this.#writeParts(exchange, split, fields).finally(release);
    const reason = 'INVALID_ARGUMENT';
    for (const [item, message] of split.refused) failures[item] = { reason, message };
    const [first] = split.refused;
    if (first !== undefined) sink.dropped(protocol, split.refused.length, new LogboomError(reason, first[1]));
    // A sender whose token or topic is not set up yet would drop refused items, but most keep a refused request.
    if (failures.every((failure) => failure?.reason === 'PERMISSION_DENIED' || failure?.reason === 'STREAM_NOT_FOUND'))
      throw failures[0] as LogboomError;
    // The sink has counted oversized items, but not those of a topic that refused its whole part.
    for (const { items } of split.parts) {
      const failure = failures[items[0] as number];
      if (isLogboomError(failure)) sink.dropped(protocol, items.length, failure);
    }
    return { split, failures };
  }

  async #split(
    { encodings, signal }: Exchange,
    body: Buffer,
    defaultTopic: string,
  ): Promise<{ split: Split; release?: () => void }> {
    const { workers, sink } = this.#parts;
    const { length } = body;
    if (length <= inPlaceBytesMax && encodings.length === 0)
      return { split: splitBody(this.#format, body, defaultTopic) };
    // The permit is kept until the parts have their memory, so that no further bodies are decompressed meanwhile.
    const releasePermit = await this.#workerPermits.acquire(1, signal);
    try {
      const own = hasOwnMemory(body) ? body : new Uint8Array(body);
      const job = { format: this.#format.name, body: own, encodings, bytesMax: sink.limits.bodyBytes, defaultTopic };
      const split = await workers.run<SplitJob, Split>({ name: 'split' }, job, [own.buffer as ArrayBuffer]);
      const grown = split.parts.reduce((sum, part) => sum + part.body.length, -length);
      return grown > 0 ? { split, release: await this.#growth.acquire(grown, signal) } : { split };
    } finally {
      releasePermit();
    }
  }

  async #writeParts(exchange: Exchange, split: Split, fields: JsonOptions): Promise<(ItemFailure | undefined)[]> {
    const { sink } = this.#parts;
    const format = this.#format;
    const failures = new Array<ItemFailure | undefined>(split.kinds.length).fill(undefined);
    const write = async ({ topic, body, ranges, items }: Part): Promise<void> => {
      try {
        const request = { protocol: format.name, topic, format, options: { fields, ranges }, body, givesBody: true };
        const { report } = await sink.write(request, exchange.context);
        for (const [place, message] of report)
          failures[items[place] as number] = { reason: 'RECORD_TOO_LARGE', message };
      } catch (error) {
        if (!isLogboomError(error) || !statusesOfItems.includes(httpStatusOf(error))) throw error;
        for (const item of items) failures[item] = error;
      }
    };
    // Throttled topics go first. Otherwise each request that one of them refuses would store the other topics' items again.
    const throttled =
      split.parts.length > 1 ? split.parts.filter(({ topic }) => this.#isThrottled(exchange, topic)) : [];
    for (const parts of [throttled, split.parts.filter((part) => !throttled.includes(part))]) {
      // All writes must end before the request gives up its memory.
      const outcomes = await Promise.allSettled(parts.map(write));
      for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
    }
    return failures;
  }

  #isThrottled({ context }: Exchange, topic: string): boolean {
    const { sink } = this.#parts;
    try {
      return sink.isThrottled(topic, sink.authorize(topic, context).name);
    } catch {
      // The write meets the same error, and reports it.
      return false;
    }
  }
}
