/**
 * Slows one connection down. As with Kafka's quotas, a batch beyond a rate limit is stored, and its response has a
 * throttle time. A batch that comes before that time is over waits.
 *
 * Responses go in order, so all later requests wait with it. librdkafka ignores throttle times, and would time those
 * requests out and send them twice. So the wait is short, and then the batch is refused with a code that clients retry.
 * A client that would lose a refused batch is not read instead.
 */
import { withAnySignal } from '../../../../lib/async/abort.js';
import { LogboomError } from '../../../../lib/base/errors.js';
import { sleep } from '../../../../lib/base/ports/clock.js';
import { Backlog, backlogQuietMs, partitionKeyOf, type PartitionBatch } from './backlog.js';
import type { KafkaCall, KafkaParts } from '../wire/handler.js';

/** From this version of Produce on, clients may wait for the throttle time themselves (KIP-219). */
const waitingVersion = 6;
/** The longest that requests wait in the socket behind held batches. Clients abandon a request after 10 to 60 s. */
const holdMsMax = 5000;
/** This shorter limit applies if those requests may be for another topic. */
const sharedHoldMsMax = 250;
/** A connection counts as a sender to a topic for this long after its last batch. */
const sharedMs = 60_000;
const responseDelayMsMax = 10_000;
const checkEveryMs = 50;
const topicsMax = 4096;

export interface ThrottledRequest {
  readonly acks: number;
  readonly timeoutMs: number;
  readonly batches: readonly PartitionBatch[];
}

interface TopicState {
  lastBatchMs: number;
  isLimited: boolean;
  debt?: Debt | undefined;
}

/** The time at which each partition of a topic takes the connection's next batch. Other senders cannot postpone it. */
type Debt = Map<string, number>;

/**
 * With acks=0 a client never learns of a refusal. Libraries from before Kafka 2.4, which do not name themselves, retry
 * only a few times by default, or not at all.
 */
const mayBeRefused = ({ acks }: ThrottledRequest, { version, software }: KafkaCall): boolean =>
  acks !== 0 && version >= waitingVersion && software !== '';

export class Throttling {
  readonly #parts: KafkaParts;
  readonly #topics = new Map<string, TopicState>();
  /** How long batches have been held since no request waited behind them. */
  #heldMs = 0;
  #backlog: Backlog | undefined;
  /** Whether the client has ever sent a request before it had the last response. */
  #pipelines = false;
  #isFirst = true;

  constructor(parts: KafkaParts) {
    this.#parts = parts;
  }

