/** A classic group with a manual clock, whose generations are stored when the test says so. */
import { ClassicGroup } from '../../../../../src/services/protocols/kafka/groups/classic-group.js';
import type { GenerationIdentity } from '../../../../../src/services/protocols/kafka/groups/classic-group.js';
import { classicGroupLimits, Usage } from '../../../../../src/services/protocols/kafka/groups/limits.js';
import type { GroupLimits } from '../../../../../src/services/protocols/kafka/groups/limits.js';
import type { Joined, Profile } from '../../../../../src/services/protocols/kafka/groups/member.js';
import { KafkaRefusal } from '../../../../../src/services/protocols/kafka/wire/error-codes.js';
import { ManualClock } from '../../../../support/manual-clock.js';

export const sessionTimeoutMs = 10_000;
export const rebalanceTimeoutMs = 30_000;
export const neverClosed = (): AbortSignal => new AbortController().signal;

export interface JoinOptions {
  readonly memberId?: string;
  readonly instanceId?: string | null;
  readonly protocols?: readonly string[];
  readonly metadata?: string;
  readonly topics?: readonly string[];
  readonly closed?: AbortSignal;
}

export function profile({ protocols = ['range'], metadata = '', topics = ['web'] }: JoinOptions = {}): Profile {
  return {
    protocolType: 'consumer',
    clientId: 'client',
    clientHost: '127.0.0.1',
    sessionTimeoutMs,
    rebalanceTimeoutMs,
    protocols: protocols.map((name) => ({ name, metadata: Buffer.from(metadata) })),
    topics,
  };
}

export const senderOf = ({ memberId, generation }: Joined, instanceId: string | null = null): GenerationIdentity => ({
  memberId,
  generation,
  instanceId,
});

/** `none`, or the name of the refusal. */
export function refusalOf(act: () => unknown): string {
  try {
    act();
    return 'none';
  } catch (error) {
    if (error instanceof KafkaRefusal) return error.message;
    throw error;
  }
}

/** A request whose state a test can look at. */
export class Request<Answer> {
  /** `waiting`, `none`, or the name of the refusal. */
  outcome = 'waiting';
  #answer: Answer | undefined;

  constructor(promise: Promise<Answer>) {
    promise.then(
      (answer) => ([this.outcome, this.#answer] = ['none', answer]),
      (error: Error) => (this.outcome = error.message),
    );
  }

  get answer(): Answer {
    if (this.#answer === undefined) throw new Error(`the request has no answer: ${this.outcome}`);
    return this.#answer;
  }
}

/** As on a real clock, a timer's callback can cancel a timer that is due at the same time. */
class CancellingClock extends ManualClock {
  override setTimer(delayMs: number, callback: () => void): { cancel: () => void } {
    let isCancelled = false;
    const timer = super.setTimer(delayMs, () => void (isCancelled || callback()));
    return {
      cancel: () => {
        isCancelled = true;
        timer.cancel();
      },
    };
  }
}

export class GroupRig {
  readonly clock: ManualClock = new CancellingClock();
  readonly usage: Usage;
  readonly group: ClassicGroup;
  /** Generations that are being stored. */
  readonly stores: ((error?: Error) => void)[] = [];
  storedGeneration = 0;
  timesUnused = 0;

  constructor(changes: Partial<GroupLimits> = {}) {
    const limits = { ...classicGroupLimits, ...changes };
    let ids = 0;
    this.usage = new Usage(limits);
    this.group = new ClassicGroup({
      clock: this.clock,
      limits,
      usage: this.usage,
      newMemberId: (prefix) => `${prefix}-${++ids}`,
      onUnused: () => this.timesUnused++,
    });
  }

  get memberIds(): string[] {
    return this.group.members.map(({ memberId }) => memberId);
  }

  join(options: JoinOptions = {}): Request<Joined> {
    const { memberId = '', instanceId = null, closed = neverClosed() } = options;
    const beginGeneration = (): Promise<number> =>
      new Promise((resolve, reject) =>
        this.stores.push((error) => (error ? reject(error) : resolve(++this.storedGeneration))),
      );
    return new Request(this.group.join({ memberId, instanceId, profile: profile(options), beginGeneration }, closed));
  }

  /** A leader assigns to each member the text `ID@GENERATION`. */
  sync(joined: Joined, closed = neverClosed()): Request<Buffer> {
    const assignments = new Map(
      joined.members.map(({ memberId }) => [memberId, Buffer.from(`${memberId}@${joined.generation}`)]),
    );
    return new Request(this.group.sync({ ...senderOf(joined), assignments }, closed));
  }

  /** Ends the first join's delay, and the storing of a generation. */
  async store(error?: Error): Promise<void> {
    await this.clock.advance(classicGroupLimits.firstJoinDelayMs);
    this.stores.shift()?.(error);
    await this.clock.advance(0);
  }

  /** Two members in CompletingRebalance; the first leads. */
  async completing(first: JoinOptions = {}, second: JoinOptions = {}): Promise<[Joined, Joined]> {
    const [leader, follower] = [this.join(first), this.join(second)];
    await this.store();
    return [leader.answer, follower.answer];
  }

  async stable(first: JoinOptions = {}, second: JoinOptions = {}): Promise<[Joined, Joined]> {
    const members = await this.completing(first, second);
    for (const member of members) this.sync(member);
    await this.clock.advance(0);
    return members;
  }

  /** Time passes, in which these members send heartbeats. */
  async pass(durationMs: number, ...alive: Joined[]): Promise<void> {
    for (let passedMs = 0; passedMs < durationMs; passedMs += 1000) {
      for (const member of alive) refusalOf(() => this.group.heartbeat(senderOf(member)));
      await this.clock.advance(1000);
    }
  }
}
