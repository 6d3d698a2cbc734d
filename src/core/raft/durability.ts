import { at } from './at.js';
import { assert } from '../../lib/base/assert.js';
import type { Lsn, Term } from '../../lib/base/ids.js';
import type { DurabilityToken } from './types.js';

/** One write passed to the WAL, with the facts that the core may rely on once the write is durable. */
export interface PendingWrite {
  readonly token: DurabilityToken;
  /** This replica's term at the time of the write. */
  readonly term: Term;
  /** The end of the log at that time. This write and the earlier ones cover all entries up to it. */
  readonly lastLsn: Lsn;
  readonly lastTerm: Term;
  /** Whether the write contains this replica's vote for itself in `term`. */
  readonly votesForSelf: boolean;
  /** The last LSNs of the appends in this write that this replica made as leader of `term`. Empty if there are none. */
  readonly ownAppends: readonly Lsn[];
}

/**
 * Tracks the WAL writes that await a sync, in order. Reports are cumulative: the WAL is sequential, so when a write is
 * durable, all earlier ones are too.
 */
export class Durability {
  #next: DurabilityToken = 1;
  #durable: DurabilityToken = 0;
  #lastSync: DurabilityToken = 0;
  #outstanding: PendingWrite[] = [];

  /** The token of the last write that needs a sync, or 0 before the first. */
  get lastSyncToken(): DurabilityToken {
    return this.#lastSync;
  }

  nextToken(): DurabilityToken {
    const token = this.#next;
    this.#next += 1;
    return token;
  }

  submitted(write: PendingWrite): void {
    this.#outstanding.push(write);
    this.#lastSync = write.token;
  }

  /** Returns the writes that this report makes durable, oldest first. */
  reported(token: DurabilityToken): readonly PendingWrite[] {
    assert(token < this.#next, () => `durability of token ${token} reported, ${this.#next - 1} were handed over`);
    if (token <= this.#durable) return [];
    this.#durable = token;
    const outstanding = this.#outstanding;
    if (outstanding.length === 0) return outstanding;
    if (at(outstanding, outstanding.length - 1).token <= token) {
      this.#outstanding = [];
      return outstanding;
    }
    let count = 0;
    while (at(outstanding, count).token <= token) count += 1;
    return outstanding.splice(0, count);
  }

  /** The log was replaced by a snapshot: the outstanding writes say nothing about the new log. */
  forget(): void {
    this.#outstanding = [];
  }
}

const noAppends: readonly Lsn[] = [];

/** The last LSNs of the leader's own appends since the previous WAL write. */
export class OwnAppends {
  readonly #each: boolean;
  #ends: Lsn[] = [];

  constructor(each: boolean) {
    this.#each = each;
  }

  add(lsn: Lsn): void {
    if (this.#each || this.#ends.length === 0) this.#ends.push(lsn);
    else this.#ends[0] = lsn;
  }

  take(): readonly Lsn[] {
    if (this.#ends.length === 0) return noAppends;
    const taken = this.#ends;
    this.#ends = [];
    return taken;
  }
}

/** Bytes that a leader appended in its term and that are not committed yet. */
export class UncommittedBytes {
  #batches: { readonly lsn: Lsn; readonly bytes: number }[] = [];
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  add(lsn: Lsn, bytes: number): void {
    if (bytes === 0) return;
    this.#batches.push({ lsn, bytes });
    this.#bytes += bytes;
  }

  committedTo(lsn: Lsn): void {
    if (this.#batches.length === 0 || at(this.#batches, 0).lsn > lsn) return;
    let count = 0;
    while (count < this.#batches.length && at(this.#batches, count).lsn <= lsn) {
      this.#bytes -= at(this.#batches, count).bytes;
      count += 1;
    }
    if (count === this.#batches.length) this.#batches = [];
    else this.#batches.splice(0, count);
  }

  reset(): void {
    this.#batches = [];
    this.#bytes = 0;
  }
}
