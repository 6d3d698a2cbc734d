import type { Timer } from '../../lib/base/ports/clock.js';
import type { AssignedShard, ShardLease } from '../../lib/proto/generated/logboom/v1/groups.js';
import { methods } from '../../lib/proto/methods.js';
import { coordinatorCall, groupStarts } from '../admin/groups.js';
import type { TableCall } from '../admin/table-calls.js';
import { isTransient } from '../common/errors.js';
import { retryDelayMs } from '../common/retry.js';
import type { Connection } from '../routing/connection.js';
import { Committer } from './committer.js';
import { Lease } from './lease.js';
import type { ConsumerSettings } from './options.js';
import { Wakeup } from './wakeup.js';

/** The callbacks from a membership to its consumer. */
export interface MembershipListener {
  /** Returns whether the loop has been busy with one record for too long. */
  isHung(): boolean;
  /** Reports a response from the coordinator, with the new leases. */
  onHeartbeat(added: readonly Lease[]): void;
  /** Reports that the lease has stopped delivering. The listener must `release` it. */
  onRevoked(lease: Lease): void;
  /** `error` is undefined when the coordinator responds. */
  onHealth(error: Error | undefined): void;
  onFailure(error: unknown): void;
}

/**
 * This wait is shorter than the silence after which a connection probes its node, so that a stalled node is abandoned
 * in time.
 */
const heartbeatWaitMsMax = 1000;
/** The timeout is short, because leaving only saves the other members a session timeout. */
const leaveMs = 2000;

const keyOf = (lease: ShardLease | undefined): string => `${lease?.generation} ${lease?.shard} ${lease?.topic}`;

/** One consumer's side of the group protocol: heartbeats, leases and commits. */
export class GroupMembership {
  memberId: string;
  /** The leases that are owned or revoked. The array is replaced at every change, and never modified. */
  leases: readonly Lease[] = [];
  /** Until this monotonic time, the coordinator reassigns no lease that the member has not released. */
  validUntilMs = Number.NEGATIVE_INFINITY;
  readonly #connection: Connection;
  readonly #call: TableCall;
  readonly #settings: ConsumerSettings;
  readonly #listener: MembershipListener;
  readonly #committer: Committer;
  readonly #closed = new AbortController();
  readonly #changed = new Wakeup();
  #commitTimer: Timer | undefined;
  #running: Promise<void> | undefined;
  #hasJoined = false;
  /** A heartbeat may have reached the coordinator since the member last left. */
  #mayBeMember = false;

