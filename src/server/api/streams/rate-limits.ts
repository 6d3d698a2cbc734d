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
import { Allowances, type Allowance } from './allowance.js';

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
