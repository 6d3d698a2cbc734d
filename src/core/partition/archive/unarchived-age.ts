/**
 * The age of a partition's oldest command that is in no archived snapshot. It comes from the time with which the leader
 * stamped that command, so every replica knows it, and a restart does not reset it. The partition's own entries, such
 * as checkpoints, do not count as commands.
 */
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import type { RaftEntry } from '../../raft/types.js';
import { isMachineCommand } from '../common/partition-command.js';
import type { ArchivingContext } from './archiving-context.js';

/** A command, and the monotonic time at which it was proposed. */
interface Proposed {
  readonly lsn: Lsn;
  readonly atMs: number;
}

/**
 * This is far more than the number of checkpoints that replicas remember, and no older checkpoint can still be
 * archived.
 */
const firstsMax = 64;
const readBytesMax = 64 << 10;

export class UnarchivedAge {
  readonly #parts: ArchivingContext;
  /** The first unarchived command after each checkpoint that this process has applied; ascending. */
  #firsts: Proposed[] = [];
  #awaitsFirst = true;
  /** A reopened store applies the entries up to this LSN again. */
  #seenLsn = asLsn(0);
  /**
   * The applied LSN and the time at which the state was opened or installed. Commands up to that LSN are looked up in
   * the log.
   */
  #start: Proposed = { lsn: asLsn(0), atMs: 0 };
  /** When the oldest unarchived command up to `#start` was proposed; undefined if there is none. */
  #earlierMs: number | undefined;
  #isLowerBound = false;
  #searching: Promise<void> = Promise.resolve();

  constructor(parts: ArchivingContext) {
    this.#parts = parts;
    parts.committed.watch((archivedLsn) => {
      this.#firsts = this.#firsts.filter(({ lsn }) => lsn > archivedLsn);
      this.#searchEarlier();
    });
  }

  /** Returns undefined if every applied command is archived. */
  get ageMs(): number | undefined {
    const atMs = this.#earlierMs ?? this.#firsts[0]?.atMs;
    return atMs === undefined ? undefined : this.#parts.environment.clock.monotonicMs() - atMs;
  }

  /** Whether there may be older commands: the log lacks entries after the archived LSN, or they were not read. */
  get isLowerBound(): boolean {
    return this.#isLowerBound;
  }

  /** The replica has opened or installed a state with this applied LSN. */
  beginAt(lsn: Lsn): void {
    this.#start = { lsn, atMs: this.#parts.environment.clock.monotonicMs() };
    this.#seenLsn = lsn;
    this.#firsts = [];
    this.#awaitsFirst = true;
    this.#searchEarlier();
  }

  onCheckpoint(lsn: Lsn): void {
    if (lsn > this.#seenLsn) this.#awaitsFirst = true;
  }

  /** A command of the state machine was applied. */
  onCommand(entry: RaftEntry): void {
    if (entry.lsn <= this.#seenLsn) return;
    this.#seenLsn = entry.lsn;
    if (!this.#awaitsFirst || entry.lsn <= this.#parts.committed.state.archivedLsn) return;
    this.#awaitsFirst = false;
    this.#firsts.push({ lsn: entry.lsn, atMs: this.#proposedMs(entry) });
    if (this.#firsts.length > firstsMax) this.#firsts.splice(1, 1);
  }

  /** A time ahead of this node's clock counts as now, so that a wrong clock cannot postpone a snapshot. */
  #proposedMs({ data }: RaftEntry): number {
    const { clock } = this.#parts.environment;
    const nowMs = clock.wallMs();
    return clock.monotonicMs() - Math.max(0, nowMs - (this.#parts.machine.timeOf?.(data) ?? nowMs));
  }

  #searchEarlier(): void {
    const { committed, environment, log, jobs } = this.#parts;
    const { archivedLsn } = committed.state;
    const start = this.#start;
    // Until the log has been read, any entry may be a command.
    this.#isLowerBound = archivedLsn < start.lsn;
    this.#earlierMs = this.#isLowerBound ? start.atMs : undefined;
    if (!this.#isLowerBound) return;
    const search = async (): Promise<void> => {
      const from = Math.max(archivedLsn + 1, log.oldestLsn);
      const first = await this.#firstCommand(from, start.lsn);
      if (start !== this.#start || archivedLsn !== committed.state.archivedLsn) return;
      this.#isLowerBound = from > archivedLsn + 1;
      if (first !== undefined) this.#earlierMs = Math.min(start.atMs, this.#proposedMs(first));
      else if (!this.#isLowerBound) this.#earlierMs = undefined;
    };
    const searching = this.#searching.then(search).catch((error: unknown) => {
      environment.logger.info('the age of the oldest unarchived entry is unknown', { error: String(error) });
    });
    this.#searching = jobs.track(searching);
  }

  async #firstCommand(firstLsn: number, lastLsn: Lsn): Promise<RaftEntry | undefined> {
    const { log, signal } = this.#parts;
    for (let from = firstLsn; from <= lastLsn && !signal.aborted;) {
      const entries = await log.read(asLsn(from), asLsn(lastLsn + 1), readBytesMax);
      const found = entries.find(isMachineCommand);
      if (found !== undefined || entries.length === 0) return found;
      from += entries.length;
    }
    return undefined;
  }
}