  constructor(connection: Connection, settings: ConsumerSettings, listener: MembershipListener) {
    this.#connection = connection;
    this.#call = coordinatorCall(connection);
    this.#settings = settings;
    this.#listener = listener;
    this.memberId = connection.options.ports.makeId();
    this.#committer = new Committer({
      connection,
      group: settings.group,
      memberId: () => this.memberId,
      leases: () => this.leases,
      onFenced: (lease) => this.#lose(lease),
    });
  }

  start(): void {
    this.#running = this.#run().catch((error: unknown) => this.#listener.onFailure(error));
    this.#commitLater();
  }

  commit(): Promise<void> {
    return this.#committer.flush();
  }

  /**
   * Commits the processed positions of revoked leases, and releases them. If the commit fails, the next owner repeats
   * some records.
   */
  async release(leases: readonly Lease[]): Promise<void> {
    await this.#commitQuietly();
    for (const lease of leases) this.#end(lease);
  }

  /** The loop goes on, so a member that left because it hung can join again. */
  resume(): void {
    if (!this.#mayBeMember) this.#changed.notify();
  }

  /** Commits and leaves. @throws the commit's error */
  async close(): Promise<void> {
    this.#closed.abort();
    this.#changed.notify();
    this.#commitTimer?.cancel();
    for (const lease of this.leases) lease.stop('revoked');
    await this.#running;
    try {
      await this.commit();
    } finally {
      for (const lease of this.leases) this.#end(lease);
      await this.#leave();
    }
  }

  get #isClosed(): boolean {
    return this.#closed.signal.aborted;
  }

  async #run(): Promise<void> {
    const { clock, options } = this.#connection;
    const waitMs = Math.min(heartbeatWaitMsMax, Math.floor(this.#settings.sessionTimeoutMs / 3));
    let failures = 0;
    while (!this.#isClosed) {
      if (this.#listener.isHung()) {
        await this.#leaveWhileHung();
        continue;
      }
      const owned = this.leases;
      let nextAtMs = clock.monotonicMs() + waitMs;
      try {
        await this.#heartbeat(waitMs);
        failures = 0;
      } catch (error) {
        if (this.#isClosed) return;
        // Until the member has joined once, a heartbeat has limited retries like any other call.
        if (!this.#hasJoined || !isTransient(error)) throw error;
        this.#listener.onHealth(error as Error);
        nextAtMs =
          clock.monotonicMs() + Math.min(waitMs, retryDelayMs(options.retry, ++failures, error, options.random));
      }
      // While a revoked lease is held, the coordinator answers at once.
      const restMs = nextAtMs - clock.monotonicMs();
      if (owned === this.leases && restMs > 0 && !this.#isClosed) await this.#changed.waitAtMost(clock, restMs);
    }
  }

  async #heartbeat(waitMs: number): Promise<void> {
    const { group, topics, clientId, start = 'oldest', sessionTimeoutMs } = this.#settings;
    const owned = this.leases.map(({ topic, shard, generation }) => ({ topic, shard, generation }));
    const sentAtMs = this.#connection.clock.monotonicMs();
    const member = { group, memberId: this.memberId, clientId, topics, start: groupStarts[start], sessionTimeoutMs };
    // The heartbeat does not wait if the leases might expire meanwhile, because delivery then stops until the response.
    const isInDoubt = owned.length > 0 && sentAtMs + waitMs >= this.validUntilMs;
    const request = { ...member, owned, waitMs: isInDoubt ? 0 : waitMs };
    const deadlineMs = this.#hasJoined ? sessionTimeoutMs : undefined;
    this.#mayBeMember = true;
    const bounds = { signal: this.#closed.signal, deadlineMs };
    const { shards } = await this.#call(methods.GroupHeartbeat, request, bounds);
    if (this.#isClosed) return;
    this.#hasJoined = true;
    // Counting from the time of sending is safe, because the coordinator's timeout started later.
    this.validUntilMs = sentAtMs + sessionTimeoutMs;
    this.#listener.onHealth(undefined);
    this.#assign(shards, new Set(owned.map(keyOf)));
  }

  /**
   * @param sent the leases that the heartbeat named. A lease that has ended since is taken again only with a newer
   *   checkpoint.
   */
  #assign(shards: readonly AssignedShard[], sent: ReadonlySet<string>): void {
    const assigned = new Set(shards.map(({ lease }) => keyOf(lease)));
    for (const lease of this.leases) {
      if (lease.state !== 'owned' || assigned.has(keyOf(lease))) continue;
      lease.stop('revoked');
      this.#listener.onRevoked(lease);
    }
    const added = shards.filter(({ lease }) => !sent.has(keyOf(lease))).map((shard) => new Lease(shard));
    if (added.length > 0) this.leases = [...this.leases, ...added];
    this.#listener.onHeartbeat(added);
  }

  /** Leaves the group until the loop goes on. */
  async #leaveWhileHung(): Promise<void> {
    const { logger, ports } = this.#connection.options;
    const { group, processingTimeoutMs } = this.#settings;
    logger.warn('the consumer took too long over one record; it leaves its group until it asks for the next', {
      group,
      processingTimeoutMs,
    });
    this.validUntilMs = Number.NEGATIVE_INFINITY;
    await this.#commitQuietly();
    for (const lease of this.leases) this.#lose(lease);
    await this.#leave();
    while (this.#listener.isHung() && !this.#isClosed) await this.#changed.wait();
    // With a new id, requests of the earlier member that are still in flight cannot be mistaken for this member's.
    this.memberId = ports.makeId();
  }

  async #leave(): Promise<void> {
    if (!this.#mayBeMember) return;
    this.#mayBeMember = false;
    const request = { group: this.#settings.group, memberId: this.memberId };
    await this.#call(methods.LeaveGroup, request, { deadlineMs: leaveMs }).catch((error: unknown) =>
      this.#connection.options.logger.debug('could not leave the group', { ...request, error }),
    );
  }

  #commitLater(): void {
    if (this.#isClosed) return;
    this.#commitTimer = this.#connection.clock.setTimer(this.#settings.commitIntervalMs, () => {
      void this.#commitQuietly().then(() => this.#commitLater());
    });
  }

  async #commitQuietly(): Promise<void> {
    try {
      await this.commit();
    } catch (error) {
      if (!isTransient(error)) return this.#listener.onFailure(error);
      this.#connection.options.logger.debug('could not commit', { group: this.#settings.group, error });
    }
  }

  #lose(lease: Lease): void {
    const wasOwned = lease.state === 'owned';
    this.#end(lease);
    if (wasOwned) this.#listener.onRevoked(lease);
  }

  #end(lease: Lease): void {
    if (lease.state === 'ended') return;
    lease.stop('ended');
    this.leases = this.leases.filter((other) => other !== lease);
    this.#changed.notify();
  }
}
