import { at } from './at.js';
import { assert } from '../../lib/base/assert.js';
import { asLsn, asTerm, type Lsn, type Term } from '../../lib/base/ids.js';
import { EntryKind, type RaftEntry, type LogReader, type LogStart } from './types.js';
import { Unstable } from './unstable.js';

const noEntries: readonly RaftEntry[] = [];

/**
 * The Raft log: the entries that the host stores, synced or not, followed by those not yet passed to the host.
 * Invariants: applied <= commit <= last, and only durable entries are applied.
 */
export class RaftLog {
  readonly #reader: LogReader;
  readonly #unstable = new Unstable();
  #lastLsn: Lsn;
  #lastTerm: Term;
  /** The commit LSN never decreases, never exceeds the last entry, and is eventually equal on all replicas. */
  #commit: Lsn;
  /** The applied LSN never decreases, and never exceeds the commit LSN. */
  #applied: Lsn;
  /**
   * The last entry of the current log that is synced here. This LSN decreases only when an uncommitted suffix is
   * replaced.
   */
  #durable: Lsn;
  /**
   * Configuration entries above `applied`, ascending. Their LSNs are tracked here because the entries may not be in
   * memory when a campaign checks for them.
   */
  #confChangeLsns: Lsn[] = [];
  /**
   * Entries up to this LSN may include configuration entries that the scan at start missed because they were not in
   * memory.
   */
  #unscannedUpTo: Lsn;

