import { isLogboomError } from '../../../lib/base/errors.js';
import { sleep, type Clock } from '../../../lib/base/ports/clock.js';
import type { PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { LeadingReplica } from './leaders.js';
import type { NodeReplica } from '../common/replicas.js';

const tryAgainMs = 20;

/** What a new leader does last before it serves. */
export type BeforeServing = (replica: NodeReplica, signal: AbortSignal) => Promise<void>;

/**
 * The partitions that this node is ready to serve as leader.
 *
 * A newly elected leader has every acknowledged entry in its log, but may not have applied them. Asked too early, it
 * could deny that a just-created stream exists, and the client would not retry. So it serves only after a linearizable
 * read in its own term has completed. By then it has applied the first entry of the term, and all entries before it.
 */
export class LedPartitions {
  readonly #clock: Clock;
  readonly #beforeServing: BeforeServing;
  readonly #leads = new Map<PartitionId, Lead>();
  readonly #onChange: () => void;

  /** @param onChange called when this node's leaderships may have changed */
  constructor(clock: Clock, beforeServing: BeforeServing, onChange: () => void) {
    this.#clock = clock;
    this.#beforeServing = beforeServing;
    this.#onChange = onChange;
  }

  add(replica: NodeReplica): void {
    if (this.#leads.has(replica.partitionId)) return;
    const lead = new Lead(replica, this.#clock, this.#beforeServing);
    this.#leads.set(replica.partitionId, lead);
    lead.watchLeadership(this.#onChange);
  }

  /** Call this when the replica is removed. */
  remove(partitionId: PartitionId): void {
    this.#leads.get(partitionId)?.stop();
    this.#leads.delete(partitionId);
  }

  /** The partitions that this node leads and is ready to serve. */
  get all(): readonly { readonly partitionId: PartitionId; readonly term: number }[] {
    return [...this.#leads]
      .filter(([, lead]) => lead.isLeader)
      .map(([partitionId, lead]) => ({ partitionId, term: lead.replicaTerm }));
  }

  get(partitionId: PartitionId): LeadingReplica | undefined {
    return this.#leads.get(partitionId);
  }

  /** Resolves when this node leads all of its partitions, or on timeout. */
  async awaitAll(timeoutMs: number): Promise<void> {
    const timeout = new AbortController();
    const all = Promise.all([...this.#leads.values()].map((lead) => lead.awaitLeader()));
    await Promise.race([all, sleep(this.#clock, timeoutMs, timeout.signal)]);
    timeout.abort();
  }

  stop(): void {
    for (const lead of this.#leads.values()) lead.stop();
  }
}

class Lead implements LeadingReplica {
  readonly #replica: NodeReplica;
  readonly #clock: Clock;
  readonly #beforeServing: BeforeServing;
  readonly #watchers = new Set<() => void>();
  readonly #unwatch: () => void;
  /** Aborts the confirmation of the current leadership. */
  #term: AbortController | undefined;
  #isConfirmed = false;

  constructor(replica: NodeReplica, clock: Clock, beforeServing: BeforeServing) {
    this.#replica = replica;
    this.#clock = clock;
    this.#beforeServing = beforeServing;
    this.#unwatch = replica.watchLeadership(() => this.#onChange());
    this.#onChange();
  }

  get isLeader(): boolean {
    return this.#isConfirmed && this.#replica.isLeader && !this.#replica.group.isTransferringLeadership;
  }

  get isBecomingLeader(): boolean {
    return !this.#isConfirmed && this.#replica.isLeader && !this.#replica.group.isTransferringLeadership;
  }

  get leader(): ReplicaId {
    return this.#replica.leader;
  }

  get replicaTerm(): number {
    return this.#replica.group.leadership.term;
  }

  watchLeadership(onChange: () => void): () => void {
    // Each call gets its own wrapper, so that one callback may watch twice.
    const watcher = (): void => onChange();
    this.#watchers.add(watcher);
    return () => void this.#watchers.delete(watcher);
  }

  awaitLeader(): Promise<void> {
    if (this.isLeader) return Promise.resolve();
    return new Promise((resolve) => {
      const unwatch = this.watchLeadership(() => {
        if (!this.isLeader) return;
        unwatch();
        resolve();
      });
    });
  }

  stop(): void {
    this.#unwatch();
    this.#term?.abort();
  }

  /**
   * Confirms again even if only the term changed: another leader in between may have added entries not yet applied
   * here.
   */
  #onChange(): void {
    this.#isConfirmed = false;
    this.#term?.abort();
    if (this.#replica.isLeader) {
      this.#term = new AbortController();
      void this.#confirm(this.#term.signal);
    }
    this.#notify();
  }

  async #confirm(signal: AbortSignal): Promise<void> {
    while (!signal.aborted && this.#replica.isLeader) {
      try {
        await this.#replica.awaitLinearizable(signal);
        await this.#beforeServing(this.#replica, signal);
        if (signal.aborted) return;
        this.#isConfirmed = true;
        return this.#notify();
      } catch (error) {
        // Any other error means that the replica has stopped. Its health status gives the reason.
        if (!isLogboomError(error)) return;
        await sleep(this.#clock, tryAgainMs, signal);
      }
    }
  }

  #notify(): void {
    for (const watcher of [...this.#watchers]) watcher();
  }
}