  /**
   * Whether the request's topics are known to have no rate limit. Otherwise the next request must wait for this one,
   * because all pipelined requests would be stored before a throttle took effect.
   */
  isUnlimited({ batches }: ThrottledRequest): boolean {
    return batches.every(({ topic }) => this.#topics.get(topic)?.isLimited === false);
  }

  /** Holds the request while its partitions are in debt, and returns the batches that must be refused. */
  async admit(request: ThrottledRequest, call: KafkaCall): Promise<ReadonlySet<PartitionBatch>> {
    if (!mayBeRefused(request, call)) return new Set();
    const { batches } = request;
    if (this.#backlog?.hasEnded(this.#nowMs())) this.#backlog = undefined;
    const refused = new Set(batches.filter((batch) => this.#backlog?.overtakes(batch, this.#nowMs())));
    if (refused.size === 0 && this.#backlog?.isRead !== false && this.#waitMsOf(batches) > 0) {
      this.#backlog = undefined;
      await this.#hold(request, call);
    }
    for (const batch of batches) if (this.#waitMsOf([batch]) > 0) refused.add(batch);
    this.#pipelines ||= call.hasNext();
    for (const batch of refused) {
      this.#heldMs = 0;
      if (this.#pipelines) (this.#backlog ??= new Backlog(this.#nowMs())).noteRefusal(batch, this.#nowMs());
    }
    return refused;
  }

  /**
   * Notes the outcome of a request, and returns the throttle time of its response.
   *
   * @param throttles the throttle time that the leader gave for each batch, which is undefined if no limit applies to it
   */
  settle(
    request: ThrottledRequest,
    call: KafkaCall,
    throttles: ReadonlyMap<PartitionBatch, number | undefined>,
  ): number {
    const isFirst = this.#isFirst;
    this.#isFirst = false;
    this.#pipelines ||= call.hasNext();
    if (!call.hasNext()) this.#heldMs = 0;
    if (this.#topics.size >= topicsMax) this.#topics.clear();
    let throttleMs = this.#waitMsOf(request.batches);
    const isEarly = throttleMs > 0;
    for (const batch of request.batches) {
      const state = this.#topics.get(batch.topic) ?? { lastBatchMs: 0, isLimited: false };
      this.#topics.set(batch.topic, state);
      state.lastBatchMs = this.#nowMs();
      const ms = throttles.get(batch);
      if (throttles.has(batch)) state.isLimited = ms !== undefined;
      if (!ms) continue;
      throttleMs = Math.max(throttleMs, ms);
      state.debt ??= this.#newDebt(batch.topic, state, call);
      state.debt.set(partitionKeyOf(batch), this.#nowMs() + ms);
    }
    if (throttleMs > 0) this.#delay(request, call, { isFirst, isEarly });
    // A client that waits for this time finds the backlog ended.
    const isInBacklog = request.batches.some((batch) => this.#backlog?.awaits(batch));
    return Math.ceil(Math.max(throttleMs, isInBacklog ? backlogQuietMs : 0));
  }

  async #hold({ batches, timeoutMs }: ThrottledRequest, call: KafkaCall): Promise<void> {
    const { sink } = this.#parts;
    const sinceMs = this.#nowMs() - this.#heldMs;
    const owing = new Set(batches.filter((batch) => this.#waitMsOf([batch]) > 0).map(({ topic }) => topic));
    const hasOthers = batches.some(({ topic }) => !owing.has(topic));
    const isShared = [...this.#topics].some(
      ([topic, { lastBatchMs }]) => !owing.has(topic) && sinceMs - lastBatchMs < sharedMs,
    );
    await this.#pause(batches, call, () => {
      // The request has a share of the memory that all senders use.
      if (sink.isMemoryAwaited) return 0;
      return sinceMs + Math.min(timeoutMs / 2, hasOthers || (isShared && call.hasNext()) ? sharedHoldMsMax : holdMsMax);
    });
    this.#heldMs = this.#nowMs() - sinceMs;
  }

  /** `isEarly` says that the request came before an earlier throttle time of its partitions was over. */
  #delay(
    request: ThrottledRequest,
    call: KafkaCall,
    { isFirst, isEarly }: { isFirst: boolean; isEarly: boolean },
  ): void {
    const { acks, batches, timeoutMs } = request;
    const untilMs = this.#nowMs() + Math.min(timeoutMs / 2, responseDelayMsMax);
    // A first response is delayed, because a producer that connects for each request would otherwise never wait.
    if (acks === 0) {
      // Not reading stalls the connection's other topics too, so it begins only when the client sends on to this one.
      if (isEarly) call.throttle(this.#pause(batches, call), undefined);
    } else if (!mayBeRefused(request, call)) {
      const delay = isFirst || call.version < waitingVersion ? this.#pause(batches, call, () => untilMs) : undefined;
      call.throttle(this.#pause(batches, call), delay);
    } else if (isFirst) {
      const delay = this.#pause(batches, call, () => (call.hasNext() ? 0 : untilMs));
      call.throttle(undefined, delay);
    }
  }

  /** Resolves when the batches' partitions owe nothing, or at the time that `untilMs` returns, which may change. */
  async #pause(
    batches: readonly PartitionBatch[],
    { context }: KafkaCall,
    untilMs = (): number => Infinity,
  ): Promise<void> {
    for (;;) {
      const leftMs = Math.min(this.#waitMsOf(batches), untilMs() - this.#nowMs());
      if (leftMs <= 0 || context.signal.aborted || this.#parts.draining.aborted) return;
      await sleep(this.#parts.environment.clock, Math.min(Math.ceil(leftMs), checkEveryMs), context.signal);
    }
  }

  #newDebt(topic: string, state: TopicState, { context }: KafkaCall): Debt {
    const { sink, draining } = this.#parts;
    const forget = (): void => void (state.debt = undefined);
    // The sink's wait also ends when the limit changes.
    withAnySignal([context.signal, draining], async (signal) =>
      sink.waitForRateLimit(topic, { ...context, signal }),
    ).then(forget, forget);
    return new Map();
  }

  #waitMsOf(batches: readonly PartitionBatch[]): number {
    let waitMs = 0;
    for (const batch of batches) {
      const untilMs = this.#topics.get(batch.topic)?.debt?.get(partitionKeyOf(batch));
      if (untilMs !== undefined) waitMs = Math.max(waitMs, untilMs - this.#nowMs());
    }
    return waitMs;
  }

  #nowMs(): number {
    return this.#parts.environment.clock.monotonicMs();
  }
}

export function rateLimited(topic: string): LogboomError {
  const message = `The rate limit of topic ${topic} or of the token is reached. The batch is not stored; send it again after the throttle time.`;
  return new LogboomError('QUEUE_FULL', message, { facts: { limit: 'rate_limit', topic } });
}
