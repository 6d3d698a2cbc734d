/** Stores a request whose items name their own topics. */
import { Semaphore } from '../../../../lib/async/semaphore.js';
import { isLogboomError, LogboomError } from '../../../../lib/base/errors.js';
import { hasOwnMemory } from '../../../../lib/platform/free-bytes.js';
import { asRetryable, HttpError } from '../../http/server/errors.js';
import { isOfItems, TopicAdmission } from './admission.js';
import { topicOfIndex } from './index-names.js';
import { splitBody, type ItemFormat, type Part, type Split } from './split.js';
import type { TimeSetting } from '../../../ingest/record-times.js';
import type { IngestRequest, IngestResult } from '../../../ingest/sink.js';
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

export interface ItemDefaults {
  /** The items that name no index get this one. */
  readonly index: string | undefined;
  readonly fields: JsonOptions;
  readonly time?: TimeSetting | undefined;
}

/** Up to this size, splitting costs less than the trip to a worker. */
const inPlaceBytesMax = 8 * 1024;

export class ItemWriter {
  readonly #parts: ListenerParts;
  readonly #format: ItemFormat;
  readonly #admission: TopicAdmission;
  readonly #workerPermits: Semaphore;
  /** The memory by which bodies have grown in decompression, which their reservations do not cover. */
  readonly #growth: Semaphore;

  /** @param format its name is also that of the protocol in metrics */
  constructor(parts: ListenerParts, format: ItemFormat) {
    this.#parts = parts;
    this.#format = format;
    this.#admission = new TopicAdmission(parts, format.name);
    this.#workerPermits = new Semaphore(parts.configuration.workers.threads);
    this.#growth = new Semaphore(parts.configuration.ingest.inFlightBytes);
  }

  /**
   * A failure that may pass fails the whole request, because some senders never retry single items.
   *
   * @throws LogboomError
   */
  async write(exchange: Exchange, defaults: ItemDefaults): Promise<WrittenItems> {
    const { sink } = this.#parts;
    const protocol = this.#format.name;
    const body = await exchange.readBody();
    const { split, release } = await this.#split(exchange, body, defaults.index).catch((error: unknown) => {
      sink.refused(protocol, error);
      throw error;
    });
    const failures = await this.#writeParts(exchange, split, defaults).finally(release);
    const reason = 'INVALID_ARGUMENT';
    for (const [item, message] of split.refused) failures[item] = { reason, message };
    const [first] = split.refused;
    if (first !== undefined) sink.dropped(protocol, split.refused.length, new LogboomError(reason, first[1]));
    // The sink has counted oversized items, but not those of a topic that refused its whole part.
    for (const { items } of split.parts) {
      const failure = failures[items[0] as number];
      if (isLogboomError(failure)) sink.dropped(protocol, items.length, failure);
    }
    return { split, failures };
  }

  /** Stores a body that has one index, and is not made of items. @throws LogboomError */
  async writeWhole<Options>(
    exchange: Exchange,
    index: string | undefined,
    { format, options, time }: Pick<IngestRequest<Options>, 'format' | 'options' | 'time'>,
  ): Promise<IngestResult> {
    const { context, encodings } = exchange;
    const topic = topicOfIndex(index, exchange.topic);
    const refusal = (await this.#admission.admit(exchange, [topic])).get(topic);
    if (refusal !== undefined) {
      this.#parts.sink.refused(this.#format.name, refusal);
      throw new HttpError(400, refusal.reason, refusal.message, refusal.facts);
    }
    const body = await exchange.readBody();
    const request = { protocol: this.#format.name, topic, format, options, time, body, givesBody: true, encodings };
    return this.#parts.sink.write(request, context).catch((error: unknown) => {
      throw asRetryable(error);
    });
  }

  async #split(
    { encodings, signal, topic: defaultTopic }: Exchange,
    body: Buffer,
    defaultIndex: string | undefined,
  ): Promise<{ split: Split; release?: () => void }> {
    const { workers, sink } = this.#parts;
    const { length } = body;
    if (length <= inPlaceBytesMax && encodings.length === 0)
      return { split: splitBody(this.#format, body, defaultTopic, defaultIndex) };
    // The permit is kept until the parts have their memory, so that no further bodies are decompressed meanwhile.
    const releasePermit = await this.#workerPermits.acquire(1, signal);
    try {
      const own = hasOwnMemory(body) ? body : new Uint8Array(body);
      const job = {
        format: this.#format.name,
        body: own,
        encodings,
        bytesMax: sink.limits.bodyBytes,
        defaultTopic,
        defaultIndex,
      };
      const split = await workers.run<SplitJob, Split>({ name: 'split' }, job, [own.buffer as ArrayBuffer]);
      const grown = split.parts.reduce((sum, part) => sum + part.body.length, -length);
      return grown > 0 ? { split, release: await this.#growth.acquire(grown, signal) } : { split };
    } finally {
      releasePermit();
    }
  }

  async #writeParts(
    exchange: Exchange,
    split: Split,
    { fields, time }: ItemDefaults,
  ): Promise<(ItemFailure | undefined)[]> {
    const { sink } = this.#parts;
    const format = this.#format;
    const failures = new Array<ItemFailure | undefined>(split.kinds.length).fill(undefined);
    const refusals = await this.#admission.admit(
      exchange,
      split.parts.map(({ topic }) => topic),
    );
    const write = async ({ topic, body, ranges, items, indexes }: Part): Promise<void> => {
      const refusal = refusals.get(topic);
      if (refusal !== undefined) return items.forEach((item) => (failures[item] = refusal));
      try {
        const options = { fields, ranges, indexes };
        const request = { protocol: format.name, topic, format, options, time, body, givesBody: true, partOf: split };
        const { report } = await sink.write(request, exchange.context);
        for (const [place, message] of report)
          failures[items[place] as number] = { reason: 'RECORD_TOO_LARGE', message };
      } catch (error) {
        if (!isOfItems(error)) throw asRetryable(error);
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
