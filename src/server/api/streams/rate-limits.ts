/**
 * The rate limits of topics and tokens. The leader of a shard applies them to every append, so each is charged once,
 * whichever protocol and node it came through.
 */
import { LogboomError } from '../../../lib/base/errors.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { Counter } from '../../../lib/base/ports/metrics.js';
import { topicOfStream } from '../../../lib/base/shards.js';
import { formatRate } from '../../../lib/base/units.js';
import type { StreamView } from '../../../core/streams/index.js';
import type { Caller } from '../../auth/authenticator.js';
import type { Clock } from '../../../lib/base/ports/clock.js';

export type RateLimitedSender = Pick<Caller, 'name' | 'rateLimit'>;

export interface LimitedAppend {
  readonly stream: StreamView;
  readonly sender: RateLimitedSender | undefined;
  readonly producerId: string | undefined;
  /** The size of the batch before compression. */
  readonly bytes: number;
  /** The `paced` field of the AppendRequest. */
  readonly isPaced: boolean;
  /** Returns whether the producer has already stored the batch's first record. */
  readonly isRepeat: () => boolean;
}

export interface Charge {
  /** Undoes the charge for an append that stored nothing. */
  refund(): void;
  /** Returns how long the sender must wait before its next append. */
  throttleMs(): number;
}

export interface Limit {
  readonly of: 'topic' | 'token';
  readonly allowance: Allowance;
}

/** The longest wait that fits the fields that carry it, including Kafka's. */
const waitMsMax = 2 ** 31 - 1;

export class RateLimits {
  readonly #creditBytes: number;
  /** The allowances are keyed by the stream's epoch, because a topic that is created again owes nothing. */
  readonly #shards: Allowances<number>;
  readonly #tokens: Allowances<string>;
  readonly #slowed: Counter;

  /** @param creditBytes the debt beyond which every append is refused */
  constructor({ clock, metrics }: Pick<Environment, 'clock' | 'metrics'>, creditBytes: number) {
    this.#creditBytes = creditBytes;
    this.#shards = new Allowances(clock);
    this.#tokens = new Allowances(clock);
    this.#slowed = metrics.counter(
      'logboom_append_slowed_total',
      'Appends that a rate limit refused, or after which it made the sender wait, by limit (topic or token), topic and token.',
    );
  }

  /** Returns undefined, at almost no cost, if no limit applies. */
  limitsOf(
    { epoch, config, sharding }: StreamView,
    sender: RateLimitedSender | undefined,
  ): readonly Limit[] | undefined {
    const shares = config.rateShares ?? (sharding?.shardCount || 1);
    const ofTopic = this.#shards.of(epoch, (config.rateLimit ?? 0) / shares);
    const ofToken = this.#tokens.of(sender?.name ?? '', sender?.rateLimit ?? 0);
    if (ofTopic === undefined && ofToken === undefined) return undefined;
    return [
      ...(ofTopic ? [{ of: 'topic', allowance: ofTopic } as const] : []),
      ...(ofToken ? [{ of: 'token', allowance: ofToken } as const] : []),
    ];
  }

  /** @throws LogboomError QUEUE_FULL, which released clients know to retry */
  charge(limits: readonly Limit[], append: LimitedAppend): Charge {
    const { stream, sender, producerId = '', bytes, isPaced } = append;
    const who = `${stream.name} ${sender?.name ?? ''} ${producerId}`;
    const isBeyondCredit = ({ allowance }: Limit): boolean => allowance.debtBytes() > this.#creditBytes;
    const waitMsOf = (limit: Limit): number => {
      if (isBeyondCredit(limit)) return limit.allowance.debtMs();
      return isPaced ? 0 : limit.allowance.waitMsOf(who);
    };
    const longest = longestWait(limits, waitMsOf);
    // The refusal of a repeat would let a later batch of its producer be acknowledged first.
    if (longest !== undefined && !append.isRepeat()) {
      this.#count(longest.of, append);
      throw refusal(longest, append);
    }
    for (const { allowance } of limits) allowance.take(bytes, who);
    return {
      refund: () => limits.forEach(({ allowance }) => allowance.giveBack(bytes)),
      throttleMs: () => {
        const next = longestWait(limits, ({ allowance }) => allowance.waitMsOf(who));
        if (next !== undefined) this.#count(next.of, append);
        return next?.ms ?? 0;
      },
    };
  }

  #count(limit: Limit['of'], { stream, sender }: LimitedAppend): void {
    this.#slowed.add(1, { limit, topic: topicOfStream(stream.name), token: sender?.name ?? '' });
  }
}