  /**
   * @param pageBytes bytes per read when scanning the log for configuration entries; the reader may load them from disk
   */
  constructor(reader: LogReader, commit: Lsn, applied: Lsn, pageBytes: number) {
    this.#reader = reader;
    this.#lastLsn = reader.lastLsn;
    const lastTerm = reader.termAt(reader.lastLsn);
    assert(lastTerm !== undefined, () => `no term for the last entry ${reader.lastLsn}`);
    this.#lastTerm = lastTerm;
    this.#commit = commit;
    this.#applied = applied;
    this.#durable = this.#lastLsn;
    this.#unscannedUpTo = applied;
    assert(applied <= commit, () => `applied ${applied} above commit ${commit}`);
    assert(commit <= this.#lastLsn, () => `commit ${commit} above the last entry ${this.#lastLsn}`);
    assert(applied >= reader.firstLsn - 1, () => `applied ${applied} below the start of the log ${reader.firstLsn}`);
    this.#scanConfChanges(pageBytes);
  }

  get firstLsn(): Lsn {
    return this.#reader.firstLsn;
  }

  get lastLsn(): Lsn {
    return this.#lastLsn;
  }

  get lastTerm(): Term {
    return this.#lastTerm;
  }

  get commit(): Lsn {
    return this.#commit;
  }

  get applied(): Lsn {
    return this.#applied;
  }

  get durable(): Lsn {
    return this.#durable;
  }

  /** The last entry that may be applied: committed, and synced in this replica's own WAL (safety rule "LSN order"). */
  get appliable(): Lsn {
    return this.#commit < this.#durable ? this.#commit : this.#durable;
  }

  get hasUnstable(): boolean {
    return !this.#unstable.empty;
  }

  /** Returns the term of an entry in [firstLsn - 1, lastLsn], and undefined for any other LSN. */
  termAt(lsn: Lsn): Term | undefined {
    if (lsn === this.#lastLsn) return this.#lastTerm;
    if (lsn > this.#lastLsn) return undefined;
    return this.#unstable.covers(lsn) ? this.#unstable.termAt(lsn) : this.#reader.termAt(lsn);
  }

  matches(lsn: Lsn, term: Term): boolean {
    return this.termAt(lsn) === term;
  }

  /** Whether a log that ends at (term, lsn) is at least as up to date as this one (dissertation 3.6.1). */
  isUpToDate(term: Term, lsn: Lsn): boolean {
    return term > this.#lastTerm || (term === this.#lastTerm && lsn >= this.#lastLsn);
  }

  /** Whether a committed configuration entry is, or may be, still unapplied. */
  get hasUnappliedConfChange(): boolean {
    return this.unappliedConfLsn > 0;
  }

  /**
   * The LSN of the last committed, unapplied configuration entry, or 0 if there is none. Every unscanned entry counts
   * as a possible configuration entry.
   */
  get unappliedConfLsn(): Lsn {
    const known = this.#confChangeLsns.findLast((lsn) => lsn <= this.#commit) ?? 0;
    const unknown = Math.min(this.#unscannedUpTo, this.#commit);
    return asLsn(this.#applied < unknown ? Math.max(known, unknown) : known);
  }

  /** Appends one entry of the leader itself. */
  append(term: Term, kind: EntryKind, data: Uint8Array): Lsn {
    const lsn = asLsn(this.#lastLsn + 1);
    this.#put({ term, lsn, kind, data });
    return lsn;
  }

  /**
   * Follower side of AppendEntries (dissertation 3.5): when the log holds (previousLsn, previousTerm), stores the
   * missing entries and returns the last LSN that is now known to match; otherwise undefined.
   */
  tryAppend(previousLsn: Lsn, previousTerm: Term, entries: readonly RaftEntry[], leaderCommit: Lsn): Lsn | undefined {
    if (!this.matches(previousLsn, previousTerm)) return undefined;
    const lastNew = asLsn(previousLsn + entries.length);
    for (let i = 0; i < entries.length; i += 1) {
      const entry = at(entries, i);
      if (entry.lsn <= this.#lastLsn && this.matches(entry.lsn, entry.term)) continue;
      assert(
        entry.lsn > this.#commit,
        () => `entry ${entry.lsn} of term ${entry.term} conflicts below commit ${this.#commit}`,
      );
      for (let j = i; j < entries.length; j += 1) this.#put(at(entries, j));
      break;
    }
    this.commitTo(leaderCommit < lastNew ? leaderCommit : lastNew);
    return lastNew;
  }

  /** Raises the commit LSN; a lower value is ignored. */
  commitTo(lsn: Lsn): void {
    if (lsn <= this.#commit) return;
    assert(
      lsn <= this.#lastLsn,
      () => `commit ${lsn} above the last entry ${this.#lastLsn}: was the log damaged or truncated?`,
    );
    this.#commit = lsn;
  }

  appliedTo(lsn: Lsn): void {
    if (lsn <= this.#applied) return;
    assert(lsn <= this.#commit, () => `applied ${lsn} above commit ${this.#commit}`);
    this.#applied = lsn;
    let gone = 0;
    while (gone < this.#confChangeLsns.length && at(this.#confChangeLsns, gone) <= lsn) gone += 1;
    if (gone > 0) this.#confChangeLsns.splice(0, gone);
  }

  durableTo(lsn: Lsn): void {
    if (lsn <= this.#durable) return;
    assert(lsn <= this.#lastLsn, () => `durable ${lsn} above the last entry ${this.#lastLsn}`);
    this.#durable = lsn;
  }

  /**
   * Returns the highest (lsn, term) at or below `lsn` whose term is at or below `term`: where logs may still match,
   * skipping whole terms at a time (dissertation 5.3 calls for one round trip per term).
   */
  lastAtOrBelowTerm(lsn: Lsn, term: Term): { lsn: Lsn; term: Term } {
    for (let candidate = lsn; candidate > 0; candidate = asLsn(candidate - 1)) {
      const own = this.termAt(candidate);
      if (own === undefined) return { lsn: candidate, term: asTerm(0) };
      if (own <= term) return { lsn: candidate, term: own };
    }
    return { lsn: asLsn(0), term: asTerm(0) };
  }

  /**
   * Returns the entries from `from` on, up to `bytesMax` of data but at least one if any exists. Returns undefined if
   * the host must load them first.
   */
  entriesFrom(from: Lsn, bytesMax: number): readonly RaftEntry[] | undefined {
    if (from > this.#lastLsn) return noEntries;
    const stored = this.#unstable.empty ? asLsn(this.#lastLsn + 1) : this.#unstable.firstLsn;
    if (from >= stored) return limitBytes(this.#unstable.slice(from, asLsn(this.#lastLsn + 1)), bytesMax);
    const head = this.#reader.entriesInMemory(from, stored, bytesMax);
    if (head === undefined || head.length === 0) return undefined;
    assert(at(head, 0).lsn === from, () => `asked the log for ${from}, got ${at(head, 0).lsn}`);
    if (head.length < stored - from || this.#unstable.empty) return head;
    let bytes = 0;
    for (const entry of head) bytes += entry.data.length;
    return limitBytes(
      [...head, ...this.#unstable.slice(stored, asLsn(this.#lastLsn + 1))],
      bytesMax,
      bytes,
      head.length,
    );
  }

  /** Passes the unstable entries to the host. From now on the reader must show them. */
  takeUnstable(): readonly RaftEntry[] {
    return this.#unstable.take();
  }

  /** The host replaced log and state by a snapshot: the log is now empty and continues after `start`. */
  restart(start: LogStart): void {
    assert(start.lsn > this.#commit, () => `snapshot at ${start.lsn} is not above commit ${this.#commit}`);
    const reader = this.#reader;
    assert(
      reader.firstLsn === start.lsn + 1 && reader.lastLsn === start.lsn && reader.termAt(start.lsn) === start.term,
      () => `log [${reader.firstLsn}, ${reader.lastLsn}] does not start after the snapshot at ${start.lsn}`,
    );
    this.#unstable.clear();
    this.#lastLsn = start.lsn;
    this.#lastTerm = start.term;
    this.#commit = start.lsn;
    this.#applied = start.lsn;
    this.#durable = start.lsn;
    this.#confChangeLsns = [];
    this.#unscannedUpTo = start.lsn;
  }

  #put(entry: RaftEntry): void {
    if (entry.lsn <= this.#lastLsn) this.#truncateFrom(entry.lsn);
    assert(
      entry.lsn === this.#lastLsn + 1 && entry.term >= this.#lastTerm,
      () => `entry ${entry.lsn} of term ${entry.term} after ${this.#lastLsn} of term ${this.#lastTerm}`,
    );
    this.#unstable.put(entry);
    this.#lastLsn = entry.lsn;
    this.#lastTerm = entry.term;
    if (entry.kind !== EntryKind.normal) this.#confChangeLsns.push(entry.lsn);
  }

  #truncateFrom(lsn: Lsn): void {
    const before = asLsn(lsn - 1);
    const term = this.termAt(before);
    assert(term !== undefined, () => `truncation at ${lsn} leaves no entry before it`);
    this.#lastLsn = before;
    this.#lastTerm = term;
    if (this.#durable > before) this.#durable = before;
    if (this.#unscannedUpTo > before) this.#unscannedUpTo = before;
    while ((this.#confChangeLsns.at(-1) ?? before) > before) this.#confChangeLsns.pop();
  }

  /** Finds the configuration entries above `applied` at startup, as far as the log is in memory. */
  #scanConfChanges(pageBytes: number): void {
    let from = asLsn(this.#applied + 1);
    const end = asLsn(this.#lastLsn + 1);
    while (from < end) {
      const page = this.#reader.entriesInMemory(from, end, pageBytes);
      if (page === undefined || page.length === 0) {
        // The remaining entries may include a configuration change, so do not campaign until the committed ones among
        // them are applied.
        this.#unscannedUpTo = this.#lastLsn;
        return;
      }
      for (const entry of page) if (entry.kind !== EntryKind.normal) this.#confChangeLsns.push(entry.lsn);
      from = asLsn(from + page.length);
    }
  }
}

/**
 * Returns the longest prefix within `bytesMax` of data, but at least one entry. The first `known` entries total
 * `bytes`, and are always kept.
 */
function limitBytes(entries: readonly RaftEntry[], bytesMax: number, bytes = 0, known = 0): readonly RaftEntry[] {
  let total = bytes;
  for (let i = known; i < entries.length; i += 1) {
    total += at(entries, i).data.length;
    if (total > bytesMax && i > 0) return entries.slice(0, i);
  }
  return entries;
}