interface Wait {
  readonly of: Limit['of'];
  readonly ms: number;
}

function longestWait(limits: readonly Limit[], waitMsOf: (limit: Limit) => number): Wait | undefined {
  let longest: Wait | undefined;
  for (const limit of limits) {
    const ms = Math.min(waitMsMax, Math.ceil(waitMsOf(limit)));
    if (ms > (longest?.ms ?? 0)) longest = { of: limit.of, ms };
  }
  return longest;
}

function refusal({ of, ms }: Wait, { stream, sender }: LimitedAppend): LogboomError {
  const [name = '', max = 0] =
    of === 'topic' ? [topicOfStream(stream.name), stream.config.rateLimit] : [sender?.name, sender?.rateLimit];
  return new LogboomError(
    'QUEUE_FULL',
    `${of} ${name} has reached its rate limit of ${formatRate(max)}; send again in ${ms} ms`,
    { facts: { limit: 'rate_limit', [of]: name, max }, retryAfterMs: ms },
  );
}

/** An idle sender accumulates at most this much time's worth of bytes. */
const burstMs = 1000;
/** A sender whose queue position is forgotten only waits once more. */
const queuePositionsMax = 10_000;
const sweepSizeMin = 1024;

/**
 * The remaining allowance of one rate limit: a token bucket that may be in debt, so that a batch of any size gets
 * through.
 */
class Allowance {
  readonly bytesPerSecond: number;
  readonly #clock: Clock;
  /** The time at which all bytes taken so far are paid for. */
  #paidAtMs = -Infinity;
  /**
   * Each sender's queue position, as the time at which the debt that it met is paid. Others may add to the debt by
   * then, and must not starve it.
   */
  readonly #queuePositions = new Map<string, number>();

  constructor(clock: Clock, bytesPerSecond: number) {
    this.#clock = clock;
    this.bytesPerSecond = bytesPerSecond;
  }

  /** Whether the bucket is full, and therefore equivalent to a new one. */
  get isFull(): boolean {
    return this.#paidAtMs + burstMs <= this.#clock.monotonicMs();
  }

  debtMs(): number {
    return Math.max(0, this.#paidAtMs - this.#clock.monotonicMs());
  }

  debtBytes(): number {
    return (this.debtMs() * this.bytesPerSecond) / 1000;
  }

  /** Returns how long the sender must wait, and gives it a queue position if it has none. */
  waitMsOf(sender: string): number {
    const debtMs = this.debtMs();
    if (this.#queuePositions.size >= (debtMs === 0 ? 1 : queuePositionsMax)) this.#queuePositions.clear();
    if (debtMs === 0) return 0;
    const readyAtMs = Math.min(this.#queuePositions.get(sender) ?? Infinity, this.#paidAtMs);
    this.#queuePositions.set(sender, readyAtMs);
    return Math.max(0, readyAtMs - this.#clock.monotonicMs());
  }

  take(bytes: number, sender: string): void {
    this.#paidAtMs = Math.max(this.#paidAtMs, this.#clock.monotonicMs() - burstMs) + this.#msOf(bytes);
    this.#queuePositions.delete(sender);
  }

  giveBack(bytes: number): void {
    this.#paidAtMs -= this.#msOf(bytes);
  }

  #msOf(bytes: number): number {
    return (1000 * bytes) / this.bytesPerSecond;
  }
}

class Allowances<Key> {
  readonly #clock: Clock;
  readonly #all = new Map<Key, Allowance>();
  #sweepSize = sweepSizeMin;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A change of the limit forgives the debt, so that it takes effect at once. @param bytesPerSecond 0 is no limit */
  of(key: Key, bytesPerSecond: number): Allowance | undefined {
    if (bytesPerSecond === 0) {
      if (this.#all.size > 0) this.#all.delete(key);
      return undefined;
    }
    const known = this.#all.get(key);
    if (known?.bytesPerSecond === bytesPerSecond) return known;
    if (this.#all.size >= this.#sweepSize) this.#sweep();
    const allowance = new Allowance(this.#clock, bytesPerSecond);
    this.#all.set(key, allowance);
    return allowance;
  }

  #sweep(): void {
    for (const [key, allowance] of this.#all) if (allowance.isFull) this.#all.delete(key);
    this.#sweepSize = Math.max(sweepSizeMin, 2 * this.#all.size);
  }
}
